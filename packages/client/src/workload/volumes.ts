/** The calls by which a pod's sidecar creates, opens and keeps an encrypted volume. */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, Secret } from '@witan/core';
import { decodeVolumeLabelUnverified, KeysError, type VolumeLabel } from '@witan/keys';
import type { HighWaterMark, ValidatedManifest } from '@witan/manifest';
import {
  VolumeService,
  type UpdateVolumeRequestSchema,
  type VolumeAnchors,
  type VolumeReferenceSchema,
} from '@witan/protocol';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { checkListed, type AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { readManifest } from '../responses/deployment.ts';
import { ClientError } from '../errors.ts';
import { VOLUME_ERRORS } from '../refusals/errors.ts';
import { gpuField } from './gpus.ts';
import { clusterIdFromWire, markFromWire } from '../wire.ts';

const DATA_KEY_BYTES = 96;

/** The reason why a Coordinator refused a pod's request for a volume. */
export type VolumeRefusal = keyof typeof VOLUME_ERRORS;

/** A volume and the pod that uses it. */
export interface VolumeRef {
  /** Name of the workload, needed if the evidence matches more than one entry. */
  readonly workload?: string;
  readonly volume: string;
  readonly ordinal: number;
  /** 32 random bytes that identify the pod, the same for all its volumes. */
  readonly token: Uint8Array;
}

/** A label for the pod to write to its disk. */
export interface IssuedLabel {
  readonly label: Uint8Array;
  readonly counter: number;
  /** The size that has been initialized. Growth begins there. */
  readonly sizeBytes: number;
}

/** Permission to format or open a disk. */
export type OpenedVolume = IssuedLabel & {
  /** 32 hex digits. */
  readonly id: string;
  /** The dm-crypt key. */
  readonly dataKey: Secret;
} & (
    | { readonly kind: 'format' }
    | {
        readonly kind: 'opened';
        /** Index of the label that was accepted. The new label must not overwrite it. */
        readonly found: number;
      }
  );

/** A pod's volume calls. They need a prover, and may be repeated after a lost response. */
export interface VolumeCalls {
  /** @param request `labels` has the labels on the disk, or none if the disk is blank */
  openVolume(
    this: void,
    request: VolumeRef & { readonly labels: readonly Uint8Array[] },
  ): Promise<OpenedVolume>;
  /** Records that the disk is formatted. From then on a blank disk is refused. */
  markVolumeReady(
    this: void,
    request: VolumeRef & Pick<OpenedVolume, 'id' | 'sizeBytes'>,
  ): Promise<void>;
  /** Requests the holder's next label. A larger size than before grows the volume. */
  advanceVolume(
    this: void,
    request: VolumeRef & Pick<IssuedLabel, 'sizeBytes'>,
  ): Promise<IssuedLabel>;
  /** Records that a label is on the disk. From then on, disks with older labels are refused. */
  confirmVolume(this: void, request: VolumeRef & Pick<IssuedLabel, 'counter'>): Promise<void>;
}

/** A verified result, and the state that it was read in. */
export interface VolumeOutcome<Result> {
  readonly result: Result;
  readonly mark: HighWaterMark;
  readonly manifest: ValidatedManifest;
}

/** The connection and the expectations of one attempt. */
export interface VolumeAttempt extends Attempt {
  readonly anchors: Anchors;
  readonly settings: AppraisalSettings;
}

/** Runs a call with retries, and stores what it has verified. */
export type RunVolumeCall = <Result>(
  call: (attempt: VolumeAttempt) => Promise<VolumeOutcome<Result>>,
) => Promise<Result>;

type Step = NonNullable<MessageInitShape<typeof UpdateVolumeRequestSchema>['step']>;

/** Returns the refusal behind an error, or undefined if a Coordinator did not refuse a volume. */
export function volumeRefusalOf(error: unknown): VolumeRefusal | undefined {
  if (!(error instanceof ClientError) || error.code !== 'CLIENT_REQUEST_REFUSED') return undefined;
  const code = String(error.fields['remoteCode']);
  return Object.hasOwn(VOLUME_ERRORS, code) ? (code as VolumeRefusal) : undefined;
}

/** Returns the cause of a refusal and the next step, as one sentence. */
export function volumeRefusalText(refusal: VolumeRefusal): string {
  return VOLUME_ERRORS[refusal];
}

/** Implements the calls on top of a client's connection. */
export function volumeCalls(run: RunVolumeCall): VolumeCalls {
  return {
    openVolume: (request) => run((attempt) => open(attempt, request, request.labels)),
    async markVolumeReady(request) {
      const value = { id: fromHex(request.id), sizeBytes: BigInt(request.sizeBytes) };
      await run((attempt) => update(attempt, request, { case: 'ready', value }));
    },
    async advanceVolume(request) {
      const value = { sizeBytes: BigInt(request.sizeBytes) };
      const label = await run((attempt) => update(attempt, request, { case: 'advance', value }));
      const { counter, sizeBytes } = issuedLabel(label, request);
      return { label, counter, sizeBytes };
    },
    async confirmVolume(request) {
      const value = { counter: BigInt(request.counter) };
      await run((attempt) => update(attempt, request, { case: 'confirm', value }));
    },
  };
}

async function open(
  attempt: VolumeAttempt,
  request: VolumeRef,
  labels: readonly Uint8Array[],
): Promise<VolumeOutcome<OpenedVolume>> {
  const { connection, timeoutMs } = attempt;
  checkPeerCluster(attempt);
  const wire = await connection.unary(
    VolumeService.method.openVolume,
    { reference: referenceOf(request), labels: [...labels], ...(await gpuField(attempt)) },
    { timeoutMs },
  );
  const verified = await verify(attempt, wire.anchors);
  const { label, found } = wire;
  const { id, counter, sizeBytes } = issuedLabel(label, request);
  if (wire.dataKey.byteLength !== DATA_KEY_BYTES) {
    throw malformed('data key', DATA_KEY_BYTES, wire.dataKey.byteLength);
  }
  // A missing field must not be what makes a pod format its disk.
  if (found === undefined ? counter !== 0 : found >= labels.length || counter === 0) {
    throw malformed('found', 'the index of a label, unless the counter is 0', found ?? 'nothing');
  }
  const opened = { label, counter, sizeBytes, id, dataKey: new Secret(wire.dataKey) };
  wire.dataKey.fill(0);
  const result: OpenedVolume =
    found === undefined ? { ...opened, kind: 'format' } : { ...opened, kind: 'opened', found };
  return { ...verified, result };
}

async function update(
  attempt: VolumeAttempt,
  request: VolumeRef,
  step: Step,
): Promise<VolumeOutcome<Uint8Array>> {
  const { connection, timeoutMs } = attempt;
  checkPeerCluster(attempt);
  const wire = await connection.unary(
    VolumeService.method.updateVolume,
    { reference: referenceOf(request), step },
    { timeoutMs },
  );
  return { ...(await verify(attempt, wire.anchors)), result: wire.label };
}

/** Another cluster must not get the token, and its refusal must not stop a mounted volume. */
export function checkPeerCluster({
  connection,
  anchors,
}: Pick<VolumeAttempt, 'connection' | 'anchors'>): void {
  const { clusterId } = connection.peer;
  if (clusterId !== undefined) anchors.checkCluster(clusterIdFromWire(clusterId));
}

/** The active manifest must list the Coordinator that responded (I12). */
async function verify(
  { connection, settings }: VolumeAttempt,
  wire: VolumeAnchors | undefined,
): Promise<Omit<VolumeOutcome<never>, 'result'>> {
  if (wire === undefined) throw malformed('anchors', 'a cluster and its state', 'nothing');
  const manifest = readManifest(wire.manifest, settings.crypto, 'cluster');
  await checkListed(connection.peer, manifest.coordinators, settings);
  return { mark: markFromWire(wire.highWaterMark).mark, manifest };
}

function referenceOf(request: VolumeRef): MessageInitShape<typeof VolumeReferenceSchema> {
  const { workload = '', volume, ordinal, token } = request;
  return { workload, volume, ordinal, token };
}

function issuedLabel(bytes: Uint8Array, { volume, ordinal }: VolumeRef): VolumeLabel {
  const expected = `a label of ${volume}/${ordinal}`;
  try {
    const label = decodeVolumeLabelUnverified(bytes);
    if (label.volume === volume && label.ordinal === ordinal) return label;
    throw malformed('label', expected, `${label.volume}/${label.ordinal}`);
  } catch (error) {
    throw error instanceof KeysError ? malformed('label', expected, error.code) : error;
  }
}

function malformed(part: string, expected: string | number, found: string | number): ClientError {
  return new ClientError('CLIENT_ANSWER_MALFORMED', { part, expected, found });
}
