/** Formats the progress of a full recovery, as a message and as a sentence with the next step. */
import { create } from '@bufbuild/protobuf';
import { fromHex } from '@witan/core';
import { FLOOR_KEEPER_GIVEN_UP, type Floor, type FloorVerdict } from '@witan/manifest';
import {
  RecoveryProgressSchema,
  RecoveryProgress_ObstacleSchema,
  RecoveryProgress_SeedSource,
  type RecoveryProgress as WireProgress,
  type RecoveryProgress_Obstacle,
} from '@witan/protocol';
import type { RecoveryObstacle, RecoveryProgress, SeedSource } from '@witan/replica';

const SOURCES: Readonly<Record<SeedSource, RecoveryProgress_SeedSource>> = {
  memory: RecoveryProgress_SeedSource.MEMORY,
  shares: RecoveryProgress_SeedSource.SHARES,
  provider: RecoveryProgress_SeedSource.PROVIDER,
};

/** The progress message for owners and operators. Contains no secrets. */
export function progressToWire(progress: RecoveryProgress): WireProgress {
  const { shares, best, seed, obstacle, clusterId } = progress;
  return create(RecoveryProgressSchema, {
    ...(clusterId === undefined ? {} : { clusterId: fromHex(clusterId) }),
    sharesReceived: shares.received,
    sharesThreshold: shares.threshold,
    owners: shares.owners.map(fromHex),
    ownersMissing: shares.missing.map(fromHex),
    ...(seed === undefined ? {} : { seed: SOURCES[seed] }),
    slotsExpected: [...progress.expected],
    slotsAnswered: [...progress.answered],
    ...(best === undefined
      ? {}
      : {
          bestEpoch: BigInt(best.epoch),
          bestTerm: BigInt(best.term),
          bestIndex: BigInt(best.index),
          bestGeneration: BigInt(best.generation),
          bestTransitionHash: fromHex(best.transitionHash),
        }),
    bestVerified: progress.verified,
    givenUp: progress.givenUp.map(({ slot, owners }) => ({ slot, owners: owners.map(fromHex) })),
    ...(obstacle === undefined ? {} : { obstacle: obstacleToWire(obstacle) }),
  });
}

/** One sentence with the current status, the obstacle, and the next step. */
export function explainProgress(progress: RecoveryProgress): string {
  const { obstacle, opener } = progress;
  const opens = opener === undefined ? 'the cluster is unsealing' : `${opener} is unsealing it`;
  const next = obstacle === undefined ? opens : nextStep(obstacle);
  return `Sealed state is on disk and no cluster is running. ${whatIsThere(progress)}; ${next}.`;
}

function whatIsThere({ shares, seed, expected, answered, best }: RecoveryProgress): string {
  const of = shares.threshold === 0 ? '' : ` of ${shares.threshold}`;
  const counted = `${shares.received}${of} shares`;
  const known = { memory: 'seed in memory', provider: 'seed from a provider', shares: counted };
  const keys = seed === undefined ? counted : known[seed];
  const replicas = `${answered.length} of ${expected.length} replicas`;
  if (best === undefined) return `${keys}, no state`;
  const index = best.index.toLocaleString('en-US');
  return `${keys}, ${replicas}, newest state generation ${best.generation} index ${index}`;
}

function nextStep(obstacle: RecoveryObstacle): string {
  switch (obstacle.code) {
    case 'SHARES_MISSING':
      return 'waiting for owners to run witan recover with their shares';
    case 'SEED_UNCONFIRMED':
      return 'the shares decrypt none of the available disks: start the replicas that have one';
    case 'NO_STATE':
      return 'no reachable replica has any state: start those with a disk';
    case 'STATE_MISSING': {
      const slots = obstacle.slots.join(' ');
      const it = obstacle.slots.length === 1 ? 'it' : 'them';
      return (
        `waiting for ${obstacle.slots.join(', ')}: start ${it} with the disk, ` +
        `or run witan recover --accept-missing ${slots}`
      );
    }
    case 'MANIFEST_UNCONFIRMED':
      return (
        `${obstacle.slots.join(', ')} run another build or firmware, and the manifest on ` +
        'disk may be outdated: owners have to run witan recover with all endpoints'
      );
    case 'PROMISES_MISSING':
      return `${obstacle.slots.join(', ')} are about to join the recovery`;
    case 'BELOW_FLOOR': {
      const { expected, found } = comparison(obstacle.verdict);
      return `the newest state has ${found}, but an owner has seen ${expected}: find a newer disk`;
    }
    case 'CLUSTERS_DIFFER':
      return 'the disks belong to different clusters: remove the foreign ones';
    case 'OPENINGS_DIFFER':
      return 'the last epoch was recovered twice, and neither recovery has all its disks';
    case 'APPROVALS_MISSING':
      return (
        `the supplied manifest has ${obstacle.found} of ${obstacle.expected} approvals: ` +
        `waiting for --manifest and --owner-key from ${obstacle.missing.join(', ') || 'nobody'}`
      );
    case 'MANIFEST_REFUSED':
      return 'the approved manifest cannot follow the one in this state: approve another one';
    case 'FIRST_OWNERS_DIFFER':
      return 'the state belongs to other owners than those given to witan install --owner';
    case 'KEEPER_UNREACHABLE':
      return `the floor keeper, which knows the newest state, is unreachable: ${START_KEEPER}`;
    case 'KEEPER_EMPTY':
      return `the floor keeper, which knew the newest state, has no checkpoint: ${START_KEEPER}`;
    case 'KEEPER_MARK_UNKNOWN':
      return "the floor keeper's checkpoint has a key that no disk knows: find newer disks";
    case 'BELOW_KEPT_MARK': {
      const { expected, found } = keptComparison(obstacle);
      return `the disks end at ${found}; the floor keeper has seen ${expected}: find newer ones`;
    }
    default:
      return obstacle satisfies never;
  }
}

