/** Display names of owners. */
import type { Owner } from '@witan/manifest';

/** Maps owners to names; owners only in earlier manifests are shown by fingerprint prefix. */
export function namesIn(
  owners: readonly Pick<Owner, 'name' | 'fingerprint'>[],
): (fingerprint: string) => string {
  const names = new Map(owners.map(({ fingerprint, name }) => [String(fingerprint), name]));
  return (fingerprint) => names.get(fingerprint) ?? `${fingerprint.slice(0, 12)}…`;
}
