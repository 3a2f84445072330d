/** The `rotate` command: performs one owner-approved step of a key, CA or secret rotation. */
import { field, type UnixMillis } from '@witan/core';
import {
  RECOVERY_HEADER_BYTES_MAX,
  ROTATION_CHANGE,
  rotationText,
  SECRET_VERSION_MAX,
  SEEDS_MAX,
  SIGNATURE_BYTES,
  type RotationAction,
  type RotationStep,
} from '@witan/manifest';
import type { IssuedIdentity } from '../tables/issued-record.ts';
import * as limits from '../../limits.ts';
import { approvedBy } from '../log-leaves.ts';
import { refused, type Refused } from '../refusals.ts';
import { activatedSeed, refuseSeedLeft, refuseSeedStep } from './rotate-seed.ts';
import { certificateCountOf, phaseFor, type RotationRecord } from '../tables/rotations.ts';
import { addSalt, saltFor, SALTS, SALTS_SINCE } from '../tables/salts.ts';
import type { StateView } from '../view.ts';
import {
  approvedCommand,
  type ApprovedCommand,
  type ApprovedCommandType,
} from './approved-command.ts';
import { followRotation } from '../certificates/mesh-cas.ts';
import { CERTIFICATES, CERTIFICATES_SINCE } from '../certificates/table.ts';

export interface RotateCommand extends ApprovedCommand<'rotate', RotationAction> {
  /** DER certificates that the leader created for this step; see `certificateCountOf`. */
  readonly certificates: readonly Uint8Array[];
  /** Present only for `seed activate`. */
  readonly seed?: SeedParts | undefined;
}

/** The fields that the leader adds to `seed activate`. */
export interface SeedParts {
  /** The previous history key's signature over `seedLinkBytes`, r || s. */
  readonly linkSignature: Uint8Array;
  /** Recovery shares of the new seed, if the manifest has recovery owners. */
  readonly recoveryHeader: Uint8Array | undefined;
}

export interface Rotated extends Pick<RotationRecord, 'number' | 'version'> {
  readonly kind: 'rotated';
}

export type RotateCode =
  /** Nothing can be rotated until a manifest names the owners. */
  | 'ROTATION_NEEDS_MANIFEST'
  /** A limit in `limitOf`, or that of the versions of a secret, is reached. */
  | 'ROTATIONS_FULL'
  /** Another rotation step was recorded after the owners signed. */
  | 'ROTATION_NUMBER_STALE'
  /** No workload in the active manifest lists the secret. */
  | 'ROTATION_SECRET_UNKNOWN'
  /** Steps must run in the order prepare, activate, retire, and for one CA at a time. */
  | 'ROTATION_STEP_REFUSED'
  /** Certificates issued before the previous step are still valid and have not been renewed. */
  | 'ROTATION_HOLDERS_LEFT'
  /** The owners approved a different seed than the members hold. */
  | 'ROTATION_SEED_COMMITMENT'
  /** Some members have not confirmed that they hold the next seed. */
  | 'ROTATION_SEED_HOLDERS_MISSING'
  /** A CA or secret still derives from the previous seed. */
  | 'ROTATION_SEED_NEEDED';

type Definition = ApprovedCommandType<RotateCommand, Rotated, RotationAction>;

