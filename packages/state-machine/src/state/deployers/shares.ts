/** Deployers can fill half of each shared size limit, in equal shares per application (I17). */
import { IMPORTED_BYTES_MAX, jsonOf, MANIFEST_BYTES_MAX, scopePart } from '@witan/manifest';
import { REVISIONS_BYTES_MAX } from '../../limits.ts';
import { refused, type Refused } from '../refusals.ts';
import { storedSize } from '../tables/revision-table.ts';
import { sizeOf, type SecretsView } from '../tables/secret-table.ts';
import { contentIn, secretsOwnedBy, type Holdings } from './records.ts';

/** An application that owners have put above its share may stay there, but not grow. */
export function refuseShare(
  { manifest }: Pick<Holdings, 'manifest'>,
  what: string,
  total: number,
  [before = 0, after = 0]: readonly number[],
): Refused | undefined {
  const share = Math.floor(total / (manifest?.deployers.size ?? 1));
  if (after <= Math.max(share, before)) return undefined;
  return refused('DEPLOYER_LIMIT_REACHED', what, `at most ${share} bytes`, 'more');
}

export function refuseSecretsShare(
  view: Holdings,
  next: Pick<SecretsView, 'get'>,
  application: string,
): Refused | undefined {
  const names = [...secretsOwnedBy(view, application)];
  const sizes = [view.secrets, next].map((table) =>
    names.reduce((sum, name) => sum + sizeOf(table.get(name)), 0),
  );
  return refuseShare(view, 'secrets', IMPORTED_BYTES_MAX / 2, sizes);
}

export function refuseShares(
  view: Holdings,
  next: Holdings,
  application: string,
): Refused | undefined {
  const entries = [view, next].map(({ manifest }) =>
    manifest ? JSON.stringify(scopePart(jsonOf(manifest.bytes), application)).length : 0,
  );
  const revisions = [view, next].map((state) =>
    [...contentIn(state, application)].reduce(
      (sum, one) => sum + storedSize(state.revisions.get(one)),
      0,
    ),
  );
  return (
    refuseShare(view, 'manifest', MANIFEST_BYTES_MAX / 2, entries) ??
    refuseShare(view, 'revisions', REVISIONS_BYTES_MAX / 2, revisions) ??
    refuseSecretsShare(view, next.secrets, application)
  );
}
