/**
 * Approvals: owners sign (cluster id, previous transition, manifest digest), or another named
 * action. The previous transition binds an approval to one position in one history, so it cannot be
 * replayed in another cluster or after another update.
 *
 * An approval is a detached JWS with an expiry (see jws.ts). An owner with a P-256 key may also
 * sign the content directly (r || s). The first release accepts such approvals, so logs and
 * histories may contain them and must replay to the same state and result.
 */
import {
  assert,
  field,
  itemPath,
  type ClusterId,
  type Codec,
  type Crypto,
  type Epoch,
  type Sha256Hex,
  type UnixMillis,
} from '@witan/core';
import {
  isJwsValid,
  jwsAlgorithmOf,
  parseDetachedJws,
  type ApprovalUse,
  type ParsedJws,
} from './jws.ts';
import { ManifestError } from '../errors.ts';
import { APPROVAL_BYTES_MAX, APPROVAL_LIFETIME_MS_MAX, APPROVALS_MAX } from '../limits.ts';
import { labelled, SIGNATURE_BYTES } from '../records.ts';
import type { ManifestContent, Owner, OwnerRole } from '../document/types.ts';

/** The manifest update that an owner approves. */
export interface ApprovalSubject {
  readonly clusterId: ClusterId;
  /** Hash of the transition that the change builds on; `NO_TRANSITION` for the first manifest. */
  readonly previousTransition: Sha256Hex;
  readonly manifestDigest: Sha256Hex;
}

/** One owner's signature over some content. */
export interface Approval {
  /** SHA-256 of the owner's DER SubjectPublicKeyInfo. */
  readonly ownerFingerprint: Sha256Hex;
  /**
   * A detached JWS in ASCII, at most `APPROVAL_BYTES_MAX`; or 64 bytes: ECDSA P-256 with SHA-256
   * over the content itself, r || s.
   */
  readonly signature: Uint8Array;
}

const SUBJECT = labelled<ApprovalSubject>('witan/approval/v1', {
  clusterId: field.clusterId,
  previousTransition: field.digest,
  manifestDigest: field.digest,
});

/** The content of an approval of a manifest. */
export function approvalBytes(subject: ApprovalSubject): Uint8Array {
  return field.encode(SUBJECT, subject);
}

const REVOCATION = labelled('witan/revocation/v1', {
  clusterId: field.clusterId,
  previousTransition: field.digest,
  proposal: field.digest,
});

/** The signed content that withdraws an owner's approvals of a change. */
export function revocationBytes(of: {
  readonly clusterId: ClusterId;
  /** Hash of the active manifest's transition. */
  readonly previousTransition: Sha256Hex;
  /** SHA-256 of the content that was approved. */
  readonly proposal: Sha256Hex;
}): Uint8Array {
  return field.encode(REVOCATION, of);
}

/** The owners and thresholds that govern approvals. */
export type ApprovalRules = Pick<ManifestContent, 'owners' | 'updateThreshold'> &
  Partial<Pick<ManifestContent, 'membershipThreshold'>>;

/** Input of `checkApprovalsOf`, apart from the content. */
export interface ContentCheck {
  /** The active manifest or, for the first manifest, the new one itself. */
  readonly active: ApprovalRules;
  /** True for the first manifest, false for an update. */
  readonly isFirst: boolean;
  /** Selects the required role; see `approvalRule`. Default: `update`. */
  readonly action?: 'update' | 'membership';
  readonly approvals: readonly Approval[];
  /** The leader's time when it accepted the change. If absent, expiry is not checked. */
  readonly timeMs?: UnixMillis;
  readonly crypto: Crypto;
}

/** Input of `checkApprovals`. */
export interface ApprovalCheck extends ContentCheck {
  readonly subject: ApprovalSubject;
}

/** The role that may approve an action, and its threshold. */
export interface ApprovalRule {
  readonly role: OwnerRole;
  readonly threshold: number;
}

/** `membership` actions need owners with that role, or with `update` if there are none. */
export function approvalRule(
  active: ApprovalRules,
  action: 'update' | 'membership' = 'update',
): ApprovalRule {
  const threshold = action === 'membership' ? (active.membershipThreshold ?? 0) : 0;
  return threshold > 0
    ? { role: 'membership', threshold }
    : { role: 'update', threshold: active.updateThreshold };
}

/**
 * Checks that enough distinct owners with the role `update` approved. One invalid signature rejects
 * the whole request, because it indicates a mistake or an attack.
 *
 * @returns the first approval of each owner, in the order that a transition requires
 * @throws ManifestError as `checkApprovalsOf`
 */
