/** Turns a comparison with the floor into the client's error (I6). */
import type { FloorVerdict } from '@witan/manifest';
import { ClientError } from '../errors.ts';

/**
 * @param of what was compared: the whole answer or history, or its recoveries
 * @throws ClientError for every verdict but `ok`
 */
export function refuseBelow(
  verdict: FloorVerdict,
  of: 'transitions' | 'recoveries' = 'transitions',
): void {
  switch (verdict.kind) {
    case 'ok':
      return;
    case 'other-cluster':
      throw otherCluster(verdict.expected, verdict.found);
    case 'fork':
      throw new ClientError('CLIENT_HISTORY_FORKED', {
        check: of,
        expected: verdict.expected,
        found: verdict.found,
      });
    case 'lower-epoch':
    case 'lower-index':
    case 'lower-generation':
      throw new ClientError('CLIENT_BELOW_FLOOR', {
        check: of === 'recoveries' ? `recovered-from-${verdict.kind}` : verdict.kind,
        expected: verdict.expected,
        found: verdict.found,
      });
  }
}

/** The error for a response of another cluster than the expected one. */
export function otherCluster(expected: string, found: string): ClientError {
  return new ClientError('CLIENT_OTHER_CLUSTER', { expected, found });
}
