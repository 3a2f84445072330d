/** The gate, the settings and the directories. `npm run test:volumes` tests the kernel's part. */
import type * as childProcess from 'node:child_process';
import {
  chmod,
  chown,
  lstat,
  mkdir,
  mkdtemp,
  readdir,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { JsonField } from '@witan/core';
import type { ClusterBinding } from '@witan/manifest';
import { skipUnless } from '@witan/testkit/needs';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { run } from '../src/index.ts';
import { podOrdinal } from '../src/shared/ordinal.ts';
import { readPodVolumes, type Claim, type Ownership } from '../src/shared/volumes/claims.ts';
import { prepareDirectories } from '../src/volumes/directories.ts';
import { blockDevice } from '../src/volumes/disk.ts';
import { holderProof } from '../src/shared/volumes/gate.ts';
import { createHolder, writeAttached } from '../src/shared/volumes/state.ts';
import { runTool } from '../src/volumes/tools.ts';

vi.mock('node:child_process', async (original) => {
  const real = await original<typeof childProcess>();
  // Every tool fails, and quotes its input.
  const execFile = (_path: string, _argv: unknown, options: object, done: () => void): unknown =>
    real.execFile('sh', ['-c', 'cat >&2; exit 1'], options, done);
  return { ...real, execFile };
});

const CLAIM: Claim = {
  name: 'data',
  ownership: { uid: 70, gid: 71 },
  mounts: [
    { name: 'all', subPath: '' },
    { name: 'wal', subPath: 'pg/wal' },
  ],
};

let directory = '';
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-volumes-'));
});
afterEach(() => rm(directory, { recursive: true }));

describe('the gate', () => {
  const line = (id: number, parent: number, device: string, name: string): string =>
    `${id} ${parent} ${device} /data /run/witan-mounts/${name} ro,nosuid master:10 - ext4 x rw`;
  const EMPTY = [line(30, 1, '0:50', 'all'), line(31, 1, '0:51', 'wal')];
  const MOUNTED = [...EMPTY, line(37, 30, '253:1', 'all'), line(38, 31, '253:1', 'wal')];

  async function prove(table: readonly string[], isRenewer = false): Promise<unknown> {
    const mountTable = join(directory, 'mountinfo');
    await writeFile(mountTable, `${table.join('\n')}\n`);
    const places = { devices: '', mounts: '/run/witan-mounts', state: directory, mountTable };
    const proof = holderProof({ ordinals: true, claims: [CLAIM] }, isRenewer, places);
    return await proof.catch((error: { code: string }) => error.code);
  }

  test('needs the token, the open volume, and every mount on top', async () => {
    const refused = 'INITIALIZER_VOLUME_NOT_MOUNTED';
    expect([await prove(MOUNTED), await prove([], true)]).toEqual([refused, refused]);
    const { token: volumeToken } = await createHolder(directory, 2);
    expect(await prove(MOUNTED)).toBe(refused);
    await writeAttached(directory, 'data', { disk: '8:0', decrypted: '253:1', sizeBytes: 1 });
    for (const table of [
      [],
      EMPTY,
      MOUNTED.slice(0, -1),
      [...MOUNTED.slice(0, -1), line(38, 31, '253:2', 'wal')],
      [line(20, 38, '0:60', 'wal'), ...MOUNTED],
      [...MOUNTED, line(40, 2, '0:60', 'wal')],
    ]) {
      expect(await prove(table)).toBe(refused);
    }
    expect(await prove(MOUNTED)).toEqual({ ordinal: 2, volumeToken });
    expect(await prove([], true)).toEqual({ ordinal: 2, volumeToken });
  });
});

