/**
 * Reads key files: one PEM block (RFC 7468) or one JWK (RFC 7517). This file checks only whether
 * the key is private or public; the caller checks its type. Errors say what was found, because
 * passing the wrong file is a common mistake.
 */
import { createPrivateKey, createPublicKey, sign, verify, type KeyObject } from 'node:crypto';
import { privateMemberOf } from '@witan/manifest';
import { KeysError } from '../errors.ts';

/** A JWK whose members are not validated yet. */
type Jwk = Readonly<Record<string, unknown>>;

/** Longest text that is read, in characters. */
export const KEY_CHARS_MAX = 16_384;

/**
 * @param text one block 'PRIVATE KEY', 'EC PRIVATE KEY' or 'RSA PRIVATE KEY', or a private JWK
 * @throws KeysError KEYS_PEM_NOT_FOUND, KEYS_PEM_WRONG_KIND, KEYS_PEM_UNREADABLE,
 *   KEYS_JWK_UNREADABLE
 */
export function readPrivateKey(text: string): KeyObject {
  if (isJson(text)) {
    const jwk = jwkOf(text, 'a private key');
    return fromJwk('a private key', () => {
      const key = createPrivateKey({ key: jwk, format: 'jwk' });
      checkHalves(key, jwk['x']);
      return key;
    });
  }
  const kind = checkPemKind(text, ['PRIVATE KEY', 'EC PRIVATE KEY', 'RSA PRIVATE KEY']);
  const key = readPem(kind, () => {
    const read = createPrivateKey({ key: text, format: 'pem' });
    checkHalves(read);
    return read;
  });
  if (!isOnNamedCurve(key)) return key;
  return readPem(kind, () =>
    createPrivateKey({ key: key.export({ format: 'jwk' }), format: 'jwk' }),
  );
}

const PROBE = Buffer.from('witan: do the halves of this key belong together?');

/**
 * Checks that a key file's public key matches its private key. Whether OpenSSL detects a mismatch
 * depends on its version, the key type and the file format, so this tests the key directly.
 *
 * @param x the JWK member, which some versions ignore for Ed25519 because it can be derived
 * @throws Error without key material, for the caller to replace
 */
function checkHalves(key: KeyObject, x?: unknown): void {
  const { asymmetricKeyType: type = '' } = key;
  // Other key types are rejected later with a specific error.
  if (!['ec', 'rsa', 'ed25519'].includes(type)) return;
  const publicKey = createPublicKey(key);
  const digest = type === 'ed25519' ? null : 'sha256';
  const agree = verify(digest, PROBE, publicKey, sign(digest, PROBE, key));
  const isSaid =
    type !== 'ed25519' || x === undefined || x === publicKey.export({ format: 'jwk' }).x;
  if (!agree || !isSaid) throw new Error('the halves of the key do not belong together');
}

/** Intended use of a key, in JWK terms (RFC 7517 sections 4.2 to 4.4). */
export interface KeyPurpose {
  readonly use: 'sig' | 'enc';
  /** One of them is enough. */
  readonly operations: readonly string[];
  /** Accepted `alg` names for the key. @throws KeysError for an unsupported key */
  readonly algorithmsOf: (key: KeyObject) => readonly string[];
}

/**
 * @param text one block 'PUBLIC KEY', or a public JWK. A JWK's stated use must match the purpose;
 *   other members, such as `kid`, are ignored.
 * @throws KeysError as `readPrivateKey`, and any error of the purpose
 */
export function readPublicKey(text: string, purpose: KeyPurpose): KeyObject {
  if (!isJson(text)) {
    const kind = checkPemKind(text, ['PUBLIC KEY']);
    const key = readPem(kind, () => createPublicKey({ key: text, format: 'pem' }));
    purpose.algorithmsOf(key);
    if (!isOnNamedCurve(key)) return key;
    return readPem(kind, () =>
      createPublicKey({ key: key.export({ format: 'jwk' }), format: 'jwk' }),
    );
  }
  const jwk = jwkOf(text, 'a public key');
  const secret = privateMemberOf(jwk);
  if (secret !== undefined) throw badJwk('a public key', `a private key (member ${secret})`);
  const key = fromJwk('a public key', () => createPublicKey({ key: jwk, format: 'jwk' }));
  checkStated(jwk, purpose, purpose.algorithmsOf(key));
  return key;
}

