/**
 * Node implementations of the core ports Crypto, Random and Clock.
 *
 * `verify` is stricter than OpenSSL, which accepts several encodings of one value. A public key
 * must be encoded exactly as Node would write it (no trailing bytes, no explicit curve parameters
 * as in CVE-2020-0601), and a signature must have exactly the expected length. Imported keys are
 * cached per source array, because reimporting a P-384 key adds 5% to each verification.
 */
import {
  constants,
  createHash,
  createPublicKey,
  hash as hashAtOnce,
  randomBytes,
  verify as nodeVerify,
  type KeyObject,
  type VerifyKeyObjectInput,
} from 'node:crypto';
import {
  bytesEqual,
  EC_SPKI_HEAD,
  RSA_EXPONENT,
  rsaSpki,
  startsWith,
  unixMillis,
  unreachable,
  type Clock,
  type Crypto,
  type HashAlgorithm,
  type Random,
  type SignatureAlgorithm,
  type SignatureCheck,
  type UnixMillis,
} from '@witan/core';

/** Longest DER public key that is parsed: an RSA key of 8192 bits needs about 1100 bytes. */
const SPKI_BYTES_MAX = 2048;
/** RSA sizes used by AMD (4096), Intel and others; larger keys would only add cost. */
const RSA_BITS_MIN = 2048;
const RSA_BITS_MAX = 8192;
/** Evidence chains always use 65537; a huge exponent could be used to exhaust the CPU. */
const RSA_EXPONENT_MAX = 0xffff_ffffn;

/** Scratch buffer for one-shot hashing; empty between calls. */
const SCRATCH = new Uint8Array(4096);

/** One-shot hash. An OpenSSL hash object costs three times as much as hashing a log entry. */
function hashSmall(
  algorithm: HashAlgorithm,
  parts: readonly Uint8Array[],
  byteLength: number,
): Uint8Array {
  let at = 0;
  for (const part of parts) {
    SCRATCH.set(part, at);
    at += part.byteLength;
  }
  const text = hashAtOnce(algorithm, SCRATCH.subarray(0, byteLength), 'binary');
  SCRATCH.fill(0, 0, byteLength);
  const digest = new Uint8Array(text.length);
  for (let i = 0; i < digest.length; i += 1) digest[i] = text.charCodeAt(i);
  return digest;
}

/** Hashes and signature checks by OpenSSL. `verify` returns false for anything malformed. */
export const nodeCrypto: Crypto = {
  hash(algorithm: HashAlgorithm, ...parts: readonly Uint8Array[]): Uint8Array {
    let byteLength = 0;
    for (const part of parts) byteLength += part.byteLength;
    if (byteLength <= SCRATCH.byteLength) return hashSmall(algorithm, parts, byteLength);
    const [only, ...more] = parts;
    if (only !== undefined && more.length === 0) {
      return new Uint8Array(hashAtOnce(algorithm, only, 'buffer'));
    }
    const hash = createHash(algorithm);
    for (const part of parts) hash.update(part);
    return new Uint8Array(hash.digest());
  },

  verify(check: SignatureCheck): boolean {
    try {
      const key = rememberedKey(check.publicKey);
      return key !== undefined && verifyWithKey(key, check);
    } catch {
      // OpenSSL reports some malformed keys and signatures by throwing instead of by `false`.
      return false;
    }
  },
};

/** Bytes from the operating system's generator, by way of OpenSSL's CSPRNG. */
export const nodeRandom: Random = {
  bytes: (byteLength: number): Uint8Array => new Uint8Array(randomBytes(byteLength)),
};

/** The machine's wall clock, which the host controls: never a basis for safety (I5). */
export const systemClock: Clock = {
  now: (): UnixMillis => unixMillis(Date.now()),
};

/** An imported key with the properties that algorithms check. */
interface ImportedKey {
  readonly key: KeyObject;
  readonly type: string;
  readonly curve?: string | undefined;
  readonly modulusBits?: number | undefined;
  readonly exponent?: bigint | undefined;
}

/**
 * Cache of imported keys by source array. Stores a copy, because the caller may modify the array.
 */
const REMEMBERED = new WeakMap<
  Uint8Array,
  { readonly spki: Uint8Array; readonly key: ImportedKey }
>();

function rememberedKey(spki: Uint8Array): ImportedKey | undefined {
  const known = REMEMBERED.get(spki);
  if (known !== undefined && bytesEqual(known.spki, spki)) return known.key;
  const key = importPublicKey(spki);
  if (key !== undefined) REMEMBERED.set(spki, { spki: Uint8Array.from(spki), key });
  return key;
}

/** Whether the bytes are a canonically encoded P-256 key. Uses the import cache. */
export function isP256Key(spki: Uint8Array): boolean {
  try {
    return rememberedKey(spki)?.curve === 'prime256v1';
  } catch {
    return false;
  }
}

function importPublicKey(spki: Uint8Array): ImportedKey | undefined {
  if (spki.byteLength > SPKI_BYTES_MAX) return undefined;
  const usual = usualEncoding(spki);
  const key = createPublicKey({
    key: Buffer.from(spki.buffer, spki.byteOffset, spki.byteLength),
    format: 'der',
    type: 'spki',
  });
  if (usual !== undefined) return { key, ...usual };
  const canonical = key.export({ format: 'der', type: 'spki' });
  if (!bytesEqual(canonical, spki) || !isUsualEcEncoding(key, spki)) return undefined;
  const { namedCurve: curve, modulusLength, publicExponent } = key.asymmetricKeyDetails ?? {};
  const type = key.asymmetricKeyType ?? '';
  return { key, type, curve, modulusBits: modulusLength, exponent: publicExponent };
}

