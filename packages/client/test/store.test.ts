import {
  chmod,
  mkdir,
  mkdtemp,
  readFile,
  readdir,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { clusterId, epoch, generation, sha256Hex } from '@witan/core';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  configDirectory,
  fileFloorStore,
  memoryFloorStore,
  type FloorStore,
  type PinnedDeployment,
} from '../src/index.ts';
import { withDirectoryLock } from '../src/store/directory-lock.ts';
import type { VerifiedPart } from '../src/store/verified-part.ts';

const ID = clusterId('a'.repeat(64));

function record(commitIndex: number, changes: Partial<PinnedDeployment> = {}): PinnedDeployment {
  const id = changes.clusterId ?? ID;
  return {
    clusterId: id,
    rootCertificate: Uint8Array.of(1, 2),
    historyPublicKey: Uint8Array.of(3),
    manifest: Uint8Array.of(4),
    floor: {
      clusterId: id,
      epoch: epoch(1),
      commitIndex,
      generation: generation(1),
      transitionHash: sha256Hex('c'.repeat(64)),
    },
    endpoints: ['a:1'],
    ...changes,
  };
}

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-store-'));
});

afterEach(async () => {
  await chmod(directory, 0o700);
  await rm(directory, { recursive: true });
});

const STORES: readonly (readonly [string, () => FloorStore])[] = [
  ['the memory store', () => memoryFloorStore()],
  ['the file store', () => fileFloorStore(directory)],
];

describe.each(STORES)('%s', (_name, make) => {
  it('keeps the newest recovery that was seen, and refuses another of its epoch (I7)', async () => {
    const store = make();
    const recovery = { epoch: epoch(2), hash: sha256Hex('d'.repeat(64)) };
    await store.save(record(5, { recovery }));
    await store.save(record(6));
    expect(await store.load(ID)).toEqual(record(6, { recovery }));
    const later = { epoch: epoch(3), hash: sha256Hex('e'.repeat(64)) };
    await store.save(record(4, { recovery: later }));
    expect(await store.load(ID)).toEqual(record(6, { recovery: later }));
    const other = { epoch: epoch(3), hash: sha256Hex('f'.repeat(64)) };
    await expect(store.save(record(9, { recovery: other }))).rejects.toThrow(
      expect.objectContaining({ code: 'CLIENT_HISTORY_FORKED' }),
    );
  });

  it('keeps the later part of the history that was verified, and refuses a fork (I6)', async () => {
    const store = make();
    const part = (generations: readonly number[], digit: string): VerifiedPart => ({
      hashes: new Map(generations.map((number) => [number, sha256Hex(digit.repeat(64))])),
      epoch: epoch(1),
      keys: sha256Hex('e'.repeat(64)),
      recordedUpTo: 2,
    });
    await store.save(record(5, { verified: part([3, 12], 'a') }));
    await store.save(record(6));
    expect(await store.load(ID)).toEqual(record(6, { verified: part([3, 12], 'a') }));
    await store.save(record(7, { verified: part([9], 'b') }));
    expect((await store.load(ID))?.verified).toEqual(part([3, 12], 'a'));
    await store.save(record(4, { verified: part([100], 'b') }));
    expect(await store.load(ID)).toEqual(record(7, { verified: part([100], 'b') }));
    await expect(store.save(record(9, { verified: part([100], 'c') }))).rejects.toThrow(
      expect.objectContaining({ code: 'CLIENT_HISTORY_FORKED' }),
    );
  });

  it('gives back what it was given', async () => {
    const store = make();
    expect(await store.list()).toEqual([]);
    expect(await store.load(ID)).toBeUndefined();
    await store.save(record(5));
    expect(await store.load(ID)).toEqual(record(5));
    expect(await store.list()).toEqual([record(5)]);
  });

  it('never lowers a floor (I6)', async () => {
    const store = make();
    await store.save(record(9));
    await store.save(record(5));
    expect((await store.load(ID))?.floor.commitIndex).toBe(9);
  });

  it('refuses another root, another history key and another branch of the history', async () => {
    const store = make();
    await store.save(record(5));
    const other = Uint8Array.of(9);
    await expect(store.save(record(6, { rootCertificate: other }))).rejects.toThrow(
      expect.objectContaining({ code: 'CLIENT_PIN_MISMATCH' }),
    );
    await expect(store.save(record(6, { historyPublicKey: other }))).rejects.toThrow(
      expect.objectContaining({ code: 'CLIENT_PIN_MISMATCH' }),
    );
    const floor = { ...record(6).floor, transitionHash: sha256Hex('d'.repeat(64)) };
    await expect(store.save(record(6, { floor }))).rejects.toThrow(
      expect.objectContaining({ code: 'CLIENT_HISTORY_FORKED' }),
    );
  });

  it('lets an endpoint lead to one cluster only, the last one met there', async () => {
    const store = make();
    const later = clusterId('b'.repeat(64));
    await store.save(record(5, { endpoints: ['a:1', 'b:1'] }));
    await store.save(record(1, { clusterId: later, endpoints: ['b:1', 'c:1'] }));
    expect((await store.load(ID))?.endpoints).toEqual(['a:1']);
    await store.save(record(6, { endpoints: ['d:1'] }));
    expect((await store.load(ID))?.endpoints).toEqual(['a:1', 'd:1']);
    expect((await store.load(later))?.endpoints).toEqual(['b:1', 'c:1']);
  });
});

