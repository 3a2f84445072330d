/** Imported secrets in the replicated state: approvals, versions, limits and snapshots. */
import { toHex } from '@witan/core';
import {
  decodeLeaf,
  IMPORTED_BYTES_MAX,
  IMPORTED_VALUE_BYTES_MAX,
  ManifestError,
  manifestFor,
  secretChangeOfText,
  secretChangeText,
} from '@witan/manifest';
import { parse, testKey, type Edits } from '@witan/manifest/testing';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decodeCommand, encodeCommand, versionNeeded, type Command } from '../src/index.ts';
import { CLOCK_MS, useVersion } from '../testing/approvals.ts';
import { deleteSecret, setSecrets } from '../testing/secrets.ts';
import * as support from '../testing/support.ts';
import { applyNext, manifestBytes, owner, type State } from '../testing/support.ts';

const GRANT = { 'workloads/web/importedSecrets': ['api-key', 'shop/db/password'] };
const LARGEST = new Uint8Array(IMPORTED_VALUE_BYTES_MAX).fill(7);
const bob = testKey();

function run(state: State, command: Command): string {
  const { result } = applyNext(state, command);
  return result.kind === 'refused' ? result.code : result.kind;
}

function update(state: State, edits: Edits): string {
  const requestKey = support.key(state.appliedIndex);
  return run(state, support.setManifest(state, manifestBytes(edits), { requestKey }));
}

function stateWith(edits: Edits = GRANT): State {
  const state = support.foundedState();
  useVersion(state);
  expect(update(state, edits)).toBe('manifest-set');
  return state;
}

function valueIn(state: State, name: string): string | undefined {
  const { value } = state.secrets.get(name);
  return value && Buffer.from(value).toString();
}