export function checkApprovals(check: ApprovalCheck): readonly Approval[] {
  return checkApprovalsOf(approvalBytes(check.subject), check);
}

/**
 * Checks approvals of any content.
 *
 * @param content what the owners consent to, under a label of its own
 * @returns one approval per owner, the first given, in the order that a transition demands
 * @throws ManifestError UPDATES_NOT_ALLOWED, APPROVALS_TOO_MANY, APPROVAL_UNKNOWN_OWNER,
 *   APPROVAL_ROLE_MISSING, APPROVAL_MALFORMED, APPROVAL_ALGORITHM_UNFIT, APPROVAL_EXPIRED,
 *   APPROVAL_EXPIRY_TOO_FAR, APPROVAL_SIGNATURE_INVALID, APPROVALS_TOO_FEW
 */
export function checkApprovalsOf(content: Uint8Array, check: ContentCheck): readonly Approval[] {
  const { approvals } = check;
  const { threshold } = checkAllowed(check);
  if (approvals.length > APPROVALS_MAX) {
    const fields = { path: 'approvals', expected: APPROVALS_MAX, found: approvals.length };
    throw new ManifestError('APPROVALS_TOO_MANY', fields);
  }
  for (const [index, approval] of approvals.entries()) {
    checkApproval(approval, content, check, itemPath('approvals', index));
  }
  const accepted = distinctApprovals(approvals);
  if (accepted.length < threshold) {
    const fields = { path: 'approvals', expected: threshold, found: accepted.length };
    throw new ManifestError('APPROVALS_TOO_FEW', fields);
  }
  return accepted;
}

/**
 * Checks the approvals of a record.
 *
 * @param record its path, used as the prefix of error paths
 * @throws ManifestError as `checkApprovalsOf`
 */
export function checkApprovalsAt(record: string, content: Uint8Array, check: ContentCheck): void {
  try {
    checkApprovalsOf(content, check);
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    const { path: inside, expected = '', found = '' } = error.fields;
    const fields = { path: `${record}.${String(inside)}`, expected, found };
    throw new ManifestError(error.code, fields, error);
  }
}

/** @throws ManifestError UPDATES_NOT_ALLOWED where no owner may approve the action */
export function checkAllowed(
  check: Pick<ContentCheck, 'active' | 'isFirst' | 'action'>,
): ApprovalRule {
  const rule = approvalRule(check.active, check.action);
  if (!check.isFirst && rule.threshold === 0) {
    const fields = { path: 'owners', expected: 'an owner with the role update', found: 0 };
    throw new ManifestError('UPDATES_NOT_ALLOWED', fields);
  }
  return rule;
}

/**
 * Checks one approval without applying the threshold.
 *
 * @param path its path, for errors
 * @returns the owner
 * @throws ManifestError as `checkApprovalsOf`, except for errors about counts
 */
export function checkApproval(
  approval: Approval,
  content: Uint8Array,
  check: Omit<ContentCheck, 'approvals'>,
  path: string,
): Owner {
  const found = approval.ownerFingerprint;
  const owner = check.active.owners.find(({ fingerprint }) => fingerprint === found);
  if (owner === undefined) {
    const expected = 'fingerprint of an owner in the manifest in force';
    throw new ManifestError('APPROVAL_UNKNOWN_OWNER', { path, expected, found });
  }
  const { role } = approvalRule(check.active, check.action);
  if (!owner.roles.includes(role)) {
    throw new ManifestError('APPROVAL_ROLE_MISSING', { path, expected: role, found });
  }
  checkSignature({ approval, owner, content, path, use: 'witan-approval+jws' }, check);
  return owner;
}

/** An owner's signature over some content, with its path for errors. */
export interface SignatureOf {
  readonly approval: Approval;
  readonly owner: Owner;
  readonly content: Uint8Array;
  readonly path: string;
  readonly use: ApprovalUse;
}

/**
 * @throws ManifestError APPROVAL_MALFORMED, APPROVAL_ALGORITHM_UNFIT, APPROVAL_EXPIRED,
 *   APPROVAL_EXPIRY_TOO_FAR, APPROVAL_SIGNATURE_INVALID
 */
