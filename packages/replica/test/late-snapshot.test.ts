/** Snapshots for the journal that had to wait behind other writes, until they were outdated. */
import { beforeEach, expect, it } from 'vitest';
import { LocalAppendThread, makeMessage, type Entry, type Snapshot } from 'raft-ts';
import { RecordingDisk, VirtualScheduler } from '@witan/testkit';
import { AppendWorker } from '../src/engine/storage/append-worker.ts';
import { replayDurableLog } from '../src/engine/storage/durable-records.ts';
import { EngineStorage } from '../src/engine/storage/engine-storage.ts';
import { NO_HASH } from '../src/engine/storage/log-chain.ts';
import { ONE_VOTER } from './engines.ts';

let applied: number;
let scheduler: VirtualScheduler;
let storage: EngineStorage;
let disk: RecordingDisk;
let worker: AppendWorker;

beforeEach(async () => {
  applied = 1;
  scheduler = new VirtualScheduler();
  disk = new RecordingDisk();
  storage = new EngineStorage({
    appliedIndex: () => applied,
    confState: () => ONE_VOTER,
    subscriber: { snapshot: () => Uint8Array.of(applied) },
    scheduler,
  });
  storage.bootstrap({ snapshot: Uint8Array.of(1) });
  worker = new AppendWorker({
    storage,
    durable: disk,
    scheduler,
    snapshotOpensJournal: () => true,
    applier: { prepare: () => Promise.resolve(), restore: () => undefined },
    onRestored: () => undefined,
    deliver: () => undefined,
    fatal: (error) => {
      throw error;
    },
  });
  worker.openWith(storage.snapshotNow());
  const entries = Array.from({ length: 50 }, (_, at): Entry => {
    return { type: 'EntryNormal', term: 1, index: at + 2, data: Uint8Array.of(0) };
  });
  worker.enqueue(makeMessage({ type: 'MsgStorageAppend', to: LocalAppendThread, entries }));
  await scheduler.run(100);
});

function snapshotAt(index: number): Snapshot {
  applied = index;
  return storage.snapshotNow();
}

async function saved(): Promise<readonly number[]> {
  await scheduler.run(100);
  expect(replayDurableLog(disk.kept.snapshot, disk.kept.records, NO_HASH).mark?.index).toBe(51);
  return disk.snapshots;
}

it('are saved in the order of the log, and no older one behind a newer one', async () => {
  const [older, newer] = [snapshotAt(10), snapshotAt(20)];
  worker.shorten(newer);
  worker.shorten(older);
  expect(await saved()).toEqual([1, 20]);
});

it('are left out once the log behind them was cut, or the disk would lack a part', async () => {
  const late = snapshotAt(10);
  snapshotAt(40);
  storage.compact(30);
  worker.shorten(late);
  expect(await saved()).toEqual([1]);
  worker.shorten(snapshotAt(45));
  expect(await saved()).toEqual([1, 45]);
});
