/**
 * The part of the volume protocol that needs keys and random numbers: authenticating a disk's
 * labels before a step is proposed, and issuing the next label after it is committed. The state
 * machine makes every decision again when it applies the step.
 */
import { sha256Hex, toHex, type Secret, type Sha256Hex } from '@witan/core';
import {
  createVolumeKey,
  decodeVolumeLabelUnverified,
  deriveVolumeDataKey,
  encodeRecoveryHeader,
  issueVolumeLabel,
  isVolumeLabelAuthentic,
  KeysError,
  nodeCrypto,
  unwrapVolumeKey,
  type Seed,
  type VolumeLabel,
} from '@witan/keys';
import { volumeNameText, type VolumeName } from '@witan/manifest';
import {
  mayCreate,
  refuseDisk,
  refuseUnlisted,
  type Refused,
  type StateView,
  type VolumeRecord,
  type VolumeStep,
  type VolumeUsed,
} from '@witan/state-machine';
import { PublicError } from '@witan/transport';
import { seedInUse } from '../../commands/authorities.ts';

/** A state and its seeds. */
export interface VolumeSource {
  readonly view: StateView;
  /** Returns a seed by its number, or undefined if it is retired. */
  readonly seedOf: (number: number) => Seed | undefined;
}

/** The step that answers a request to open a disk. */
export interface OpeningStep {
  readonly step: VolumeStep;
  /** Index of the label that the step is based on. Absent for `create`. */
  readonly found?: number;
}

const TOKEN_BYTES = 32;

/** The state stores only a token's hash. @throws PublicError REQUEST_INVALID */
export function tokenDigest(token: Uint8Array): Sha256Hex {
  if (token.byteLength === TOKEN_BYTES) return sha256Hex(toHex(nodeCrypto.hash('sha256', token)));
  const fields = { path: 'token', expected: TOKEN_BYTES, found: token.byteLength };
  throw new PublicError('INVALID_ARGUMENT', 'REQUEST_INVALID', 'a token has 32 bytes', fields);
}

/** Converts a refusal into the error that the pod receives. */
export function volumeRefusal(refusal: Omit<Refused, 'kind' | 'code'> & { code: string }): Error {
  const { code, path, expected, found } = refusal;
  const message = 'the request for a volume or an ordinal was refused';
  return new PublicError('PERMISSION_DENIED', code, message, { path, expected, found });
}

/**
 * Decides whether a disk is formatted or opened. An `open` step always has an authentic label.
 *
 * @param encoded the labels on the disk; none if it is blank
 * @throws PublicError with a volume code
 */
export function openingStep(
  source: VolumeSource,
  name: VolumeName,
  tokenSha256: Sha256Hex,
  encoded: readonly Uint8Array[],
): OpeningStep {
  const unlisted = refuseUnlisted(source.view, name);
  if (unlisted !== undefined) throw volumeRefusal(unlisted);
  const record = source.view.volumes.get(name);
  const labels = encoded.map((bytes) => ownLabel(source.view, name, bytes));
  // No disk is mounted before it has a label with a higher counter, so this one has no data.
  const isUnused = labels.every(({ counter }) => counter === 0);
  if (labels.length === 0 || (isUnused && mayCreate(record))) {
    return { step: { kind: 'create', ...createVolumeKey() } };
  }
  const label = newestLabel(record, labels);
  const refusal = refuseDisk(record, label);
  if (refusal !== undefined) throw volumeRefusal(refusal);
  const key = authenticate(source, record, label);
  const { id, counter, sizeBytes } = label;
  const step: VolumeStep = { kind: 'open', tokenSha256, id, counter, sizeBytes, key };
  return { step, found: labels.indexOf(label) };
}

/** Decodes a label that must name this cluster and volume. */
function ownLabel({ clusterId }: StateView, name: VolumeName, bytes: Uint8Array): VolumeLabel {
  const path = volumeNameText(name);
  let label: VolumeLabel;
  try {
    label = decodeVolumeLabelUnverified(bytes);
  } catch (error) {
    if (!(error instanceof KeysError)) throw error;
    const fields = { path, expected: 'a volume label', found: 'malformed bytes' };
    throw volumeRefusal({ code: 'VOLUME_LABEL_INVALID', ...fields });
  }
  const [expected, found] =
    label.clusterId === clusterId
      ? [path, volumeNameText(label)]
      : [`cluster ${clusterId}`, `cluster ${label.clusterId}`];
  if (expected === found) return label;
  throw volumeRefusal({ code: 'VOLUME_DISK_FOREIGN', path, expected, found });
}

/** The label with the highest counter. An abandoned creation may have left one with another ID. */
function newestLabel(record: VolumeRecord, labels: readonly VolumeLabel[]): VolumeLabel {
  const isCurrent = (label: VolumeLabel): boolean => label.id === record.current?.id;
  return labels.reduce((best, label) =>
    label.counter > best.counter || (label.counter === best.counter && isCurrent(label))
      ? label
      : best,
  );
}

/** @returns the key from the label's escrow, if the record has no key for the label's ID */
function authenticate(
  { seedOf }: VolumeSource,
  { current, name }: VolumeRecord,
  label: VolumeLabel,
): Secret | undefined {
  const path = volumeNameText(name);
  const invalid = (): Error => {
    const fields = { path, expected: 'an authentic label', found: 'a wrong MAC' };
    return volumeRefusal({ code: 'VOLUME_LABEL_INVALID', ...fields });
  };
  if (current?.id === label.id) {
    if (isVolumeLabelAuthentic(label, current.key)) return undefined;
    throw invalid();
  }
  const seed = seedOf(label.seedNumber);
  if (seed === undefined) {
    const fields = { path, expected: 'a seed in use', found: `seed ${label.seedNumber}` };
    throw volumeRefusal({ code: 'VOLUME_ESCROW_UNAVAILABLE', ...fields });
  }
  const key = unwrapVolumeKey(label, seed);
  if (key === undefined) throw invalid();
  return key;
}

/**
 * Issues the label of a committed step, with the escrow under the active seed and shares.
 *
 * @param source a state that includes the step
 * @throws PublicError if the pod was displaced after the step
 */
export function grantOf(
  { view, seedOf }: VolumeSource,
  name: VolumeName,
  step: VolumeStep,
  { id, counter, sizeBytes }: VolumeUsed,
): { readonly label: Uint8Array; readonly dataKey: () => Secret } {
  const { current, holder, state } = view.volumes.get(name);
  const isOwn =
    'tokenSha256' in step ? holder?.tokenSha256 === step.tokenSha256 : state === 'creating';
  if (current?.id !== id || !isOwn) {
    const code = step.kind === 'create' ? 'VOLUME_CREATION_SUPERSEDED' : 'VOLUME_NOT_HOLDER';
    const fields = { path: volumeNameText(name), expected: 'this pod', found: 'a later request' };
    throw volumeRefusal({ code, ...fields });
  }
  const volume = { ...name, clusterId: view.clusterId, id, counter, sizeBytes };
  const seedNumber = view.rotations.seeds.number;
  const { header } = view.shares;
  const label = issueVolumeLabel(volume, current.key, {
    seed: seedInUse(seedOf, seedNumber),
    seedNumber,
    recoveryHeader: header && encodeRecoveryHeader(header),
  });
  return { label, dataKey: () => deriveVolumeDataKey(current.key, volume) };
}
