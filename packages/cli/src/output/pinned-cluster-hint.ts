/** Explains a failure that may be caused by a locally pinned cluster, and how to resolve it. */
import { ClientError, isTrustFailure, type PinnedDeployment } from '@witan/client';

/** Replicas are verified against the pinned cluster even if the error does not mention it. */
export function describeHeld(error: unknown, held: PinnedDeployment | undefined): string {
  if (held === undefined || !(error instanceof ClientError)) return '';
  if (!isTrustFailure(error.code)) return '';
  const where = held.endpoints.length === 0 ? '' : ` at ${held.endpoints.slice(-3).join(', ')}`;
  const upgraded =
    error.code === 'CLIENT_COORDINATOR_REFUSED'
      ? 'If another owner has upgraded or scaled its Coordinators, get the active manifest from ' +
        'them and run witan verify --manifest FILE.\n'
      : '';
  return (
    `Expected cluster ${held.clusterId.slice(0, 16)}…, which was previously verified on ` +
    `this machine${where}. If you expect a different cluster, pass --cluster new.\n${upgraded}`
  );
}
