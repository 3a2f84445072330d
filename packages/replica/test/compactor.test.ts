/** What of the log stays in memory. */
import type { Entry, Snapshot } from 'raft-ts';
import { expect, test } from 'vitest';
import { VirtualScheduler } from '@witan/testkit';
import { Compactor } from '../src/engine/storage/compactor.ts';
import { BOOTSTRAP_INDEX, EngineStorage } from '../src/engine/storage/engine-storage.ts';
import { LogChain, NO_HASH } from '../src/engine/storage/log-chain.ts';
import { ONE_VOTER } from './engines.ts';

const LIMITS = { snapshotEntries: 1000, snapshotBytes: 1e9, keepEntries: 50, keepBytes: 10_000 };
const COMMANDS = 500;

/** What became of `COMMANDS` entries that were applied one by one. */
interface Outcome {
  /** The most that the log held on its way. */
  readonly entries: number;
  readonly bytes: number;
  /** After how many a snapshot was made for the journal. */
  readonly snapshots: readonly number[];
}

function applyAll(entryBytes: number, journalOpen: boolean, limits = {}, node = 0): Outcome {
  const applied = { appliedIndex: BOOTSTRAP_INDEX as number, appliedBytes: 0 };
  const storage = new EngineStorage({
    chain: new LogChain(NO_HASH),
    appliedIndex: () => applied.appliedIndex,
    confState: () => ONE_VOTER,
    subscriber: { snapshot: () => new Uint8Array(0) },
    scheduler: new VirtualScheduler(),
  });
  storage.bootstrap({ snapshot: new Uint8Array(0) });
  const snapshots: number[] = [];
  const shorten = ({ metadata }: Snapshot): void => {
    snapshots.push(metadata.index - BOOTSTRAP_INDEX);
  };
  const journal = { journalOpen, awaitsSnapshot: false, shorten };
  const tuning = { ...LIMITS, ...limits };
  const compactor = new Compactor({ nodeId: node, tuning, applier: applied, storage, journal });
  let most = 0;
  for (let count = 0; count < COMMANDS; count += 1) {
    const data = new Uint8Array(entryBytes);
    const entry: Entry = { index: storage.lastIndex() + 1, term: 1, type: 'EntryNormal', data };
    storage.append([entry]);
    applied.appliedIndex += 1;
    applied.appliedBytes += entryBytes;
    compactor.look();
    most = Math.max(most, storage.lastIndex() - storage.firstIndex() + 1);
  }
  return { entries: most, bytes: most * entryBytes, snapshots };
}

test('between snapshots memory keeps a number of entries, at most twice', () => {
  const { entries, snapshots } = applyAll(10, true);
  expect(snapshots).toEqual([]);
  expect(entries).toBeGreaterThanOrEqual(LIMITS.keepEntries);
  expect(entries).toBeLessThanOrEqual(2 * LIMITS.keepEntries);
});

test('large commands are bounded by their bytes', () => {
  const { entries, bytes } = applyAll(2000, true);
  expect(entries).toBeGreaterThan(0);
  expect(bytes).toBeLessThanOrEqual(2 * LIMITS.keepBytes + 2000);
});

test('a log without a journal stays whole, since the journal begins with all of it', () => {
  expect(applyAll(10, false).entries).toBe(COMMANDS);
});

test('replicas make snapshots for their journals one after the other, none too late', () => {
  const firsts = [0, 1, 2, 3, 4].map((node) => {
    const [first] = applyAll(10, true, { snapshotEntries: 160 }, node).snapshots;
    return first;
  });
  expect(firsts).toEqual([160, 150, 140, 130, 120]);
});
