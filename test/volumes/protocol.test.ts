import { randomBytes } from 'node:crypto';
import { VolumeAuthority } from '@witan/coordinator/testing';
import { CodedError, unixMillis } from '@witan/core';
import { encodeVolumeSlot, parseVolumeHead, VOLUME_LAYOUT } from '@witan/keys';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { VolumeTable } from '../../packages/state-machine/src/state/tables/volume-table.ts';
import { FAULTS, Interrupted, TestDisk, TestPod, type Fault } from './memory-host.ts';

const { slotBytes, superblockOffset, diskBytesMin } = VOLUME_LAYOUT;
const MIB = 1024 * 1024;

interface World {
  readonly authority: VolumeAuthority;
  readonly disk: TestDisk;
  readonly pod: TestPod;
}

function newWorld(): World {
  const authority = new VolumeAuthority({ volumes: ['data', 'log'] });
  const disk = new TestDisk();
  return { authority, disk, pod: new TestPod(authority, disk) };
}

/** A volume that is in use and has a file. */
async function usedWorld(): Promise<World> {
  const world = newWorld();
  world.pod.use(await world.pod.open(), 'first');
  return world;
}

async function codeOf(attempt: Promise<unknown>): Promise<string> {
  const error = await attempt.then(
    () => 'accepted',
    (thrown: unknown) => thrown,
  );
  return error instanceof CodedError ? String(error.fields['code'] ?? error.code) : String(error);
}

/** Returns the code of a refusal, and checks that it changed neither the disk nor the record. */
async function refusal(authority: VolumeAuthority, disk: TestDisk, ordinal = 0): Promise<string> {
  const name = { workload: 'web', volume: 'data', ordinal };
  const before = [disk.digest(), authority.state.volumes.get(name)];
  const code = await codeOf(new TestPod(authority, disk, ordinal).open());
  expect([disk.digest(), authority.state.volumes.get(name)]).toEqual(before);
  return code;
}

async function interrupted<Value>(attempt: Promise<Value>): Promise<Value | undefined> {
  return await attempt.catch((error: unknown) => {
    if (!(error instanceof Interrupted)) throw error;
    return undefined;
  });
}