describe('files', () => {
  it('are for their owner alone, and nothing half-written is left', async () => {
    await fileFloorStore(directory).save(record(5));
    const file = join(directory, 'clusters', `${ID}.json`);
    expect((await stat(file)).mode & 0o777).toBe(0o600);
    expect(await readdir(join(directory, 'clusters'))).toEqual([`${ID}.json`]);
  });

  it.each([
    ['nothing', ''],
    ['no JSON', '{'],
    ['another version', '{"apiVersion":"witan.dev/v9"}'],
    ['a negative floor', undefined],
  ])('that hold %s are refused by name and not overwritten', async (what, text) => {
    const store = fileFloorStore(directory);
    await store.save(record(5));
    const file = join(directory, 'clusters', `${ID}.json`);
    const damaged =
      text ?? (await readFile(file, 'utf8')).replace('"commitIndex": 5', '"commitIndex": -5');
    expect(what).not.toBe('');
    await writeFile(file, damaged);
    const refused = expect.objectContaining({ code: 'CLIENT_STORE_DAMAGED' }) as unknown;
    await expect(store.load(ID)).rejects.toThrow(refused);
    await expect(store.save(record(6))).rejects.toThrow(refused);
    expect(await readFile(file, 'utf8')).toBe(damaged);
  });

  it('of another cluster under this name are refused', async () => {
    const store = fileFloorStore(directory);
    await store.save(record(5));
    const other = clusterId('b'.repeat(64));
    const text = await readFile(join(directory, 'clusters', `${ID}.json`));
    await writeFile(join(directory, 'clusters', `${other}.json`), text);
    await expect(store.load(other)).rejects.toThrow(
      expect.objectContaining({ code: 'CLIENT_STORE_DAMAGED' }),
    );
  });

  it('that cannot be written are reported', async () => {
    await writeFile(join(directory, 'clusters'), '');
    await expect(fileFloorStore(directory).save(record(1))).rejects.toThrow(
      expect.objectContaining({ code: 'CLIENT_STORE_FAILED' }),
    );
  });
});

describe('what was verified of a history, as a file', () => {
  const HASH = 'd'.repeat(64);
  const PART = { version: 1, epoch: 1, keys: HASH, recordedUpTo: 0, hashes: { '4': HASH } };

  async function opened(verified: unknown): Promise<PinnedDeployment | undefined> {
    const store = fileFloorStore(directory);
    await store.save(record(5));
    const file = join(directory, 'clusters', `${ID}.json`);
    const json = JSON.parse(await readFile(file, 'utf8')) as object;
    await writeFile(file, JSON.stringify({ ...json, verified }));
    return await store.load(ID);
  }

  it('counts as nothing in another version, so that all is verified again', async () => {
    expect((await opened(PART))?.verified?.hashes.get(4)).toBe(HASH);
    expect(await opened({ ...PART, version: 2, omittedUpTo: 3 })).toMatchObject({
      verified: { omittedUpTo: 3 },
    });
    expect(await opened({ ...PART, version: 3 })).toEqual(record(5));
  });

  it.each([
    ['no transition', { ...PART, hashes: {} }],
    ['no hashes', { ...PART, hashes: undefined }],
    ['a hash that is none', { ...PART, hashes: { '4': 'x' } }],
    ['generation 0', { ...PART, hashes: { '0': HASH } }],
    ['a generation beyond all limits', { ...PART, hashes: { '4294967296': HASH } }],
    ['no epoch', { ...PART, epoch: undefined }],
    ['no key', { ...PART, keys: 7 }],
    ['a negative generation', { ...PART, recordedUpTo: -1 }],
    ['no object', 'all of it'],
  ])('is refused with %s', async (_what, verified) => {
    await expect(opened(verified)).rejects.toThrow(
      expect.objectContaining({ code: 'CLIENT_STORE_DAMAGED' }),
    );
  });
});

