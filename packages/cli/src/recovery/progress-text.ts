/** Describes the progress of a full recovery, its blockers and the next step. */
import type { RecoveryObstacleView, RecoveryView } from '@witan/client';
import { changesAfter, isLossName } from '@witan/manifest';
import type { Output } from '../output/printer.ts';

/** The name of an owner by fingerprint. */
export type NameOf = (fingerprint: string) => string;

/** The full progress report. @param slow the slots that are still reading or sending their state */
export function describeProgress(
  view: RecoveryView,
  nameOf: NameOf,
  slow: readonly string[],
): string {
  const { shares, best, expected, answered, givenUp, obstacle } = view;
  const lines = [
    `  cluster   ${view.clusterId === '' ? 'not known yet' : view.clusterId}`,
    `  shares    ${sharesOf(view, nameOf)}`,
    `  replicas  ${answered.length} of ${expected.length}${listed(answered, ': ')}`,
    `  state     ${best === undefined ? 'none' : stateOf(best)}`,
    ...givenUp.map(({ slot, owners }) => `  given up  ${slot} by ${owners.map(nameOf).join(', ')}`),
  ];
  if (shares.missing.length > 0 && obstacle?.code === 'SHARES_MISSING') {
    lines.push(`  missing   shares of ${shares.missing.map(nameOf).toSorted().join(', ')}`);
  }
  const caution =
    obstacle?.code === 'STATE_MISSING' && slow.length > 0
      ? `Before you accept a loss: ${slow.join(', ')} may still be decrypting or sending its ` +
        'state. Wait, run witan recover --status, and check the network between the replicas.\n'
      : '';
  return `${lines.join('\n')}\n${describeObstacle(obstacle, nameOf, best)}${caution}`;
}

/** One line, to be shown when it has changed. */
export function progressLine(view: RecoveryView): string {
  const { answered, expected, best, obstacle } = view;
  const index = best === undefined ? '' : `, best state ${shortState(best)}`;
  const waits =
    obstacle === undefined
      ? 'opening'
      : `waiting: ${obstacle.code.toLowerCase().replaceAll('_', ' ')}`;
  const slots = obstacle === undefined ? '' : listed(obstacle.slots, ' ');
  return (
    `${counted(view)}, ${answered.length} of ${expected.length} replicas${index}; ` +
    `${waits}${slots}\n`
  );
}

/** Describes the blocker and the next step. */
export function describeObstacle(
  obstacle: RecoveryObstacleView | undefined,
  nameOf: NameOf,
  best?: RecoveryView['best'],
): string {
  if (obstacle === undefined) return 'All conditions are met: the cluster is unsealing.\n';
  const { code, slots, expected, found, owner } = obstacle;
  const loss = slots.find(isLossName);
  if (code === 'STATE_MISSING' && loss !== undefined) {
    return (
      'This recovery would discard later changes, and too few owners have accepted that.\n' +
      `Next: a threshold of owners must repeat their command with --accept-missing ${loss}.\n`
    );
  }
  const after = best === undefined ? 'STATE' : changesAfter(best);
  const about = { slots: slots.join(', '), expected, found, who: nameOf(owner), after };
  const [what, next] = sayings(about)[code as Code] ?? [
    `Recovery is blocked by ${code}.`,
    'check every replica with witan recover --status',
  ];
  return `${what}\nNext: ${next}.\n`;
}

/** The progress as JSON. */
export function progressToJson(view: RecoveryView): Output['Progress'] {
  const { obstacle, best, givenUp, shares } = view;
  return {
    ...view,
    shares: { ...shares },
    best: best === undefined ? undefined : { ...best },
    givenUp: givenUp.map((one) => ({ ...one })),
    obstacle: obstacle === undefined ? undefined : { ...obstacle },
  };
}

/** Instructions for recovering without the floor keeper. */
const WITHOUT_KEEPER = 'a threshold of owners must run witan recover --accept-missing floor-keeper';

type Code =
  | 'SHARES_MISSING'
  | 'SEED_UNCONFIRMED'
  | 'STATE_MISSING'
  | 'MANIFEST_UNCONFIRMED'
  | 'PROMISES_MISSING'
  | 'BELOW_FLOOR'
  | 'CLUSTERS_DIFFER'
  | 'NO_STATE'
  | 'OPENINGS_DIFFER'
  | 'APPROVALS_MISSING'
  | 'MANIFEST_REFUSED'
  | 'FIRST_OWNERS_DIFFER'
  | 'KEEPER_UNREACHABLE'
  | 'KEEPER_EMPTY'
  | 'KEEPER_MARK_UNKNOWN'
  | 'BELOW_KEPT_MARK';

