/** A slot's volume that fills up: what its log does, and what operators learn. */
import { rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it, vi, type Mock } from 'vitest';
import { clusterId, epoch, incarnationId } from '@witan/core';
import { openJournal } from '@witan/journal';
import { makeFileSystem, makeVolumeFile } from '@witan/journal/testing';
import { SealingGenerations, createSeed } from '@witan/keys';
import { encodeDurableRecord } from '@witan/replica';
import { Metrics } from '@witan/telemetry';
import type { EventLog } from '@witan/telemetry';
import { skipUnless } from '@witan/testkit/needs';
import { untilWithin } from '@witan/suite/until';
import { openDataDirectory } from '../../src/storage/data-directory.ts';
import { SealedLog } from '../../src/storage/durable-log.ts';
import { VolumeWatch, type Leadership } from '../../src/storage/volume-watch.ts';
import { useScratch } from '../support/scratch.ts';

const MIB = 1024 * 1024;
const VOLUME_BYTES = 64 * MIB;
const scratch = useScratch('full-volume');
const SELF = incarnationId('1'.repeat(64));
const CLUSTER = clusterId('c'.repeat(64));
const generations = new SealingGenerations(createSeed(), CLUSTER);

interface World {
  readonly path: string;
  /** That of a leader that has applied all there is. */
  readonly office: {
    readonly status: Mock<Leadership['status']>;
    readonly leaderQueries: { readonly handOver: Mock<() => void> };
  };
  readonly log: SealedLog;
  readonly lines: readonly (readonly [string, unknown])[];
  readonly syncs: readonly number[];
  readonly gauges: () => Readonly<Record<string, number>>;
  readonly end: () => Promise<void>;
}

/** A volume with the log of a new incarnation. @param usedBytes by a former one */
async function world(name: string, usedBytes = 0): Promise<World> {
  const path = join(scratch, name);
  makeVolumeFile(path, VOLUME_BYTES);
  const directory = await openDataDirectory(path, SELF);
  if (usedBytes > 0) await use(join(path, 'journal-2222222222222222'), usedBytes);
  const lines: (readonly [string, unknown])[] = [];
  const status = { role: 'leader', commitIndex: 7, appliedIndex: 7 } as const;
  const handOver = vi.fn<() => void>();
  const office = { status: vi.fn<Leadership['status']>(() => status), leaderQueries: { handOver } };
  const write: EventLog['info'] = (message, fields) => void lines.push([message, fields]);
  const counters = new Metrics();
  const options = { dataDirectory: path, log: { info: write, warn: write }, counters };
  const watch = new VolumeWatch(options, () => office, 20);
  const syncs: number[] = [];
  const listeners = watch.listeners();
  const log = new SealedLog({
    clusterId: CLUSTER,
    epoch: epoch(1),
    incarnation: SELF,
    generations,
    directory: directory.nextJournal(),
    ...listeners,
    onSync: (sync) => {
      listeners.onSync(sync);
      syncs.push(sync.bytes);
    },
  });
  const end = async (): Promise<void> => {
    await log.close();
    watch.stop();
    await directory.release();
  };
  return { path, office, log, lines, syncs, gauges: () => counters.snapshot(), end };
}

async function use(directory: string, byteLength: number): Promise<void> {
  const { journal } = await openJournal({ directory, segmentBytesMax: 64 * 1024 });
  await journal.startSegment(new Uint8Array(0));
  const data = new Uint8Array(byteLength);
  await journal.saveSnapshot({ index: 1, term: 1, data, tail: [] });
  await journal.close();
}

function recordOf(index: number, byteLength = MIB): Uint8Array {
  const entry = { index, term: 1, type: 'EntryNormal', data: new Uint8Array(byteLength) } as const;
  const mark = { index, term: 1, link: new Uint8Array(32) };
  return encodeDurableRecord({ mark, hardState: undefined, entries: [entry] });
}

const until = untilWithin(10_000, 5);

