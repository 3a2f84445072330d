/** The sidecar's life cycle against the real state machine, with the kernel replaced. */
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClientError } from '@witan/client';
import { VolumeAuthority } from '@witan/coordinator/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { VOLUME_DIRECTORIES } from '../../packages/initializer/src/shared/volumes/claims.ts';
import type { VolumePorts } from '../../packages/initializer/src/volumes/protocol.ts';
import { runSidecar } from '../../packages/initializer/src/volumes/sidecar.ts';
import { TestDisk, TestPod } from './memory-host.ts';

let [authority, disk, state] = [new VolumeAuthority(), new TestDisk(), ''];
let ports: VolumePorts;
let events: string[] = [];

vi.mock('../../packages/initializer/src/volumes/disk.ts', () => ({
  blockDevice: () => ({ ...ports.disk, number: '8:0' }),
  deviceNumberOf: () => '253:1',
}));
vi.mock('../../packages/initializer/src/volumes/device-mapper.ts', () => ({
  EncryptedDevice: function () {
    return { ...ports.kernel, fence: () => events.push('fence') };
  },
}));
vi.mock('../../packages/initializer/src/volumes/mounting.ts', () => ({
  mountVolume: () => events.push('mount'),
  flushVolume: () => events.push('flush'),
}));

let lastTimeoutMs: number | undefined;

beforeEach(async () => {
  authority = new VolumeAuthority({
    refusal: ({ code }) => new ClientError('CLIENT_REQUEST_REFUSED', { remoteCode: code }),
  });
  disk = new TestDisk();
  ports = new TestPod(authority, disk).ports();
  state = await mkdtemp(join(tmpdir(), 'witan-sidecar-'));
});
afterEach(() => rm(state, { recursive: true }));

/** Runs a sidecar until it has logged `lines` lines. @returns its actions and its outcome */
async function sidecar(lines: number, coordinator = ports.coordinator): Promise<string> {
  const stop = new AbortController();
  let logged = 0;
  events = [];
  const mounts = [{ name: 'all', subPath: '' }];
  const outcome = await runSidecar({
    workload: 'web',
    volumes: { ordinals: false, claims: [{ name: 'data', ownership: { uid: 0, gid: 0 }, mounts }] },
    ordinal: 0,
    directories: { ...VOLUME_DIRECTORIES, state },
    checkMs: 1,
    timeoutMs: 0,
    signal: stop.signal,
    log: () => {
      logged += 1;
      if (logged === lines) stop.abort();
    },
    withCoordinator: (_signal, use, timeoutMs) => {
      lastTimeoutMs = timeoutMs;
      return use(coordinator);
    },
  });
  return [...events, outcome].join(' ');
}

test('advances when it stops, so that an earlier snapshot is refused', async () => {
  expect(await sidecar(1)).toBe('mount flush stopped');
  const snapshot = disk.copy();
  expect(await sidecar(1)).toBe('mount flush stopped');
  expect(disk.body?.loads).toBe(1);
  const fields = { remoteCode: 'VOLUME_DISK_STALE' };
  await expect(new TestPod(authority, snapshot).open()).rejects.toMatchObject({ fields });
});

test('tells the client how little time the last advance has (I10)', async () => {
  await sidecar(1);
  expect(lastTimeoutMs).toBe(5_000);
});

test('I8: without Coordinators, a new pod waits and a mounted volume stays', async () => {
  const away = (): Promise<never> => Promise.reject(new ClientError('CLIENT_UNREACHABLE'));
  const unreachable = { ...ports.coordinator, openVolume: away, advanceVolume: away };
  expect(await sidecar(0, unreachable)).toBe('gave-up');
  expect(existsSync(join(state, 'ready'))).toBe(false);
  await sidecar(1);
  expect(await sidecar(4, unreachable)).toBe('mount stopped');
  expect(existsSync(join(state, 'ready'))).toBe(true);
});

test('a displaced sidecar fences the volume at every start and never takes it back', async () => {
  await sidecar(1);
  const successor = new TestPod(authority, disk);
  await successor.open();
  const before = disk.digest();
  expect([await sidecar(0), await sidecar(0)]).toEqual([
    'mount fence refused',
    'mount fence refused',
  ]);
  expect(disk.digest()).toBe(before);
  await successor.advance();
});

test('a refused disk is not mounted', async () => {
  await new TestPod(authority, new TestDisk()).open();
  expect(await sidecar(0)).toBe('refused');
  disk.head.write('other contents');
  expect(await sidecar(0)).toBe('refused');
  expect(existsSync(join(state, 'ready'))).toBe(false);
});
