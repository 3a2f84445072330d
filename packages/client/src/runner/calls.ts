/** Reports a pod's calls in the mesh. */
import type { ReportedCall } from '@witan/manifest';
import { CallReportService } from '@witan/protocol';
import { RemoteError } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { askAsWorkload } from '../connection/history.ts';
import { EMPTY_PAGE } from '../responses/response-guard.ts';
import { checkPeerCluster } from '../workload/volumes.ts';

/** One batch of a pod. */
export interface CallReport {
  readonly workload: string;
  readonly calls: readonly ReportedCall[];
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

/** During an upgrade, another replica may have the service. */
export async function served<Value>(
  attempt: Attempt,
  response: Promise<Value>,
  since: string = '0.3.0',
): Promise<Value> {
  try {
    return await response;
  } catch (error) {
    if (!(error instanceof RemoteError) || error.status !== 'UNIMPLEMENTED') throw error;
    throw notServed(attempt, `version ${since} or later`, error);
  }
}

function notServed({ endpoint }: Attempt, expected: string, cause?: unknown): ClientError {
  return new ClientError('CLIENT_NOT_SERVED', { endpoint, expected }, cause);
}
