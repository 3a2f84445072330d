/**
 * Errors of this package. Every manifest error has the `path`, the expected value and the found
 * value. Manifests are public, but long values are still truncated.
 */
import { CodedError, type FieldValue } from '@witan/core';

const ERRORS = {
  MANIFEST_TOO_LARGE:
    'manifest exceeds 16 MiB, or 3 MiB compressed; split the deployment or shorten the document',
  MANIFEST_NOT_JSON:
    'manifest is not strict JSON; use UTF-8 and integers, without comments or a byte order mark',
  MANIFEST_TOO_DEEP: 'manifest is nested deeper than the limit; correct the document',
  MANIFEST_DUPLICATE_KEY: 'manifest has an object with the same key twice; remove one',
  MANIFEST_UNKNOWN_FIELD: 'manifest has an unknown field; correct the spelling or remove it',
  MANIFEST_MISSING_FIELD: 'manifest lacks a required field; add it at the reported path',
  MANIFEST_WRONG_TYPE: 'manifest has a value of the wrong type; correct it',
  MANIFEST_BAD_VALUE: 'manifest has an invalid value',
  MANIFEST_DUPLICATE_VALUE: 'manifest has a duplicate value; remove one',
  MANIFEST_EMPTY_LIST: 'manifest has an empty list where one item is required; add one',
  MANIFEST_TOO_MANY: 'manifest has more items than the limit; remove some',
  MANIFEST_BAD_PUBLIC_KEY:
    'manifest has an unusable owner key; use a PEM or JWK public key: P-256, P-384, RSA of at least 3072 bits, or Ed25519 (not for recovery)',
  MANIFEST_BAD_REFERENCE_VALUES:
    "manifest has malformed reference values; use the reference values that the image's builder publishes",
  MANIFEST_NO_UPDATE_OWNER:
    'manifest names no owner who may update it; add one, or set allowNoUpdates to true if that is wanted',
  APPROVAL_UNKNOWN_OWNER:
    'approval is from a key that the active manifest does not list; sign with a listed key',
  APPROVAL_ROLE_MISSING:
    'approval is from an owner without the required role; ask an owner who has it',
  APPROVAL_MALFORMED:
    'approval is not a signature of the required format and type; create it with witan approve',
  APPROVAL_ALGORITHM_UNFIT:
    'approval algorithm does not match the owner’s key; sign with ES256, ES384, PS256 or Ed25519, as the error says',
  APPROVAL_EXPIRED:
    'approval has expired; sign again, and if it was just created, correct the clock or set WITAN_CLOCK_OFFSET_MINUTES',
  APPROVAL_EXPIRY_TOO_FAR:
    'approval expires more than 30 days from now; choose an earlier expiry, correct the clock, or set WITAN_CLOCK_OFFSET_MINUTES',
  APPROVAL_SIGNATURE_INVALID: 'approval has an invalid signature; sign these exact bytes again',
  APPROVAL_SCOPE_EXCEEDED:
    'update changes more than its approvals cover; have the owners sign the whole manifest',
  DEPLOYER_NOT_ALLOWED: 'a deploy key may not make this change; ask the owners',
  APPROVALS_TOO_FEW:
    'fewer owners approved than the active manifest requires; collect the missing approvals',
  APPROVALS_TOO_MANY: 'more approvals than the limit; send one for each owner',
  UPDATES_NOT_ALLOWED: 'active manifest allows no updates; bootstrap a new cluster instead',
  BACKUP_INVALID: 'the file is truncated, modified or not a backup; use another backup',
  HISTORY_CLUSTER_DIFFERS:
    'history contains a transition of another cluster; do not trust the replica that sent it',
  HISTORY_EPOCH_DECREASES:
    'history goes back to an earlier epoch; do not trust the replica that sent it',
  HISTORY_GENERATION_GAP:
    'history skips or repeats a generation; do not trust the replica that sent it',
  HISTORY_LINK_BROKEN:
    'history contains a transition that does not link to the previous one; do not trust the replica that sent it',
  HISTORY_SIGNATURE_INVALID:
    'history contains a transition with an invalid signature; do not trust the replica that sent it',
  HISTORY_TOO_LONG: 'history is longer than the limit; do not trust the replica that sent it',
  INITDATA_MALFORMED:
    'initdata is not in the supported format; regenerate it with witan generate or witan install',
  MARK_SIGNATURE_INVALID:
    'high-water mark has an invalid signature; do not trust the response that contained it',
  MERKLE_INCLUSION_INVALID: 'inclusion proof is invalid; do not trust the receipt',
  MERKLE_INCONSISTENT:
    'log is inconsistent with the one seen before; do not trust the replica that sent it',
  MERKLE_LOG_SHRANK:
    'log is shorter than the one that was seen before; do not trust the replica that sent it',
  MERKLE_OUT_OF_RANGE: 'log has no such leaf or size; request one below its size',
  MERKLE_PROOF_MALFORMED: 'proof does not match the tree sizes',
  MERKLE_PRUNED:
    'hashes needed for the proof have been pruned; use the receipt that was saved at the time',
  RECEIPT_MALFORMED: 'file is not a receipt',
  RECEIPT_OTHER_CLUSTER: 'receipt belongs to another cluster; use the trust file of its cluster',
  RECORD_MALFORMED: 'bytes are not the canonical encoding of the record',
  RECOVERIES_TOO_MANY: 'more recoveries than the limit; do not trust the replica that sent it',
  RECOVERY_EPOCH_DIFFERS:
    'no recorded recovery started the current epoch; do not trust the replica that sent it',
  RECOVERY_GOES_BACK:
    'recovery starts from an earlier state than the previous one; do not trust the replica that sent it',
  RECOVERY_LINK_BROKEN:
    'recovery does not link to the previous one; do not trust the replica that sent it',
  RECOVERY_OFF_HISTORY:
    'recovery does not continue this history; do not trust the replica that sent it',
  CHANGE_OFF_HISTORY:
    'change was made under a transition that is not in the history; do not trust the replica that sent it',
  CHANGE_OUT_OF_ORDER: 'recorded changes are out of order; do not trust the replica that sent them',
  RECOVERY_SIGNATURE_INVALID:
    'recovery has an invalid signature; do not trust the replica that sent it',
  REVISION_CONTENT_MISSING:
    'manifest refers to a revision that the cluster does not have; copy applications from the active manifest, or rerun the rollout',
  REVISION_OF_OTHER_APPLICATION:
    'manifest lists a revision under another application; copy applications from the active manifest',
  REVISION_TOO_LARGE: 'revision exceeds a size limit; split the application',
  SECRET_OF_OTHER_APPLICATION:
    'another application already gives this secret a value; refer to that Secret, or use another name',
  SECRET_TOO_LARGE:
    'secret exceeds the size limit; store large data elsewhere, encrypted with an imported key',
  SEED_LINKS_TOO_MANY: 'too many seed rotations; do not trust the replica that sent it',
  SEED_LINK_BROKEN:
    'seed link does not follow the previous one; do not trust the replica that sent it',
  SEED_LINK_OFF_HISTORY:
    'seed link does not belong to this history; do not trust the replica that sent it',
  SEED_LINK_SIGNATURE_INVALID:
    'seed link is not signed by the previous history key; do not trust the replica that sent it',
} as const;

/** For clients, which receive only the code from a Coordinator. */
export const MANIFEST_TEXTS: Readonly<Record<string, string>> = ERRORS;

/** Error codes. */
export type ManifestErrorCode = keyof typeof ERRORS;

/** Fields of every error of this package. */
export interface ManifestErrorFields {
  /** Path in the manifest, such as `workloads.web.dnsNames[1]`, or the name of the record. */
  readonly path: string;
  readonly expected: FieldValue;
  readonly found: FieldValue;
}

/** An invalid manifest, approval, history or high-water mark. */
export class ManifestError extends CodedError<ManifestErrorCode> {
  constructor(code: ManifestErrorCode, fields: ManifestErrorFields, cause?: unknown) {
    super(code, ERRORS[code], { fields: { ...fields }, cause });
  }
}
