/**
 * Refusals of well-formed commands. They are stored in the replicated state for retries, so their
 * `path`, `expected` and `found` strings must be identical in every build: do not reword them.
 */
import type { FieldValue, Sha256Hex } from '@witan/core';
import type { ManifestErrorCode } from '@witan/manifest';
import type { CommandCode } from './commands/commands.ts';
import { RESULT_TEXT_CHARACTERS_MAX } from '../limits.ts';

/** See `PreparationCode`. */
export const PREPARATION_CODES = [
  // The first manifest has no root certificate or history key.
  'FOUNDING_FIELDS_MISSING',
  // A later manifest has a root certificate or history key.
  'FOUNDING_FIELDS_REPEATED',
  // The recovery owners or threshold change, but the command has no new shares.
  'RECOVERY_HEADER_MISSING',
  // The shares are malformed, or were created for other owners or under another number.
  'RECOVERY_HEADER_UNFIT',
  // The command has new shares although the recovery owners and threshold are unchanged.
  'RECOVERY_HEADER_UNDUE',
  // A rotation step has the wrong number of certificates.
  'ROTATION_CERTIFICATES_UNFIT',
  // The link to the new seed is missing or invalid.
  'ROTATION_SEED_LINK_UNFIT',
  // The approval reaches the threshold, so the leader must propose the change itself.
  'APPROVALS_COMPLETE',
  // The membership changed after the leader listed the members' versions.
  'VERSION_MEMBERS_DIFFER',
  // The new transition is not signed by the history key.
  'TRANSITION_SIGNATURE_INVALID',
] as const;

/**
 * The leader prepared the command from a stale state; the client is not at fault. These refusals
 * are not stored, so a retry under the same request key is evaluated again.
 */
export type PreparationCode = (typeof PREPARATION_CODES)[number];

/** Refusal codes of the state machine. All other codes come from manifest validation. */
export type StateRefusalCode =
  | PreparationCode
  | CommandCode
  /** A member runs a build that cannot apply the command. */
  | 'MEMBER_VERSION_TOO_OLD'
  /** After the change, too few running voters would be left. */
  | 'QUORUM_WOULD_BE_LOST'
  /** An application's deployers have used up their rate or their share of a size limit. */
  | 'DEPLOYER_LIMIT_REACHED'
  /** The deployers have to wait for the owners. */
  | 'DEPLOYERS_ON_HOLD'
  /** An owner has withdrawn this approval. */
  | 'APPROVAL_WITHDRAWN';

/** Any refusal code. */
export type RefusalCode = ManifestErrorCode | StateRefusalCode;

/** The command is well-formed but not allowed. */
export interface Refused {
  readonly kind: 'refused';
  readonly code: RefusalCode;
  readonly path: string;
  readonly expected: string;
  readonly found: string;
}

/** The command builds on transition `found`, but the latest transition is `expected`. */
export interface Conflict {
  readonly kind: 'conflict';
  readonly expected: Sha256Hex;
  readonly found: Sha256Hex;
}

/** Creates a refusal, truncating each field to its limit. */
export function refused(
  code: RefusalCode,
  path: FieldValue | undefined,
  expected: FieldValue | undefined,
  found: FieldValue | undefined,
): Refused {
  return {
    kind: 'refused',
    code,
    path: resultText(path),
    expected: resultText(expected),
    found: resultText(found),
  };
}

/** Returns a conflict unless the command builds on the latest transition. */
export function conflictOf(
  { head: expected }: { readonly head: Sha256Hex },
  { previousTransition: found }: { readonly previousTransition: Sha256Hex },
): Conflict | undefined {
  return found === expected ? undefined : { kind: 'conflict', expected, found };
}

function resultText(value: FieldValue | undefined): string {
  if (value === undefined) return '';
  return String(value).slice(0, RESULT_TEXT_CHARACTERS_MAX).toWellFormed();
}
