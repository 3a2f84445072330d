/** Display names of owners. */
import type { Owner, ValidatedManifest } from '@witan/manifest';

/** Maps owners to names; owners only in earlier manifests are shown by fingerprint prefix. */
export function namesIn(
  owners: readonly Pick<Owner, 'name' | 'fingerprint'>[],
): (fingerprint: string) => string {
  const names = new Map(owners.map(({ fingerprint, name }) => [String(fingerprint), name]));
  return (fingerprint) => names.get(fingerprint) ?? `${fingerprint.slice(0, 12)}…`;
}

/** The owners, and the deploy keys under names that no owner can have. */
export function signersOf({ owners, deployers }: ValidatedManifest): readonly Owner[] {
  const keys = [...deployers].flatMap(([application, grant]) =>
    grant.keys.map((key) => ({ ...key, name: `${key.name} (deployer of ${application})` })),
  );
  return [...owners, ...keys];
}
