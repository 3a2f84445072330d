/** Errors of this package. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  KEYS_SEED_LENGTH: 'seed has a wrong length',
  KEYS_CONTEXT_INVALID:
    'derivation context is invalid; shorten or correct the name in the manifest',
  KEYS_PEM_NOT_FOUND:
    'the text contains no PEM block, or is too long to be a key; pass the key file itself',
  KEYS_PEM_WRONG_KIND:
    'PEM block has the wrong type; pass the file that the error names as expected',
  KEYS_PEM_UNREADABLE:
    'PEM block does not contain a readable key; export the key again as unencrypted PKCS #8 or SubjectPublicKeyInfo',
  KEYS_JWK_UNREADABLE: 'text is not a suitable JWK; export it again, or pass it as PEM',
  KEYS_KEY_NOT_P256: 'key is not on curve P-256; generate a P-256 key',
  KEYS_OWNER_KEY_UNSUPPORTED:
    'the key cannot sign approvals; use EC P-256 or P-384, RSA of at least 3072 bits, or Ed25519',
  KEYS_SIGNATURE_UNREADABLE:
    'file is not a signature for this key type; pass DER or r || s for EC keys and raw bytes for others, optionally in base64',
  KEYS_TOKEN_AUDIENCE_INVALID:
    'the audience of a JWT-SVID is missing or invalid; name the service that receives the token',
  KEYS_TOKEN_INVALID:
    'the JWT-SVID is not valid; check its audience, its expiry and the cluster that issued it',
  KEYS_SEAL_MALFORMED: 'bytes are not a sealed value',
  KEYS_SEAL_VERSION_UNKNOWN:
    'sealed value has an unknown version; use the version of Witan that wrote it, or a newer one',
  KEYS_SEAL_USE_MISMATCH: 'bytes were sealed for another use',
  KEYS_SEAL_NOT_AUTHENTIC: 'sealed bytes are not authentic for this cluster, use and place',
  KEYS_SEAL_TOO_LARGE: 'value is too large to be sealed or opened',
  KEYS_SEAL_EXHAUSTED:
    'this incarnation has used up its sealing key; restart the replica to give it a new identity and key',
  KEYS_SEAL_GENERATION_UNKNOWN:
    'a sealed value uses a newer generation of sealing keys than this replica knows, because it was sealed after a membership change; catch up from the leader or use a current disk',
  KEYS_SEAL_GENERATIONS_MALFORMED: 'bytes are not a list of sealing generations',
  KEYS_CERTIFICATE_FIELD_INVALID:
    'certificate field is not acceptable; correct the field that the error names',
  KEYS_CERTIFICATE_VALIDITY:
    "validity period is empty or exceeds that of the issuer; request a period within the issuer's",
  KEYS_CERTIFICATE_UNREADABLE: 'bytes are not a DER certificate',
  KEYS_CERTIFICATE_ISSUER_MISMATCH: 'certificate is not a CA certificate of this key',
  KEYS_SHARE_PARAMETERS: 'the recovery share count, threshold or owners are invalid',
  KEYS_SHARE_MALFORMED:
    'bytes are not a recovery share; check that it is complete and unaltered, or use another copy',
  KEYS_SHARE_NOT_FOR_KEY:
    "the share cannot be decrypted with this key; use its owner's key, or another copy if the share was altered",
  KEYS_SHARE_OWNER_KEY_UNSUPPORTED:
    'this key type cannot receive a share; use P-256, P-384, or RSA of at least 3072 bits with e = 65537',
  KEYS_SHARE_WRONG_CLUSTER:
    'the recovery share belongs to another cluster; check the endpoint, or download your share with witan share get',
  KEYS_SHARE_WRONG_RESHARING:
    'the recovery share was replaced by a later set of shares, or belongs to a set that this disk does not know; use the newest share',
  KEYS_SHARE_MIXED:
    "the recovery share's threshold, share count or owner does not match the set being collected; download the current one with witan share get",
  KEYS_SHARE_DUPLICATE: "this owner's recovery share was already submitted",
  KEYS_SHARE_DAMAGED:
    'the recovery share differs from the one issued to its owner; download it again with witan share get',
  KEYS_SHARE_HEADER_UNKNOWN:
    'the replica has no recovery header to check the share against; start the replicas that have disks, or submit the share to one of them',
  KEYS_SHARES_TOO_FEW: 'not enough shares yet',
  KEYS_RECOVERY_HEADER_MALFORMED: 'bytes are not a recovery header; use another disk',
  KEYS_RECOVERY_HEADER_NOT_AUTHENTIC:
    'the recovery header cannot be decrypted: it was modified or belongs to other shares; use another disk',
  KEYS_VOLUME_LABEL_MALFORMED: 'the volume label is malformed; use another copy of the disk',
  KEYS_VOLUME_ESCROW_UNUSABLE:
    "the volume key cannot be recovered from the label's escrow; use another copy of the disk",
} as const;

/** For clients, which receive only the code from a Coordinator. */
export const KEYS_TEXTS: Readonly<Record<string, string>> = ERRORS;

/** Codes of `KeysError`. */
export type KeysErrorCode = keyof typeof ERRORS;

/** Thrown by every function of this package. Fields and causes never hold key material. */
export class KeysError extends CodedError<KeysErrorCode> {
  constructor(code: KeysErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}
