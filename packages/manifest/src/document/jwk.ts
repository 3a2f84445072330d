/**
 * Owner keys as JWK (RFC 7517, RFC 7518 section 6, RFC 8037 section 2). Only the members that
 * identify the key are accepted, each in canonical form. A private key gets its own error, so that
 * no owner publishes one in a manifest. The result is DER, validated like a key given as PEM.
 */
import {
  clip,
  BytesError,
  concatBytes,
  EC_SPKI_HEAD,
  ED25519_SPKI_HEAD,
  fromBase64Url,
  rsaSpki,
  type JsonField,
  type JsonFields,
} from '@witan/core';
import { ManifestError } from '../errors.ts';

/** Every member with private parts (RFC 7518 sections 6.2.2, 6.3.2 and 6.4, RFC 8037). */
const PRIVATE_MEMBERS = ['d', 'p', 'q', 'dp', 'dq', 'qi', 'oth', 'k'];

/** The first member of a JWK that holds a private part; undefined for a public key. */
export function privateMemberOf(jwk: Readonly<Record<string, unknown>>): string | undefined {
  return PRIVATE_MEMBERS.find((name) => jwk[name] !== undefined);
}

const RSA_EXPONENT = 'AQAB';
/** 8192 bits. */
const RSA_MODULUS_BYTES_MAX = 1024;

/**
 * @returns DER SubjectPublicKeyInfo, whose content is not checked any further
 * @throws ManifestError MANIFEST_BAD_PUBLIC_KEY, MANIFEST_WRONG_TYPE, MANIFEST_UNKNOWN_FIELD,
 *   MANIFEST_MISSING_FIELD
 */
export function derOfJwk(field: JsonField): Uint8Array {
  const object = field.object();
  const secret = privateMemberOf(object.value);
  if (secret !== undefined) {
    throw badJwk(object, 'the public half of a key', `a private key (member ${secret})`);
  }
  const kty = object.required('kty');
  const kind = kty.string();
  switch (kind) {
    case 'EC':
      return ecKey(object.only(['kty', 'crv', 'x', 'y']));
    case 'RSA':
      return rsaKey(object.only(['kty', 'n', 'e']));
    case 'OKP':
      return edKey(object.only(['kty', 'crv', 'x']));
    default:
      throw badJwk(kty, 'EC, RSA or OKP', clip(kind));
  }
}

function ecKey(jwk: JsonFields): Uint8Array {
  const crv = jwk.required('crv');
  const name = crv.string();
  if (name !== 'P-256' && name !== 'P-384') throw badJwk(crv, 'P-256 or P-384', clip(name));
  const [head, bytes] = name === 'P-256' ? [EC_SPKI_HEAD.p256, 32] : [EC_SPKI_HEAD.p384, 48];
  return concatBytes(head, bytesOf(jwk, 'x', bytes), bytesOf(jwk, 'y', bytes));
}

function edKey(jwk: JsonFields): Uint8Array {
  const crv = jwk.required('crv');
  const name = crv.string();
  if (name !== 'Ed25519') throw badJwk(crv, 'Ed25519', clip(name));
  return concatBytes(ED25519_SPKI_HEAD, bytesOf(jwk, 'x', 32));
}

function rsaKey(jwk: JsonFields): Uint8Array {
  const e = jwk.required('e');
  const exponent = e.string();
  if (exponent !== RSA_EXPONENT) throw badJwk(e, `${RSA_EXPONENT} (65537)`, clip(exponent));
  const n = bytesOf(jwk, 'n', undefined);
  const { byteLength } = n;
  if (byteLength < 256 || byteLength > RSA_MODULUS_BYTES_MAX || n[0] === 0) {
    throw badJwk(jwk.required('n'), 'a modulus of 3072 to 8192 bits', `${byteLength} bytes`);
  }
  return rsaSpki(n);
}

function bytesOf(jwk: JsonFields, name: string, expected: number | undefined): Uint8Array {
  const field = jwk.required(name);
  const text = field.string();
  let bytes: Uint8Array;
  try {
    bytes = fromBase64Url(text);
  } catch (error) {
    if (!(error instanceof BytesError)) throw error;
    throw badJwk(field, 'base64url without padding (RFC 7515 section 2)', 'other text', error);
  }
  if (expected !== undefined && bytes.byteLength !== expected) {
    throw badJwk(field, `${expected} bytes`, `${bytes.byteLength} bytes`);
  }
  return bytes;
}

function badJwk(
  { path }: Pick<JsonField, 'path'>,
  expected: string,
  found: string,
  cause?: unknown,
) {
  return new ManifestError('MANIFEST_BAD_PUBLIC_KEY', { path, expected, found }, cause);
}
