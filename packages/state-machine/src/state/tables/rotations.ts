/**
 * The state of owner-initiated rotations: secret versions, sealing keys and both CAs. A CA rotates
 * in three steps. `prepare` creates the next CA and distributes it next to the active one,
 * `activate` makes it the signer, and `retire` removes the previous CA. Between the first and the
 * last step, workloads trust both.
 */
import {
  assert,
  badValue,
  field,
  type CanonicalReader,
  type CanonicalWriter,
  type Generation,
  type Sha256Hex,
  type UnixMillis,
} from '@witan/core';
import {
  APPROVALS,
  ROTATION_STEP,
  ROTATIONS_KEPT_MAX,
  SECRET_KEEP_MAX,
  type Approval,
  type RotationStep,
} from '@witan/manifest';
import * as limits from '../../limits.ts';
import { PHASE, Seeds, type SeedsView } from './seeds.ts';

/** The stored record of one rotation step. */
export interface RotationRecord {
  /** Sequence number, starting at 1. */
  readonly number: number;
  readonly step: RotationStep;
  /** The new version of the secret, or the number of the CA or seed; 0 for sealing keys. */
  readonly version: number;
  /** The latest transition at the time of the step. */
  readonly transition: Sha256Hex;
  /** One per owner, sorted by fingerprint. */
  readonly approvals: readonly Approval[];
  /** The leader's clock. For information only. */
  readonly timeMs: UnixMillis;
  /** Log index of the command. */
  readonly index: number;
}

/** The rotation state of one CA. Certificates are DER. */
export interface CaState {
  readonly phase: 'idle' | 'prepared' | 'activated';
  /** Number of the latest CA that a rotation created; 0 if there is none. */
  readonly newest: number;
  /** Number of the active CA; 0 if it was not created by a rotation. */
  readonly active: number;
  /** The active CA's certificate; undefined if it is still the one created with a manifest. */
  readonly certificate: Uint8Array | undefined;
  /** The next or previous CA's certificate, while it is distributed with the active one. */
  readonly beside: Uint8Array | undefined;
  /** Log index of the step that began this phase. */
  readonly sinceIndex: number;
}

/** Links one root CA to the next, for clients that pinned the earlier one. */
export interface RootLink {
  /** The new root certificate, self-signed, DER. */
  readonly certificate: Uint8Array;
  /** The new root's key, cross-signed by the previous root, DER. */
  readonly cross: Uint8Array;
}

/** Pruned steps that stay for each name: those of all versions that a pod can receive. */
const PER_NAME_MAX = SECRET_KEEP_MAX + 1;
/** All stored steps. Each of the latest can add a name after the limit of names is reached. */
export const RECORDS_STORED_MAX: number =
  (limits.ROTATED_NAMES_MAX + 2 * ROTATIONS_KEPT_MAX) * PER_NAME_MAX;

const IDLE: CaState = {
  phase: 'idle',
  newest: 0,
  active: 0,
  certificate: undefined,
  beside: undefined,
  sinceIndex: 0,
};

const RECORD = field.struct<RotationRecord>({
  number: field.u64,
  step: ROTATION_STEP,
  version: field.u64,
  transition: field.digest,
  approvals: APPROVALS,
  timeMs: field.time,
  index: field.u64,
});
const CERTIFICATE = field.bytes(limits.CERTIFICATE_BYTES_MAX);
const LINK = field.struct<RootLink>({ certificate: CERTIFICATE, cross: CERTIFICATE });
const CA = field.struct<CaState>({
  phase: PHASE,
  newest: field.u64,
  active: field.u64,
  certificate: field.optional(CERTIFICATE),
  beside: field.optional(CERTIFICATE),
  sinceIndex: field.u64,
});

