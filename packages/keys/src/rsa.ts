/**
 * Derives an RSA-2048 key, so that it needs no state and survives whatever the seed survives (I8).
 * Primes are found by rejection sampling, as in FIPS 186-5 A.1.3, with derived instead of random
 * candidates. As in p256.ts, the BigInt arithmetic is not constant-time, and runs once per key.
 */
import { checkPrime, createPrivateKey, type KeyObject } from 'node:crypto';
import { promisify } from 'node:util';
import { assert, type Secret } from '@witan/core';

/** Bytes of one candidate for a prime. */
export const RSA_PRIME_BYTES = 128;

const EXPONENT = 65_537n;
/** The two top bits give the modulus its full length, and the lowest makes the number odd. */
const FIXED_BITS = (3n << 1022n) | 1n;

/**
 * The first two suitable candidates are the primes. Tests run on the thread pool, so that the
 * search, which tries about 700 candidates, delays no heartbeat.
 *
 * @param candidate gives uniformly random bytes for each counter from 0; they are wiped
 */
export async function rsaKeyFromUniformBytes(
  candidate: (counter: number) => Secret,
): Promise<KeyObject> {
  const primes: bigint[] = [];
  for (let counter = 0; primes.length < 2; counter += 1) {
    const bytes = candidate(counter);
    const number = BigInt(`0x${Buffer.from(bytes.expose()).toString('hex')}`) | FIXED_BITS;
    bytes.wipe();
    if (number % EXPONENT !== 1n && (await promisify(checkPrime)(number))) primes.push(number);
  }
  const [p = 0n, q = 0n] = primes;
  assert((p > q ? p - q : q - p) > 1n << 924n, 'independent primes are far apart');
  const d = inverse(EXPONENT, (p - 1n) * (q - 1n));
  const numbers = { n: p * q, e: EXPONENT, d, p, q, dp: d % (p - 1n), dq: d % (q - 1n) };
  const members = Object.entries({ ...numbers, qi: inverse(q, p) }).map(
    ([name, value]) => [name, base64Url(value)] as const,
  );
  return createPrivateKey({ format: 'jwk', key: { kty: 'RSA', ...Object.fromEntries(members) } });
}

/** The extended Euclidean algorithm, for coprime numbers. */
function inverse(value: bigint, modulus: bigint): bigint {
  let [remainder, next, factor, nextFactor] = [modulus, value % modulus, 0n, 1n];
  while (next !== 0n) {
    const quotient = remainder / next;
    [remainder, next] = [next, remainder - quotient * next];
    [factor, nextFactor] = [nextFactor, factor - quotient * nextFactor];
  }
  return (factor + modulus) % modulus;
}

function base64Url(value: bigint): string {
  const hex = value.toString(16);
  return Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex').toString('base64url');
}
