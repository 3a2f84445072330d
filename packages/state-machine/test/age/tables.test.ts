/** No table fills up with age (I17). The limits are small here. */
import { randomBytes } from 'node:crypto';
import { Secret, sha256Hex, unixMillis } from '@witan/core';
import {
  decodeLeaf,
  itemText,
  leafHash,
  NEWER_STATE_GIVEN_UP,
  secretCommitment,
  verifyInclusion,
} from '@witan/manifest';
import type { ProposedAction, VolumeChange } from '@witan/manifest';
import type { Edits } from '@witan/manifest/testing';
import { describe, expect, it, vi } from 'vitest';
import * as machine from '../../src/index.ts';
import type { Command, VolumeStep } from '../../src/index.ts';
import type { Rotations } from '../../src/state/tables/rotations.ts';
import { CLOCK_MS, jwsApproval, useVersion } from '../../testing/approvals.ts';
import {
  applicationsOf,
  attachmentsOf,
  revisionOf,
  type TestRevision,
} from '../../testing/revisions.ts';
import { deleteSecret, setSecrets } from '../../testing/secrets.ts';
import * as support from '../../testing/support.ts';
import { applyNext, nodeCrypto, owner, restored, type State } from '../../testing/support.ts';

vi.mock('../../src/limits.ts', async (original) => ({
  ...(await original<object>()),
  DELETED_KEPT_MAX: 2,
  VOLUME_RECORDS_MAX: 4,
  ROTATIONS_MAX: 4,
  ROTATED_NAMES_MAX: 3,
  ROOT_LINKS_MAX: 1,
  SLOT_CHANGES_MAX: 2,
  LOG_LEAVES_KEPT_MAX: 256,
}));
vi.mock('@witan/manifest', async (original) => ({
  ...(await original<object>()),
  IMPORTED_NAMES_MAX: 4,
  ROTATIONS_KEPT_MAX: 4,
  SLOT_CHANGES_KEPT_MAX: 2,
}));

const ID = '1d'.repeat(16);
const KEY = new Secret(new Uint8Array(32));
const tokenSha256 = sha256Hex('a'.repeat(64));
const newKey = () => ({ requestKey: machine.requestKey(randomBytes(16)) });
const nameOf = (volume: string) => ({ workload: 'web', volume, ordinal: 0 });

/** Also checks that a replica which starts from a snapshot arrives at the same state. */
function run(state: State, given: Command): string {
  const [command, twin] = [{ ...given, ...newKey() }, restored(state)];
  const { result } = applyNext(state, command);
  expect(applyNext(twin, command).result).toEqual(result);
  expect(Buffer.compare(twin.encodeSnapshot(), state.encodeSnapshot())).toBe(0);
  return result.kind === 'refused' ? result.code : result.kind;
}

function must(state: State, command: Command): void {
  expect(run(state, command)).not.toMatch(/[A-Z]|conflict|malformed|stale/);
}

function update(state: State, edits: Edits = {}, kept: readonly TestRevision[] = []): void {
  const hasAny = kept.length > 0;
  const manifest = support.manifestBytes({
    ...edits,
    ...(hasAny && { applications: applicationsOf(kept) }),
  });
  must(
    state,
    support.setManifest(state, manifest, hasAny ? { attachments: attachmentsOf(kept) } : {}),
  );
}

function stateAt(version: number): State {
  const state = support.foundedState();
  useVersion(state, version);
  return state;
}

function approved(state: State, action: ProposedAction, days = 0): Command {
  const content = machine.contentOf(state, action, nodeCrypto);
  const approvals = [jwsApproval(owner, content, (days + 1) * 86_400)];
  const timeMs = unixMillis(CLOCK_MS + days * support.DAY_MS);
  const { kind } = machine.commandTypeFor(action);
  return {
    ...action,
    kind,
    ...newKey(),
    previousTransition: state.head,
    approvals,
    timeMs,
  } as Command;
}

const purge = (state: State, days = 0): Command =>
  approved(state, { kind: 'purge', items: machine.unusedItems(state) }, days);

function setAndDelete(state: State, ...names: readonly string[]): void {
  for (const name of names) {
    must(state, setSecrets(state, { [name]: 'value' }));
    must(state, deleteSecret(state, name));
  }
}