describe('the log on a volume that fills up', () => {
  it('confirms nothing more, tells operators, and goes on when there is room (I3)', async () => {
    const { path, log, lines, gauges, end } = await world('fills', 40 * MIB);
    await log.append([recordOf(1)]);
    expect(await log.hasRoomFor(2 * MIB)).toBe(true);
    expect(await log.hasRoomFor(5 * MIB)).toBe(false);
    await until(
      'little free space',
      () => (gauges()['volume_free_bytes'] ?? VOLUME_BYTES) < 16 * MIB,
    );
    expect(gauges()).toMatchObject({ volume_bytes: VOLUME_BYTES, journal_waiting: 0 });
    let confirmed = 1;
    const appended = Array.from({ length: 20 }, async (_, at) => {
      await log.append([recordOf(at + 2)]);
      confirmed += 1;
    });
    await until('paused writes', () => gauges()['journal_waiting'] === 1);
    const before = confirmed;
    await new Promise((resolve) => setTimeout(resolve, 1_200));
    expect(await log.hasRoomFor(0)).toBe(false);
    expect(confirmed).toBe(before);
    expect(before).toBeLessThan(17);
    truncateSync(path, 4 * VOLUME_BYTES);
    await Promise.all(appended);
    expect(gauges()['journal_waiting']).toBe(0);
    await until('a larger volume', () => gauges()['volume_bytes'] === 4 * VOLUME_BYTES);
    expect(await log.hasRoomFor(MIB)).toBe(true);
    expect(lines).toEqual([
      ['journal opened', {}],
      ['volume full; writes paused', { bytes: 16 * MIB }],
      ['volume has free space; writes resumed', { durationMs: expect.any(Number) as number }],
    ]);
    await end();
  });

  it('can be closed before its first segment has found room', async () => {
    const { log, lines, end } = await world('full', 50 * MIB);
    const appended = log.append([recordOf(1)]).catch((error: unknown) => error);
    await until('a log line', () => lines.length > 0);
    await end();
    expect(await appended).toMatchObject({ code: 'JOURNAL_CLOSED' });
  });

  it('gives up its office once others have written what it cannot', async () => {
    const { log, office, gauges, end } = await world('leader', 50 * MIB);
    const { status, leaderQueries } = office;
    const others = { role: 'leader', commitIndex: 8, appliedIndex: 7 } as const;
    status.mockReturnValue(others);
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect(leaderQueries.handOver).not.toHaveBeenCalled();
    status.mockReturnValue({ ...others, commitIndex: 7 });
    const appended = log.append([recordOf(1)]).catch((error: unknown) => error);
    await until('paused writes', () => gauges()['journal_waiting'] === 1);
    status.mockClear();
    await until('three checks', () => status.mock.calls.length > 2);
    expect(leaderQueries.handOver).not.toHaveBeenCalled();
    status.mockReturnValue(others);
    await until('a handover', () => leaderQueries.handOver.mock.calls.length > 0);
    await end();
    await appended;
  });

  it('writes what has piled up in parts that a journal takes', async () => {
    const { log, syncs, end } = await world('parts');
    await log.append(Array.from({ length: 12 }, (_, at) => recordOf(at + 1, 2 * MIB)));
    expect(syncs.length).toBeGreaterThanOrEqual(3);
    expect(Math.max(...syncs)).toBeLessThan(9 * MIB);
    await end();
  });
});

describe('a volume that is too small', () => {
  it('to hold the state twice is warned of once, with what it should be', async () => {
    const { log, lines, end } = await world('small');
    const label = { index: 1, term: 1 };
    await log.saveSnapshot(label, [new Uint8Array(8 * MIB)], []);
    expect(lines).toEqual([['journal opened', {}]]);
    await log.saveSnapshot(label, [new Uint8Array(9 * MIB)], []);
    await log.saveSnapshot(label, [new Uint8Array(9 * MIB)], []);
    const fields = { bytes: 9 * MIB, expected: 1024 * MIB, found: VOLUME_BYTES };
    expect(lines.slice(1)).toEqual([['volume too small for the state', fields]]);
    await end();
  });

  const path = join(scratch, 'tiny');
  const remove = makeFileSystem(path, 32 * MIB);
  afterAll(() => remove?.());

  const needsMount = skipUnless(remove !== undefined, 'file systems cannot be mounted here');
  it('for any journal is refused with its size', needsMount, async () => {
    await expect(openDataDirectory(path, SELF)).rejects.toMatchObject({
      code: 'COORDINATOR_DATA_DIRECTORY_UNUSABLE',
      fields: { directory: path, expectedBytes: 33 * MIB, foundBytes: 32 * MIB },
    });
  });

  const fullPath = join(scratch, 'no-room');
  const removeFull = makeFileSystem(fullPath, 40 * MIB);
  afterAll(() => removeFull?.());

  const needsFullMount = skipUnless(
    removeFull !== undefined,
    'file systems cannot be mounted here',
  );
  it('for a lock is said to be full', needsFullMount, async () => {
    const fill = join(fullPath, 'other');
    expect(() => writeFileSync(fill, new Uint8Array(64 * MIB))).toThrow(/ENOSPC/);
    await expect(openDataDirectory(fullPath, SELF)).rejects.toMatchObject({
      code: 'COORDINATOR_DATA_DIRECTORY_UNUSABLE',
      message: expect.stringContaining('is full') as string,
      nextStep: expect.stringContaining('enlarge it') as string,
    });
    rmSync(fill);
    await (await openDataDirectory(fullPath, SELF)).release();
  });
});