describe('imported secrets', () => {
  it('are stored with versions that are never reused, so no approval works twice', () => {
    const state = stateWith();
    const first = setSecrets(state, { 'api-key': 'one' });
    expect([versionNeeded(first), run(state, first)]).toEqual([3, 'secrets-changed']);
    const deletion = deleteSecret(state, 'api-key');
    expect(run(state, deletion)).toBe('secrets-changed');
    expect(valueIn(state, 'api-key')).toBeUndefined();
    expect(run(state, deleteSecret(state, 'api-key'))).toBe('SECRET_NOT_SET');
    expect(run(state, { ...first, requestKey: support.key(901) })).toBe('SECRET_VERSION_STALE');
    run(state, setSecrets(state, { 'api-key': 'two' }));
    expect(run(state, { ...deletion, requestKey: support.key(902) })).toBe('SECRET_VERSION_STALE');
    expect([valueIn(state, 'api-key'), state.secrets.get('api-key').version]).toEqual(['two', 2]);
  });

  it('need the threshold, and exactly the approved values', () => {
    const second = { name: 'bob', publicKey: bob.pem, roles: ['update'] };
    const state = stateWith({ 'owners/1': second, updateThreshold: 2 });
    const alone = setSecrets(state, { a: 'x' });
    expect(run(state, alone)).not.toBe('secrets-changed');
    const good = setSecrets(state, { a: 'x', b: 'y' }, [owner, bob]);
    const { salt = new Uint8Array(), values = [] } = good.content ?? {};
    const others = [
      undefined,
      { salt: new Uint8Array(32), values },
      { salt, values: values.toReversed() },
      { salt, values: values.slice(1) },
    ];
    for (const [at, content] of others.entries()) {
      const requestKey = support.key(910 + at);
      expect(run(state, { ...good, requestKey, content })).toBe('SECRET_VALUE_DIFFERS');
    }
    expect(state.secrets.size).toBe(0);
    for (const { previousTransition, change, approvals } of [alone, good]) {
      const [approval] = approvals;
      if (approval === undefined) throw new Error('one approval');
      const action = { kind: 'secrets', change } as const;
      run(state, { kind: 'approve', previousTransition, action, approval, timeMs: CLOCK_MS });
    }
    expect(support.restored(state).proposals).toHaveLength(2);
    expect([run(state, good), state.proposals]).toEqual(['secrets-changed', []]);
  });

  it('are audited by name and version, without the commitment', () => {
    const state = stateWith();
    const command = setSecrets(state, { 'api-key': 'hunter2', unused: 'x' });
    const from = state.log.size;
    run(state, command);
    run(state, support.issue(state));
    const leaves = Array.from({ length: state.log.size - from }, (_, at) =>
      decodeLeaf(state.log.leafBytes(from + at) ?? new Uint8Array()),
    );
    const apiKey = { name: 'api-key', version: 1 };
    expect(leaves.slice(0, 2)).toMatchObject([
      { kind: 'approval', action: 'secret set api-key v1 and 1 more' },
      { kind: 'secret', action: 'set', secrets: [apiKey, { name: 'unused', version: 1 }] },
    ]);
    expect(leaves.at(-1)).toMatchObject({ kind: 'release', secrets: [apiKey] });
    const again = setSecrets(stateWith(), { 'api-key': 'hunter2', unused: 'x' });
    expect(secretChangeText(again.change)).not.toBe(secretChangeText(command.change));
  });

  it('make pods renew only if a workload receives them', () => {
    const state = stateWith();
    run(state, setSecrets(state, { unused: 'x' }));
    expect(state.secrets.revision).toBe(0);
    run(state, setSecrets(state, { 'api-key': 'x' }));
    expect(support.restored(state).secrets.revision).toBe(state.appliedIndex);
  });

  it('are limited per workload and in total, and a full table is written in slices', () => {
    const names = Array.from({ length: IMPORTED_BYTES_MAX / LARGEST.length }, (_, at) => `s${at}`);
    const grant = (more: string): Edits => ({
      'workloads/web/importedSecrets': [...names.slice(0, 4), more],
    });
    const state = stateWith(grant('one-more'));
    for (const name of names.slice(0, 4)) run(state, setSecrets(state, { [name]: LARGEST }));
    expect(run(state, setSecrets(state, { 'one-more': 'x' }))).toBe(
      'SECRETS_OF_WORKLOAD_TOO_LARGE',
    );
    for (const name of names.slice(4)) run(state, setSecrets(state, { [name]: LARGEST }));
    expect(update(state, grant('s4'))).toBe('SECRETS_OF_WORKLOAD_TOO_LARGE');
    expect(run(state, setSecrets(state, { other: 'x' }))).toBe('SECRETS_FULL');
    const slices = state.snapshotSlices();
    // The snapshot has the state at the time of the call.
    expect(run(state, setSecrets(state, { s0: 'small', other: 'x' }))).toBe('secrets-changed');
    let count = 0;
    let step = slices.next();
    for (; step.done !== true; step = slices.next()) count += 1;
    expect(count).toBeGreaterThanOrEqual(names.length);
    expect(Buffer.concat(step.value).length).toBeGreaterThan(IMPORTED_BYTES_MAX);
  });

  it('survive a snapshot and a recovery, beside encrypted volumes', () => {
    const state = stateWith({ ...GRANT, 'workloads/web/encryptedVolumes': ['data'] });
    run(state, setSecrets(state, { 'api-key': 'one', empty: '', gone: 'x' }));
    run(state, deleteSecret(state, 'gone'));
    const recovered = support.reopenedWithout(state, support.slots.slice(2));
    expect(recovered.volumes.size).toBe(1);
    for (const one of [state, recovered]) {
      const copy = support.restored(one);
      expect(toHex(copy.encodeSnapshot())).toBe(toHex(one.encodeSnapshot()));
      const values = ['api-key', 'empty', 'gone'].map((name) => valueIn(copy, name));
      expect(values).toEqual(['one', '', undefined]);
    }
  });

  it('have commands and change texts with exactly one encoding (I10)', () => {
    const command = setSecrets(stateWith(), { 'api-key': 'one', 'shop/db/.key': 'two' });
    expect(decodeCommand(encodeCommand(command))).toEqual(command);
    const words = fc.constantFrom(
      ...`set delete ${'a'.repeat(64)} a@1 b@2 a@01 a@0 n/s/..@1 n/s/K@3`.split(' '),
    );
    fc.assert(
      fc.property(fc.array(fc.oneof(words, words, fc.string()), { maxLength: 4 }), (parts) => {
        const change = secretChangeOfText(parts.join(' '));
        return change === undefined || secretChangeText(change) === parts.join(' ');
      }),
    );
    for (const text of ['delete', 'delete b@1 a@1', 'delete a@1 a@2', 'delete ../x/y@1', 'set a@1'])
      expect(secretChangeOfText(text)).toBeUndefined();
  });
});

describe('the manifest', () => {
  const TEXT = { 'workloads/web/secrets': [{ name: 'db', format: 'text', version: 2 }] };

  it.each([GRANT, TEXT])('needs state version 3, and hides %j from older pods', (edits) => {
    const manifest = parse(manifestBytes(edits));
    const excerpt = parse(manifestFor(manifest, 'web'));
    expect([manifest.stateVersion, excerpt.stateVersion]).toEqual([3, 0]);
    const grants = manifest.workloads.get('web')?.secrets ?? [];
    const older = grants.map((grant) => ({ ...grant, format: undefined }));
    expect(excerpt.workloads.get('web')?.secrets).toEqual(older);
  });

  it.each([[['../x']], [['a/b']], [['a/b/..']], [['a', 'a']], [['db']], [[]]])(
    'rejects the imported names %j',
    (names) => {
      const edits = { ...TEXT, 'workloads/web/importedSecrets': names };
      expect(() => parse(manifestBytes(edits))).toThrow(ManifestError);
    },
  );
});