/** Read access to the rotation state. */
export interface RotationsView {
  /** Number of steps so far. */
  readonly count: number;
  /** The latest steps, oldest first. */
  readonly records: readonly RotationRecord[];
  /** Earlier steps that still have an effect, by `subjectOf`, and without their approvals. */
  readonly pruned: ReadonlyMap<string, readonly RotationRecord[]>;
  /** Returns the latest step with this `subjectOf`, or the one that created a version. */
  stepOf(subject: string, version?: number): RotationRecord | undefined;
  readonly root: CaState;
  readonly meshCa: CaState;
  /** All root CA changes, oldest first. The latest may not be active yet. */
  readonly rootLinks: readonly RootLink[];
  /** Public information about the cluster's seeds. */
  readonly seeds: SeedsView;
  /** Returns the version that a secret was rotated to, or 0 if it was never rotated. */
  secretVersion(name: string): number;
  /**
   * Returns the number of the seed that a root key derives from. @param rotation the root's number
   */
  seedOfRoot(rotation: number): number;
  /** Like `seedOfRoot`, for a mesh CA. @param rotation 0 for the CA created with the manifest */
  seedOfMeshCa(generation: Generation, rotation: number): number;
}

export class Rotations implements RotationsView {
  readonly #records: RotationRecord[] = [];
  readonly pruned: Map<string, readonly RotationRecord[]> = new Map();
  /** The `records` by `subjectOf`. */
  readonly #bySubject = new Map<string, RotationRecord[]>();
  readonly #links: RootLink[] = [];
  readonly seeds: Seeds;
  #root: CaState = IDLE;
  #meshCa: CaState = IDLE;

  constructor(seeds: Seeds = new Seeds()) {
    this.seeds = seeds;
  }

  get count(): number {
    return this.#records.at(-1)?.number ?? 0;
  }

  get records(): readonly RotationRecord[] {
    return this.#records;
  }

  get root(): CaState {
    return this.#root;
  }

  get meshCa(): CaState {
    return this.#meshCa;
  }

  get rootLinks(): readonly RootLink[] {
    return this.#links;
  }

  stepOf(subject: string, version?: number): RotationRecord | undefined {
    const isIt = (one: RotationRecord): boolean => one.version === (version ?? one.version);
    return this.#bySubject.get(subject)?.findLast(isIt) ?? this.pruned.get(subject)?.findLast(isIt);
  }

  secretVersion(name: string): number {
    const newest = this.stepOf(`secret ${name}`);
    return Math.max(newest?.version ?? 0, this.seeds.raisedTo(name));
  }

  seedOfRoot(rotation: number): number {
    return this.#seedOf('root', rotation) ?? 1;
  }

  seedOfMeshCa(generation: Generation, rotation: number): number {
    return this.#seedOf('mesh-ca', rotation) ?? this.seeds.ofGeneration(generation);
  }

