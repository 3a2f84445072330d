/**
 * Follows the audit log across replicas: the first provides the events since the last head seen,
 * and each further replica must prove that its log extends that.
 */
import type { Crypto } from '@witan/core';
import { RemoteError } from '@witan/transport';
import type { HighWaterMark, TreeHead } from '@witan/manifest';
import type { Anchors } from '../connection/anchors.ts';
import {
  checkGrown,
  checkLogContinues,
  fetchLeaves,
  type NumberedLeaf,
} from '../owner/audit-log.ts';
import type { Attempt } from '../connection/connector.ts';

/** The audit log as verified so far in this run. */
export interface FollowedLog {
  /** Before this run; absent at first contact. */
  readonly seen: TreeHead | undefined;
  readonly head: TreeHead;
  /** Events since then, or all retained ones; absent if there are too many or they were pruned. */
  readonly events: readonly NumberedLeaf[] | undefined;
  /** The last head seen is so old that the cluster can no longer prove consistency with it. */
  readonly tooOld?: boolean;
}

/** More entries than this are proved and counted, but not fetched. */
const EVENTS_MAX = 100_000;

/** @throws ClientError CLIENT_LOG_INCONSISTENT; RemoteError, TransportError */
export async function followLog(
  attempt: Attempt,
  before: FollowedLog | undefined,
  mark: HighWaterMark,
  anchors: Anchors,
  crypto: Crypto,
): Promise<FollowedLog> {
  const seen = anchors.knownOf(mark.clusterId).log;
  const last = before?.head ?? seen;
  checkGrown(last, mark.log);
  if (before !== undefined) {
    const head = await checkLogContinues(attempt, before.head, crypto);
    return { ...before, head };
  }
  if (seen === undefined) {
    const isLong = mark.log.size > EVENTS_MAX;
    if (isLong) return { seen, head: mark.log, events: undefined };
    const fetched = await fetchLeaves(attempt, {}, anchors, crypto);
    return { seen, head: fetched.head, events: fetched.leaves };
  }
  const head = await provedHead(attempt, seen, crypto);
  if (head === undefined) return { seen, head: mark.log, events: undefined, tooOld: true };
  if (head.size - seen.size > EVENTS_MAX) return { seen, head, events: undefined };
  const fetched = await fetchLeaves(attempt, { sinceSeen: true }, anchors, crypto);
  const events = fetched.from === seen.size ? fetched.leaves : undefined;
  return { seen, head: fetched.head, events };
}

/** Undefined if an attested replica reports that it has pruned the data needed for the proof. */
async function provedHead(
  attempt: Attempt,
  seen: TreeHead,
  crypto: Crypto,
): Promise<TreeHead | undefined> {
  try {
    return await checkLogContinues(attempt, seen, crypto);
  } catch (error) {
    if (error instanceof RemoteError && error.detail?.code === 'MERKLE_PRUNED') return undefined;
    throw error;
  }
}
