/**
 * Decides whether a replica is ready, as a pure function of its current view. No other replica is
 * asked, because a probe that waits for a quorum would fail whenever quorum is lost.
 */
import type { ReplicaView } from './view.ts';

/** The reason why a replica is not ready, or `READY`. */
export type HealthCode =
  | 'READY'
  /** Its evidence is being collected; it does not listen yet. */
  | 'STARTING'
  /** It is discovering its peers. */
  | 'DISCOVERING'
  /** It was admitted, but does not vote yet. */
  | 'JOINING'
  /** It holds state that has to be recovered. */
  | 'SEALED'
  | 'STOPPING'
  /** It is a voter, but has no contact with a leader. */
  | 'NO_LEADER'
  /** It was recovered, but the floor keeper has not accepted the new epoch yet. */
  | 'EPOCH_NOT_KEPT'
  /** Its volume is full, and it cannot write what the others have committed since. */
  | 'VOLUME_FULL'
  /** It is too far behind in applying committed entries. */
  | 'BEHIND';

/** The result of a health probe. */
export interface Health {
  readonly ready: boolean;
  readonly code: HealthCode;
  readonly explanation: string;
}

/** A leader sends something every 100 ms; after this long it counts as lost, in milliseconds. */
const LEADER_SILENT_MS_MAX = 1_000;
/** Committed entries that may wait to be applied: a replica applies them within a second. */
const BEHIND_ENTRIES_MAX = 1_000;

/** @param view undefined while the replica starts */
export function healthOf(view: ReplicaView | undefined): Health {
  const code = codeOf(view);
  return { ready: code === 'READY', code, explanation: explain(code, view) };
}

function codeOf(view: ReplicaView | undefined): HealthCode {
  if (view === undefined) return 'STARTING';
  const { phase, cluster } = view;
  switch (phase) {
    case 'discovering':
      return 'DISCOVERING';
    case 'joining':
      return 'JOINING';
    case 'sealed':
      return 'SEALED';
    case 'removed':
    case 'stopped':
      return 'STOPPING';
    case 'founded':
    case 'serving':
      break;
    default:
      return phase satisfies never;
  }
  if (cluster?.leader === undefined || cluster.leaderSilentMs > LEADER_SILENT_MS_MAX) {
    return 'NO_LEADER';
  }
  if (cluster.isHeld) return 'EPOCH_NOT_KEPT';
  const behind = cluster.commitIndex - cluster.appliedIndex;
  // It cannot serve reads that need the missing entries. If all volumes are full, no replica is
  // behind.
  if (view.journalWaits && behind > 0) return 'VOLUME_FULL';
  return behind > BEHIND_ENTRIES_MAX ? 'BEHIND' : 'READY';
}

function explain(code: HealthCode, view: ReplicaView | undefined): string {
  if (view === undefined) return 'Starting: collecting evidence and opening the port.';
  if (code === 'NO_LEADER') {
    return 'No contact with a leader: a majority of the voters must be reachable.';
  }
  if (code === 'VOLUME_FULL')
    return 'Its volume is full: enlarge it, and do not restart the replica.';
  if (code === 'BEHIND') return 'Catching up with the committed log.';
  return view.explanation;
}