describe('settings', () => {
  const claim = { name: 'data', uid: 70, gid: 71, mounts: CLAIM.mounts };
  const read = (
    claims: unknown,
    binding: ClusterBinding = { rootCertificatePem: 'x' },
  ): unknown => {
    const refuse = ({ path }: { path: string }): Error => new Error(path);
    return readPodVolumes(new JsonField({ ordinals: false, claims }, 'volumes', refuse), binding);
  };

  test('I12: a pod with volumes must be bound to its cluster', () => {
    expect(read([claim])).toEqual({ ordinals: false, claims: [CLAIM] });
    expect(() => read([claim], {})).toThrow('volumes');
  });

  test.each(['..', 'a/../..', '/etc', 'a//b', 'a\0', 'x'.repeat(1025)])(
    'refuses subPath %#',
    (subPath) => {
      expect(() => read([{ ...claim, mounts: [{ name: 'a', subPath }] }])).toThrow('subPath');
    },
  );

  test('refuses repeated names, names that are paths, and unknown fields', () => {
    expect(() => read([claim, { ...claim, name: 'log' }])).toThrow('mounts[0].name');
    expect(() => read([{ ...claim, name: '../data' }])).toThrow('name');
    expect(() => read([{ ...claim, cipher: 'null' }])).toThrow('cipher');
  });

  test('the ordinal ends the first label of the hostname', () => {
    const names = ['db-0', 'db-2-13', 'db-1.db-7.svc'];
    expect(names.map((HOSTNAME) => podOrdinal({ HOSTNAME }))).toEqual([0, 13, 1]);
    for (const HOSTNAME of [undefined, 'db', 'db-01', 'db.a-1', 'db-1x', 'db-12345678901']) {
      expect(() => podOrdinal({ HOSTNAME })).toThrow('invalid');
    }
  });
});

describe('failures', () => {
  test('without device mapper, the sidecar says so before it attests', async () => {
    let stderr = '';
    const code = await run({
      argv: ['--initdata', 'missing'],
      env: { WITAN_VOLUMES: 'true' },
      evidenceProvider: { kind: 'snp', collect: () => Promise.reject(new Error('attested')) },
      profile: 'production',
      stderr: (text) => void (stderr += text),
    });
    expect(code).toBe(2);
    expect(stderr).toMatch(
      /^.*INITIALIZER_VOLUME_NO_DEVICE_MAPPER: the kernel has no device mapper/,
    );
  });

  test("a tool's output never shows a key", async () => {
    await expect(
      runTool('dmsetup', ['create', 'x'], `crypt ${'ab'.repeat(96)} 0`),
    ).rejects.toMatchObject({
      code: 'INITIALIZER_VOLUME_TOOL_FAILED',
      fields: { command: 'dmsetup create x', status: '1', output: 'crypt [secret] 0' },
    });
  });

  test('a directory is not a disk', async () => {
    const code = 'INITIALIZER_VOLUME_IO_FAILED';
    await expect(blockDevice(directory)).rejects.toMatchObject({ code });
  });
});

describe('directories', skipUnless(process.getuid?.() === 0, 'needs root to change owners'), () => {
  const prepare = (ownership: Ownership): Promise<void> =>
    prepareDirectories(directory, { ...CLAIM, ownership });

  async function owners(...paths: readonly (string | Buffer)[]): Promise<string> {
    const all = paths.map((path) => lstat(typeof path === 'string' ? join(directory, path) : path));
    return (await Promise.all(all))
      .map(({ uid, gid, mode }) => `${uid}:${gid}:${(mode & 0o7777).toString(8)}`)
      .join(' ');
  }

  test('belong to the user, and keep the changes of the application', async () => {
    await prepare({ uid: 70, gid: 71 });
    expect(await owners('data', 'data/pg', 'data/pg/wal')).toBe('70:71:755 70:71:755 70:71:755');
    expect(await readdir(join(directory, 'data'))).toEqual(['pg']);
    await chown(join(directory, 'data'), 999, 999);
    await chmod(join(directory, 'data'), 0o700);
    await prepare({ uid: 70, gid: 71 });
    expect(await owners('data')).toBe('999:999:700');
  });

  test('follow a new user and fsGroup, but no symbolic link', async () => {
    await prepare({ uid: 70, gid: 71 });
    const latin1 = Buffer.from(join(directory, 'data/\u00FF'), 'latin1');
    for (const file of [latin1, join(directory, 'outside')])
      await writeFile(file, '', { mode: 0o600 });
    await symlink('../outside', join(directory, 'data/link'));
    await prepare({ uid: 80, gid: 81, fsGroup: 90 });
    expect(await owners('data/pg/wal', latin1, 'outside')).toBe('80:90:2775 0:90:660 0:0:600');
  });

  test('a subPath never leads through a symbolic link', async () => {
    await mkdir(join(directory, 'data'));
    await symlink('..', join(directory, 'data/pg'));
    const code = 'INITIALIZER_VOLUME_SUBPATH_INVALID';
    await expect(prepare(CLAIM.ownership)).rejects.toMatchObject({ code });
    expect(await readdir(directory)).not.toContain('wal');
  });
});
