/**
 * Manifests that owners supply for the recovered cluster. By default a cluster keeps its previous
 * manifest; if that does not list the running build, the replicas would refuse each other.
 * Approvals are checked against the decrypted state, by the same rules as for any update. Once
 * an owner has supplied a manifest, the cluster does not open without one (I13).
 */
import { bytesEqual, toHex, type Crypto, type UnixMillis } from '@witan/core';
import {
  approvalBytes,
  checkApproval,
  compareApprovals,
  manifestDigest,
  ManifestError,
  type Approval,
  type ValidatedManifest,
} from '@witan/manifest';
import type { StateMachine, StateMachineOptions } from '@witan/state-machine';
import type { SeedBundle } from '../seeds/seed-chain.ts';
import type { RecoveryObstacle } from './decide-recovery.ts';

/** A manifest that owners want to activate during recovery. */
export interface NextManifest {
  readonly manifest: Uint8Array;
  /** Owners' approvals, submitted separately or together. */
  readonly approvals: readonly Approval[];
}

/**
 * Builds the command that sets an approved manifest during recovery, as a leader would. Returns
 * undefined if the state rejects it.
 */
export type SetManifest = (
  machine: StateMachine,
  seed: SeedBundle,
  next: NextManifest,
) => Promise<Uint8Array | undefined>;

/** Maximum number of pending manifests. A new one evicts the oldest, unsigned ones first. */
export const NEXT_MANIFESTS_MAX = 2;
/** The maximum number of owners in a manifest. */
const APPROVALS_MAX = 64;

interface ApprovalOptions extends StateMachineOptions {
  readonly crypto: Crypto;
  readonly timeMs: UnixMillis;
}

/** Collects such manifests with their approvals. */
export class NextManifests {
  #known: readonly NextManifest[] = [];
  #heard: readonly NextManifest[] = [];

  /** Adds a manifest, or more approvals for a known one, from an owner or a bound twin. */
  add(next: NextManifest): void {
    this.#known = withNext(this.#known, next);
  }

  /**
   * Like `add`, for any other peer, which may run on broken firmware (I12). Its valid approvals
   * count, but its manifests neither block the recovery, nor displace others, nor are passed on.
   */
  hear(next: NextManifest): void {
    this.#heard = withNext(this.#heard, next);
  }

  all(): readonly NextManifest[] {
    return this.#known;
  }

  clear(): void {
    this.#known = [];
    this.#heard = [];
  }

  /** @returns the newest that enough owners approved as the successor of a state's manifest */
  approvedFor(
    view: StateMachine,
    options: ApprovalOptions,
  ): { readonly next: NextManifest; readonly manifest: ValidatedManifest } | undefined {
    const threshold = Math.max(1, view.manifest?.updateThreshold ?? 0);
    const candidates = this.#known.length > 0 ? this.#known : this.#heard;
    for (const known of candidates.toReversed()) {
      const next = { ...known, approvals: validApprovals(this.#withHeard(known), view, options) };
      if (next.approvals.length < threshold) continue;
      return unlessInvalid(() => ({ next, manifest: options.parseManifest(next.manifest) }));
    }
    return undefined;
  }

  /** Names the missing approvals, if the state would open with a manifest that nobody asked for. */
  obstacleFor(view: StateMachine, options: ApprovalOptions): RecoveryObstacle | undefined {
    const { manifest: active } = view;
    if (active === undefined) return undefined;
    const wanted = this.#known.findLast(({ manifest }) => !bytesEqual(manifest, active.bytes));
    if (wanted === undefined || this.approvedFor(view, options) !== undefined) return undefined;
    const reported = this.#known.findLast(isSigned) ?? wanted;
    const approvals = validApprovals(this.#withHeard(reported), view, options);
    const valid = approvals.map((one) => one.ownerFingerprint);
    const missing = active.owners
      .filter(({ roles, fingerprint }) => roles.includes('update') && !valid.includes(fingerprint))
      .map(({ name }) => name);
    const expected = active.updateThreshold;
    return { code: 'APPROVALS_MISSING', expected, found: valid.length, missing };
  }

  #withHeard(next: NextManifest): NextManifest {
    const heard = this.#heard.find(({ manifest }) => bytesEqual(manifest, next.manifest));
    if (heard === undefined || heard === next) return next;
    return { ...next, approvals: [...heard.approvals, ...next.approvals] };
  }
}

function withNext(
  list: readonly NextManifest[],
  { manifest, approvals }: NextManifest,
): readonly NextManifest[] {
  const before = list.find((known) => bytesEqual(known.manifest, manifest));
  // Not by owner: an approval that is invalid must not displace a valid one.
  const all = [...(before?.approvals ?? []), ...approvals];
  const distinct = new Map(all.map((one) => [one.ownerFingerprint + toHex(one.signature), one]));
  const merged = { manifest, approvals: [...distinct.values()].slice(-APPROVALS_MAX) };
  if (before !== undefined) return list.map((known) => (known === before ? merged : known));
  const longer = [...list, merged];
  if (longer.length <= NEXT_MANIFESTS_MAX) return longer;
  const evicted = longer.find((one) => !isSigned(one)) ?? longer[0];
  return longer.filter((one) => one !== evicted);
}

/** An unsigned manifest only keeps the cluster sealed while its owner reads the recovered one. */
function isSigned({ approvals }: NextManifest): boolean {
  return approvals.length > 0;
}

/** One approval for each owner whom the state knows, sorted as a transition requires. */
function validApprovals(
  { manifest, approvals }: NextManifest,
  { manifest: active, clusterId, head: previousTransition }: StateMachine,
  { crypto, timeMs }: ApprovalOptions,
): readonly Approval[] {
  if (active === undefined) return [];
  const digest = manifestDigest(manifest, crypto);
  const content = approvalBytes({ clusterId, previousTransition, manifestDigest: digest });
  const check = { active, isFirst: false, timeMs, crypto };
  const valid = approvals.filter(
    (one) => unlessInvalid(() => checkApproval(one, content, check, 'approvals')) !== undefined,
  );
  const byOwner = new Map(valid.map((one) => [one.ownerFingerprint, one]));
  return [...byOwner.values()].toSorted(compareApprovals);
}

function unlessInvalid<Value>(check: () => Value): Value | undefined {
  try {
    return check();
  } catch (error) {
    if (error instanceof ManifestError) return undefined;
    throw error;
  }
}
