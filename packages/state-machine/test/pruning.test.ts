/** The history is pruned, and what guards need outlives it (I15, I17). */
import { concatBytes, generation } from '@witan/core';
import { applicationState, prunedUpTo, removalKey, transitionAt } from '@witan/manifest';
import { bytesOf, draftManifest, edited, testKey, type Edits } from '@witan/manifest/testing';
import { describe, expect, it } from 'vitest';
import {
  LAST_APPROVED_BYTES_MAX,
  REMOVALS,
  retainedManifest,
  StateMachine,
  usageOf,
} from '../src/index.ts';
import { LAST_APPROVED } from '../src/state/tables/last-approved.ts';
import { RemovalTable } from '../src/state/tables/removal-table.ts';
import { useVersion } from '../testing/approvals.ts';
import {
  applyNext,
  approvalFor,
  key,
  manifestBytes,
  newState,
  nodeCrypto,
  options,
  owner,
  recoveryOf,
  restored,
  setManifest,
  successors,
  type State,
} from '../testing/support.ts';

const SHORT = { ...options, history: { wholeUpTo: 80, kept: 64 } };
const bob = testKey();
const WITH_BOB = bytesOf(edited(draftManifest([owner, bob]), { updateThreshold: 1 }));

const copyOf = (state: State): State => StateMachine.decodeSnapshot(state.encodeSnapshot(), SHORT);
const commandFor = (state: State, manifest = manifestBytes()) =>
  setManifest(state, manifest, { requestKey: key(state.appliedIndex) });

function grow(state: State, last: number, manifest?: Uint8Array): void {
  while (state.generation < last)
    expect(applyNext(state, commandFor(state, manifest)).result).toMatchObject({
      kind: 'manifest-set',
    });
}

it('keeps a full history whole, and prunes all but the milestones in state version 5', () => {
  let state = copyOf(newState());
  useVersion(state, 4);
  grow(state, 5);
  state = state.reopened(recoveryOf(state), successors, SHORT);
  grow(state, 9);
  grow(state, 80, WITH_BOB);
  expect(applyNext(state, commandFor(state)).result).toMatchObject({ code: 'HISTORY_FULL' });
  useVersion(state, 5);
  expect([state.transitions.length, prunedUpTo(state.transitions)]).toEqual([80, 0]);

  grow(state, 86, WITH_BOB);
  const copy = copyOf(state);
  while (state.generation < 92) {
    const command = commandFor(state, WITH_BOB);
    for (const one of [state, copy])
      expect(applyNext(one, command).result.kind).toBe('manifest-set');
  }
  expect(Buffer.compare(copy.encodeSnapshot(), state.encodeSnapshot())).toBe(0);
  const generations = state.transitions.map(({ transition }) => transition.generation);
  expect(generations).toEqual([1, 5, 9, 10, ...Array.from({ length: 64 }, (_, at) => 29 + at)]);
  expect([prunedUpTo(state.transitions), transitionAt(state.transitions, 28)]).toEqual([
    28,
    undefined,
  ]);
  expect(
    state.reopened(recoveryOf(state), successors, SHORT).manifestBytes(state.generation),
  ).toEqual(WITH_BOB);
  // With the default retention, no transition of so short a history may be missing.
  expect(() => restored(state)).toThrow(expect.objectContaining({ code: 'SNAPSHOT_MALFORMED' }));
});