describe('a deployment that the release of cf8e21d kept', () => {
  it('opens whole, and is kept with more', async () => {
    const text = await readFile(new URL('fixtures/pinned-deployment.cf8e21d', import.meta.url));
    const { clusterId: id } = JSON.parse(text.toString('utf8')) as { clusterId: string };
    await mkdir(join(directory, 'clusters'));
    await writeFile(join(directory, 'clusters', `${id}.json`), text);
    const store = fileFloorStore(directory);
    const [kept = expect.fail('nothing was read')] = await store.list();
    expect(kept).toMatchObject({
      clusterId: id,
      floor: { epoch: 1, commitIndex: 7, generation: 2 },
      log: { size: 9 },
      endpoints: ['127.0.0.1:29500', '127.0.0.1:29501', '127.0.0.1:29502'],
    });
    expect(kept.verified).toBeUndefined();
    const hashes = new Map([[1, sha256Hex('d'.repeat(64))]]);
    const verified = { hashes, epoch: epoch(1), keys: sha256Hex('e'.repeat(64)), recordedUpTo: 0 };
    await store.save({ ...kept, verified });
    expect(await store.list()).toEqual([{ ...kept, verified }]);
  });
});

describe('the directory for settings', () => {
  it.each([
    [{ WITAN_CONFIG_HOME: '/w', XDG_CONFIG_HOME: '/x', HOME: '/h' }, '/w'],
    [{ XDG_CONFIG_HOME: '/x', HOME: '/h' }, '/x/witan'],
    [{ WITAN_CONFIG_HOME: '', XDG_CONFIG_HOME: '', HOME: '/h' }, '/h/.config/witan'],
    [{ USERPROFILE: '/u' }, '/u/.config/witan'],
    [{}, join(homedir(), '.config/witan')],
  ])('for %j is %s', (env, expected) => {
    expect(configDirectory(env)).toBe(expected);
  });

  it('is the same in every shell of Windows, whether or not it sets HOME', () => {
    const profile = { USERPROFILE: '/u' };
    const directory = configDirectory(profile, 'win32');
    expect(configDirectory({ ...profile, HOME: '/network' }, 'win32')).toBe(directory);
  });

  it('is never a guess: a user without any directory is told what to set', () => {
    const homeOf = (): string => {
      throw new Error('uv_os_homedir returned ENOENT');
    };
    expect(() => configDirectory({}, 'linux', homeOf)).toThrow(
      expect.objectContaining({
        code: 'CLIENT_STORE_FAILED',
        fields: expect.objectContaining({
          expected: 'WITAN_CONFIG_HOME or HOME to name a directory',
        }) as unknown,
      }),
    );
  });
});

describe('concurrent writers (I15)', () => {
  it('leave the highest floor in the file', async () => {
    const indexes = [9, 8, 7, 6, 5, 4];
    await Promise.all(indexes.map((index) => fileFloorStore(directory).save(record(index))));
    expect((await fileFloorStore(directory).load(ID))?.floor.commitIndex).toBe(9);
  });

  it('keep the newer manifest and root if a response had neither', async () => {
    const store = memoryFloorStore();
    const newer = { manifest: Uint8Array.of(9), rootCertificate: Uint8Array.of(9) };
    await store.save(record(5, newer));
    await store.save(record(6, { unseen: ['manifest', 'rootCertificate'] }));
    expect(await store.load(ID)).toEqual(record(6, newer));
    await store.save(record(5, { ...newer, manifest: Uint8Array.of(10) }));
    expect(await store.load(ID)).toEqual(record(6, { ...newer, manifest: Uint8Array.of(10) }));
  });

  it('cannot write what they read before their lock was broken', async () => {
    const file = join(directory, 'count');
    await writeFile(file, '');
    const append = (pause?: () => Promise<void> | undefined): Promise<void> =>
      withDirectoryLock(
        directory,
        async (staging) => {
          await writeFile(join(staging, 'count'), `${await readFile(file, 'utf8')}x`);
          await pause?.();
          await rename(join(staging, 'count'), file);
        },
        0,
      );
    let other: Promise<void> | undefined;
    await append(() => (other ??= append()));
    expect(await readFile(file, 'utf8')).toBe('xx');
    expect(await readdir(directory)).toEqual(['count']);
  });
});
