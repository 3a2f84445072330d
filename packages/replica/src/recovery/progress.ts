/** The progress of a full recovery, for owners and operators. Contains no secrets. */
import { epoch as toEpoch, type ClusterId, type Sha256Hex, type SlotName } from '@witan/core';
import type { PeerIdentity } from '../identity.ts';
import {
  absentSlots,
  electable,
  furthestFirst,
  type Authorisation,
  type LogExtent,
  type RecoveryDecision,
  type RecoveryObstacle,
  type RecoveryReport,
} from './decide-recovery.ts';
import type { KnownSeed } from './recoverable-logs.ts';
import type { RecoveryNotice, SeedSource, ShareCount } from './ports.ts';

/** A point-in-time view of a full recovery. */
export interface RecoveryProgress {
  /** Undefined while no disk and no peer says which cluster it was. */
  readonly clusterId: ClusterId | undefined;
  readonly shares: ShareCount;
  /** Unverified recovery headers from disks. Each holds the owners' encrypted shares. */
  readonly headers: readonly Uint8Array[];
  /** The source of the seed; undefined until it is available. */
  readonly seed: SeedSource | undefined;
  /** Voters of the best known state, by slot, ascending. */
  readonly expected: readonly SlotName[];
  /** Those of them that have answered with their state. */
  readonly answered: readonly SlotName[];
  readonly best: LogExtent | undefined;
  /** The manifest in `best`, if this replica has decrypted that state. Never a successor. */
  readonly manifest?: Uint8Array | undefined;
  /** Whether `best` was read with the seed; otherwise it is what disks claim. */
  readonly verified: boolean;
  /** Slots that owners give up, with the owners who said so. */
  readonly givenUp: readonly { readonly slot: SlotName; readonly owners: readonly Sha256Hex[] }[];
  /** The reason why the cluster is still sealed; undefined if there is none. */
  readonly obstacle: RecoveryObstacle | undefined;
  /** The replica that unseals the cluster. It may find an obstacle that the others do not see. */
  readonly opener: SlotName | undefined;
}

/** This replica's view of the recovery. */
export interface KnownOfRecovery {
  readonly share: ShareCount;
  readonly headers: readonly Uint8Array[];
  readonly seed: KnownSeed | undefined;
  readonly boundTo: ClusterId | undefined;
  readonly self: PeerIdentity;
  readonly held: readonly LogExtent[];
  readonly notices: readonly RecoveryNotice[];
  readonly authorisations: readonly Authorisation[];
  /** Undefined where this replica cannot decide, because it has no seed. */
  readonly decision: RecoveryDecision | undefined;
}

/** Builds the progress report. */
export function progressOf(known: KnownOfRecovery): RecoveryProgress {
  const { share, headers, seed, self, held, notices, authorisations, decision } = known;
  const reports: readonly RecoveryReport[] = [{ self, held, promised: toEpoch(1) }, ...notices];
  const all = reports.flatMap((report) => report.held);
  const best = decision?.best ?? electable(all).toSorted(furthestFirst)[0];
  const voters = [...(best?.voters ?? []), ...(best?.votersOutgoing ?? [])];
  const expected = [...new Set(voters.map(({ slot }) => slot))].toSorted();
  const absent = best === undefined ? [] : absentSlots(best, reports);
  const slots = new Set(authorisations.flatMap(({ acceptMissing }) => acceptMissing));
  return {
    clusterId: known.boundTo ?? best?.clusterId,
    shares: share,
    headers,
    seed: seed?.source,
    expected,
    answered: expected.filter((slot) => !absent.includes(slot)),
    best,
    verified: seed !== undefined,
    givenUp: [...slots].toSorted().map((slot) => ({
      slot,
      owners: authorisations
        .filter(({ acceptMissing }) => acceptMissing.includes(slot))
        .map(({ owner }) => owner),
    })),
    obstacle: obstacleOf(known, best, absent),
    opener: decision === undefined || decision.kind === 'wait' ? undefined : decision.at,
  };
}

function obstacleOf(
  { share, seed, decision }: KnownOfRecovery,
  best: LogExtent | undefined,
  absent: readonly SlotName[],
): RecoveryObstacle | undefined {
  if (decision !== undefined) return decision.kind === 'wait' ? decision.obstacle : undefined;
  if (best === undefined) return { code: 'NO_STATE' };
  // The seed has just come, and the next round decides.
  if (seed !== undefined) return { code: 'PROMISES_MISSING', slots: [...absent].toSorted() };
  const isComplete = share.threshold > 0 && share.received >= share.threshold;
  if (isComplete) return { code: 'SEED_UNCONFIRMED' };
  const expected = Math.max(1, share.threshold);
  return { code: 'SHARES_MISSING', expected, found: share.received };
}
