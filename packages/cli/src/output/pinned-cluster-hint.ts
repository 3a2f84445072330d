/** Explains a failure that may be caused by a locally pinned cluster, and how to resolve it. */
import { ClientError, isTrustFailure, type PinnedDeployment } from '@witan/client';

/** Replicas are verified against the pinned cluster even if the error does not mention it. */
export function pinnedClusterHint(error: unknown, pinned: PinnedDeployment | undefined): string {
  if (pinned === undefined || !(error instanceof ClientError)) return '';
  if (!isTrustFailure(error.code)) return '';
  const where = pinned.endpoints.length === 0 ? '' : ` at ${pinned.endpoints.slice(-3).join(', ')}`;
  const upgraded =
    error.code === 'CLIENT_COORDINATOR_REFUSED'
      ? 'If another owner has upgraded or scaled its Coordinators, get the active manifest from ' +
        'them and run witan verify --manifest FILE.\n'
      : '';
  return (
    `Expected cluster ${pinned.clusterId.slice(0, 16)}…, which was previously verified on ` +
    `this machine${where}. If you expect a different cluster, pass --cluster new.\n${upgraded}`
  );
}
