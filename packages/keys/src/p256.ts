/** P-256 keys, raw signatures and fingerprints. */
import { createHash, createPublicKey, sign, type KeyObject } from 'node:crypto';
import { EC_SPKI_HEAD, sha256Hex, startsWith, type Sha256Hex, Secret, utf8 } from '@witan/core';
import { KeysError } from './errors.ts';
import { isUsualEcEncoding } from './node-crypto.ts';

// Keys that passed, so that signing does not encode the key each time.
const CHECKED = new WeakSet<KeyObject>();

/** @throws KeysError KEYS_KEY_NOT_P256 unless the key is on P-256, the curve given by its name */
export function assertP256(key: KeyObject): void {
  if (CHECKED.has(key)) return;
  const kind = describeKey(key);
  const usual = kind !== 'P-256' || isUsualEcEncoding(key, spkiOf(key));
  const found = usual ? kind : 'P-256 in explicit parameters or compressed';
  if (found !== 'P-256') {
    const fields = { expected: 'P-256', found };
    throw new KeysError('KEYS_KEY_NOT_P256', { fields });
  }
  CHECKED.add(key);
}

/** Names a key's kind for error messages: 'P-256', 'EC secp384r1', 'RSA 2048', 'ed25519'. */
export function describeKey(key: KeyObject): string {
  const details = key.asymmetricKeyDetails;
  if (key.asymmetricKeyType === 'ec') {
    return details?.namedCurve === 'prime256v1'
      ? 'P-256'
      : `EC ${details?.namedCurve ?? 'unnamed'}`;
  }
  if (key.asymmetricKeyType === 'rsa') return `RSA ${details?.modulusLength ?? 0}`;
  return key.asymmetricKeyType ?? key.type;
}

/**
 * Signs with ECDSA and SHA-256.
 *
 * @returns r || s, 32 bytes each, big-endian (`ecdsa-p256-sha256` of the Crypto port)
 * @throws KeysError KEYS_KEY_NOT_P256
 */
export function signP256(privateKey: KeyObject, data: Uint8Array): Uint8Array<ArrayBuffer> {
  assertP256(privateKey);
  const signature = sign('sha256', data, { key: privateKey, dsaEncoding: 'ieee-p1363' });
  return Uint8Array.from(signature);
}

// OpenSSL takes longer to write a key out than to make one.
const WRITTEN = new WeakMap<KeyObject, Uint8Array>();

/** DER SubjectPublicKeyInfo of a public key, or of a private key's public half. */
export function spkiOf(key: KeyObject): Uint8Array<ArrayBuffer> {
  const known = WRITTEN.get(key);
  if (known !== undefined) return Uint8Array.from(known);
  const publicKey = key.type === 'private' ? createPublicKey(key) : key;
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  WRITTEN.set(key, spki);
  return Uint8Array.from(spki);
}

const SPKI_BYTES = 91;

/** Whether bytes have the one form of a P-256 key here: curve by name, point uncompressed. */
export function isP256Spki(spki: Uint8Array): boolean {
  return spki.byteLength === SPKI_BYTES && startsWith(spki, EC_SPKI_HEAD.p256);
}

/** A key's fingerprint: SHA-256 of its DER SubjectPublicKeyInfo. */
export function spkiFingerprint(spki: Uint8Array): Sha256Hex {
  return sha256Hex(createHash('sha256').update(spki).digest('hex'));
}

/** A private key as PKCS #8 PEM in UTF-8. */
export function privateKeyPemOf(privateKey: KeyObject): Secret {
  return new Secret(utf8(privateKey.export({ format: 'pem', type: 'pkcs8' }).toString()));
}
