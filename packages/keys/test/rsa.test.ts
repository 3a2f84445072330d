/** The derived RSA key. */
import { createPublicKey, sign, verify } from 'node:crypto';
import { clusterId } from '@witan/core';
import { expect, it } from 'vitest';
import { deriveRsaTokenSigningKey, seedFromBytes, spkiFingerprint, spkiOf } from '../src/index.ts';

const SEED = seedFromBytes(new Uint8Array(32).fill(7));

it('is the same key in every release, so a recovery keeps it (I8)', async () => {
  const key = await deriveRsaTokenSigningKey(SEED, clusterId('c1'.repeat(32)), 2);
  expect(key.asymmetricKeyDetails).toEqual({ modulusLength: 2048, publicExponent: 65_537n });
  expect(spkiFingerprint(spkiOf(key))).toBe(
    'd1a746354bd37c20b7f66619b85c1ffa1aeca884d074bf7318adc058c483b4db',
  );
  const message = Buffer.from('message');
  expect(verify('sha256', message, createPublicKey(key), sign('sha256', message, key))).toBe(true);
  // OpenSSL silently falls back to d if the other numbers are wrong.
  const jwk = key.export({ format: 'jwk' });
  const [p = 0n, q = 0n, dp = 0n, dq = 0n, qi = 0n] = [jwk.p, jwk.q, jwk.dp, jwk.dq, jwk.qi].map(
    (text = '') => BigInt(`0x${Buffer.from(text, 'base64url').toString('hex')}`),
  );
  expect([(dp * 65_537n) % (p - 1n), (dq * 65_537n) % (q - 1n), (qi * q) % p]).toEqual([
    1n,
    1n,
    1n,
  ]);
});
