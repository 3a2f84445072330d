/** The ordinal of a StatefulSet's pod. The host chooses it, and the manifest bounds it. */
import { clip } from '@witan/core';
import { InitializerError } from '../errors.ts';

/**
 * Reads `HOSTNAME`, which the guest policy holds equal in all containers of the pod.
 *
 * @throws InitializerError INITIALIZER_USAGE
 */
export function podOrdinal(env: Readonly<Record<string, string | undefined>>): number {
  const hostname = env['HOSTNAME'] ?? '';
  const [, ordinal] = /^[^.]*-(0|[1-9][0-9]{0,8})(?:\.|$)/.exec(hostname) ?? [];
  if (ordinal !== undefined) return Number(ordinal);
  const expected = "the name of a StatefulSet's pod, such as db-0";
  const fields = { option: 'HOSTNAME', expected, found: clip(hostname) };
  throw new InitializerError('INITIALIZER_USAGE', { fields });
}