/**
 * A file may use a compressed point or explicit curve parameters. Fingerprints are computed over
 * the canonical encoding, so such a key is reimported from its coordinates.
 */
function isOnNamedCurve(key: KeyObject): boolean {
  const { namedCurve = '' } = key.asymmetricKeyDetails ?? {};
  return key.asymmetricKeyType === 'ec' && ['prime256v1', 'secp384r1'].includes(namedCurve);
}

/** Rejects a JWK that states a different use; the owner probably passed the wrong key. */
function checkStated(
  { alg, use, key_ops: stated }: Jwk,
  purpose: KeyPurpose,
  algorithms: readonly string[],
): void {
  if (alg !== undefined && !(algorithms as readonly unknown[]).includes(alg)) {
    throw badJwk(`the algorithm ${algorithms.join(' or ')}`, quoted(alg));
  }
  if (use !== undefined && use !== purpose.use) throw badJwk(`the use ${purpose.use}`, quoted(use));
  const { operations } = purpose;
  const isListed =
    Array.isArray(stated) && operations.some((operation) => stated.includes(operation));
  if (stated !== undefined && !isListed) {
    throw badJwk(`the operation ${operations.join(' or ')}`, quoted(stated));
  }
}

function isJson(text: string): boolean {
  return /^\s*\{/.test(text.slice(0, 100));
}

function jwkOf(text: string, expected: string): Jwk {
  if (text.length > KEY_CHARS_MAX) throw badJwk(expected, `${text.length} characters`);
  try {
    return JSON.parse(text) as Jwk;
  } catch {
    // No cause: a parser's message may repeat parts of the text, and the text may be a secret.
    throw badJwk(expected, 'another text');
  }
}

function fromJwk(expected: string, read: () => KeyObject): KeyObject {
  try {
    return read();
  } catch {
    throw badJwk(expected, 'another key');
  }
}

function badJwk(expected: string, found: string): KeysError {
  const fields = { expected: `${expected} (JWK, RFC 7517)`, found };
  return new KeysError('KEYS_JWK_UNREADABLE', { fields });
}

function quoted(value: unknown): string {
  return (JSON.stringify(value) ?? '').slice(0, 60);
}

function checkPemKind(text: string, accepted: readonly string[]): string {
  const expected = accepted.join(' or ');
  if (text.length > KEY_CHARS_MAX) {
    throw new KeysError('KEYS_PEM_NOT_FOUND', 'text is too long to be a PEM key', {
      fields: { expected, charsMax: KEY_CHARS_MAX, found: text.length },
    });
  }
  const blocks = [...text.matchAll(/^-----BEGIN ([A-Z0-9 ]{1,40})-----\s*$/gm)];
  // `openssl ecparam -genkey` writes the curve's name in a block of its own before the key.
  const kinds = blocks.map((block) => block[1] ?? '').filter((kind) => kind !== 'EC PARAMETERS');
  const [kind] = kinds;
  if (kind === undefined) {
    throw new KeysError('KEYS_PEM_NOT_FOUND', 'text contains no PEM block', {
      fields: { expected },
    });
  }
  if (kinds.length > 1 || !accepted.includes(kind)) {
    throw new KeysError('KEYS_PEM_WRONG_KIND', {
      fields: { expected, found: kinds.slice(0, 4).join(', ') },
    });
  }
  return kind;
}

function readPem(kind: string, read: () => KeyObject): KeyObject {
  try {
    return read();
  } catch (cause) {
    throw new KeysError('KEYS_PEM_UNREADABLE', {
      fields: { kind },
      cause,
    });
  }
}