/** As a client of 0.3.0 sets a name that is not listed. */
function setFirstVersion(state: State, name: string): string {
  const secrets = [{ name, version: 1 }];
  const content = { salt: new Uint8Array(32), values: [Uint8Array.of(1)] };
  const commitment = secretCommitment(secrets, content, nodeCrypto);
  return run(
    state,
    approved(state, { kind: 'secrets', change: { action: 'set', secrets, commitment }, content }),
  );
}

function use(state: State, volume: string, request: VolumeStep): string {
  const { generation } = state;
  return run(state, {
    kind: 'use-volume',
    name: nameOf(volume),
    generation,
    request,
    timeMs: CLOCK_MS,
  });
}

const open = (state: State, volume: string, counter: number): string =>
  use(state, volume, { kind: 'open', id: ID, counter, sizeBytes: 1, tokenSha256, key: KEY });
const list = (state: State, ...volumes: readonly string[]): void =>
  update(state, { 'workloads/web/encryptedVolumes': volumes });
const changeVolume = (state: State, change: VolumeChange): string =>
  run(
    state,
    approved(state, { kind: 'volume', number: state.volumes.get(change).changes, change }),
  );
const accept = (state: State, volume: string, counter: number): string =>
  changeVolume(state, { ...nameOf(volume), action: 'accept', id: ID, counter });

/** @returns the counter on the disk */
function format(state: State, volume: string): number {
  use(state, volume, { kind: 'create', id: ID, key: KEY });
  use(state, volume, { kind: 'ready', id: ID, sizeBytes: 1 });
  expect(open(state, volume, 0)).toBe('volume-used');
  return state.volumes.get(nameOf(volume)).issued;
}

function createKey(state: State, name: string): Command {
  const salt = machine.transitSaltOf(state, 'web', name);
  return { kind: 'create-transit-key', workload: 'web', name, key: KEY, salt, timeMs: CLOCK_MS };
}

describe('deleted secrets', () => {
  it('make room in a table that 0.3.0 has filled, and no approval works twice (I17)', () => {
    const state = stateAt(4);
    expect(machine.isPruningDue(state)).toBe(false);
    const earlier = [setSecrets(state, { a: 'old' })];
    setAndDelete(state, 'a', 'b', 'c', 'd');
    expect(run(state, setSecrets(state, { e: '' }))).toBe('SECRETS_FULL');
    expect(machine.isPruningDue(state)).toBe(true);
    useVersion(state);
    for (const name of 'efghijkla') {
      earlier.push(setSecrets(state, { [name]: 'old' }));
      setAndDelete(state, name);
    }
    for (const command of earlier) expect(run(state, command)).toBe('SECRET_VERSION_STALE');
  });

  it('do not hinder released clients, and leave no grant for a later value', () => {
    const state = stateAt(5);
    const reader = owner.fingerprint;
    const mayRead = (): boolean => {
      const found = machine.findValue(state, { name: 'a' }, nodeCrypto);
      return machine.isGranted(state, reader, found ? [found] : [], CLOCK_MS);
    };
    setFirstVersion(state, 'a');
    must(state, approved(state, { kind: 'read', reader, number: 0, values: [{ name: 'a' }] }));
    expect(mayRead()).toBe(true);
    setAndDelete(state, 'a', 'b', 'c');
    update(state);
    expect([state.secrets.size, machine.nextSecretVersion(state, 'a')]).toEqual([0, 3]);
    expect(setFirstVersion(state, 'a')).toBe('secrets-changed');
    expect(mayRead()).toBe(false);
  });

  it('stay deleted while a revision has their value (I15)', () => {
    const state = stateAt(5);
    const [first, second] = [
      revisionOf('shop', { secrets: { a: [1, 'leaked'] } }),
      revisionOf('shop'),
    ];
    update(state, {}, [first]);
    must(state, deleteSecret(state, 'a'));
    update(state, {}, [second, first]);
    setAndDelete(state, 'b', 'c', 'd', 'e');
    update(state, {}, [first, second]);
    expect(state.secrets.get('a').value).toBeUndefined();
  });
});