describe('which disks open', () => {
  test('a blank disk is formatted once, and the next pod finds the files', async () => {
    const { authority, disk } = await usedWorld();
    await new TestPod(authority, disk).open();
    expect(disk.body).toMatchObject({ files: [expect.stringContaining('first')], loads: 2 });
  });

  test('an unfinished creation starts over with a new key', async () => {
    const { authority, disk, pod } = newWorld();
    const { coordinator } = pod.ports();
    const markVolumeReady = (): Promise<void> => Promise.reject(new Interrupted());
    await interrupted(pod.open(undefined, { coordinator: { ...coordinator, markVolumeReady } }));
    const { key } = disk.body ?? {};
    await new TestPod(authority, disk).open();
    expect(key).toHaveLength(192);
    expect(disk.body?.key).not.toBe(key);
  });

  test('a used volume refuses a blank disk, a snapshot and other volumes', async () => {
    const { authority, disk, pod } = await usedWorld();
    const snapshot = disk.copy();
    await pod.advance();
    const [ofOrdinal, ofVolume] = [new TestDisk(), new TestDisk()];
    await new TestPod(authority, ofOrdinal, 1).open();
    await new TestPod(authority, ofVolume, 0, 'log').open();
    expect(await refusal(authority, new TestDisk())).toBe('VOLUME_DISK_BLANK');
    expect(await refusal(authority, snapshot)).toBe('VOLUME_DISK_STALE');
    expect(await refusal(authority, ofOrdinal)).toBe('VOLUME_DISK_FOREIGN');
    expect(await refusal(authority, ofVolume)).toBe('VOLUME_DISK_FOREIGN');
    await pod.advance();
  });

  test('a new volume never formats a disk that has data', async () => {
    const { authority, disk } = await usedWorld();
    expect(await refusal(authority, disk, 1)).toBe('VOLUME_DISK_FOREIGN');
    expect(await refusal(authority, new TestDisk(), 2)).toBe('VOLUME_NOT_LISTED');
    // A cluster that has lost the record, or another cluster.
    expect(await refusal(newWorld().authority, disk)).toMatch(/^VOLUME_/);
  });

  test('I7: a disk that is ahead of its record is refused', async () => {
    const { authority, disk, pod } = await usedWorld();
    const name = { workload: 'web', volume: 'data', ordinal: 0 };
    const older = authority.state.volumes.get(name);
    await pod.advance();
    (authority.state.volumes as VolumeTable).put(older, unixMillis(5000));
    expect(await refusal(authority, disk)).toBe('VOLUME_RECORD_BEHIND');
  });

  test.each([
    ['a LUKS header', 0, 'LUKS\u00BA\u00BE'],
    ['an ext4 superblock', 1080, 'S\u00EF'],
    ['a later format', 0, 'WITANVOL\0\0\0\u0002'],
    ['a byte in the second slot', slotBytes + 9000, 'x'],
    ['a superblock without labels', superblockOffset, 'integrt'],
  ])('%s is unknown content, with and without a record', async (_what, offset, text) => {
    const disk = new TestDisk();
    disk.head.write(text, offset, 'latin1');
    for (const { authority } of [newWorld(), await usedWorld()]) {
      expect(await refusal(authority, disk)).toBe('INITIALIZER_VOLUME_DISK_UNKNOWN');
    }
  });

  test('one damaged slot is repaired, and two are refused', async () => {
    const { authority, disk } = await usedWorld();
    const damage = (slot: number): Buffer =>
      disk.head.fill(7, slot * slotBytes + 99, slot * slotBytes + 109);
    for (const slot of [0, 1]) {
      damage(slot);
      await new TestPod(authority, disk).open();
      expect(parseVolumeHead(disk.head).slots).not.toContain(undefined);
    }
    damage(0);
    damage(1);
    expect(await refusal(newWorld().authority, disk)).toBe('INITIALIZER_VOLUME_DISK_UNKNOWN');
  });

  test('a forged label with a correct checksum is refused', async () => {
    const { authority, disk } = await usedWorld();
    const label = Buffer.from(parseVolumeHead(disk.head).slots[0] ?? []);
    for (const forged of [
      Buffer.concat([label.subarray(0, -4), randomBytes(4)]),
      randomBytes(300),
    ]) {
      for (const offset of [0, slotBytes]) disk.head.set(encodeVolumeSlot(forged), offset);
      expect(await refusal(authority, disk)).toBe('VOLUME_LABEL_INVALID');
    }
  });

  test('a disk that is too small or has a changed superblock is left unchanged', async () => {
    const { authority, disk, pod } = newWorld();
    disk.size = diskBytesMin - 1;
    expect(await refusal(authority, disk)).toBe('INITIALIZER_VOLUME_DISK_TOO_SMALL');
    disk.size = 2 * diskBytesMin;
    await pod.open();
    const [shrunk, zeroed] = [Object.assign(disk.copy(), { size: diskBytesMin }), disk.copy()];
    zeroed.head.fill(0, superblockOffset);
    for (const [changed, code] of [
      [shrunk, 'INITIALIZER_VOLUME_DISK_TOO_SMALL'],
      [zeroed, 'INITIALIZER_VOLUME_DISK_DAMAGED'],
    ] as const) {
      const before = changed.digest();
      expect(await codeOf(new TestPod(authority, changed).open())).toBe(code);
      expect(changed.digest()).toBe(before);
    }
    await new TestPod(authority, disk).open();
  });
});

