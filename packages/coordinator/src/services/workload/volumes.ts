/**
 * The volume service, for attested pods. A key or label is returned only after its step has been
 * committed under the manifest against which the pod's evidence was appraised (I3, I5).
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { generation, toHex, type Sha256Hex } from '@witan/core';
import {
  manifestFor,
  VOLUME_ID_BYTES,
  volumeNameOfText,
  volumeNameText,
  type VolumeName,
} from '@witan/manifest';
import {
  VolumeService,
  type GpuProof,
  type UpdateVolumeRequest,
  type VolumeAnchorsSchema,
  type VolumeReference,
} from '@witan/protocol';
import { refuseUnlisted, type VolumeStep, type VolumeUsed } from '@witan/state-machine';
import {
  ConcurrencyLimiter,
  PublicError,
  serviceRegistration,
  type AttestedPeer,
  type ServiceRegistration,
} from '@witan/transport';
import { seedOf } from '../../commands/seed-parts.ts';
import type { PeerClaims } from '../../evidence/rules.ts';
import { requireGpus } from '../../gpus/require-gpus.ts';
import { toNumber } from '../../peers/wire.ts';
import {
  clusterIdBytes,
  clusterOf,
  currentView,
  hostOf,
  publicly,
  READ_MS,
  WRITE_MS,
  type ServiceContext,
} from '../context.ts';
import { acceptable, refusalOf } from '../refusals.ts';
import { rootLinksOf } from '../trust/trust.ts';
import { VolumeRate } from './volume-rate.ts';
import {
  grantOf,
  openingStep,
  tokenDigest,
  volumeRefusal,
  type OpeningStep,
  type VolumeSource,
} from './volume-steps.ts';
import { chooseWorkload, appraiseNow } from './workload.ts';

/** Maximum number of attempts. A manifest change during a request restarts it. */
const ATTEMPTS_MAX = 4;
/** Maximum concurrent requests. They wait for the log, which commits them in batches. */
const AT_ONCE_MAX = 32;
/** A disk has two label slots. */
const LABELS_MAX = 2;

interface Call {
  readonly context: ServiceContext;
  readonly rate: VolumeRate;
  readonly peer: AttestedPeer<PeerClaims>;
  readonly reference: VolumeReference | undefined;
  /** Present if the call releases a key. */
  readonly opening?: { readonly gpus: GpuProof | undefined };
}

interface Committed extends OpeningStep {
  readonly name: VolumeName;
  readonly result: VolumeUsed;
}

export function volumeService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const turns = new ConcurrencyLimiter(AT_ONCE_MAX);
  const rate = new VolumeRate();
  return serviceRegistration<typeof VolumeService, PeerClaims>(VolumeService, {
    openVolume: ({ reference, labels, gpus }, { peer, signal }) =>
      turns.run(hostOf(peer), signal, async () => {
        if (labels.length > LABELS_MAX) throw invalid('labels', 'at most 2', labels.length);
        // The labels are checked against the record before the write, so it must be current (I5).
        await currentView(context);
        const { name, step, result, found } = await commit(
          { context, rate, peer, reference, opening: { gpus } },
          (volume, token) => openingStep(sourceOf(context), volume, token, labels),
        ).catch((error: unknown) => {
          const isRefusal = error instanceof PublicError && error.status === 'PERMISSION_DENIED';
          if (isRefusal) context.counters.count('encrypted_volume_opens_refused');
          throw error;
        });
        if (step.kind === 'open') context.counters.count('encrypted_volume_opens');
        const { label, dataKey } = grantOf(sourceOf(context), name, step, result);
        const anchors = anchorsOf(context, name, peer);
        return {
          anchors,
          label,
          dataKey: dataKey().expose(),
          ...(found !== undefined && { found }),
        };
      }),

    updateVolume: ({ reference, step: wire }, { peer, signal }) =>
      turns.run(hostOf(peer), signal, async () => {
        const { name, step, result } = await commit(
          { context, rate, peer, reference },
          (_, token) => ({
            step: stepFromWire(wire, token),
          }),
        );
        const anchors = anchorsOf(context, name, peer);
        if (step.kind !== 'advance') return { anchors };
        return { anchors, label: grantOf(sourceOf(context), name, step, result).label };
      }),
  });
}

