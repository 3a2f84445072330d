/** Decrypts a share on its owner's machine. `share-envelope.ts` describes the format. */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { Secret, type Sha256Hex } from '@witan/core';
import { SHARE_JWE_CHARS_MAX } from '@witan/manifest';
import { KeysError } from '../errors.ts';
import { spkiFingerprint } from '../p256.ts';
import { SHARE_JWE_TYPE, shareAlgorithmOf } from '../recovery/share-envelope.ts';
import { decodeShare, malformedShare, type RecoveryShare } from '../recovery/share.ts';

/**
 * Decrypts a share with its owner's private key.
 *
 * @throws KeysError KEYS_SHARE_MALFORMED if it is not a share; KEYS_SHARE_NOT_FOR_KEY if the key is
 *   wrong or the JWE was modified; KEYS_SHARE_OWNER_KEY_UNSUPPORTED
 */
export async function openShare(jwe: string, privateKey: KeyObject): Promise<RecoveryShare> {
  const owner = ownerOf(privateKey);
  if (jwe.length > SHARE_JWE_CHARS_MAX || !/^[\w-]+(?:\.[\w-]+){4}$/.test(jwe)) {
    throw malformedShare('compact JWE');
  }
  const bytes = await decrypt(jwe, privateKey, owner);
  try {
    const share = decodeShare(bytes);
    if (share.owner !== owner) throw malformedShare('owner');
    return share;
  } finally {
    bytes.wipe();
  }
}

async function decrypt(jwe: string, privateKey: KeyObject, owner: Sha256Hex): Promise<Secret> {
  const alg = shareAlgorithmOf(privateKey);
  const { compactDecrypt } = await import('jose/jwe/compact/decrypt');
  try {
    if (!jwe.split('.').every(isCanonical)) throw new RangeError('not canonical base64url');
    const { plaintext, protectedHeader } = await compactDecrypt(jwe, privateKey, {
      keyManagementAlgorithms: [alg],
      contentEncryptionAlgorithms: ['A256GCM'],
    });
    const secret = Secret.take(plaintext);
    if (protectedHeader.typ !== SHARE_JWE_TYPE) throw malformedShare('type');
    return secret;
  } catch (cause) {
    if (cause instanceof KeysError) throw cause;
    const [header = ''] = jwe.split('.', 1);
    if (!Buffer.from(header, 'base64url').includes(owner)) {
      throw new KeysError('KEYS_SHARE_NOT_FOR_KEY', { fields: { owner }, cause });
    }
    const message =
      'the share was encrypted to this key, but its content has been altered; use another copy, ' +
      'or download it again with witan share get';
    throw new KeysError('KEYS_SHARE_NOT_FOR_KEY', message, {
      fields: { owner, altered: true },
      cause,
    });
  }
}

/** Decoders ignore the unused bits of a last character, so a change to them would go unnoticed. */
function isCanonical(part: string): boolean {
  return Buffer.from(part, 'base64url').toString('base64url') === part;
}

function ownerOf(privateKey: KeyObject): Sha256Hex {
  const der = createPublicKey(privateKey).export({ format: 'der', type: 'spki' });
  return spkiFingerprint(Uint8Array.from(der));
}
