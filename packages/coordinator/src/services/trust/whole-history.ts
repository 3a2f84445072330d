/**
 * Serves the manifest history, with the links from the first history key to the active one. It is
 * paginated, because a cluster may have 65,536 transitions, each with up to 64 approvals and a
 * manifest of up to 3 MiB. Clients continue after the last record that they received.
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, toHex } from '@witan/core';
import {
  BUILDS_LISTED_MAX,
  encodeSeedLink,
  positionOf,
  prunedUpTo,
  TRANSITIONS_MAX,
  transitionAt,
} from '@witan/manifest';
import type {
  FollowHistoryResponseSchema,
  GetHistoryRequest,
  GetHistoryResponse_RecordSchema,
  GetHistoryResponseSchema,
  RemovalsQuery,
} from '@witan/protocol';
import { retainedManifest, milestonesOf, REMOVALS, type StateView } from '@witan/state-machine';
import { packManifest, PublicError } from '@witan/transport';
import { toNumber } from '../../peers/wire.ts';
import { clusterOf, currentView, type ServiceContext } from '../context.ts';
import { recoveryToWire, transitionToWire } from './signing.ts';

/** Size of the records in one answer: a quarter of a message, which also has the recoveries. */
const PAGE_BYTES_MAX = 1024 * 1024;

const NOTHING = new Uint8Array(0);

/** @throws PublicError NO_MANIFEST before the first manifest, HISTORY_PRUNED */
export async function historyOf(
  context: ServiceContext,
  request: GetHistoryRequest,
): Promise<MessageInitShape<typeof GetHistoryResponseSchema>> {
  const view = await currentView(context);
  const cluster = clusterOf(context);
  if (view.manifest === undefined) throw noManifest();
  const links = view.rotations.seeds.records.map(({ signed }) => encodeSeedLink(signed));
  const founding = view.historyKeys?.all[0];
  const records = historyPage(view, request, PAGE_BYTES_MAX);
  const answer = {
    historyPublicKey: view.historyPublicKey ?? new Uint8Array(0),
    highWaterMark: context.signing.mark(cluster),
    omittedUpTo: BigInt(omittedUpTo(view, request)),
    ...(request.removals && removalsOf(view, request.removals)),
    recoveries: view.recoveries.map(recoveryToWire),
    ...(links.length === 0 || founding === undefined
      ? {}
      : { seedLinks: links, foundingPublicKey: founding }),
  };
  // Do this last: the state may change during compression.
  const packed = records.map(async ({ manifest = NOTHING, ...rest }) => ({
    ...rest,
    manifest: await packManifest(manifest),
  }));
  return { ...answer, records: await Promise.all(packed) };
}

/** The first and, if asked for, the newest record that owners signed whole. Needs no quorum. */
export async function excerptOf(
  view: StateView,
  withNewest: boolean,
): Promise<MessageInitShape<typeof FollowHistoryResponseSchema>> {
  const [first] = view.transitions;
  const newest = transitionAt(view.transitions, view.scopes.anchor.generation);
  if (first === undefined || newest === undefined) throw noManifest();
  const excerpt = {
    clusterId: fromHex(view.clusterId),
    first: { transition: transitionToWire(first) },
  };
  if (!withNewest) return excerpt;
  const manifest = await packManifest(
    retainedManifest(view, newest.transition.generation) ?? NOTHING,
  );
  return { ...excerpt, newest: { transition: transitionToWire(newest), manifest } };
}

function noManifest(): PublicError {
  const message = 'no manifest is set yet';
  return new PublicError('FAILED_PRECONDITION', 'NO_MANIFEST', message);
}

export function historyPruned(generation: number): PublicError {
  const message = `the history is pruned up to generation ${generation}; upgrade this client`;
  return new PublicError('FAILED_PRECONDITION', 'HISTORY_PRUNED', message);
}

function removalsOf({ sections }: StateView, { kind, keys }: RemovalsQuery) {
  const recorded = sections.table(REMOVALS).of(kind);
  if (recorded === undefined) return undefined;
  const wanted =
    kind === 'build'
      ? [...recorded.entries.keys()].slice(-BUILDS_LISTED_MAX).map((key) => fromHex(key))
      : keys;
  const found = wanted.flatMap((key) => {
    const { generation, application = '' } = recorded.entries.get(toHex(key)) ?? {};
    return generation === undefined ? [] : { key, generation: BigInt(generation), application };
  });
  return { removals: { found, unknownUpTo: BigInt(recorded.unknownUpTo) } };
}

type HistoryRange = Pick<GetHistoryRequest, 'fromGeneration' | 'toGeneration' | 'withManifests'> &
  Partial<Pick<GetHistoryRequest, 'acceptsGaps' | 'recent'>>;

function omittedUpTo(view: StateView, { recent = 0 }: HistoryRange): number {
  return Math.max(prunedUpTo(view.transitions), recent > 0 ? view.generation - recent : 0);
}

/**
 * The records of one page, at least one unless the range has none.
 *
 * @param bytesMax may be exceeded by one record
 * @throws PublicError HISTORY_PRUNED for a client that would take a gap for an attack
 */
export function historyPage(
  view: StateView,
  request: HistoryRange,
  bytesMax: number,
): readonly MessageInitShape<typeof GetHistoryResponse_RecordSchema>[] {
  const { transitions } = view;
  const from = Math.max(1, toNumber(request.fromGeneration));
  const to = Math.min(toNumber(request.toGeneration) || view.generation, view.generation);
  // Releases up to 0.3.0 ask for this range to get only the mark.
  const isMarkOnly = !request.acceptsGaps && from === TRANSITIONS_MAX + 1 && !request.toGeneration;
  if (isMarkOnly || from > to) return [];
  const retained = transitions.slice(
    positionOf(transitions, from),
    positionOf(transitions, to + 1),
  );
  if (!request.acceptsGaps && retained.length <= to - from)
    throw historyPruned(prunedUpTo(transitions));
  const omitted = omittedUpTo(view, request);
  const milestones = from <= omitted && request.recent ? milestonesOf(view) : undefined;
  const records: MessageInitShape<typeof GetHistoryResponse_RecordSchema>[] = [];
  let bytes = 0;
  for (const signed of retained) {
    const { generation } = signed.transition;
    if (bytes >= bytesMax) break;
    if (generation <= omitted && milestones?.has(generation) === false) continue;
    const transition = transitionToWire(signed);
    const manifest = request.withManifests ? retainedManifest(view, generation) : undefined;
    records.push({ transition, ...(request.withManifests && { manifest: manifest ?? NOTHING }) });
    bytes += transition.transition.byteLength + (manifest?.byteLength ?? 0);
  }
  return records;
}