describe('two pods', () => {
  test('of two that create a volume, the later one wins', async () => {
    const { authority, disk, pod } = newWorld();
    const other = new TestDisk();
    const { kernel } = pod.ports();
    const format: typeof kernel.format = async (...request) => {
      await kernel.format(...request);
      await new TestPod(authority, other).open();
    };
    const attempt = pod.open(undefined, { kernel: { ...kernel, format } });
    expect(await codeOf(attempt)).toBe('VOLUME_CREATION_SUPERSEDED');
    expect(await refusal(authority, disk)).toBe('VOLUME_DISK_FOREIGN');
  });

  test('a pod that opens a clone displaces the holder, which then writes nothing', async () => {
    const { authority, disk, pod } = await usedWorld();
    authority.setManifest({ 'workloads/web/encryptedVolumes': ['data'] });
    expect(authority.issue(pod.ref).kind).not.toBe('refused');
    const successor = new TestPod(authority, disk.copy());
    await successor.open();
    const before = disk.digest();
    expect(await codeOf(pod.advance())).toBe('VOLUME_NOT_HOLDER');
    expect(disk.digest()).toBe(before);
    expect(await refusal(authority, disk)).toBe('VOLUME_DISK_STALE');
    expect(authority.issue(pod.ref).kind).toBe('refused');
    expect(authority.issue(successor.ref).kind).not.toBe('refused');
  });
});

describe('a crash, a torn write or a lost response', () => {
  type Action = (world: World, fault?: Fault) => Promise<unknown>;
  const open: Action = ({ pod }, fault) => pod.open(fault);
  const grow: Action = ({ pod, disk }, fault) => {
    disk.size += 40 * MIB;
    return pod.open(fault);
  };

  test.each<[string, () => World | Promise<World>, Action, number]>([
    ['create', newWorld, open, 11],
    ['open', usedWorld, open, 5],
    ['advance', usedWorld, ({ pod }, fault) => pod.advance(fault), 5],
    ['growth', usedWorld, grow, 10],
  ])('at every step of %s leaves a disk that opens', async (_name, prepare, action, steps) => {
    const faultless = await prepare();
    await action(faultless);
    expect(faultless.pod.steps).toBe(steps);
    for (let step = 0; step < steps; step += 1) {
      for (const kind of FAULTS) {
        const world = await prepare();
        const files = [...(world.disk.body?.files ?? [])];
        await interrupted(action(world, [step, kind]));
        const next = new TestPod(world.authority, world.disk);
        next.use(await next.open(), 'next');
        expect(world.disk.body?.files.slice(0, -1), `${kind} ${step}`).toEqual(files);
      }
    }
  });

  test('in any sequence never loses a file', async () => {
    const fault = fc.tuple(fc.nat(11), fc.constantFrom(...FAULTS));
    const action = fc.constantFrom('retry', 'new-pod', 'advance', 'advance', 'grow');
    const actions = fc.array(fc.tuple(action, fault), { minLength: 12, maxLength: 12 });
    const property = fc.asyncProperty(actions, async (sequence) => {
      const { authority, disk } = newWorld();
      let [pod, isMounted, files] = [new TestPod(authority, disk), false, 0];
      for (const [name, at] of [...sequence, ['new-pod', undefined] as const]) {
        if (name === 'advance' && isMounted) {
          await interrupted(pod.advance(at));
          continue;
        }
        if (name === 'grow') disk.size += 40 * MIB;
        if (name !== 'retry') pod = new TestPod(authority, disk);
        const sizeBytes = await interrupted(pod.open(at));
        isMounted = sizeBytes !== undefined;
        if (sizeBytes !== undefined) pod.use(sizeBytes, `file ${(files += 1)}`);
      }
      expect(disk.body?.files).toHaveLength(files);
    });
    await fc.assert(property, { numRuns: 20 });
  });

  test.each([
    ['open', 'open'],
    ['advance', 'open'],
    ['advance', 'advance'],
  ] as const)('between the slots in %s, then a torn slot in %s', async (first, second) => {
    const firstWrite = { open: 1, advance: 2 };
    for (const kind of ['before', 'torn-start'] as const) {
      const { authority, disk, pod } = await usedWorld();
      await interrupted<unknown>(pod[first]([firstWrite[first] + 1, kind]));
      await interrupted<unknown>(pod[second]([firstWrite[second], 'torn-start']));
      await new TestPod(authority, disk).open();
      expect(disk.body?.files).toHaveLength(1);
    }
  });
});