/** Commits one step for the attested workload, and waits until this replica has applied it. */
async function commit(
  { context, rate, peer, reference, opening }: Call,
  choose: (name: VolumeName, tokenSha256: Sha256Hex) => OpeningStep,
): Promise<Committed> {
  if (reference === undefined) throw invalid('reference', 'a volume', 'nothing');
  const tokenSha256 = tokenDigest(reference.token);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const claims = await appraiseNow(context, peer);
    const workload = chooseWorkload(claims, reference.workload);
    if (opening) await requireGpus(context, peer, [claims, workload], opening.gpus);
    const name = volumeNameOfText(volumeNameText({ ...reference, workload }));
    if (name === undefined) throw invalid('volume', 'a DNS label and an ordinal', 'other values');
    const chosen = choose(name, tokenSha256);
    const { view } = sourceOf(context);
    // The state machine refuses the others, so they need no bucket.
    if (refuseUnlisted(view, name) === undefined) {
      rate.take(view.volumes.get(name), chosen.step, performance.now());
    }
    const appraised = generation(claims.generation);
    const operation = {
      kind: 'use-volume',
      name,
      generation: appraised,
      request: chosen.step,
    } as const;
    const { index, result } = await publicly(context.writer.execute(operation, WRITE_MS));
    await publicly(clusterOf(context).engine.waitApplied(index, { timeoutMs: READ_MS }));
    if (result.kind === 'stale-generation') continue;
    if (result.kind !== 'volume-used') {
      throw result.kind === 'refused' ? volumeRefusal(result) : refusalOf(result);
    }
    return { ...chosen, name, result };
  }
  throw new PublicError('UNAVAILABLE', 'MANIFEST_CHANGING', 'the manifest keeps changing');
}

function stepFromWire(step: UpdateVolumeRequest['step'], tokenSha256: Sha256Hex): VolumeStep {
  switch (step.case) {
    case 'ready': {
      const { id, sizeBytes } = step.value;
      if (id.byteLength !== VOLUME_ID_BYTES) throw invalid('id', '16 bytes', id.byteLength);
      return { kind: 'ready', id: toHex(id), sizeBytes: sizeOf(sizeBytes) };
    }
    case 'advance':
      return { kind: 'advance', tokenSha256, sizeBytes: sizeOf(step.value.sizeBytes) };
    case 'confirm': {
      const { counter } = step.value;
      return { kind: 'confirm', tokenSha256, counter: acceptable(() => toNumber(counter)) };
    }
    default:
      throw invalid('step', 'ready, advance or confirm', 'nothing');
  }
}

function sizeOf(wire: bigint): number {
  if (wire === 0n) throw invalid('sizeBytes', 'a positive size', 0);
  return acceptable(() => toNumber(wire));
}

function sourceOf(context: ServiceContext): VolumeSource {
  const cluster = clusterOf(context);
  return { view: cluster.state.machine, seedOf: (number) => seedOf(cluster, number) };
}

function anchorsOf(
  context: ServiceContext,
  { workload }: VolumeName,
  { verifiableTypes }: AttestedPeer<PeerClaims>,
): MessageInitShape<typeof VolumeAnchorsSchema> {
  const cluster = clusterOf(context);
  const { manifest, rootCertificate, historyPublicKey } = cluster.state.machine;
  if (manifest === undefined || rootCertificate === undefined || historyPublicKey === undefined) {
    throw new Error('a cluster with volumes has a manifest and its keys');
  }
  return {
    clusterId: clusterIdBytes(cluster),
    rootCertificate,
    rootLinks: rootLinksOf(cluster.state.machine),
    historyPublicKey,
    highWaterMark: context.signing.mark(cluster),
    manifest: manifestFor(manifest, workload, true, verifiableTypes),
  };
}

function invalid(path: string, expected: string, found: string | number): PublicError {
  const fields = { path, expected, found };
  return new PublicError('INVALID_ARGUMENT', 'REQUEST_INVALID', 'the request is invalid', fields);
}
