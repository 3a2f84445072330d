/** A command that was read ahead is decided like any other, without hashing its manifest again. */
import { finishSlices, type Crypto } from '@witan/core';
import { expect, it } from 'vitest';
import { encodeCommand } from '../src/index.ts';
import {
  approvalFor,
  foundedState,
  key,
  manifestBytes,
  nodeCrypto,
  restored,
  setManifest,
} from '../testing/support.ts';

const second = manifestBytes({ 'workloads/web/dnsNames': ['second'] });
const other = manifestBytes({ 'workloads/web/dnsNames': ['other'] });

it('gives the same state without hashing the manifest', () => {
  const state = foundedState();
  const plain = restored(state);
  const command = encodeCommand(setManifest(state, second, { requestKey: key(2) }));
  const index = state.appliedIndex + 1;
  const hashed: Uint8Array[] = [];
  const recording: Crypto = {
    ...nodeCrypto,
    hash: (algorithm, ...parts) => {
      hashed.push(...parts);
      return nodeCrypto.hash(algorithm, ...parts);
    },
  };
  finishSlices(state.readAhead(command));
  expect(state.apply(index, command, recording).result.kind).toBe('manifest-set');
  expect(hashed).not.toContainEqual(second);
  plain.apply(index, command, recording);
  expect(hashed).toContainEqual(second);
  expect(state.encodeSnapshot()).toEqual(plain.encodeSnapshot());
});

it('refuses the approval of another manifest, also one that was read ahead', () => {
  const state = foundedState();
  const change = { requestKey: key(2), approvals: [approvalFor(state, second)] };
  const approved = encodeCommand(setManifest(state, second, change));
  const forged = encodeCommand(setManifest(state, other, change));
  const refusal = state.preview(forged, nodeCrypto);
  expect(refusal.kind).toBe('refused');
  finishSlices(state.readAhead(approved));
  expect(state.preview(forged, nodeCrypto)).toEqual(refusal);
  finishSlices(state.readAhead(forged));
  expect(state.preview(forged, nodeCrypto)).toEqual(refusal);
  expect(state.preview(approved, nodeCrypto).kind).toBe('manifest-set');
});

it('decides on the state at the time of applying', () => {
  const state = foundedState();
  const late = encodeCommand(setManifest(state, second, { requestKey: key(2) }));
  const winner = encodeCommand(setManifest(state, other, { requestKey: key(3) }));
  finishSlices(state.readAhead(late));
  state.apply(state.appliedIndex + 1, winner, nodeCrypto);
  expect(state.apply(state.appliedIndex + 1, late, nodeCrypto).result.kind).toBe('conflict');
});
