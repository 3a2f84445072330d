/** The initial log of an engine: a genesis, the confirmed part of a previous log, or empty. */
import { assert, bytesEqual } from '@witan/core';
import { NO_NODE, type Entry, type Snapshot } from 'raft-ts';
import type { Applier, ApplierOptions } from './applier.ts';
import type { LogMark } from './storage/durable-records.ts';
import { BOOTSTRAP_INDEX, type EngineStorage } from './storage/engine-storage.ts';
import { confStateOf, type RaftEngineOptions } from './options.ts';

/** Generous timeout for applying a whole log, in milliseconds. */
const APPLY_MS = 600_000;

/** The part of a former log that a leader has confirmed. */
export interface ReusedLog {
  /** With the hash link appended to its data, as `RaftEngine` stores snapshots. */
  readonly snapshot: Snapshot;
  /** The contiguous entries after the snapshot, up to the mark. */
  readonly entries: readonly Entry[];
  /** The last entry, or the snapshot's end. The leader confirmed that it is committed. */
  readonly mark: LogMark;
}

type Start = Pick<ApplierOptions<unknown>, 'appliedIndex' | 'confState'>;

/** The position of the state machine when the engine starts. */
export function startOf({ bootstrap, reused }: RaftEngineOptions): Start {
  if (reused !== undefined) {
    const { index, confState } = reused.snapshot.metadata;
    return { appliedIndex: index, confState };
  }
  const appliedIndex = bootstrap === undefined ? 0 : (bootstrap.index ?? BOOTSTRAP_INDEX);
  return { appliedIndex, confState: confStateOf(bootstrap?.configuration) };
}

/** Loads the engine's initial state into the log. */
export function loadStart(storage: EngineStorage, { bootstrap, reused }: RaftEngineOptions): void {
  if (bootstrap !== undefined) storage.bootstrap(bootstrap);
  if (reused === undefined) return;
  const { snapshot, entries, mark } = reused;
  storage.applySnapshot(snapshot);
  storage.append(entries);
  const link = storage.chain.at(mark.index);
  assert(
    link !== undefined && bytesEqual(link, mark.link),
    'it is exactly what was confirmed (I4)',
  );
  assert(storage.lastIndex() === mark.index, 'and ends there');
  // Never restore an earlier incarnation's term or vote (I2): use the confirmed term, no vote.
  storage.setHardState({ term: mark.term, vote: NO_NODE, commit: mark.index });
}

/**
 * Takes the journal's first snapshot, after applying all reused entries.
 *
 * @returns undefined if nothing was reused
 */
export function startSnapshot(
  { reused }: RaftEngineOptions,
  applier: Pick<Applier, 'waitApplied'>,
  storage: EngineStorage,
): (() => Promise<Snapshot>) | undefined {
  if (reused === undefined) return undefined;
  const { index } = reused.mark;
  return async () => {
    await applier.waitApplied(index, APPLY_MS);
    return storage.snapshotNow();
  };
}

/** Whether an engine starts from the state of an earlier epoch. */
export function isLaterEpoch(options: RaftEngineOptions): boolean {
  return options.bootstrap !== undefined && startOf(options).appliedIndex > BOOTSTRAP_INDEX;
}