export const ROTATE: Definition = approvedCommand<RotateCommand, Rotated, RotationAction>({
  kind: 'rotate',
  change: ROTATION_CHANGE,
  tag: 4,
  since: ({ step }) => {
    if (step?.target === 'mesh-ca-policy') return CERTIFICATES_SINCE;
    return step?.target === 'confirm' ? 3 : 1;
  },
  leaderFields: {
    certificates: field.list(
      limits.ROTATION_CERTIFICATES_MAX,
      field.bytes(limits.CERTIFICATE_BYTES_MAX),
    ),
    seed: field.trailing(
      field.struct<SeedParts>({
        linkSignature: field.fixed(SIGNATURE_BYTES),
        recoveryHeader: field.optional(field.bytes(RECOVERY_HEADER_BYTES_MAX)),
      }),
    ),
  },
  result: {
    tag: 5,
    codec: field.variant<Rotated>('rotated', { number: field.u64, version: field.u64 }),
  },
  section: SALTS,
  precheck: (action, { view }) => refuseStep(view, action),

  outcome({ number, step }, view, { previousTransition }) {
    const record = view.rotations.records.findLast((one) => one.number === number + 1);
    const isIt =
      record?.transition === previousTransition && rotationText(record.step) === rotationText(step);
    if (!isIt) return undefined;
    return { count: record.approvals.length, rotationNumber: BigInt(record.number) };
  },

  effect(command, { view, index, crypto }) {
    const { step, approvals, timeMs, certificates } = command;
    const seed =
      refuseCertificates(command) ??
      refuseLeftBehind(view, step, timeMs) ??
      activatedSeed(view, command, { approvals, index, crypto });
    if (seed !== undefined && 'kind' in seed) return seed;
    const number = view.rotations.count + 1;
    const version = versionAfter(view, step);
    const record = { number, step, version, transition: view.head, approvals, timeMs, index };
    const isSeedNew = step.target === 'seed' && step.step !== 'prepare';
    const salt = view.versions.inUse >= SALTS_SINCE ? saltFor(view, step) : undefined;
    return {
      result: { kind: 'rotated', number, version },
      apply({ lifecycle, unrenewed, ledger, proposals, sections }) {
        lifecycle.rotated({ record, certificates, seed }, view);
        if (salt !== undefined) addSalt(sections, lifecycle.rotations, salt);
        followRotation(sections.table(CERTIFICATES), view, record);
        unrenewed.forget();
        if (seed !== undefined) ledger.reshared(seed.shares);
        proposals.drop('rotation');
      },
      audit: () => ({
        timeMs,
        events: [
          ...approvedBy(approvals, `rotation ${number}`),
          { kind: 'rotation', number, step: rotationText(step), version },
        ],
      }),
      keys: { rekeys: step.target === 'sealing' || isSeedNew, isSeedNew },
    };
  },
});

/**
 * Refuses a step that may not follow the previous one, regardless of approvals. Unrenewed
 * certificates and members without the next seed are checked only when the step is performed.
 */
function refuseStep(view: StateView, { step, number }: RotationAction): Refused | undefined {
  const { rotations, manifest } = view;
  const taken = rotations.count;
  if (manifest === undefined) {
    return refused('ROTATION_NEEDS_MANIFEST', 'manifest', 'a manifest in force', 'none');
  }
  const [path, used, limit] = limitOf(view, step) ?? ['', 0, 1];
  if (used >= limit) return refused('ROTATIONS_FULL', path, limit, used + 1);
  if (number !== taken) return refused('ROTATION_NUMBER_STALE', 'number', taken, number);
  if (step.target === 'sealing' || step.target === 'mesh-ca-policy') return undefined;
  if (step.target === 'confirm') {
    if (step.recovery === view.recoveryHead) return undefined;
    return refused('ROTATION_STEP_REFUSED', 'confirm', view.recoveryHead, step.recovery);
  }
  if (step.target === 'seed') return refuseSeedStep(view.rotations, step);
  if (step.target === 'secret') {
    const grants = grantsOf(view, step.name);
    if (grants.length === 0) {
      const expected = 'a secret that some workload of the manifest lists';
      return refused('ROTATION_SECRET_UNKNOWN', 'secret', expected, step.name);
    }
    if (versionAfter(view, step) <= SECRET_VERSION_MAX) return undefined;
    return refused('ROTATIONS_FULL', step.name, SECRET_VERSION_MAX, SECRET_VERSION_MAX + 1);
  }
  const [ca, other] =
    step.target === 'root'
      ? [rotations.root, rotations.meshCa]
      : [rotations.meshCa, rotations.root];
  // Only one CA rotates at a time, because a bundle holds two CAs of one kind and one of the other.
  // All steps of one CA rotation must also use the same seed.
  const isSeedDue = rotations.seeds.phase === 'prepared';
  const isFree = other.phase === 'idle' && !isSeedDue;
  if (ca.phase === phaseFor(step.step) && isFree) return undefined;
  const blocker = isSeedDue ? 'the next seed prepared' : `the other CA ${other.phase}`;
  const found = isFree ? ca.phase : blocker;
  return refused('ROTATION_STEP_REFUSED', rotationText(step), phaseFor(step.step), found);
}