describe('erased volumes', () => {
  it('make room in a table that 0.3.0 has filled, and their disks never open again (I15)', () => {
    const state = stateAt(4);
    list(state, 'a', 'b', 'c', 'd');
    for (const name of 'abcd') format(state, name);
    for (const name of 'ab') changeVolume(state, { ...nameOf(name), action: 'erase' });
    list(state, 'b', 'e');
    expect(use(state, 'e', { kind: 'create', id: ID, key: KEY })).toBe('VOLUMES_FULL');
    useVersion(state);
    expect([...state.volumes.records()].map(({ name }) => name.volume)).toEqual(['b', 'c', 'd']);
    list(state, 'a', 'c');
    expect([open(state, 'a', 1), accept(state, 'a', 1)]).toEqual([
      'VOLUME_ERASED',
      'VOLUME_ERASED',
    ]);
    expect(format(state, 'a')).toBe(2);
    expect([accept(state, 'a', 1), open(state, 'c', 1)]).toEqual(['VOLUME_ERASED', 'volume-used']);
  });

  it('do not bar the disks that a recovery has lost, while the table has room (I16)', () => {
    const state = support.reopenedWithout(stateAt(5), [NEWER_STATE_GIVEN_UP]);
    const preview = (name: string): void => {
      list(state, name, 'lost');
      format(state, name);
      list(state, 'lost');
      must(state, purge(state, 365));
    };
    for (const name of 'aab') preview(name);
    expect(accept(state, 'lost', 7)).toBe('volume-changed');
    for (const name of 'cdef') preview(name);
    expect([state.volumes.size, open(state, 'lost', 7)]).toEqual([1, 'volume-used']);
  });
});

describe('a purge', () => {
  function preview(state: State, name: string): void {
    const edits = { 'workloads/web/encryptedVolumes': [name], 'workloads/web/transitKeys': [name] };
    update(state, edits, [revisionOf(name, { secrets: { [name]: [1, 'value'] } })]);
    format(state, name);
    must(state, createKey(state, name));
  }

  it('leaves nothing of any number of previews, and is audited (I17)', () => {
    const state = stateAt(5);
    const empty = machine.usageOf(state);
    for (const name of 'abcdef') {
      preview(state, name);
      expect(machine.unusedItems(state)).toEqual([]);
      update(state);
      const items = [`secret/${name}`, `volume/web/${name}/0`, `transit-key/web/${name}`];
      expect(machine.unusedItems(state).map(itemText)).toEqual(items);
      const command = purge(state);
      expect([run(state, command), run(state, command)]).toEqual(['purged', 'PURGE_ITEM_STALE']);
    }
    expect(machine.usageOf(state)).toEqual(empty);
    expect(state.revisions.definitions.size).toBeLessThan(4);
    const { log } = state;
    const leaves = [3, 2, 1].map((at) => decodeLeaf(log.leafBytes(log.size - at) ?? Buffer.of()));
    expect(leaves).toMatchObject(
      ['erase', 'delete', 'delete-transit-key'].map((action) => ({ action })),
    );
  });

  it.each([
    ['secret', 'a', 1],
    ['secret', 'granted', 1],
    ['secret', 'unused', 2],
    ['volume', 'web/a/0', 0],
    ['transit-key', 'web/a', 0],
  ] as const)('refuses the %s %s in version %i (I16)', (kind, name, version) => {
    const state = stateAt(5);
    must(state, setSecrets(state, { a: '', granted: '', unused: '' }));
    preview(state, 'a');
    if (name === 'granted') update(state, { 'workloads/web/importedSecrets': [name] });
    expect(run(state, approved(state, { kind: 'purge', items: [{ kind, name, version }] }))).toBe(
      'PURGE_ITEM_STALE',
    );
  });

  it('offers no value that an earlier revision still has (I15)', () => {
    const state = stateAt(5);
    const [first, second] = [revisionOf('shop', { secrets: { a: [1, 'a'] } }), revisionOf('shop')];
    const offered = [[first], [second, first], [second]].map((kept) => {
      update(state, {}, kept);
      return machine.unusedItems(state).map(itemText);
    });
    expect(offered).toEqual([[], [], ['secret/a']]);
  });

  it('keeps a transit key from being derived again, and changes no other (I15)', () => {
    const state = stateAt(5);
    const earlier: Command[] = [];
    for (let round = 0; round < 3; round += 1) {
      update(state, { 'workloads/web/transitKeys': ['a'] });
      for (const late of earlier) expect(run(state, late)).toBe('TRANSIT_KEY_STALE');
      earlier.push(createKey(state, 'a'));
      must(state, createKey(state, 'a'));
      update(state);
      must(state, purge(state));
    }
    expect(machine.transitSaltOf(state, 'web', 'b')).toBeUndefined();
  });
});

