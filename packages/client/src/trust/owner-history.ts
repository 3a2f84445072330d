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
  statementIn,
  transitionHash,
  GENERATION_MAX,
  MANIFESTS_KEPT_MAX,
  TRANSITIONS_KEPT,
  type Checkpoint,
  type Transition,
  type FirstOwners,
} from '@witan/manifest';
import type { GetHistoryResponse } from '@witan/protocol';
import { unpackManifest } from '@witan/transport';
import { readApproved, type Approved } from './approved-builds.ts';
import { ClientError } from '../errors.ts';
import { markFromWire, recoveryFromWire, transitionFromWire } from '../wire.ts';

/** Requests one page of the history. */
export type AskPage = (
  from: number,
  to: number,
  withManifests: boolean,
  recent?: number,
) => Promise<Pick<GetHistoryResponse, 'records' | 'highWaterMark' | 'recoveries'>>;

/** Over a longer distance, the transitions in between are not fetched, and may be pruned. */
const LINKED_MAX = TRANSITIONS_KEPT / 2;
/** The transitions whose manifests a cluster retains, and the one before them. */
const WITH_MANIFESTS = MANIFESTS_KEPT_MAX + 1;

/** What a transition says about its manifest. */
type Named = Pick<Transition, 'generation' | 'manifestDigest'>;