describe('the last manifest that an owner has approved', () => {
  const kept = (state: State) => state.sections.get(LAST_APPROVED)?.map((one) => one.generation);
  function setAs(signer: typeof bob, state: State, manifest = WITH_BOB): void {
    const approvals = [approvalFor(state, manifest, signer)];
    const command = setManifest(state, manifest, {
      requestKey: key(state.appliedIndex),
      approvals,
    });
    expect(applyNext(state, command).result.kind).toBe('manifest-set');
  }

  it('outlives pruning, until the owner approves another or leaves (I17)', () => {
    let state = copyOf(newState());
    useVersion(state);
    grow(state, 4, WITH_BOB);
    expect(kept(state)).toBeUndefined();
    setAs(bob, state);
    grow(state, 84, WITH_BOB);
    state = copyOf(state);
    const generations = state.transitions.map(({ transition }) => transition.generation);
    expect(generations.slice(0, 4)).toEqual([1, 4, 5, 21]);
    const manifests = [4, 5].map((at) => retainedManifest(state, generation(at)));
    expect(manifests).toEqual([undefined, WITH_BOB]);
    setAs(bob, state);
    expect(kept(state)).toEqual([84]);
    grow(state, 86);
    expect(kept(copyOf(state))).toEqual([]);
  });

  it('is retained from state version 5 on, even if it was approved earlier', () => {
    const state = newState();
    useVersion(state, 4);
    for (const signer of [owner, bob]) setAs(signer, state);
    expect(kept(state)).toBeUndefined();
    useVersion(state);
    setAs(bob, state);
    expect(kept(state)).toEqual([1]);
  });

  it('displaces the oldest at the size limit (I10)', () => {
    const [state, signers] = [newState(), [owner, bob, testKey(), testKey()]];
    useVersion(state);
    const spaces = new Uint8Array(LAST_APPROVED_BYTES_MAX / 3).fill(0x20);
    const manifest = bytesOf(edited(draftManifest(signers), { updateThreshold: 1 }));
    for (const signer of signers) setAs(signer, state, concatBytes(manifest, spaces));
    expect(kept(state)).toEqual([3, 2]);
    const usage = usageOf(state).find(({ name }) => name === 'last_approved_bytes');
    expect(usage?.used).toBe(2 * (manifest.byteLength + spaces.byteLength));
  });
});

describe('removals', () => {
  const find = (state: State, kind: string, id: string) =>
    restored(state).sections.table(REMOVALS).of(kind)?.entries.get(removalKey(id, nodeCrypto));
  const set = (state: State, edits: Edits): void =>
    grow(state, state.generation + 1, manifestBytes(edits));

  it('are recorded from state version 5 on', () => {
    const state = newState();
    grow(state, 2, WITH_BOB);
    expect(state.sections.table(REMOVALS).isEmpty).toBe(true);
    useVersion(state);
    grow(state, 4);
    expect(find(state, 'removed', `update ${bob.fingerprint}`)?.generation).toBe(3);
    expect(find(state, 'removed', `update ${owner.fingerprint}`)).toBeUndefined();
    expect(state.sections.table(REMOVALS).of('removed')?.unknownUpTo).toBe(2);
  });

  it('tell a replaced image from one that left with its application', () => {
    const state = newState();
    useVersion(state);
    const shop = (image: string): Edits => ({
      'workloads/web/application': 'shop',
      'workloads/web/secrets': ['token'],
      'workloads/web/referenceValues/0/measurement': image.repeat(96),
    });
    const ofImage = (image: string) =>
      ['replaced', 'retired'].map(
        (kind) => find(state, kind, `guest-image ${image.repeat(96)}`)?.generation,
      );
    set(state, shop('1'));
    const first = applicationState(state.manifest ?? expect.fail(), 'shop');
    set(state, shop('2'));
    expect([...ofImage('1'), find(state, 'application', first)?.generation]).toEqual([2, 2, 2]);
    set(state, shop('1'));
    expect(find(state, 'application', first)).toBeUndefined();
    set(state, { workloads: {} });
    expect([ofImage('1'), ofImage('2')]).toEqual([
      [undefined, undefined],
      [3, 3],
    ]);
    expect(find(state, 'workload', 'web')).toMatchObject({ generation: 4, application: 'shop' });
  });

  it('are evicted only by their own kind, which then reports it', () => {
    const table = new RemovalTable(2);
    table.record(1, [{ kind: 'removed', id: 'owner' }], nodeCrypto);
    for (const at of [2, 3, 4, 5])
      table.record(at, [{ kind: 'workload', id: `w${at}` }], nodeCrypto);
    const shown = ['removed', 'workload'].map((kind) => table.of(kind));
    expect(shown.map((one) => [one?.entries.size, one?.unknownUpTo])).toEqual([
      [1, 0],
      [2, 3],
    ]);
  });
});