/**
 * Recognizes common canonical key encodings by their bytes, ten times faster than re-exporting the
 * key with OpenSSL. Every byte before the point, or around the modulus, is fixed, so no alternative
 * encoding can match.
 */
function usualEncoding(spki: Uint8Array): Omit<ImportedKey, 'key'> | undefined {
  for (const [curve, head, byteLength] of EC_FORMS) {
    if (spki.byteLength === byteLength && startsWith(spki, head)) return { type: 'ec', curve };
  }
  for (const { bits, head, byteLength } of RSA_FORMS) {
    if (spki.byteLength !== byteLength || !startsWith(spki, head)) continue;
    const topBit = (spki[head.byteLength] ?? 0) >= 0x80;
    const tail = spki.subarray(byteLength - RSA_EXPONENT.byteLength);
    if (topBit && bytesEqual(tail, RSA_EXPONENT)) {
      return { type: 'rsa', modulusBits: bits, exponent: 65_537n };
    }
  }
  return undefined;
}

/** SubjectPublicKeyInfo of RSA keys of a size, up to the modulus (RFC 8017 appendix A.1). */
const RSA_FORMS = [2048, 3072, 4096].map((bits) => {
  const spki = rsaSpki(new Uint8Array(bits / 8).fill(0xff));
  const head = spki.subarray(0, -(bits / 8 + RSA_EXPONENT.byteLength));
  return { bits, head, byteLength: spki.byteLength };
});

/**
 * OpenSSL reads explicit curve parameters, reports them as the named curve, and writes them out
 * again as they came. RFC 5480 section 2.1.1 forbids them.
 *
 * @param spki the key's own encoding
 * @returns true for keys that are not on an elliptic curve in use here
 */
export function isUsualEcEncoding(key: KeyObject, spki: Uint8Array): boolean {
  const curve = key.asymmetricKeyDetails?.namedCurve;
  return EC_FORMS.every(([name, head]) => name !== curve || startsWith(spki, head));
}

/** Curve, bytes before the coordinates, and length of the whole. */
const EC_FORMS: readonly (readonly [string, Uint8Array, number])[] = [
  ['prime256v1', EC_SPKI_HEAD.p256, 91],
  ['secp384r1', EC_SPKI_HEAD.p384, 120],
];

/** One algorithm's key requirements and OpenSSL parameters. */
interface AlgorithmRule {
  readonly hash: HashAlgorithm | null;
  readonly keyFits: (key: ImportedKey) => boolean;
  readonly signatureFits: (key: ImportedKey, byteLength: number) => boolean;
  readonly options: Omit<VerifyKeyObjectInput, 'key'>;
}

function verifyWithKey(imported: ImportedKey, check: SignatureCheck): boolean {
  const rule = ruleOf(check.algorithm);
  const { byteLength } = check.signature;
  if (!rule.keyFits(imported) || !rule.signatureFits(imported, byteLength)) return false;
  const { key } = imported;
  return nodeVerify(rule.hash, check.data, { key, ...rule.options }, check.signature);
}

function ruleOf(algorithm: SignatureAlgorithm): AlgorithmRule {
  switch (algorithm) {
    case 'ecdsa-p256-sha256':
      return ecdsaRaw('prime256v1', 'sha256', 64);
    case 'ecdsa-p384-sha384':
      return ecdsaRaw('secp384r1', 'sha384', 96);
    case 'ecdsa-p256-sha256-der':
      return ecdsaDer('prime256v1', 'sha256', 72);
    case 'ecdsa-p384-sha384-der':
      return ecdsaDer('secp384r1', 'sha384', 104);
    case 'rsa-pss-sha256':
      return rsaPss('sha256', 32);
    case 'rsa-pss-sha384':
      return rsaPss('sha384', 48);
    case 'rsa-pkcs1-sha256':
      return rsa('sha256', { padding: constants.RSA_PKCS1_PADDING });
    case 'ed25519':
      return {
        hash: null,
        keyFits: (key) => key.type === 'ed25519',
        signatureFits: (_key, byteLength) => byteLength === 64,
        options: {},
      };
    default:
      return unreachable(algorithm);
  }
}

function onCurve(curve: string): (key: ImportedKey) => boolean {
  return (key) => key.type === 'ec' && key.curve === curve;
}

function ecdsaRaw(curve: string, hash: HashAlgorithm, byteLengthExpected: number): AlgorithmRule {
  return {
    hash,
    keyFits: onCurve(curve),
    signatureFits: (_key, byteLength) => byteLength === byteLengthExpected,
    options: { dsaEncoding: 'ieee-p1363' },
  };
}

function ecdsaDer(curve: string, hash: HashAlgorithm, byteLengthMax: number): AlgorithmRule {
  return {
    hash,
    keyFits: onCurve(curve),
    signatureFits: (_key, byteLength) => byteLength <= byteLengthMax,
    options: { dsaEncoding: 'der' },
  };
}

function rsaPss(hash: HashAlgorithm, saltLength: number): AlgorithmRule {
  return rsa(hash, { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength });
}

function rsa(hash: HashAlgorithm, options: Omit<VerifyKeyObjectInput, 'key'>): AlgorithmRule {
  return {
    hash,
    // `rsa-pss` keys carry their own restrictions; no evidence chain uses them.
    keyFits: (key) => key.type === 'rsa' && rsaSizeFits(key),
    signatureFits: (key, byteLength) => byteLength * 8 === rsaBits(key),
    options,
  };
}

function rsaBits({ modulusBits = 0 }: ImportedKey): number {
  return Math.ceil(modulusBits / 8) * 8;
}

function rsaSizeFits({ modulusBits: bits = 0, exponent = 0n }: ImportedKey): boolean {
  return bits >= RSA_BITS_MIN && bits <= RSA_BITS_MAX && exponent <= RSA_EXPONENT_MAX;
}
