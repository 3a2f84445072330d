/**
 * Follows a recovery in which a threshold of owners gave up newer state, such as the restore of a
 * backup. This is the only way in which a floor is ever lowered (I6, I13).
 */
import { CodedError } from '@witan/core';
import { floorOf, NEWER_STATE_GIVEN_UP } from '@witan/manifest';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import { fetchHistory, type AskHistory } from '../connection/history.ts';

const ROLLBACKS: ReadonlySet<string> = new Set([
  'CLIENT_BELOW_FLOOR',
  'CLIENT_HISTORY_FORKED',
  'CLIENT_LOG_INCONSISTENT',
]);

/** Whether a response may have been rejected only because owners accepted a loss. */
export function mayBeAcceptedLoss(error: unknown): boolean {
  return error instanceof ClientError && ROLLBACKS.has(error.code);
}

/**
 * Resets the floor if the pinned history key has signed such a recovery. Its epoch must be above
 * the floor's, so that a host cannot use one recovery twice.
 *
 * @returns whether the floor was reset
 */
export async function followAcceptedLoss(
  attempt: Attempt,
  anchors: Anchors,
  settings: AppraisalSettings,
  ask: AskHistory,
): Promise<boolean> {
  const request = { ask, follows: false };
  const fetched = await fetchHistory(attempt, anchors.withoutFloors(), settings, request).catch(
    (error: unknown) => {
      // The caller reports the original error.
      if (error instanceof CodedError) return undefined;
      throw error;
    },
  );
  if (fetched === undefined) return false;
  const { floor, historyPublicKey } = anchors.knownOf(fetched.mark.clusterId);
  const loss = fetched.recovered.recoveries.findLast(({ acceptedMissing }) =>
    acceptedMissing.includes(NEWER_STATE_GIVEN_UP),
  );
  if (loss === undefined || floor === undefined || historyPublicKey === undefined) return false;
  if (loss.epoch <= floor.epoch) return false;
  anchors.resetFloor(floorOf(fetched.mark), loss.epoch);
  return true;
}
