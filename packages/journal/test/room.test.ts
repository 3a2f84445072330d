/** Full disks: what needs room waits for it, unconfirmed and in order, and goes on (I3). */
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import {
  JournalError,
  openDeviceVolume,
  openJournal,
  type DeviceVolume,
  type DiskJournal,
  type JournalFs,
  type JournalOptions,
} from '@witan/journal';
import {
  CrashDevice,
  CrashFs,
  makeFileSystem,
  makeVolume,
  makeVolumeFile,
  openStoreOn,
} from '@witan/journal/testing';
import { skipUnless } from '@witan/testkit/needs';
import { untilWithin } from '@witan/suite/until';
import { DIRECTORY, OWNER, numberOf, recordOf } from './workload.ts';

const MIB = 1024 * 1024;
const scratch = mkdtempSync(join(tmpdir(), 'witan-room-'));
/** Undone in the opposite order. */
const made: (() => unknown)[] = [(): unknown => rmSync(scratch, { recursive: true })];
afterAll(() => {
  for (const undo of made.toReversed()) undo();
});

function mounted(path: string, byteLength: number): boolean {
  const remove = makeFileSystem(path, byteLength);
  if (remove !== undefined) made.push(remove);
  return remove !== undefined;
}

const isMountable = mounted(join(scratch, 'probe'), MIB);
const isLoopable = ((): boolean => {
  const volume = makeVolume(join(scratch, 'device-probe'), 64 * MIB);
  volume.remove();
  return volume.kind === 'device';
})();

/** A disk of 64 MiB on which something else takes up room. */
interface FullDisk {
  readonly directory: string;
  /** Leaves the journal this much. */
  fill(freeBytes: number): Promise<void>;
  makeRoom(): Promise<void>;
}

/** A journal with what it told, and what it confirmed. */
interface Watched {
  readonly journal: DiskJournal;
  readonly told: string[];
  readonly confirmed: number[];
  readonly append: (number: number) => Promise<void>;
}

async function watch(options: JournalOptions): Promise<Watched> {
  const told: string[] = [];
  const confirmed: number[] = [];
  const { journal } = await openJournal({
    roomRetryMs: 20,
    onWait: ({ kind }) => told.push(kind),
    onFatal: ({ code }) => told.push(code),
    ...options,
  });
  return {
    journal,
    told,
    confirmed,
    append: async (number) => {
      await journal.append([recordOf(number), new Uint8Array(MIB).fill(1)]);
      confirmed.push(number);
    },
  };
}

const until = untilWithin(20_000, 5);
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
const NUMBERS = Array.from({ length: 40 }, (_, at) => at + 1);

async function numbersOn(directory: string): Promise<readonly number[]> {
  const { journal, recovered } = await openJournal({ directory });
  await journal.close();
  return recovered.records.filter(({ data }) => data.byteLength < MIB).map((r) => numberOf(r.data));
}

/** What holds for each kind of disk. @returns what a later process finds in the journal */
async function fillAndMakeRoom(disk: FullDisk): Promise<readonly number[]> {
  const { directory } = disk;
  const { journal, told, confirmed, append } = await watch({ directory });
  await journal.startSegment(OWNER);
  await disk.fill(MIB);
  const appended = NUMBERS.map(append);
  await until('a full disk', () => told.length > 0);
  const before = confirmed.length;
  await pause(100);
  // One segment of 16 MiB was there; whatever needs the next has not been confirmed.
  expect(before).toBeGreaterThan(0);
  expect(before).toBeLessThan(16);
  expect(confirmed).toHaveLength(before);
  expect(await journal.hasRoomFor(0)).toBe(false);
  await disk.makeRoom();
  await Promise.all(appended);
  expect(confirmed).toEqual(NUMBERS);
  expect(told).toEqual(['begins', 'ends']);
  await journal.close();
  return await numbersOn(directory);
}

const needsMount = skipUnless(isMountable, 'file systems cannot be mounted here');

const needsLoop = skipUnless(isLoopable, 'loop devices cannot be created here');

