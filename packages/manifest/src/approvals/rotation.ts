/**
 * The content that owners sign to approve a rotation step. It includes the cluster, epoch, active
 * transition and number of earlier steps, so an approval is valid for one step and cannot be
 * replayed.
 */
import { field, IdError, sha256Hex, type Codec, type Sha256Hex } from '@witan/core';
import { isLabel } from '../document/names.ts';
import { labelled } from '../records.ts';
import type { ChangeType } from './change-type.ts';
import { POSITION_FIELDS, type ChangePosition } from './approvals.ts';

/** Steps of the rotation of a CA, in their order. */
export type CaStep = 'prepare' | 'activate' | 'retire';

/** Whether the mesh CA stays across manifest updates, or each one creates its own. */
export type MeshCaPolicy = 'stable' | 'per-update';

/** One step of a rotation. */
export type RotationStep =
  /** The next version of a secret, for all workloads that list the name. */
  | { readonly target: 'secret'; readonly name: string }
  /** A new generation of sealing keys. */
  | { readonly target: 'sealing' }
  /**
   * The manifest is current in the epoch that this recovery began (I12). The hash covers the
   * keys of the replicas that recovered, so the approval is useless after any other recovery.
   */
  | { readonly target: 'confirm'; readonly recovery: Sha256Hex }
  | {
      readonly target: 'root' | 'mesh-ca';
      readonly step: CaStep;
      /** Do not wait for workloads that still have only the previous CA. */
      readonly force: boolean;
    }
  /** Applies from the next mesh CA on. */
  | { readonly target: 'mesh-ca-policy'; readonly policy: MeshCaPolicy }
  /** Generates and distributes the next seed, or discards the previous one. */
  | { readonly target: 'seed'; readonly step: 'prepare' | 'retire' }
  /** Activates the seed with this commitment; see seed-link.ts. */
  | { readonly target: 'seed'; readonly step: 'activate'; readonly commitment: Sha256Hex };

/** A rotation step and its position in the history. */
export interface RotationSubject extends ChangePosition {
  /** Number of rotation steps recorded before this one. */
  readonly number: number;
  readonly step: RotationStep;
}

/**
 * A step in one line: `secret db`, `sealing`, `mesh-ca activate`, `root retire force`, `seed
 * prepare`, `seed activate COMMITMENT`, `confirm RECOVERY`. Both hashes are 64 hex digits.
 */
export function rotationText(step: RotationStep): string {
  switch (step.target) {
    case 'secret':
      return `secret ${step.name}`;
    case 'sealing':
      return 'sealing';
    case 'confirm':
      return `confirm ${step.recovery}`;
    case 'mesh-ca-policy':
      return `mesh-ca-policy ${step.policy}`;
    case 'root':
    case 'mesh-ca':
      return `${step.target} ${step.step}${step.force ? ' force' : ''}`;
    case 'seed':
      return step.step === 'activate' ? `seed activate ${step.commitment}` : `seed ${step.step}`;
    default:
      return step satisfies never;
  }
}

/** Longest text of a step, in bytes. */
export const ROTATION_TEXT_BYTES_MAX: number = 80;

/** Reads what `rotationText` wrote; undefined for any other text. */
export function rotationOfText(text: string): RotationStep | undefined {
  if (text.length > ROTATION_TEXT_BYTES_MAX) return undefined;
  if (text === 'sealing') return { target: 'sealing' };
  const [target, second = '', third, ...more] = text.split(' ');
  if (more.length > 0) return undefined;
  if (target === 'secret') {
    return third === undefined && isLabel(second) ? { target, name: second } : undefined;
  }
  if (target === 'confirm') {
    const recovery = third === undefined ? digestOf(second) : undefined;
    return recovery && { target, recovery };
  }
  if (target === 'mesh-ca-policy') {
    const isPolicy = second === 'stable' || second === 'per-update';
    return isPolicy && third === undefined ? { target, policy: second } : undefined;
  }
  if (target === 'seed') return seedStepOf(second, third);
  const isCa = target === 'root' || target === 'mesh-ca';
  const isStep = second === 'prepare' || second === 'activate' || second === 'retire';
  if (!isCa || !isStep || (third ?? 'force') !== 'force') return undefined;
  return { target, step: second, force: third === 'force' };
}

function seedStepOf(step: string, commitment: string | undefined): RotationStep | undefined {
  if (step === 'prepare' || step === 'retire') {
    return commitment === undefined ? { target: 'seed', step } : undefined;
  }
  const digest = step === 'activate' && commitment !== undefined ? digestOf(commitment) : undefined;
  return digest && { target: 'seed', step: 'activate', commitment: digest };
}

function digestOf(text: string): Sha256Hex | undefined {
  try {
    return sha256Hex(text);
  } catch (error) {
    if (error instanceof IdError) return undefined;
    throw error;
  }
}

/** The canonical encoding of a step. */
export const ROTATION_STEP: Codec<RotationStep> = field.asText(
  ROTATION_TEXT_BYTES_MAX,
  rotationText,
  rotationOfText,
  'another step of a rotation',
);

const SUBJECT = labelled<RotationSubject>('witan/rotation-approval/v1', {
  ...POSITION_FIELDS,
  number: field.u64,
  step: ROTATION_STEP,
});

/** The exact bytes that owners sign. */
export function rotationBytes(subject: RotationSubject): Uint8Array {
  return field.encode(SUBJECT, subject);
}

/** A proposed rotation step. */
export interface RotationAction extends Pick<RotationSubject, 'number' | 'step'> {
  readonly kind: 'rotation';
}

/** The change that performs one rotation step. */
export const ROTATION_CHANGE: ChangeType<RotationAction, { number: bigint; step: string }> = {
  kind: 'rotation',
  tag: 2,
  role: 'update',
  fields: { number: field.u64, step: ROTATION_STEP },
  signedBytes: ({ number, step }, state) => rotationBytes({ ...state, number, step }),
  summary: ({ number, step }) => `rotation ${number + 1}: ${rotationText(step)}`,
  toMessage: ({ number, step }) => ({ number: BigInt(number), step: rotationText(step) }),
  fromMessage(message, { toNumber, malformed }) {
    const step = rotationOfText(message.step);
    if (step === undefined) throw malformed('step');
    return { kind: 'rotation', number: toNumber(message.number), step };
  },
};