function obstacleToWire(obstacle: RecoveryObstacle): RecoveryProgress_Obstacle {
  return create(RecoveryProgress_ObstacleSchema, {
    code: obstacle.code,
    ...detailsOf(obstacle),
  });
}

interface Details {
  readonly slots?: string[];
  readonly expected?: string;
  readonly found?: string;
  readonly owner?: Uint8Array;
}

function detailsOf(obstacle: RecoveryObstacle): Details {
  switch (obstacle.code) {
    case 'SHARES_MISSING':
      return { expected: `${obstacle.expected} shares`, found: `${obstacle.found}` };
    case 'SEED_UNCONFIRMED':
    case 'NO_STATE':
    case 'MANIFEST_REFUSED':
    case 'FIRST_OWNERS_DIFFER':
      return {};
    case 'APPROVALS_MISSING': {
      const from = obstacle.missing.join(', ') || 'nobody';
      return {
        expected: `${obstacle.expected - obstacle.found} more from ${from}`,
        found: `${obstacle.found}`,
      };
    }
    case 'STATE_MISSING':
    case 'MANIFEST_UNCONFIRMED':
    case 'PROMISES_MISSING':
      return { slots: [...obstacle.slots] };
    case 'BELOW_FLOOR':
      return { ...comparison(obstacle.verdict), owner: fromHex(obstacle.owner) };
    case 'CLUSTERS_DIFFER':
      return { expected: 'one cluster', found: obstacle.clusters.join(', ') };
    case 'OPENINGS_DIFFER':
      return { expected: 'one opening', found: obstacle.openings.join(', ') };
    case 'KEEPER_UNREACHABLE':
      return { expected: 'a response from the floor keeper', found: obstacle.reason };
    case 'KEEPER_EMPTY':
      return { expected: 'a checkpoint of this cluster', found: 'none' };
    case 'KEEPER_MARK_UNKNOWN':
      return { expected: 'a checkpoint signed with a known key', found: 'another key' };
    case 'BELOW_KEPT_MARK':
      return keptComparison(obstacle);
    default:
      return obstacle satisfies never;
  }
}

/** The next step when the floor keeper is unusable. */
const START_KEEPER = `restore it, or run witan recover --accept-missing ${FLOOR_KEEPER_GIVEN_UP}`;

function keptComparison({ kept, found }: RecoveryObstacle & { readonly code: 'BELOW_KEPT_MARK' }) {
  const place = ({ epoch, generation, commitIndex }: Floor): string =>
    `epoch ${epoch}, generation ${generation}, index ${commitIndex.toLocaleString('en-US')}`;
  const when = new Date(kept.mark.timeMs).toISOString();
  return { expected: `${place(kept.mark)} (by ${kept.writtenBy}, ${when})`, found: place(found) };
}

/** Describes the state that a floor requires and the state that was found. */
function comparison(verdict: FloorVerdict): { readonly expected: string; readonly found: string } {
  if (verdict.kind === 'ok') return { expected: '', found: '' };
  const { expected, found } = verdict;
  const what = WHAT[verdict.kind];
  return { expected: `${what} ${expected}`, found: `${what} ${found}` };
}

const WHAT: Readonly<Record<Exclude<FloorVerdict['kind'], 'ok'>, string>> = {
  'other-cluster': 'cluster',
  fork: 'transition',
  'lower-epoch': 'epoch',
  'lower-index': 'index',
  'lower-generation': 'generation',
};
