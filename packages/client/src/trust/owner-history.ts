/**
 * Finds out from an untrusted peer which Coordinator builds a pod's owners have approved (I12).
 *
 * An owner signs the cluster id, the hash of the previous transition and the manifest's digest.
 * Only those signatures and the hash links count here. The history key counts for nothing, because
 * the peer chooses it. A manifest is parsed only after its digest was found to be approved.
 */
import type { Crypto } from '@witan/core';
import {
  countApprovals,
  manifestDigest,
  transitionHash,
  TRANSITIONS_MAX,
  type Checkpoint,
  type Transition,
} from '@witan/manifest';
import type { GetHistoryResponse } from '@witan/protocol';
import { unpackManifest } from '@witan/transport';
import { readApproved, type Approved } from './approved-builds.ts';
import { ClientError } from '../errors.ts';
import { markFromWire, transitionFromWire } from '../wire.ts';

/** Requests one page of the history. */
export type AskPage = (
  from: number,
  to: number,
  withManifests: boolean,
) => Promise<Pick<GetHistoryResponse, 'records' | 'highWaterMark'>>;

interface HistoryRecord {
  readonly transition: Transition;
  /** Possibly compressed; empty if it was not requested, or is not retained. */
  readonly manifest: Uint8Array;
}

/**
 * Follows the history from what is known to the newest manifest that the peer presents.
 *
 * @param presented the peer's newest record, if it has already sent it
 * @throws ClientError CLIENT_HISTORY_UNAPPROVED, CLIENT_OTHER_CLUSTER, CLIENT_MANIFEST_INVALID,
 *   CLIENT_ANSWER_MALFORMED; whatever `ask` throws
 */
export async function followOwners(
  known: Approved,
  ask: AskPage,
  crypto: Crypto,
  presented?: GetHistoryResponse['records'][number],
): Promise<Approved> {
  const newest = presented
    ? { ...presented, transition: transitionFromWire(presented.transition).transition }
    : await newestRecord(ask);
  const { clusterId, generation } = newest.transition;
  if (generation > TRANSITIONS_MAX) {
    throw unapproved(generation, `at most ${TRANSITIONS_MAX} generations`, 'more');
  }
  if (clusterId !== (known.clusterId ?? clusterId)) {
    throw new ClientError('CLIENT_OTHER_CLUSTER', {
      expected: String(known.clusterId),
      found: clusterId,
    });
  }
  const head = { generation, transitionHash: transitionHash(newest.transition, crypto) };
  const { checkpoint } = known;
  const records = (withManifests: boolean): AsyncIterable<HistoryRecord> =>
    recordsBetween(checkpoint, head, (from, to) => ask(from, to, withManifests), crypto);
  let { approvers } = known;
  const isApproved = (transition: Transition): boolean =>
    transition.clusterId === clusterId &&
    (transitionHash(transition, crypto) === checkpoint?.transitionHash ||
      (approvers !== undefined &&
        countApprovals(approvers, transition, crypto) >= approvers.threshold));

  if (checkpoint !== undefined) for await (const _linked of records(false));
  if (!isApproved(newest.transition)) {
    // The owners have changed. Each approved manifest names those who approve the next ones.
    for await (const record of records(true)) {
      if (record.manifest.byteLength === 0 || !isApproved(record.transition)) continue;
      ({ approvers } = await approvedIn(record, crypto));
      if (isApproved(newest.transition)) break;
    }
  }
  if (!isApproved(newest.transition)) {
    throw unapproved(generation, "signatures of this pod's owners or their successors", 'too few');
  }
  return { ...(await approvedIn(newest, crypto)), checkpoint: head, clusterId };
}

async function newestRecord(ask: AskPage): Promise<HistoryRecord> {
  const { highWaterMark } = await ask(TRANSITIONS_MAX + 1, TRANSITIONS_MAX + 1, false);
  const generation = Math.min(markFromWire(highWaterMark).mark.generation, TRANSITIONS_MAX);
  const [record] = (await ask(generation, generation, true)).records;
  const { transition } = transitionFromWire(record?.transition);
  if (record !== undefined && transition.generation === generation) {
    return { transition, manifest: record.manifest };
  }
  throw unapproved(generation, 'its transition', `generation ${transition.generation}`);
}

/**
 * Yields the records from the checkpoint, or else from generation 1, to the head. Each is linked to
 * the one before it. Holds one page in memory at a time.
 */
async function* recordsBetween(
  checkpoint: Checkpoint | undefined,
  head: Checkpoint,
  ask: (from: number, to: number) => ReturnType<AskPage>,
  crypto: Crypto,
): AsyncGenerator<HistoryRecord> {
  let next = checkpoint?.generation ?? 1;
  if (next > head.generation)
    throw unapproved(head.generation, `generation ${next} or later`, 'an older state');
  let last: string | undefined;
  while (next <= head.generation) {
    const page = (await ask(next, head.generation)).records.slice(0, head.generation - next + 1);
    if (page.length === 0) throw unapproved(next, 'its transition', 'nothing');
    for (const { transition: wire, manifest } of page) {
      const { transition } = transitionFromWire(wire);
      const hash = transitionHash(transition, crypto);
      const [expected, found] =
        last === undefined
          ? [checkpoint?.transitionHash ?? hash, hash]
          : [last, transition.previous];
      if (found !== expected) throw unapproved(next, expected, found);
      yield { transition, manifest };
      [last, next] = [hash, next + 1];
    }
  }
  if (last !== head.transitionHash)
    throw unapproved(head.generation, String(last), head.transitionHash);
}

async function approvedIn(
  { transition, manifest }: HistoryRecord,
  crypto: Crypto,
): Promise<Approved> {
  const bytes = await unpackManifest(manifest);
  const found = manifestDigest(bytes, crypto);
  if (found === transition.manifestDigest) return readApproved(bytes, crypto);
  throw unapproved(transition.generation, `manifest ${transition.manifestDigest}`, found);
}

function unapproved(generation: number, expected: string, found: string): ClientError {
  return new ClientError('CLIENT_HISTORY_UNAPPROVED', { generation, expected, found });
}
