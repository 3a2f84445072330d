/**
 * A decrypted recovery share. It is bound to its cluster, resharing, threshold, share count, index
 * and owner, so a share from another set is reported instead of corrupting the result.
 *
 * A share's commitment is the SHA-256 of its bytes. A share contains 32 unguessable bytes, so the
 * commitment is both hiding and binding.
 */
import {
  CanonicalError,
  CanonicalReader,
  CanonicalWriter,
  CodedError,
  Secret,
  clusterId,
  fromHex,
  sha256Hex,
  toHex,
  type ClusterId,
  type Sha256Hex,
} from '@witan/core';
import { KeysError } from '../errors.ts';
import { nodeCrypto } from '../node-crypto.ts';

const LABEL = 'witan/recovery-share/v1';

/** Length of the recovery key and of a share's value, in bytes. */
export const RECOVERY_KEY_BYTES = 32;
/** Maximum number of share holders. */
export const SHARES_MAX = 64;
/** Largest encoded share in bytes. */
export const SHARE_BYTES_MAX = 256;

/** Public metadata that a share is bound to. */
export interface ShareBinding {
  readonly clusterId: ClusterId;
  /** 1 for the shares of the first manifest, incremented by each resharing. */
  readonly resharing: number;
  readonly threshold: number;
  /** Number of shares in the set. */
  readonly count: number;
  /** 1 to `count`. */
  readonly index: number;
  /** SHA-256 of the owner's DER SubjectPublicKeyInfo. */
  readonly owner: Sha256Hex;
}

/** A decrypted share. */
export interface RecoveryShare extends ShareBinding {
  /** RECOVERY_KEY_BYTES long. */
  readonly value: Secret;
}

/** The bytes that an owner hands to a replica, over an attested channel (I1). */
export function encodeShare(share: RecoveryShare): Secret {
  const bytes = new CanonicalWriter()
    .text(LABEL)
    .fixed(fromHex(share.clusterId))
    .u32(share.resharing)
    .u8(share.threshold)
    .u8(share.count)
    .u8(share.index)
    .fixed(fromHex(share.owner))
    .fixed(share.value.expose())
    .finish();
  return Secret.take(bytes);
}

/** @throws KeysError KEYS_SHARE_MALFORMED */
export function decodeShare(bytes: Secret): RecoveryShare {
  try {
    const reader = new CanonicalReader(bytes.expose());
    if (reader.text(64) !== LABEL) throw malformedShare('label');
    const binding = {
      clusterId: clusterId(toHex(reader.fixed(32))),
      resharing: reader.u32(),
      threshold: reader.u8(),
      count: reader.u8(),
      index: reader.u8(),
      owner: sha256Hex(toHex(reader.fixed(32))),
    };
    const value = reader.fixed(RECOVERY_KEY_BYTES);
    reader.end();
    checkNumbers(binding);
    const secret = Secret.take(value);
    return { ...binding, value: secret };
  } catch (cause) {
    // Drop the cause: it may quote secret input.
    if (cause instanceof CanonicalError) throw malformedShare(cause.code);
    if (cause instanceof CodedError) throw cause;
    throw malformedShare('encoding');
  }
}

/** The commitment to a share: public, 64 hex digits. */
export function commitmentOf(share: RecoveryShare): Sha256Hex {
  const bytes = encodeShare(share);
  const digest = nodeCrypto.hash('sha256', bytes.expose());
  bytes.wipe();
  return sha256Hex(toHex(digest));
}

/** @throws KeysError KEYS_SHARE_PARAMETERS */
export function checkParameters(threshold: number, count: number): void {
  const whole = Number.isInteger(threshold) && Number.isInteger(count);
  if (whole && threshold >= 1 && threshold <= count && count <= SHARES_MAX) return;
  throw new KeysError('KEYS_SHARE_PARAMETERS', 'invalid share count or threshold', {
    fields: { threshold, count, countMax: SHARES_MAX },
  });
}

/** The error for a malformed share; it never quotes the input. */
export function malformedShare(check: string): KeysError {
  return new KeysError('KEYS_SHARE_MALFORMED', {
    fields: { check },
  });
}

function checkNumbers({ threshold, count, index, resharing }: ShareBinding): void {
  const fits = threshold >= 1 && threshold <= count && count <= SHARES_MAX;
  if (!fits || index < 1 || index > count || resharing < 1) throw malformedShare('numbers');
}
