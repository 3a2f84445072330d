/** Waits until the floor keeper holds the cluster's current state, so that no host can undo it. */
import { fromBase64 } from '@witan/core';
import { decodeFloorCheckpoint } from '@witan/manifest';
import { pause } from '../connection/backoff.ts';
import { ClientError } from '../errors.ts';
import type { ReplicaStatus, StatusMark } from './status.ts';

/** Whether every change that was acknowledged before the call is protected against a rollback. */
export type KeptState =
  | { readonly kind: 'kept' }
  /** The Coordinators have no floor keeper. */
  | { readonly kind: 'no-keeper' }
  | { readonly kind: 'not-kept'; readonly reason: string };

/** Interval between two requests, in milliseconds. */
const POLL_INTERVAL_MS = 50;

/**
 * The first mark that a quorum confirms covers all earlier changes (I5), so the keeper has to hold
 * that mark or a later one of the same epoch.
 *
 * @param ask gets the status of a replica, and has it raise the keeper's mark
 * @throws ClientError from `ask`, or CLIENT_ABORTED
 */
export async function waitUntilKept(
  ask: () => Promise<ReplicaStatus>,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): Promise<KeptState> {
  const endsAtMs = performance.now() + timeoutMs;
  let target: StatusMark | undefined;
  for (;;) {
    const { floorKeeper, mark } = await ask();
    if (floorKeeper === undefined) return { kind: 'no-keeper' };
    const { keptMark, failure } = floorKeeper;
    if (mark?.confirmed === true && mark.verified) {
      target ??= mark;
      const kept =
        keptMark === '' ? undefined : decodeFloorCheckpoint(fromBase64(keptMark)).kept.mark;
      if (kept?.epoch === target.epoch && kept.commitIndex >= target.commitIndex)
        return { kind: 'kept' };
    }
    if (performance.now() >= endsAtMs) {
      const otherwise = target === undefined ? 'no quorum confirms the state' : 'no response yet';
      return { kind: 'not-kept', reason: failure === '' ? otherwise : failure };
    }
    await pause(POLL_INTERVAL_MS, signal);
    if (signal?.aborted === true) throw new ClientError('CLIENT_ABORTED');
  }
}