/** In one piece: a table of messages. */
function sayings(about: {
  readonly slots: string;
  readonly expected: string;
  readonly found: string;
  readonly who: string;
  readonly after: string;
}): Readonly<Record<Code, readonly [string, string]>> {
  const { slots, expected, found, who, after } = about;
  return {
    ...sayingsOfOwners(expected, found),
    SHARES_MISSING: [
      `More owners must submit a share. Needed: ${expected}; received: ${found}.`,
      'have another owner run witan recover against any replica',
    ],
    SEED_UNCONFIRMED: [
      'There are enough shares, but their seed decrypts none of the available disks.',
      'start the replicas that hold a disk of this cluster',
    ],
    STATE_MISSING: [
      `The state of ${slots} is missing: it may have changes that no other disk has.`,
      'start it with its disk; if the disk is lost, a threshold of owners can accept the ' +
        `loss with witan recover --accept-missing ${slots.replaceAll(',', '')}; if the ` +
        'manifest does not list its build, approve one that does with --manifest and ' +
        '--owner-key',
    ],
    MANIFEST_UNCONFIRMED: [
      `${slots} run a different build or firmware, and the manifest on disk may be outdated.`,
      'run one build in all slots, or let a threshold of owners run witan recover with a floor ' +
        'and the endpoints of all replicas; a reachable floor keeper confirms the manifest too',
    ],
    PROMISES_MISSING: [
      `${slots} have responded and are about to join the recovery.`,
      'wait a moment, and check the network between the replicas if nothing changes',
    ],
    BELOW_FLOOR: [
      `The newest state has ${found}, but ${who} has seen ${expected}. The cluster will ` +
        'not unseal an older state.',
      'find the newer disks; if they are permanently lost, a threshold of owners can accept the ' +
        `loss with witan recover --accept-missing ${after}`,
    ],
    CLUSTERS_DIFFER: [
      `The disks belong to different clusters: ${found}.`,
      'stop the replicas that have foreign disks, and start them with the right ones',
    ],
    NO_STATE: [
      'No reachable replica has any state.',
      'start the replicas with their disks, and pass the addresses of those that have one',
    ],
    OPENINGS_DIFFER: [
      `The last epoch was recovered more than once: ${found}.`,
      'start every replica of the recovery that stayed active, so that all its disks are ' +
        'available',
    ],
    KEEPER_UNREACHABLE: [
      `The floor keeper, which knows the newest state, is unreachable: ${found}.`,
      `start its members; if they are permanently lost, ${WITHOUT_KEEPER}`,
    ],
    KEEPER_EMPTY: [
      'The floor keeper has no checkpoint of this cluster, so the disks may be outdated.',
      `restore it, or check that it is the right etcd; if it is lost, ${WITHOUT_KEEPER}`,
    ],
    KEEPER_MARK_UNKNOWN: [
      "The floor keeper's checkpoint is signed with a key that these disks do not know.",
      'find newer disks: the seed was rotated after these were written',
    ],
    BELOW_KEPT_MARK: [
      `The disks end at ${found}; the floor keeper has seen ${expected}.`,
      `find the newer disks; if they are permanently lost, ${WITHOUT_KEEPER}`,
    ],
  };
}

function sayingsOfOwners(expected: string, found: string) {
  return {
    APPROVALS_MISSING: [
      'The manifest for this recovery needs the approval of the owners in the recovered state. ' +
        `Valid approvals: ${found}; needed: ${expected}.`,
      'have them repeat the command with the same --manifest and their --owner-key; to recover ' +
        'without that manifest, restart the replicas',
    ],
    MANIFEST_REFUSED: [
      'The approved manifest cannot follow the recovered one: it may use features that the ' +
        'recovered state has not activated.',
      'approve the recovered manifest with only its Coordinators changed, and set the other ' +
        'afterwards',
    ],
    FIRST_OWNERS_DIFFER: [
      'The owners given to witan install --owner did not approve the first manifest of this state.',
      'restart the replicas without it, or install them for the first owners of its cluster',
    ],
  } as const;
}

function sharesOf(view: RecoveryView, nameOf: NameOf): string {
  return `${counted(view)}${listed(view.shares.owners.map(nameOf).toSorted(), ': ')}`;
}

function counted({ shares, seed }: RecoveryView): string {
  if (seed === 'memory') return 'none needed, a survivor has the seed';
  if (seed === 'provider') return 'none needed, a sealing provider decrypted the seed';
  const of = shares.threshold === 0 ? '' : ` of ${shares.threshold}`;
  return `${shares.received}${of} shares`;
}

function stateOf(best: NonNullable<RecoveryView['best']>): string {
  const { epoch, term, verified, transitionHash } = best;
  const how = verified ? 'verified with the seed' : 'unverified';
  return `${shortState(best)}, epoch ${epoch}, term ${term}, ${how}\n            ${transitionHash}`;
}

function shortState({ generation, index }: NonNullable<RecoveryView['best']>): string {
  return `generation ${generation} index ${index.toLocaleString('en-US')}`;
}

function listed(items: readonly string[], before: string): string {
  return items.length === 0 ? '' : `${before}${items.join(', ')}`;
}
