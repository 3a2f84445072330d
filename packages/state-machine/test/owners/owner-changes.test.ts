import { concatBytes, generation } from '@witan/core';
import { describe, expect, it } from 'vitest';
import { bytesOf, draftManifest, testKey } from '@witan/manifest/testing';
import { MANIFESTS_KEPT_MAX, OWNER_CHANGES_BYTES_MAX, retainedManifest } from '../../src/index.ts';
import { OWNER_CHANGES } from '../../src/state/tables/owner-changes.ts';
import { useVersion } from '../../testing/approvals.ts';
import {
  applyNext,
  foundedState,
  key,
  owner,
  restored,
  setManifest,
  type State,
} from '../../testing/support.ts';

function set(state: State, manifest: Uint8Array): void {
  const command = setManifest(state, manifest, { requestKey: key(state.generation + 1) });
  expect(applyNext(state, command).result.kind).toBe('manifest-set');
}

const withNewOwner = (): Uint8Array => bytesOf(draftManifest([owner, testKey()]));

describe('a manifest that changes the owners', () => {
  it('is retained after the others are pruned, also in a snapshot', () => {
    const [state, manifest] = [foundedState(), withNewOwner()];
    useVersion(state);
    for (let count = 0; count < MANIFESTS_KEPT_MAX + 2; count += 1) set(state, manifest);
    for (const view of [state, restored(state)]) {
      const found = [1, 2, 3].map((number) => retainedManifest(view, generation(number)));
      expect(found).toEqual([undefined, manifest, undefined]);
    }
  });

  it('adds nothing to a snapshot that an earlier release has to read', () => {
    const state = foundedState();
    useVersion(state, 2);
    set(state, withNewOwner());
    expect(state.sections.get(OWNER_CHANGES)).toBeUndefined();
  });

  it('displaces the oldest at the size limit (I10)', () => {
    const state = foundedState();
    useVersion(state);
    const spaces = new Uint8Array(OWNER_CHANGES_BYTES_MAX / 3).fill(0x20);
    for (let count = 0; count < 3; count += 1) set(state, concatBytes(withNewOwner(), spaces));
    expect(state.sections.get(OWNER_CHANGES)?.map((one) => one.generation)).toEqual([3, 4]);
  });
});
