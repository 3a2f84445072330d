/** Bugs in the custody of shares and seeds (I12), which `npm run sim -- custody` must find. */
import type { AttackName } from '../custody/names.ts';

/** One bug, and a run that passes without it. */
export interface PlantedInCustody {
  readonly name: string;
  /** What it does to a cluster. */
  readonly breaks: string;
  readonly attack: AttackName;
  /** The first of `CUSTODY_SEEDS` seeds, of which at least one shows it. */
  readonly from: number;
  readonly file: string;
  /** Texts that occur once in the file, and what takes their place. */
  readonly changes: readonly (readonly [from: string, to: string])[];
}

export const CUSTODY_SEEDS = 3;
const CUSTODY = 'packages/replica/src/custody.ts';
const CONFIRMATION = 'packages/replica/src/recovery/confirmation.ts';

/** All of them. */
export const PLANTED_IN_CUSTODY: readonly PlantedInCustody[] = [
  {
    name: 'any-cluster-receives',
    breaks: 'a process that is bound to another cluster gets the seed',
    attack: 'relay-through-stranger',
    from: 1,
    file: CUSTODY,
    changes: [
      ["if (boundTo !== undefined && boundTo !== own) return 'BOUND", "if (false) return 'BOUND"],
    ],
  },
  {
    name: 'binding-is-ignored',
    breaks: 'a process that has a share of one cluster joins another',
    attack: 'change-of-cluster',
    from: 1,
    file: CUSTODY,
    changes: [
      ['return (this.boundTo ?? clusterId) === clusterId;', 'return true;'],
      ['boundTo: request.boundTo };', 'boundTo: undefined };'],
    ],
  },
  {
    name: 'provider-opens-every-cluster',
    breaks: 'a disk with journals of two clusters puts both seeds into one process',
    attack: 'mixed-disk',
    from: 1,
    file: 'packages/coordinator/src/sealing/unwrapped-seeds.ts',
    changes: [['bind(item.clusterId) ? await', 'true ? await']],
  },
  {
    name: 'owner-tells-any-member',
    breaks: 'the client sends a share to a member of another cluster',
    attack: 'shuffle',
    from: 1,
    file: 'packages/client/src/owner/recovery.ts',
    changes: [['anchors.checkCluster(clusterIdFromWire(joined));', 'void joined;']],
  },
  {
    name: 'import-at-any-replica',
    breaks: 'the client sends an imported value to a genuine replica of another cluster',
    attack: 'relay-through-stranger',
    from: 1,
    file: 'packages/client/src/owner/secrets.ts',
    changes: [['await fetchDeployment(attempt, settings);', "{ kind: 'settled' };"]],
  },
  {
    name: 'shares-for-every-peer',
    breaks: 'a retired build gets the shares that owners hand in',
    attack: 'retired-in-recovery',
    from: 1,
    file: CUSTODY,
    changes: [['isAllowed && this.isBoundTwin(peer) ? {}', 'true ? {}']],
  },
  {
    name: 'disk-confirms-itself',
    breaks: 'the manifest of an old disk decides who gets the seed',
    attack: 'old-disk',
    from: 1,
    file: CUSTODY,
    changes: [['return isConfirmed || this', 'return true || this']],
  },
  {
    name: 'join-unchecked',
    breaks: 'a cluster that was rolled back admits a retired build',
    attack: 'retired-joins',
    from: 1,
    file: CUSTODY,
    changes: [
      ['if (before !== undefined) return', 'if (false) return'],
      ['if (after !== undefined) return', 'if (false) return'],
    ],
  },
  {
    name: 'every-peer-is-a-twin',
    breaks: 'a member that missed the retirement gives its seed to the retired build',
    attack: 'survivor-meets-retired',
    from: 1,
    file: 'packages/coordinator/src/evidence/rules.ts',
    changes: [['return claims !== undefined && isTwin(own, claims);', 'return true;']],
  },
  {
    name: 'silent-keeper-confirms',
    breaks: 'a floor keeper that does not answer confirms an old manifest',
    attack: 'survivor-meets-retired',
    from: 1,
    file: CONFIRMATION,
    changes: [["keeper.kind === 'kept' &&", "keeper.kind !== 'kept' ||"]],
  },
  {
    name: 'floors-not-compared',
    breaks: 'owners with a newer floor confirm an old manifest',
    attack: 'retired-in-recovery',
    from: 1,
    file: CONFIRMATION,
    changes: [['options) !== undefined) return false;', 'options) === null) return false;']],
  },
  {
    name: 'reopening-forgets-doubt',
    breaks: 'a cluster that the provider reopened from old disks counts as confirmed',
    attack: 'retired-joins',
    from: 1,
    file: 'packages/replica/src/cluster.ts',
    changes: [['entry.isUnconfirmed === true;', 'false;']],
  },
  {
    name: 'unkept-retirement-succeeds',
    breaks: 'owners take a build for retired while the keeper still confirms the old manifest',
    attack: 'survivor-meets-retired',
    from: 298,
    file: 'packages/client/src/owner/floor-wait.ts',
    changes: [['if (floorKeeper === undefined) return', 'if (true) return']],
  },
  {
    name: 'twins-only-for-ever',
    breaks: 'no other build can ever join, so upgrades are impossible',
    attack: 'old-disk',
    from: 1,
    file: CUSTODY,
    changes: [['return isConfirmed || this', 'return false || this']],
  },
];
