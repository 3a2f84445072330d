/**
 * Selects the journal that a joining replica may reuse: the one that claims the longest log in the
 * joined cluster and epoch, and that the seed decrypts. A host can put anything on the disk, so a
 * live leader must confirm the result before it is used (I4).
 */
import { basename } from 'node:path';
import { CodedError, describeError, type ClusterId, type Epoch } from '@witan/core';
import type { JournalFs } from '@witan/journal';
import type { DurableState, SeedBundle } from '@witan/replica';
import { readFormerLog, readSummaryUnverified, type DiskSummary } from './former-log.ts';

/** Maximum number of journals to examine. More arise only from a host or many failed starts. */
const DIRECTORIES_MAX = 16;
/** Maximum number of journals to decrypt before falling back to the leader's snapshot. */
const OPENED_MAX = 3;

export interface FormerLogSearch {
  /** Directories of earlier incarnations' journals. */
  readonly earlier: readonly string[];
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
  readonly fs?: JournalFs;
}

/** Adapts the search to the replica's `readFormerLog` interface. */
export function formerLogReader(
  search: FormerLogSearch,
): (seed: SeedBundle, clusterId: ClusterId, epoch: Epoch) => Promise<DurableState | undefined> {
  return (seed, clusterId, epoch) => readNewestFormerLog(search, seed, clusterId, epoch);
}

/** Reads the journal to reuse. @returns undefined where there is none; an event says why */
export async function readNewestFormerLog(
  search: FormerLogSearch,
  seed: SeedBundle,
  clusterId: ClusterId,
  epoch: Epoch,
): Promise<DurableState | undefined> {
  const { earlier, fs } = search;
  const isOurs = (scope: { readonly clusterId: ClusterId; readonly epoch: Epoch }): boolean =>
    scope.clusterId === clusterId && scope.epoch === epoch;
  // The ordinary case: nothing to choose from.
  const only = earlier.length === 1 ? earlier : undefined;
  for (const directory of only ?? (await furthestFirst(search, isOurs))) {
    const log = await attempt(search, directory, () => readFormerLog(directory, seed, fs));
    if (log !== undefined && isOurs(log.owner)) return log.state;
    if (log !== undefined) skipped(search, directory, 'another cluster or epoch');
  }
  return undefined;
}

/** Directories of this cluster and epoch, the longest claimed log first. */
async function furthestFirst(
  search: FormerLogSearch,
  isOurs: (summary: DiskSummary) => boolean,
): Promise<readonly string[]> {
  const { earlier, fs } = search;
  const found: { readonly directory: string; readonly mark: DiskSummary['mark'] }[] = [];
  for (const directory of earlier.slice(0, DIRECTORIES_MAX)) {
    const summary = await attempt(search, directory, () => readSummaryUnverified(directory, fs));
    if (summary === undefined) continue;
    if (isOurs(summary)) found.push({ directory, mark: summary.mark });
    else skipped(search, directory, 'another cluster or epoch');
  }
  return found
    .toSorted(
      ({ mark: left }, { mark: right }) =>
        (right?.term ?? 0) - (left?.term ?? 0) || (right?.index ?? 0) - (left?.index ?? 0),
    )
    .slice(0, OPENED_MAX)
    .map(({ directory }) => directory);
}

/** A journal that cannot be read is left out, whatever is wrong with it. */
async function attempt<Value>(
  search: FormerLogSearch,
  directory: string,
  read: () => Promise<Value | undefined>,
): Promise<Value | undefined> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    skipped(search, directory, 'unreadable', error);
    return undefined;
  }
}

function skipped(
  { onEvent }: FormerLogSearch,
  directory: string,
  reason: string,
  error?: CodedError,
): void {
  const fields = { incarnation: basename(directory).replace('journal-', ''), reason };
  const cause = error === undefined ? {} : { error: describeError(error) };
  onEvent('sealed log skipped', { ...fields, ...cause });
}