export function checkSignature(
  of: SignatureOf,
  { timeMs, crypto }: Pick<ContentCheck, 'timeMs' | 'crypto'>,
): void {
  const { approval, owner, content, path, use } = of;
  const { signature, ownerFingerprint: found } = approval;
  if (isRaw(signature) && owner.keyKind === 'p256' && use === 'witan-approval+jws') {
    const algorithm = 'ecdsa-p256-sha256';
    const { publicKey } = owner;
    if (crypto.verify({ algorithm, publicKey, data: content, signature })) return;
    throw badSignature(of);
  }
  const jws = parseDetachedJws(signature);
  if (jws === undefined || jws.header.use !== use || jws.header.owner !== found) {
    const expected = `a detached JWS of type ${use} with the kid ${found}`;
    const kid = jws === undefined ? 'other bytes' : `${jws.header.use} of ${jws.header.owner}`;
    throw new ManifestError('APPROVAL_MALFORMED', { path, expected, found: kid });
  }
  const expected = jwsAlgorithmOf(owner.keyKind);
  if (jws.header.algorithm !== expected) {
    const fields = { path, expected, found: jws.header.algorithm };
    throw new ManifestError('APPROVAL_ALGORITHM_UNFIT', fields);
  }
  checkExpiry(jws, timeMs, path);
  if (!isJwsValid(jws, owner, content, crypto)) throw badSignature(of);
}

/** Whether a signature is a raw r || s signature rather than a JWS. */
export function isRaw(signature: Uint8Array): boolean {
  return signature.byteLength === SIGNATURE_BYTES;
}

function badSignature({ owner, path, approval }: SignatureOf): ManifestError {
  const expected = `a signature by ${owner.name} over this change`;
  const found = approval.ownerFingerprint;
  return new ManifestError('APPROVAL_SIGNATURE_INVALID', { path, expected, found });
}

function checkExpiry({ header }: ParsedJws, timeMs: UnixMillis | undefined, path: string): void {
  if (timeMs === undefined) return;
  const expiresMs = header.expiresSeconds * 1000;
  if (expiresMs < timeMs) {
    const expected = `an expiry after ${timeText(timeMs)}, by the leader's clock`;
    throw new ManifestError('APPROVAL_EXPIRED', { path, expected, found: timeText(expiresMs) });
  }
  if (expiresMs > timeMs + APPROVAL_LIFETIME_MS_MAX) {
    const latest = timeText(timeMs + APPROVAL_LIFETIME_MS_MAX);
    const expected = `an expiry up to ${latest}, by the leader's clock`;
    const fields = { path, expected, found: timeText(expiresMs) };
    throw new ManifestError('APPROVAL_EXPIRY_TOO_FAR', fields);
  }
}

/** Formats a time as Unix seconds. */
function timeText(ms: number): string {
  return `${Math.floor(ms / 1000)} (Unix seconds)`;
}

/** Order of approvals in a transition: by fingerprint, each once. */
export function compareApprovals(left: Approval, right: Approval): number {
  if (left.ownerFingerprint === right.ownerFingerprint) return 0;
  return left.ownerFingerprint < right.ownerFingerprint ? -1 : 1;
}

/** Returns the first approval of each owner, in the order that records require. */
export function distinctApprovals(approvals: readonly Approval[]): readonly Approval[] {
  const distinct = new Map<Sha256Hex, Approval>();
  for (const approval of approvals) {
    if (!distinct.has(approval.ownerFingerprint)) distinct.set(approval.ownerFingerprint, approval);
  }
  return [...distinct.values()].toSorted(compareApprovals);
}

/** Whether approvals are in the order that records require. */
export function areOrdered(approvals: readonly Approval[]): boolean {
  return approvals.every((approval, index) => {
    const before = approvals[index - 1];
    return before === undefined || compareApprovals(before, approval) < 0;
  });
}

/** The canonical encoding of an approval. */
export const APPROVAL: Codec<Approval> = field.struct<Approval>({
  ownerFingerprint: field.digest,
  signature: field.bytes(APPROVAL_BYTES_MAX),
});

/** The approvals of a request, in any order. */
export const APPROVALS: Codec<readonly Approval[]> = field.list(APPROVALS_MAX, APPROVAL);

/** The approvals of a signed record. Its reader must check `areOrdered`. */
export const ORDERED_APPROVALS: Codec<readonly Approval[]> = {
  read: APPROVALS.read,
  write(writer, approvals) {
    assert(areOrdered(approvals), 'approvals of a record are ordered and distinct');
    APPROVALS.write(writer, approvals);
  },
};

/** The point in a cluster's history at which a change applies. Owners sign it to prevent replay. */
export interface ChangePosition {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** Hash of the active manifest's transition. */
  readonly previousTransition: Sha256Hex;
}

/** The first fields of the bytes that owners sign. */
export const POSITION_FIELDS: field.Fields<ChangePosition> = {
  clusterId: field.clusterId,
  epoch: field.epoch,
  previousTransition: field.digest,
};
