/** Reports a pod's calls in the mesh, and reads those of all pods for an owner. */
import { fromHex, type ClusterId } from '@witan/core';
import { readCallsBytes, readReportedCall } from '@witan/manifest';
import type { Approval, ObservedCall, ReportedCall } from '@witan/manifest';
import { CallReportService, CallService, type CallCursor } from '@witan/protocol';
import { RemoteError } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { askAsWorkload } from '../connection/history.ts';
import { EMPTY_PAGE } from '../responses/response-guard.ts';
import { checkPeerCluster } from '../workload/volumes.ts';
import { plainText } from '../wire.ts';

/** Twice what a full table has. */
const PAGES_MAX = 128;

/** One batch of a pod. */
export interface CallReport {
  readonly workload: string;
  readonly calls: readonly ReportedCall[];
}

/** An owner's request for the calls. */
export interface ListCallsRequest {
  readonly clusterId: ClusterId;
  /** Signs as an owner with the role `update`. It is called once for each connection. */
  readonly sign: (content: Uint8Array) => Promise<Approval>;
}

/** What the Coordinators know about the calls in the mesh. */
export interface ObservedCalls {
  readonly calls: readonly ObservedCall[];
  /** Of pods that ended before this time, in Unix milliseconds, nothing is known. */
  readonly sinceMs: number;
  /** Replicas that may have received further calls in the last seconds. */
  readonly missingSlots: readonly string[];
}

/**
 * The names go only to the pod's own cluster, and not to a copy from old disks, whose owners may
 * have been removed since (I12, I15).
 *
 * @throws ClientError; errors of the channel
 */
export async function sendCalls(
  attempt: Attempt,
  { workload, calls }: CallReport,
  anchors: Anchors,
): Promise<void> {
  const { connection, timeoutMs } = attempt;
  if (connection.peer.clusterId === undefined) throw notServed(attempt, 'a replica of a cluster');
  checkPeerCluster({ connection, anchors });
  await askAsWorkload(connection, EMPTY_PAGE, { timeoutMs });
  const request = { workload, calls: [...calls] };
  await served(
    attempt,
    connection.unary(CallReportService.method.reportCalls, request, { timeoutMs }),
  );
}

/** @throws ClientError; errors of the channel */
export async function fetchCalls(
  attempt: Attempt,
  { clusterId, sign }: ListCallsRequest,
): Promise<ObservedCalls> {
  const { connection, timeoutMs } = attempt;
  const approval = await sign(readCallsBytes(clusterId, connection.peer.channelBinding));
  const signature = { ...approval, ownerFingerprint: fromHex(approval.ownerFingerprint) };
  const calls = new Map<string, ObservedCall>();
  const missingSlots: string[] = [];
  let after: CallCursor | undefined;
  for (let count = 0; count < PAGES_MAX; count += 1) {
    const request = { signature, ...(after && { after }) };
    const response = await served(
      attempt,
      connection.unary(CallService.method.listCalls, request, { timeoutMs }),
    );
    const { page } = response;
    if (page === undefined) break;
    missingSlots.push(...response.missingSlots.map((slot) => plainText(slot, 63)));
    for (const { workload, timeMs, ...rest } of page.calls) {
      const call = readReportedCall(rest);
      if (call === undefined) throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'calls' });
      // An entry that is reported again meanwhile appears on a later page too.
      const key = JSON.stringify([workload, call]);
      calls.set(key, { ...call, workload: plainText(workload, 63), timeMs: Number(timeMs) });
    }
    const sinceMs = Number(page.sinceMs);
    if (!page.hasMore) return { calls: [...calls.values()], sinceMs, missingSlots };
    after = page.next;
  }
  throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'calls' });
}

/** During an upgrade, another replica may have the service. */
async function served<Value>(attempt: Attempt, response: Promise<Value>): Promise<Value> {
  try {
    return await response;
  } catch (error) {
    if (!(error instanceof RemoteError) || error.status !== 'UNIMPLEMENTED') throw error;
    throw notServed(attempt, 'version 0.3.0 or later', error);
  }
}

function notServed({ endpoint }: Attempt, expected: string, cause?: unknown): ClientError {
  return new ClientError('CLIENT_NOT_SERVED', { endpoint, expected }, cause);
}
