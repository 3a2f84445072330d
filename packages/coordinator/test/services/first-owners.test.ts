/** `test/integration/workloads/own-cluster.test.ts` covers first manifests and recoveries. */
import { expect, it, vi } from 'vitest';
import { nodeCrypto } from '@witan/keys';
import type { FirstOwners } from '@witan/manifest';
import type { StateView } from '@witan/state-machine';
import type { CoordinatorError } from '../../src/errors.ts';
import { watchFirstManifest } from '../../src/first-owners.ts';

const DIGEST = 'ab'.repeat(32);
const OWNERS = { owners: [{ fingerprint: DIGEST }], threshold: 1 } as unknown as FirstOwners;
const UNAPPROVED = {
  clusterId: DIGEST,
  transitions: [{ transition: { manifestDigest: DIGEST, approvals: [] } }],
} as unknown as StateView;

it('ends a replica once if it receives a state that its first owners did not approve (I12)', () => {
  const fatal = vi.fn<(error: CoordinatorError) => void>();
  watchFirstManifest(undefined, nodeCrypto, fatal)(UNAPPROVED);
  const check = watchFirstManifest(OWNERS, nodeCrypto, fatal);
  check({ ...UNAPPROVED, transitions: [] });
  expect(fatal).not.toHaveBeenCalled();
  check(UNAPPROVED);
  check(UNAPPROVED);
  expect(fatal.mock.calls.map(([{ code }]) => code)).toEqual(['COORDINATOR_FIRST_OWNERS_DIFFER']);
});
