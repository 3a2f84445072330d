/** The patches from which a pod rebuilds its CRLs, for `npm run fuzz`. */
import { isDeepStrictEqual } from 'node:util';
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { TrustCache } from '@witan/client/testing';
import { TrustSchema, type Trust } from '@witan/protocol';
import { createTdxHierarchy } from '../../packages/attestation/testing/tdx-hierarchy.ts';
import { ListVersions } from '../../packages/coordinator/src/services/trust/list-patches.ts';
import type { ImageTarget } from './images.ts';

function listsOf(revoked: readonly number[]): Uint8Array[] {
  const { rootCrl, pckCrl } = createTdxHierarchy({ pckCrl: { revoked } }).endorsements;
  return [rootCrl, pckCrl].map((list) => Uint8Array.from(list ?? []));
}

function decoded(bytes: Uint8Array): Trust | undefined {
  try {
    return fromBinary(TrustSchema, bytes);
  } catch {
    return undefined;
  }
}

export function crlPatchTargets(): readonly ImageTarget[] {
  const versions = new ListVersions();
  const [before, after] = [listsOf([1, 2, 3, 4, 300]), listsOf([2, 7, 4, 300, 70_000])];
  const whole = create(TrustSchema, versions.add(before, [], 0)().fields);
  const patch = create(TrustSchema, versions.add(after, [], 0)(whole.listsTag).fields);
  const check = (base: Trust, next: Trust | undefined): string | undefined => {
    if (!next?.listsTag || next.listPatches.length === 0 || next.revocationLists.length > 0)
      return 'refused';
    const cache = new TrustCache();
    cache.begin(undefined).complete(base);
    const lists = cache.begin(undefined).complete(next)?.revocationLists ?? [];
    const isSame = isDeepStrictEqual(Buffer.concat(lists), Buffer.concat(after));
    return isSame ? undefined : 'other lists pass';
  };
  return [
    {
      name: 'CRL patches',
      seeds: [toBinary(TrustSchema, patch)],
      errors: ['ClientError'],
      run: (bytes) => check(whole, decoded(bytes)),
    },
    {
      name: 'CRLs that a patch builds on',
      seeds: before.slice(1),
      errors: ['ClientError'],
      run: (bytes) => check({ ...whole, revocationLists: [bytes] }, patch),
    },
  ];
}
