/**
 * Encrypts a share for transport and storage, as a compact JWE (RFC 7516) to its owner's public
 * key. RSA keys use RSA-OAEP-256, P-256 and P-384 keys ECDH-ES+A256KW (RFC 7518), and the content
 * A256GCM. The protected header repeats the share's binding so that an owner can pick the right
 * JWE; only the binding inside the share is authoritative.
 */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { KeysError } from '../errors.ts';
import { isRsaRecipient } from '../rsa-recipient.ts';
import { commitmentOf, encodeShare, type RecoveryShare } from './share.ts';

/** The type that the protected header of every share names. */
export const SHARE_JWE_TYPE = 'witan-recovery-share+jwe';
const RSA_BITS_MIN = 3072;
const RSA_BITS_MAX = 8192;
const CURVES: readonly (string | undefined)[] = ['prime256v1', 'secp384r1'];
const SPKI_BYTES_MAX = 2048;

type KeyAlgorithm = 'RSA-OAEP-256' | 'ECDH-ES+A256KW';

/**
 * Encrypts a share to its owner.
 *
 * @param publicKey DER SubjectPublicKeyInfo, whose digest is `share.owner`
 * @throws KeysError KEYS_SHARE_OWNER_KEY_UNSUPPORTED
 */
export async function sealShare(share: RecoveryShare, publicKey: Uint8Array): Promise<string> {
  const key = importOwnerKey(publicKey);
  const alg = shareAlgorithmOf(key);
  const header = {
    alg,
    enc: 'A256GCM',
    typ: SHARE_JWE_TYPE,
    kid: share.owner,
    'witan-cluster': share.clusterId,
    'witan-resharing': share.resharing,
    'witan-share': `${share.index} of ${share.count}, ${share.threshold} needed`,
    'witan-commitment': commitmentOf(share),
  };
  const { CompactEncrypt } = await import('jose/jwe/compact/encrypt');
  const bytes = encodeShare(share);
  try {
    return await new CompactEncrypt(bytes.expose()).setProtectedHeader(header).encrypt(key);
  } finally {
    bytes.wipe();
  }
}

/** @throws KeysError KEYS_SHARE_OWNER_KEY_UNSUPPORTED */
function importOwnerKey(publicKey: Uint8Array): KeyObject {
  if (publicKey.byteLength > SPKI_BYTES_MAX) throw unsupported('too long');
  try {
    return createPublicKey({ key: Buffer.from(publicKey), format: 'der', type: 'spki' });
  } catch (cause) {
    throw unsupported('unreadable', cause);
  }
}

/**
 * The JWE key management algorithm for a key. @throws KeysError KEYS_SHARE_OWNER_KEY_UNSUPPORTED
 */
export function shareAlgorithmOf(key: KeyObject): KeyAlgorithm {
  const { namedCurve = '', modulusLength, publicExponent } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === 'ec' && CURVES.includes(namedCurve)) return 'ECDH-ES+A256KW';
  if (isRsaRecipient(key, RSA_BITS_MIN, RSA_BITS_MAX)) return 'RSA-OAEP-256';
  const size = modulusLength === undefined ? namedCurve : `${modulusLength}, e = ${publicExponent}`;
  throw unsupported(`${String(key.asymmetricKeyType)} ${size}`.trim());
}

function unsupported(found: string, cause?: unknown): KeysError {
  const expected = 'P-256, P-384, or RSA with an odd modulus of 3072 to 8192 bits and e = 65537';
  return new KeysError('KEYS_SHARE_OWNER_KEY_UNSUPPORTED', {
    fields: { expected, found },
    ...(cause === undefined ? {} : { cause }),
  });
}