/** The limit that a step counts towards, if any. */
function limitOf(
  { rotations, versions }: StateView,
  step: RotationStep,
): readonly [path: string, used: number, limit: number] | undefined {
  const { count, pruned, seeds, rootLinks } = rotations;
  if (versions.inUse < limits.PRUNING_SINCE) return ['rotations', count, limits.ROTATIONS_MAX];
  if (step.target === 'secret' && rotations.stepOf(`secret ${step.name}`) === undefined)
    return ['rotated secrets', pruned.size, limits.ROTATED_NAMES_MAX];
  if (!('step' in step) || step.step !== 'prepare' || step.target === 'mesh-ca') return undefined;
  if (step.target === 'seed') return ['seeds', seeds.records.length, SEEDS_MAX];
  return ['roots', rootLinks.length, limits.ROOT_LINKS_MAX];
}

/** A wrong number of certificates means that the leader prepared the step from a stale state. */
function refuseCertificates({ step, certificates }: RotateCommand): Refused | undefined {
  const expected = certificateCountOf(step);
  if (certificates.length === expected) return undefined;
  return refused('ROTATION_CERTIFICATES_UNFIT', 'certificates', expected, certificates.length);
}

/**
 * A workload whose certificate predates the last step either does not trust the next CA or is
 * signed only by the previous one. The step must wait until such certificates renew or expire.
 */
function refuseLeftBehind(
  view: StateView,
  step: RotationStep,
  timeMs: UnixMillis,
): Refused | undefined {
  if (step.target === 'seed') return refuseSeedLeft(view, step);
  if (step.target !== 'root' && step.target !== 'mesh-ca') return undefined;
  if (step.step === 'prepare' || step.force) return undefined;
  const ca = step.target === 'root' ? view.rotations.root : view.rotations.meshCa;
  const left = unrenewedSince(view, ca.sinceIndex, timeMs);
  if (left.length === 0) return undefined;
  const names = [...new Set(left.map(({ workload }) => workload))].join(', ');
  const expected = 'no valid certificate from before the last step that was not renewed';
  return refused('ROTATION_HOLDERS_LEFT', names, expected, left.length);
}

/** Returns each key's latest certificate, if it is valid and was issued before `index`. */
export function unrenewedSince(
  view: Pick<StateView, 'issued' | 'revocationOf'>,
  index: number,
  timeMs: number,
): readonly IssuedIdentity[] {
  const newest = new Map<string, IssuedIdentity>();
  for (const record of view.issued()) newest.set(record.spkiSha256, record);
  return [...newest.values()].filter(
    (record) =>
      record.index < index && record.notAfterMs > timeMs && view.revocationOf(record) === undefined,
  );
}

function grantsOf(
  { manifest }: Pick<StateView, 'manifest'>,
  name: string,
): readonly { readonly version: number }[] {
  const workloads = [...(manifest?.workloads.values() ?? [])];
  return workloads.flatMap(({ secrets }) => secrets.filter((grant) => grant.name === name));
}

function versionAfter(view: Pick<StateView, 'manifest' | 'rotations'>, step: RotationStep): number {
  const { rotations } = view;
  switch (step.target) {
    case 'secret': {
      const declared = grantsOf(view, step.name).map(({ version }) => version);
      return Math.max(rotations.secretVersion(step.name), ...declared) + 1;
    }
    case 'sealing':
    case 'confirm':
    case 'mesh-ca-policy':
      return 0;
    case 'seed':
      return rotations.seeds.number + (step.step === 'retire' ? 0 : 1);
    case 'root':
    case 'mesh-ca': {
      const { newest } = step.target === 'root' ? rotations.root : rotations.meshCa;
      return step.step === 'prepare' ? newest + 1 : newest;
    }
    default:
      return step satisfies never;
  }
}
