import { Secret } from '@witan/core';
import { expect, it } from 'vitest';
import { transitKeyOf } from '../src/index.ts';
import { Sections } from '../src/encoding/sections.ts';
import { CREATE_TRANSIT_KEY } from '../src/state/commands/transit-keys.ts';
import { CLOCK_MS, useVersion } from '../testing/approvals.ts';
import {
  applyNext,
  manifestBytes,
  newState,
  reopened,
  restored,
  setManifest,
  type State,
} from '../testing/support.ts';

const keyOf = (byte: number): Secret => new Secret(new Uint8Array(32).fill(byte));
const stored = (state: State): unknown => transitKeyOf(state, 'web', 'unseal')?.expose()[0];

function listing(): State {
  const state = newState();
  useVersion(state);
  const manifest = manifestBytes({ 'workloads/web/transitKeys': ['unseal', 'other'] });
  applyNext(state, setManifest(state, manifest));
  return state;
}

function create(state: State, workload: string, name: string, byte: number): string {
  const fields = { workload, name, key: keyOf(byte), timeMs: CLOCK_MS };
  const { result } = applyNext(state, { kind: 'create-transit-key', ...fields });
  return result.kind === 'refused' ? result.code : result.kind;
}

it('keeps the first key through a second creation, a snapshot and a recovery (I8)', () => {
  const state = listing();
  for (const byte of [1, 2])
    expect(create(state, 'web', 'unseal', byte)).toBe('transit-key-stored');
  expect([state, restored(state), reopened(state)].map(stored)).toEqual([1, 1, 1]);
  expect(transitKeyOf(state, 'db', 'unseal')).toBeUndefined();
});

it('stores no key that the manifest does not list', () => {
  const state = listing();
  expect(create(state, 'web', 'unknown', 1)).toBe('TRANSIT_KEY_NOT_LISTED');
  expect(create(state, 'db', 'unseal', 1)).toBe('TRANSIT_KEY_NOT_LISTED');
});

it('refuses new keys at its limit, and still has the earlier ones (I10)', () => {
  const state = listing();
  const { section } = CREATE_TRANSIT_KEY;
  const others = Array.from({ length: 4095 }, (_, at) => ({
    workload: `w${at}`,
    name: 'a',
    key: keyOf(0),
  }));
  if (section !== undefined && 'codec' in section && state.sections instanceof Sections)
    state.sections.set(section, others);
  expect(create(state, 'web', 'unseal', 1)).toBe('transit-key-stored');
  expect(create(state, 'web', 'other', 2)).toBe('TRANSIT_KEYS_FULL');
  expect(stored(restored(state))).toBe(1);
});