describe('appends on a full disk wait for room and go on (I3)', () => {
  it('in a small file system', needsMount, async () => {
    const path = join(scratch, 'small');
    mounted(path, 64 * MIB);
    const filler = join(path, 'filler');
    const found = await fillAndMakeRoom({
      directory: join(path, 'journal'),
      fill: async (freeBytes) => {
        await Promise.resolve();
        writeFileSync(filler, new Uint8Array(48 * MIB - freeBytes));
      },
      makeRoom: async () => {
        await Promise.resolve();
        rmSync(filler);
      },
    });
    expect(found).toEqual(NUMBERS);
  });

  /** A journal beside it takes what room there is. */
  async function onDevice(
    path: string,
    makeRoom: (volume: DeviceVolume, former: string) => unknown,
  ): Promise<readonly number[]> {
    const volume = await openDeviceVolume(path);
    if (volume === undefined) throw new Error('no volume');
    const former = join(path, 'former');
    const found = await fillAndMakeRoom({
      directory: join(path, 'journal'),
      fill: async (freeBytes) => {
        const { journal } = await openJournal({ directory: former, segmentBytesMax: MIB });
        await journal.startSegment(OWNER);
        const data = new Uint8Array(45 * MIB - freeBytes);
        await journal.saveSnapshot({ index: 1, term: 1, data, tail: [] });
        await journal.close();
      },
      makeRoom: async () => {
        await makeRoom(volume, former);
      },
    });
    await volume.release();
    return found;
  }

  it('on a volume without a file system, until a former journal is gone', async () => {
    const path = join(scratch, 'volume');
    makeVolumeFile(path, 64 * MIB);
    const found = await onDevice(path, (volume, former) => volume.removeDirectory(former));
    expect(found).toEqual(NUMBERS);
  });

  it('on a volume without a file system, until that has grown', async () => {
    const path = join(scratch, 'growing');
    makeVolumeFile(path, 64 * MIB);
    const found = await onDevice(path, () => {
      truncateSync(path, 200 * MIB);
    });
    expect(found).toEqual(NUMBERS);
  });

  it('on a block device, until that has grown', needsLoop, async () => {
    const path = join(scratch, 'device');
    const volume = makeVolume(path, 64 * MIB);
    made.push(() => {
      volume.remove();
    });
    const found = await onDevice(path, () => {
      volume.grow(200 * MIB);
    });
    expect(found).toEqual(NUMBERS);
  });
});

/** Small enough to be full at once: two segments and a little. */
const SMALL_BYTES = 2 * MIB + 5 * 64 * 1024;
const SMALL = { segmentBytesMax: 128 * 1024, roomRetryMs: 5 };

interface Replica extends Watched {
  readonly device: CrashDevice;
  readonly fs: JournalFs;
}

async function replicaOn(device: CrashDevice): Promise<Replica> {
  const fs = await openStoreOn(device, '/data');
  const watched = await watch({ ...SMALL, directory: DIRECTORY, fs });
  await watched.journal.startSegment(OWNER);
  return { ...watched, device, fs };
}

async function codeOf(work: Promise<unknown>): Promise<string | undefined> {
  const error: unknown = await work.catch((reason: unknown) => reason);
  return error instanceof JournalError ? error.code : undefined;
}