  /** Returns the seed number of a CA that a rotation created. */
  #seedOf(target: 'root' | 'mesh-ca', rotation: number): number | undefined {
    const made = this.stepOf(target, rotation);
    return made === undefined ? undefined : this.seeds.atIndex(made.index);
  }

  /**
   * @param certificates the step's new certificates; see `certificateCountOf`
   * @param inUse the certificates that were active before the step
   */
  append(
    record: RotationRecord,
    certificates: readonly Uint8Array[],
    inUse: { readonly root: Uint8Array; readonly meshCa: Uint8Array },
  ): void {
    assert(record.number === this.count + 1, 'steps of rotations have no gap');
    this.#store(record);
    const { step, index } = record;
    const [first, second] = certificates;
    if (step.target === 'mesh-ca') {
      this.#meshCa = stepped(this.#meshCa, step.step, index, inUse.meshCa, first);
    } else if (step.target === 'root') {
      if (step.step === 'prepare') {
        assert(first !== undefined && second !== undefined, 'a root comes with its link');
        this.#links.push({ certificate: first, cross: second });
      }
      this.#root = stepped(this.#root, step.step, index, inUse.root, first);
      // The same mesh CA, signed by the newly active root.
      if (step.step === 'activate') this.#meshCa = { ...this.#meshCa, certificate: first };
    }
  }

  /** Resets the mesh CA's rotation state, for a manifest that comes with a new mesh CA. */
  manifestSet(): void {
    this.#meshCa = { ...IDLE, newest: this.#meshCa.newest };
  }

  #store(record: RotationRecord): void {
    this.#records.push(record);
    const added = subjectOf(record.step);
    if (added !== undefined && this.#bySubject.get(added)?.push(record) === undefined)
      this.#bySubject.set(added, [record]);
    const oldest = this.#records.length > ROTATIONS_KEPT_MAX ? this.#records.shift() : undefined;
    const subject = oldest && subjectOf(oldest.step);
    if (oldest === undefined || subject === undefined) return;
    const later = this.#bySubject.get(subject) ?? [];
    later.shift();
    if (later.length === 0) this.#bySubject.delete(subject);
    const kept = [...(this.pruned.get(subject) ?? []), { ...oldest, approvals: [] }];
    this.pruned.set(subject, kept.slice(-PER_NAME_MAX));
  }

  /** All stored steps, oldest first. */
  stored(): readonly RotationRecord[] {
    const pruned = [...this.pruned.values()].flat().sort((a, b) => a.number - b.number);
    return [...pruned, ...this.#records];
  }

  /**
   * A new seed changes every version of a secret that the manifest does not list, so its pruned
   * steps no longer keep a retired value from returning (I15).
   */
  seedActivated(listed: ReadonlyMap<string, unknown>): void {
    for (const [subject, [first]] of this.pruned) {
      if (first?.step.target === 'secret' && !listed.has(first.step.name))
        this.pruned.delete(subject);
    }
  }

  write(writer: CanonicalWriter): void {
    writer.list(this.stored(), RECORD.write);
    for (const ca of [this.#root, this.#meshCa]) CA.write(writer, ca);
    writer.list(this.#links, LINK.write);
  }

  static read(reader: CanonicalReader, seeds: Seeds): Rotations {
    const rotations = new Rotations(seeds);
    const records = reader.list(RECORDS_STORED_MAX, RECORD.read);
    const firstKept = records.length - ROTATIONS_KEPT_MAX;
    for (const [at, record] of records.entries()) {
      const gap = record.number - rotations.count - 1;
      if (gap < 0 || (gap > 0 && at > firstKept)) throw badValue('rotation steps out of order');
      if (at >= firstKept && record.approvals.length === 0)
        throw badValue('a rotation step without approvals');
      rotations.#store(record);
    }
    rotations.#root = checkCa(CA.read(reader));
    rotations.#meshCa = checkCa(CA.read(reader));
    rotations.#links.push(...reader.list(limits.ROOT_LINKS_MAX, LINK.read));
    return rotations;
  }
}

/** What a step has a lasting effect on, if anything. */
export function subjectOf(step: RotationStep): string | undefined {
  if (step.target === 'secret') return `secret ${step.name}`;
  if (step.target === 'confirm') return step.target;
  const isCa = step.target === 'root' || step.target === 'mesh-ca';
  return isCa && step.step === 'prepare' ? step.target : undefined;
}

/** Returns the number of certificates that the leader must create for a step. */
export function certificateCountOf(step: RotationStep): number {
  if (step.target !== 'root' && step.target !== 'mesh-ca') return 0;
  if (step.step === 'prepare') return step.target === 'root' ? 2 : 1;
  // A new root signs the mesh CA again.
  return step.step === 'activate' && step.target === 'root' ? 1 : 0;
}

/** Returns the phase in which a step is allowed. */
export function phaseFor(step: 'prepare' | 'activate' | 'retire'): CaState['phase'] {
  return step === 'prepare' ? 'idle' : step === 'activate' ? 'prepared' : 'activated';
}

function stepped(
  before: CaState,
  step: 'prepare' | 'activate' | 'retire',
  sinceIndex: number,
  inUse: Uint8Array,
  made: Uint8Array | undefined,
): CaState {
  assert(before.phase === phaseFor(step), 'steps of a rotation come in their order');
  const at = { ...before, sinceIndex };
  switch (step) {
    case 'prepare':
      return { ...at, phase: 'prepared', newest: before.newest + 1, beside: made };
    case 'activate': {
      const { newest: active, beside: certificate } = before;
      return { ...at, phase: 'activated', active, certificate, beside: inUse };
    }
    case 'retire':
      return { ...at, phase: 'idle', beside: undefined };
    default:
      return step satisfies never;
  }
}

function checkCa(ca: CaState): CaState {
  const hasBoth = (ca.phase === 'idle') === (ca.beside === undefined);
  if (ca.active > ca.newest || !hasBoth) throw badValue('an inconsistent CA rotation state');
  return ca;
}
