/** Reads the calls that all pods of the mesh have reported. */
import { fromHex, type ClusterId } from '@witan/core';
import {
  readCallsBytes,
  readReportedCall,
  type Approval,
  type ObservedCall,
} from '@witan/manifest';
import { CallService, type CallCursor } from '@witan/protocol';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { served } from '../runner/calls.ts';
import { plainText } from '../wire.ts';

/** Twice what a full table has. */
const PAGES_MAX = 128;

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