describe('a full disk', () => {
  it('ends none of three replicas whose disks are alike', async () => {
    const devices = [1, 2, 3].map(() => new CrashDevice(new Map(), { byteLength: SMALL_BYTES }));
    const replicas = await Promise.all(devices.map(replicaOn));
    const record = new Uint8Array(20_000).fill(1);
    const appendAll = (): readonly Promise<void>[] =>
      replicas.map(({ journal }) => journal.append([record]));
    // All shorten their logs at the same index, and no disk has room for another snapshot.
    for (let index = 1; index <= 12; index += 1) await Promise.all(appendAll());
    const snapshot = { index: 12, term: 1, data: new Uint8Array(200_000), tail: [] };
    for (const { journal } of replicas) {
      expect(await journal.hasRoomFor(snapshot.data.byteLength)).toBe(false);
      expect(await codeOf(journal.saveSnapshot(snapshot))).toBe('JOURNAL_DISK_FULL');
    }
    // The log has what room is left in its segment.
    await Promise.all(replicas.map(({ journal }) => journal.append([recordOf(1)])));
    expect(replicas.map(({ told }) => told)).toEqual([[], [], []]);
    const waiting = Array.from({ length: 12 }, appendAll).flat();
    await until('all full disks', () => replicas.every(({ told }) => told.length > 0));
    expect(replicas.map(({ told }) => told)).toEqual([['begins'], ['begins'], ['begins']]);
    for (const { device } of replicas) device.byteLength = 16 * MIB;
    await Promise.all(waiting);
    for (const { journal, told, fs } of replicas) {
      expect(told).toEqual(['begins', 'ends']);
      expect(await journal.hasRoomFor(snapshot.data.byteLength)).toBe(true);
      await journal.saveSnapshot(snapshot);
      await journal.close();
      const { recovered } = await openJournal({ directory: DIRECTORY, fs });
      expect(recovered.snapshot?.index).toBe(12);
    }
  });

  it('has the first snapshot wait, since all that follows relies on it', async () => {
    const device = new CrashDevice(new Map(), { byteLength: SMALL_BYTES });
    const { journal, told, fs } = await replicaOn(device);
    const data = new Uint8Array(300_000).fill(1);
    let isSaved = false;
    const saved = journal.saveSnapshot({ index: 1, term: 1, data, tail: [] }).then(() => {
      isSaved = true;
    });
    await until('a full disk', () => told.length > 0);
    await pause(50);
    expect(isSaved).toBe(false);
    device.byteLength = 16 * MIB;
    await saved;
    expect(told).toEqual(['begins', 'ends']);
    await journal.close();
    const { recovered } = await openJournal({ directory: DIRECTORY, fs });
    expect(recovered.snapshot?.data.byteLength).toBe(data.byteLength);
  });

  it('holds up no end: what waits is refused, what was confirmed is there', async () => {
    const device = new CrashDevice(new Map(), { byteLength: SMALL_BYTES });
    const { journal, told, fs } = await replicaOn(device);
    await journal.append([recordOf(1)]);
    const waiting = journal.append([new Uint8Array(300_000).fill(1)]);
    const behind = journal.append([recordOf(2)]);
    const snapshot = journal.saveSnapshot({ index: 1, term: 1, data: recordOf(1), tail: [] });
    const codes = Promise.all([waiting, behind, snapshot].map(codeOf));
    await until('a full disk', () => told.length > 0);
    // What the last segment did not use is given back, and counts once.
    expect(await journal.hasRoomFor(120_000)).toBe(true);
    expect(await journal.hasRoomFor(200_000)).toBe(false);
    await journal.close();
    expect(await codes).toEqual(['JOURNAL_CLOSED', 'JOURNAL_CLOSED', 'JOURNAL_CLOSED']);
    expect(told).toEqual(['begins']);
    const { recovered } = await openJournal({ directory: DIRECTORY, fs });
    expect(recovered.records.map(({ data }) => numberOf(data))).toEqual([1]);
  });

  it('lets no more wait than may be held in memory (I10)', async () => {
    const device = new CrashDevice(new Map(), { byteLength: SMALL_BYTES });
    const fs = await openStoreOn(device, '/data');
    const options = { ...SMALL, directory: DIRECTORY, fs, backlogBytesMax: 400_000 };
    const { journal, told } = await watch(options);
    await journal.startSegment(OWNER);
    const waiting = codeOf(journal.append([new Uint8Array(300_000).fill(1)]));
    await until('a full disk', () => told.length > 0);
    expect(await codeOf(journal.append([new Uint8Array(100_000)]))).toBe('JOURNAL_BACKLOG_FULL');
    await journal.close();
    expect(await waiting).toBe('JOURNAL_CLOSED');
  });

  it('that shows only in the sync of a new file is tried again; nothing else is', async () => {
    const healthy = new CrashFs();
    const { journal: probed } = await openJournal({ directory: DIRECTORY, fs: healthy });
    await probed.startSegment(OWNER);
    // The last steps of a new segment: its sync, its name, the sync of the directory.
    const step = healthy.steps - 3;
    const start = async (systemCode: string): Promise<readonly string[]> => {
      const fs = new CrashFs(new Map(), { fault: { kind: 'fail', step, systemCode } });
      const { journal, told } = await watch({ directory: DIRECTORY, fs });
      const code = await codeOf(journal.startSegment(OWNER));
      await journal.close();
      return code === undefined ? told : [code, ...told];
    };
    expect(await start('EDQUOT')).toEqual(['begins', 'ends']);
    expect(await start('EIO')).toEqual(['JOURNAL_SYNC_FAILED', 'JOURNAL_SYNC_FAILED']);
  });
});
