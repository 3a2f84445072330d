/** A deploy key finishes the owners' rollout, but returns no shared secret to an earlier value. */
import { edited } from '@witan/manifest/testing';
import { expect, it } from 'vitest';
import { useVersion } from '../../testing/approvals.ts';
import { revisionOf, type TestRevision } from '../../testing/revisions.ts';
import { newState, type State } from '../../testing/support.ts';
import { BOTH, valueOf } from '../revisions/support.ts';
import { FULL, SECRETS, setWhole, shop, SHOP, signed, submit, teamState } from './support.ts';

function list(
  state: State,
  by: typeof BOTH,
  sent: readonly TestRevision[],
  owners: TestRevision,
): string {
  const revisions = sent.map(({ digest }) => digest);
  const [current, ...accepted] = revisions;
  const entry = { current, accepted, revisions, approved: [owners.digest] };
  return submit(state, { ...signed(state, 'shop', by, { 'applications/shop': entry }), sent });
}

it.for([
  { stateVersion: 6, version: 2, isShared: true, result: 'DEPLOYER_NOT_ALLOWED' },
  { stateVersion: 6, version: 1, isShared: true, result: 'DEPLOYER_NOT_ALLOWED' },
  { stateVersion: 6, version: 2, isShared: false, result: 'manifest-set' },
  { stateVersion: 5, version: 2, isShared: true, result: 'manifest-set' },
])('judges a return to the owners’ revision: %j', ({ stateVersion, version, isShared, result }) => {
  const state = newState();
  useVersion(state, stateVersion);
  const path = 'workloads/blog/importedSecrets';
  setWhole(state, edited(FULL, { [path]: ['blog-token'] }));
  const next = revisionOf('shop', { secrets: { ...SECRETS, shared: [version, 'new'] } });
  expect(list(state, [shop], [next, SHOP], SHOP)).toBe('manifest-set');
  if (isShared) submit(state, signed(state, 'blog', BOTH, { [path]: ['blog-token', 'shared'] }));
  expect(list(state, [shop], [SHOP], SHOP)).toBe(result);
});

it('finishes a rollout in which the owners change a shared secret', () => {
  const state = teamState();
  const next = revisionOf('shop', { secrets: { ...SECRETS, shared: [2, 'new'] } });
  expect(list(state, BOTH, [SHOP, next], next)).toBe('manifest-set');
  expect([list(state, [shop], [next], next), valueOf(state, 'shared')]).toEqual([
    'manifest-set',
    'new',
  ]);
});
