/**
 * Reads the journals of this slot's earlier incarnations (see `PreviousJournals` in `replica`).
 * Each is read once for its plaintext metadata, and once for each candidate seed. An unreadable
 * journal is reported and skipped. Nothing here proves that no newer state exists (I4).
 */
import {
  CodedError,
  describeError,
  generation,
  type ClusterId,
  type IncarnationId,
} from '@witan/core';
import { journalExists } from '@witan/journal';
import { NO_TRANSITION } from '@witan/manifest';
import type {
  ClaimedLog,
  PreviousJournals,
  OpenedLog,
  LogExtent,
  SeedBundle,
} from '@witan/replica';
import { readFormerLog, readSummaryUnverified, type DiskSummary } from '../storage/former-log.ts';
import { createKeyring } from '../storage/keyring.ts';

/** Maximum number of journals to read. A slot has one or two, but a host can forge many. */
export const JOURNALS_MAX = 16;
/** Number of attempts, and the delay between them, for a journal that another reader has locked. */
const LOCKED_TRIES = 50;
const LOCKED_MS = 100;

/** Dependencies for reading earlier journals. */
export interface PreviousJournalsOptions {
  /** Directories of earlier journals. Read on each use, because they are eventually deleted. */
  readonly directories: readonly string[];
  /** This process: whatever it seals, it seals under its own subkeys (I9). */
  readonly incarnation: IncarnationId;
  /** Called with the result of trying a seed; see `CollectedShares.tried`. */
  readonly onTried: (seed: SeedBundle, opened: boolean, clusters: readonly ClusterId[]) => void;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

interface Journal {
  readonly directory: string;
  readonly summary: DiskSummary;
}

/** Reads the earlier journals of this slot for a recovery. */
export function previousJournals(options: PreviousJournalsOptions): PreviousJournals {
  let journals: Promise<readonly Journal[]> | undefined;
  const read = async (): Promise<readonly Journal[]> => {
    const known = await (journals ??= readJournals(options));
    return known.filter(({ directory }) => options.directories.includes(directory));
  };
  return {
    claims: async () => (await read()).map(({ summary }) => claimedLog(summary)),
    open: async (seed) => {
      const known = await read();
      const opened: OpenedLog[] = [];
      // One after the other: each holds a whole log in memory.
      for (const { directory } of known) {
        const log = await reading(options, directory, () => openLog(directory, seed, options));
        if (log !== undefined) opened.push(log);
      }
      const clusters = known.map(({ summary }) => summary.clusterId);
      options.onTried(seed, opened.length > 0, clusters);
      return opened;
    },
  };
}

async function readJournals(options: PreviousJournalsOptions): Promise<readonly Journal[]> {
  const journals: Journal[] = [];
  for (const directory of options.directories) {
    const summary = await reading(options, directory, async () =>
      (await journalExists(directory)) ? readSummaryUnverified(directory) : undefined,
    );
    if (summary !== undefined) journals.push({ directory, summary });
  }
  return journals.toSorted(furthestFirst).slice(0, JOURNALS_MAX);
}

/** Sorts journals by their unverified metadata, which is checked once the seed is available. */
function furthestFirst({ summary: left }: Journal, { summary: right }: Journal): number {
  const [mine, theirs] = [left.mark, right.mark];
  return (
    right.epoch - left.epoch ||
    (theirs?.term ?? 0) - (mine?.term ?? 0) ||
    (theirs?.index ?? 0) - (mine?.index ?? 0)
  );
}

function claimedLog({ claims, mark, ...owner }: DiskSummary): ClaimedLog {
  const held: LogExtent = {
    ...owner,
    // Only available in the encrypted state.
    recoveryHash: NO_TRANSITION,
    term: mark?.term ?? 0,
    index: mark?.index ?? 0,
    generation: claims?.generation ?? generation(0),
    transitionHash: claims?.transition ?? NO_TRANSITION,
    voters: claims?.voters ?? [],
    votersOutgoing: [],
  };
  return { held, header: claims?.recoveryHeader ?? new Uint8Array(0) };
}

async function openLog(
  directory: string,
  seed: SeedBundle,
  { incarnation }: PreviousJournalsOptions,
): Promise<OpenedLog | undefined> {
  const log = await readFormerLog(directory, seed);
  if (log === undefined) return undefined;
  const { owner, state, generations } = log;
  const { clusterId, epoch } = owner;
  const keyring = createKeyring({ clusterId, epoch, incarnation, generations });
  return { incarnation: owner.incarnation, clusterId, epoch, state, seed: log.seed, keyring };
}

/** @returns undefined where the journal is empty or cannot be read, which is reported */
async function reading<Value>(
  { onEvent }: PreviousJournalsOptions,
  directory: string,
  read: () => Promise<Value | undefined>,
): Promise<Value | undefined> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      // Another part of this process is reading the journal to reuse it.
      if (error.code === 'JOURNAL_LOCKED' && tries < LOCKED_TRIES) {
        await new Promise((resolve) => setTimeout(resolve, LOCKED_MS));
        continue;
      }
      onEvent('previous journal skipped', { directory, error: describeError(error) });
      return undefined;
    }
  }
}
