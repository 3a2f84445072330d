/**
 * Selects the reusable part of an earlier incarnation's log. The disk alone proves nothing (I4): a
 * live leader confirms the mark up to which its own log matches, and exactly that part is loaded
 * into memory. The earlier incarnation's term, vote and membership are discarded (I2): the term is
 * that of the last confirmed entry, and the membership comes from the log.
 */
import { assert, joinPieces, type Slices } from '@witan/core';
import type { DurableState, LogMark } from '../engine/storage/durable-records.ts';
import { decodeEnvelope } from '../engine/envelope.ts';
import { LogChain, withLink, type HashParts } from '../engine/storage/log-chain.ts';
import type { ReusedLog } from '../engine/start.ts';

/** Maximum number of marks in one request. */
export const MARKS_MAX = 64;
/** Number of final entries that each get a mark. Before them, the spacing doubles. */
const DENSE_MARKS = 16;

/**
 * The marks to ask a leader about: descending, dense at the end of the log, sparse before it, and
 * the snapshot's at last.
 *
 * @returns none where the log does not start with a snapshot: nothing can be restored from it
 */
export function marksOf(state: DurableState, hash: HashParts): readonly LogMark[] {
  const { snapshot, entries, mark: last } = state;
  const chain = chainOf(state, hash);
  if (snapshot === undefined || chain === undefined || last === undefined) return [];
  const { index: base, term: baseTerm } = snapshot.metadata;
  const marks: LogMark[] = [];
  let step = 1;
  for (let index = last.index; index > base && marks.length < MARKS_MAX - 1; index -= step) {
    const term = entries[index - base - 1]?.term;
    const link = chain.at(index);
    assert(term !== undefined && link !== undefined, 'a replayed log has no gap');
    marks.push({ index, term, link });
    if (marks.length >= DENSE_MARKS) step *= 2;
  }
  const link = chain.at(base);
  assert(link !== undefined, 'a chain holds the link that it starts from');
  return [...marks, { index: base, term: baseTerm, link }];
}

/**
 * Truncates a previous log after a mark that a leader has confirmed.
 *
 * @param mark one that `marksOf` returned for this log
 * @param snapshotOpensJournal whether a snapshot's state holds a manifest
 * @returns undefined if the part holds no manifest and so needs no journal
 */
export function* partUpTo(
  state: DurableState,
  mark: LogMark,
  snapshotOpensJournal: (data: Uint8Array) => boolean,
): Slices<ReusedLog | undefined> {
  const { snapshot, snapshotLink } = state;
  if (snapshot === undefined || snapshotLink === undefined) return undefined;
  const entries = state.entries.filter(({ index }) => index <= mark.index);
  const isWorthKeeping =
    snapshotOpensJournal(snapshot.data) ||
    entries.some(
      ({ type, data }) => type === 'EntryNormal' && decodeEnvelope(data)?.opensJournal === true,
    );
  if (!isWorthKeeping) return undefined;
  const data = yield* joinPieces(withLink([snapshot.data], snapshotLink));
  return { snapshot: { ...snapshot, data }, entries, mark };
}

/**
 * A leader's side: the highest mark up to which its log is the same, and committed.
 *
 * @param marks in any order, as they came from outside
 */
export function confirmedIndex(
  marks: readonly Pick<LogMark, 'index' | 'link'>[],
  chain: LogChain,
  commitIndex: number,
): number | undefined {
  return marks
    .filter(({ index, link }) => index <= commitIndex && chain.confirms(index, link))
    .map(({ index }) => index)
    .toSorted((left, right) => right - left)[0];
}

function chainOf(state: DurableState, hash: HashParts): LogChain | undefined {
  const { snapshot, snapshotLink, entries } = state;
  if (snapshot === undefined || snapshotLink === undefined) return undefined;
  const chain = new LogChain(hash);
  chain.reset(snapshot.metadata.index, snapshotLink);
  chain.append(entries);
  return chain;
}
