/** The event loop iterations in which entries are stored and passed to the disk. */
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { LocalAppendThread, makeMessage } from 'raft-ts';
import { RecordingDisk, VirtualScheduler } from '@witan/testkit';
import { AppendWorker } from '../src/engine/storage/append-worker.ts';
import { EngineStorage } from '../src/engine/storage/engine-storage.ts';
import { ONE_VOTER, startEngines } from './engines.ts';

const LARGE_BYTES = 2 * 1024 * 1024;

/** A follower's worker that has been given one entry. */
async function appending(byteLength: number) {
  const waiting: (() => void)[] = [];
  const scheduler = Object.assign(new VirtualScheduler(), {
    soon: (callback: () => void) => void waiting.push(callback),
  });
  const disk = new RecordingDisk();
  const storage = new EngineStorage({
    appliedIndex: () => 1,
    confState: () => ONE_VOTER,
    subscriber: { snapshot: () => Uint8Array.of(1) },
    scheduler,
  });
  storage.bootstrap({ snapshot: Uint8Array.of(1) });
  let isConfirmed = false;
  const worker = new AppendWorker({
    storage,
    durable: disk,
    scheduler,
    snapshotOpensJournal: () => true,
    applier: { prepare: () => Promise.resolve(), restore: () => undefined },
    onRestored: () => undefined,
    deliver: () => (isConfirmed = true),
    fatal: (error) => {
      throw error;
    },
  });
  worker.openWith(storage.snapshotNow());
  await setImmediate();
  disk.records.length = 0;
  const entry = {
    type: 'EntryNormal',
    term: 1,
    index: 2,
    data: new Uint8Array(byteLength),
  } as const;
  worker.enqueue(
    makeMessage({ type: 'MsgStorageAppend', to: LocalAppendThread, entries: [entry] }),
  );
  await setImmediate();
  return {
    worker,
    progress: () => [storage.lastIndex() === 2, disk.records.length > 0, isConfirmed],
    turn: async () => {
      for (const callback of waiting.splice(0)) callback();
      await setImmediate();
    },
  };
}

it('writes a small entry of a follower at once', async () => {
  expect((await appending(100)).progress()).toEqual([true, true, true]);
});

it('stores a large entry in one iteration, and writes it in the next', async () => {
  const { progress, turn } = await appending(LARGE_BYTES);
  expect(progress()).toEqual([false, false, false]);
  await turn();
  expect(progress()).toEqual([true, false, false]);
  await turn();
  expect(progress()).toEqual([true, true, true]);
});

it('drops a waiting entry when it stops', async () => {
  const { worker, progress, turn } = await appending(LARGE_BYTES);
  worker.stop();
  await turn();
  await turn();
  expect(progress()).toEqual([false, false, false]);
});

it("starts a leader's write after the iteration that sends the entry", async () => {
  const scheduler = new VirtualScheduler();
  const durable = new RecordingDisk();
  const partOf = (id: number) => (id === 1 ? { scheduler, durable } : { scheduler });
  const leader = startEngines([1, 2, 3], partOf, { tuning: {}, cut: new Set() }).get(1);
  const options = { timeoutMs: 1_000, opensJournal: true };
  await scheduler.run(50);
  void leader?.propose(Uint8Array.of(1), options);
  await scheduler.run(50);
  const before = durable.records.length;
  const applied = leader?.propose(Uint8Array.of(2), options);
  let written: number | undefined;
  scheduler.soon(() => (written = durable.records.length - before));
  await scheduler.run(50);
  await applied;
  expect([written, durable.records.length - before]).toEqual([0, 1]);
});
