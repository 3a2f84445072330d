/** Certificates whose records a recovery has lost must stay revocable under a stable mesh CA. */
import { expect, it } from 'vitest';
import type { Edits } from '@witan/manifest/testing';
import {
  applyNext,
  issue,
  key,
  manifestBytes,
  newState,
  reopenedWithout,
  restored,
  setManifest,
  slots,
  type State,
} from '../../testing/support.ts';

function update(state: State, edits: Edits = {}): readonly string[] {
  applyNext(state, setManifest(state, manifestBytes(edits), { requestKey: key(state.generation) }));
  return restored(state).certificates.cas.map(({ records }) => records);
}

it.for([
  [0, ['complete'], ['complete']],
  [1, ['incomplete', 'complete'], ['distrusted', 'complete']],
] as const)('with %d disks missing, updates leave the CAs %j', ([missing, harmless, revoking]) => {
  const first = newState();
  const members = first.members.map(({ incarnation }) => ({ incarnation, version: 5 }));
  applyNext(first, { kind: 'use-version', version: 5, members });
  update(first);
  applyNext(first, issue(first));
  const state = reopenedWithout(first, slots.slice(3 - missing));
  expect(update(state)).toEqual(harmless);
  expect(update(state, { 'workloads/web/dnsNames': ['other'] })).toEqual(revoking);
});

it('gives up former CAs too, which a restore of an older backup lets sign again', () => {
  const first = newState();
  const members = first.members.map(({ incarnation }) => ({ incarnation, version: 5 }));
  applyNext(first, { kind: 'use-version', version: 5, members });
  update(first, { renewOnUpdate: 'all' });
  applyNext(first, issue(first));
  expect(update(first)).toEqual(['complete', 'complete']);
  const state = reopenedWithout(first, slots.slice(2));
  expect(update(state, { 'workloads/web/dnsNames': ['other'] })).toEqual([
    'distrusted',
    'complete',
  ]);
});
