/**
 * Serves the manifest history, with the links from the first history key to the active one. It is
 * paginated, because a cluster may have 65,536 transitions, each with up to 64 approvals and a
 * manifest of up to 3 MiB. Clients continue after the last record that they received.
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, generation } from '@witan/core';
import { encodeSeedLink } from '@witan/manifest';
import type {
  FollowHistoryResponseSchema,
  GetHistoryRequest,
  GetHistoryResponse_RecordSchema,
  GetHistoryResponseSchema,
} from '@witan/protocol';
import { retainedManifest, type StateView } from '@witan/state-machine';
import { packManifest, PublicError } from '@witan/transport';
import { toNumber } from '../../peers/wire.ts';
import { clusterOf, currentView, type ServiceContext } from '../context.ts';
import { recoveryToWire, transitionToWire } from './signing.ts';

/** Size of the records in one answer: half of what a message may hold. */
const PAGE_BYTES_MAX = 2 * 1024 * 1024;

const NOTHING = new Uint8Array(0);

/** @throws PublicError NO_MANIFEST before the first manifest */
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

/** The first and, if asked for, the newest record, from this replica's state. */
export async function excerptOf(
  view: StateView,
  withNewest: boolean,
): Promise<MessageInitShape<typeof FollowHistoryResponseSchema>> {
  const [first, newest] = [view.transitions[0], view.transitions.at(-1)];
  if (first === undefined || newest === undefined) throw noManifest();
  const excerpt = {
    clusterId: fromHex(view.clusterId),
    first: { transition: transitionToWire(first) },
  };
  if (!withNewest) return excerpt;
  const manifest = await packManifest(view.manifestBytes(newest.transition.generation) ?? NOTHING);
  return { ...excerpt, newest: { transition: transitionToWire(newest), manifest } };
}

function noManifest(): PublicError {
  const message = 'no manifest is set yet';
  return new PublicError('FAILED_PRECONDITION', 'NO_MANIFEST', message);
}

type HistoryRange = Pick<GetHistoryRequest, 'fromGeneration' | 'toGeneration' | 'withManifests'>;

/**
 * The records of one page, at least one unless the range is empty.
 *
 * @param bytesMax may be exceeded by one record
 */
export function historyPage(
  view: Pick<StateView, 'transitions' | 'manifestBytes' | 'sections'>,
  request: HistoryRange,
  bytesMax: number,
): readonly MessageInitShape<typeof GetHistoryResponse_RecordSchema>[] {
  const from = Math.max(1, toNumber(request.fromGeneration));
  const to = Math.min(
    toNumber(request.toGeneration) || view.transitions.length,
    view.transitions.length,
  );
  const records: MessageInitShape<typeof GetHistoryResponse_RecordSchema>[] = [];
  let bytes = 0;
  for (let number = from; number <= to && bytes < bytesMax; number += 1) {
    const signed = view.transitions[number - 1];
    if (signed === undefined) break;
    const transition = transitionToWire(signed);
    const manifest = request.withManifests ? retainedManifest(view, generation(number)) : undefined;
    records.push({ transition, ...(request.withManifests && { manifest: manifest ?? NOTHING }) });
    bytes += transition.transition.byteLength + (manifest?.byteLength ?? 0);
  }
  return records;
}