describe('rotation steps', () => {
  const take = (state: State, words: string, times = 1): string[] =>
    Array.from({ length: times }, () => run(state, support.rotate(state, words)));

  it('go on past the limit of 0.3.0, and pruned ones keep their effect (I8, I17)', () => {
    const state = support.reopenedWithout(stateAt(4), [NEWER_STATE_GIVEN_UP]);
    const replayed = support.rotate(state, 'secret database');
    take(state, `confirm ${state.recoveryHead}`);
    take(state, 'root prepare');
    expect(take(state, 'secret database', 3).at(-1)).toBe('ROTATIONS_FULL');
    useVersion(state);
    take(state, 'secret database', 24);
    take(state, 'sealing', 4);
    const copy = restored(state);
    expect(copy.rotations.records.map(({ number }) => number)).toEqual([29, 30, 31, 32]);
    expect(copy.rotations.secretVersion('database')).toBe(27);
    expect(copy.rotations.stepOf('confirm')?.number).toBe(1);
    const salts = [10, 11, 27].map((version) => machine.saltOf(copy, 'secret database', version));
    expect(salts).toEqual([undefined, state.recoveryHead, state.recoveryHead]);
    expect(machine.saltOf(copy, 'root', 1)).toBe(state.recoveryHead);
    expect(run(state, replayed)).toBe('ROTATION_NUMBER_STALE');
  });

  it('refuse a new name at the limit, until a new seed drops the unused ones', () => {
    const state = stateAt(5);
    update(state, { 'workloads/web/secrets': ['a', 'b', 'c', 'd'] });
    for (const name of 'abc') take(state, `secret ${name}`);
    take(state, 'sealing', 4);
    expect([...take(state, 'secret d'), ...take(state, 'secret a')]).toEqual([
      'ROTATIONS_FULL',
      'rotated',
    ]);
    (state.rotations as Rotations).seedActivated(new Map([['b', 3]]));
    expect([...state.rotations.pruned.keys()]).toEqual(['secret b']);
    expect(take(state, 'secret d')).toEqual(['rotated']);
  });

  it('create no more roots than clients follow', () => {
    const state = stateAt(5);
    const results = ['prepare', 'activate', 'retire', 'prepare'].flatMap((step) =>
      take(state, `root ${step}`),
    );
    expect(results).toEqual(['rotated', 'rotated', 'rotated', 'ROTATIONS_FULL']);
  });
});

it('changes slots past the limit of 0.3.0 (I17)', () => {
  const state = stateAt(4);
  const scale = (count: number): string =>
    run(
      state,
      support.changeSlots(
        state,
        Array.from({ length: count }, (_, at) => `witan-${at}`),
      ),
    );
  expect([5, 3, 5].map(scale).at(-1)).toBe('SLOT_CHANGES_FULL');
  useVersion(state);
  for (const count of [5, 7, 3]) scale(count);
  expect(restored(state).slotChanges.map(({ number }) => number)).toEqual([4, 5]);
});

it.each([4, 5])('archives an update in snapshots only from version 5 (here: %i)', (version) => {
  const state = stateAt(version);
  for (let at = 0; state.log.leavesFrom === 0 && at < 300; at += 1)
    applyNext(
      state,
      support.issue(state, { ...newKey(), serial: randomBytes(16).toString('hex') }),
    );
  const { log } = restored(state);
  const leaf = log.leafBytes(1);
  expect(leaf && decodeLeaf(leaf).kind).toBe(version === 5 ? 'update' : undefined);
  if (leaf !== undefined)
    verifyInclusion(
      leafHash(leaf, nodeCrypto),
      1,
      log.head(),
      log.inclusionProof(1, log.size),
      nodeCrypto,
    );
});

it.each([
  [4, 160],
  [5, 100],
])('dates an entry after a clock was 60 days ahead: version %i, day %i', (version, day) => {
  const state = stateAt(version);
  for (const days of [160, 100]) {
    const recorded = { timeMs: unixMillis(CLOCK_MS + days * support.DAY_MS), measurement: '' };
    must(state, support.issue(state, { recorded, serial: randomBytes(16).toString('hex') }));
  }
  const { timeMs } = decodeLeaf(state.log.leafBytes(state.log.size - 1) ?? Buffer.of());
  expect((timeMs - CLOCK_MS) / support.DAY_MS).toBe(day);
});