type WireRecord = GetHistoryResponse['records'][number];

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
  presented?: WireRecord,
): Promise<Approved> {
  const wire = presented ?? (await anchorRecord(known, ask));
  const newest = { ...wire, transition: transitionFromWire(wire.transition).transition };
  const { clusterId, generation } = newest.transition;
  if (generation > GENERATION_MAX) {
    throw unapproved(generation, `at most ${GENERATION_MAX} generations`, 'more');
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

  const isFar = generation - (checkpoint?.generation ?? 1) > LINKED_MAX;
  if (checkpoint !== undefined && isFar) {
    await checkPosition(known, newest.transition, ask, crypto);
    await refuseReportedFork(checkpoint, known.checkpointEpoch, ask, crypto);
  } else if (checkpoint !== undefined) for await (const _linked of records(false));
  // Without the epoch, only the hash links rule out the owners of a history that was given up.
  const maySkip = checkpoint === undefined || known.checkpointEpoch !== undefined;
  if (isFar && maySkip && !isApproved(newest.transition)) {
    approvers = await approversAt({ ...known, clusterId }, generation - 1, ask, crypto);
  } else if (!isApproved(newest.transition)) {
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
  // The epoch moves with the checkpoint, or the recoveries in between would look like forks.
  const checkpointEpoch =
    known.checkpointEpoch && Math.max(known.checkpointEpoch, newest.transition.epoch);
  return { ...(await approvedIn(newest, crypto)), checkpoint: head, checkpointEpoch, clusterId };
}

async function checkPosition(
  known: Approved,
  newest: Transition,
  ask: AskPage,
  crypto: Crypto,
): Promise<void> {
  const { generation } = newest;
  const [record] = (await ask(generation - 1, generation - 1, false)).records;
  const before = record && transitionFromWire(record.transition).transition;
  if (isAfter(known, before, newest, crypto)) return;
  throw unapproved(generation, "a predecessor after this pod's checkpoint", 'another');
}

/**
 * Refuses a peer that has another transition in the checkpoint's generation, or has since recovered
 * from an earlier one. Owners sign neither, so this relies on the caller attesting the same peer.
 */
async function refuseReportedFork(
  { generation, transitionHash: expected }: Checkpoint,
  epoch: number | undefined,
  ask: AskPage,
  crypto: Crypto,
): Promise<void> {
  const { records, recoveries } = await ask(generation, generation, false);
  const [record] = records;
  const found = record && transitionHash(transitionFromWire(record.transition).transition, crypto);
  if (found !== undefined && found !== expected) throw unapproved(generation, expected, found);
  for (const { recovery } of recoveries.map(recoveryFromWire)) {
    const from = recovery.from.generation;
    if (recovery.epoch > (epoch ?? Infinity) && from < generation)
      throw unapproved(generation, expected, `a recovery from generation ${from}`);
  }
}

/**
 * Whether the approvals of a transition were given after the checkpoint. A peer can alter the
 * transition's own generation and epoch, but not those of the predecessor whose hash owners signed.
 * The epoch rules out a history that was given up before the checkpoint, however long it was.
 */
function isAfter(
  { checkpoint, checkpointEpoch = 1 }: Omit<Approved, 'coordinators'>,
  before: Transition | undefined,
  { previous, generation }: Transition,
  crypto: Crypto,
): boolean {
  if (before?.generation !== generation - 1) return false;
  if (transitionHash(before, crypto) !== previous) return false;
  if (checkpoint === undefined || previous === checkpoint.transitionHash) return true;
  return before.generation > checkpoint.generation && before.epoch >= checkpointEpoch;
}

/**
 * Follows the owner changes after the checkpoint, without the transitions between them. It fetches
 * a manifest only when the approvers so far have stopped signing, and one at a time.
 *
 * @returns who may approve the successor of generation `last`, as far as the peer shows
 * @throws as `followOwners`
 */
export async function approversAt(
  known: Omit<Approved, 'coordinators'>,
  last: number,
  ask: AskPage,
  crypto: Crypto,
): Promise<FirstOwners | undefined> {
  let { approvers } = known;
  const approved: Named[] = [];
  const isApproved = (one: Transition): boolean =>
    approvers !== undefined && countApprovals(approvers, one, crypto) >= approvers.threshold;
  const adoptNewest = async (): Promise<void> => {
    for (const transition of approved.splice(0).toReversed()) {
      const [record] = (await ask(transition.generation, transition.generation, true)).records;
      if (record === undefined || record.manifest.byteLength === 0) continue;
      ({ approvers } = await approvedIn({ transition, manifest: record.manifest }, crypto));
      return;
    }
  };
  let before: Transition | undefined;
  for (let next = known.checkpoint?.generation ?? 1; next <= last;) {
    const { records } = await ask(next, last, false, WITH_MANIFESTS);
    if (records.length === 0) break;
    for (const record of records) {
      const { transition } = transitionFromWire(record.transition);
      const { clusterId, generation, manifestDigest: digest } = transition;
      if (generation < next || generation > last)
        throw unapproved(next, 'its transition or a later one', `generation ${generation}`);
      const counts = clusterId === known.clusterId && isAfter(known, before, transition, crypto);
      [before, next] = [transition, generation + 1];
      if (!counts) continue;
      const isSigned = isApproved(transition);
      if (!isSigned) await adoptNewest();
      if (isSigned || isApproved(transition)) approved.push({ generation, manifestDigest: digest });
    }
  }
  await adoptNewest();
  return approvers;
}

/** The newest record that owners signed whole, unless the checkpoint is later. Unverified. */
async function anchorRecord({ checkpoint }: Approved, ask: AskPage): Promise<WireRecord> {
  const newest = await newestRecord(ask);
  const anchor = statementIn(transitionFromWire(newest.transition).transition)?.anchor ?? 0;
  if (anchor < (checkpoint?.generation ?? 1)) return newest;
  return (await ask(anchor, anchor, true)).records[0] ?? newest;
}

/** The record that the peer presents as its newest, unverified. */
export async function newestRecord(ask: AskPage): Promise<WireRecord> {
  const { highWaterMark } = await ask(GENERATION_MAX + 1, GENERATION_MAX + 1, false);
  const generation = Math.min(markFromWire(highWaterMark).mark.generation, GENERATION_MAX);
  const [record] = (await ask(generation, generation, true)).records;
  const { transition } = transitionFromWire(record?.transition);
  if (record !== undefined && transition.generation === generation) return record;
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
  { transition, manifest }: { readonly transition: Named; readonly manifest: Uint8Array },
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
