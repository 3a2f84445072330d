/** Fetches the public keys for JWT-SVIDs. */
import { createPublicKey } from 'node:crypto';
import { RotationService } from '@witan/protocol';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { KEYS_MAX, tokenKeysFromWire } from '../workload/tokens.ts';

/** The keys of one state, as DER SubjectPublicKeyInfo, each list with the signing key first. */
export interface TokenKeys {
  readonly p256: readonly Uint8Array[];
  /** Empty unless requested, and from Coordinators before 0.3.0. */
  readonly rsa: readonly Uint8Array[];
}

/** @throws ClientError; errors of the channel */
export async function fetchTokenKeys(
  { connection, timeoutMs }: Attempt,
  withRsa = false,
): Promise<TokenKeys> {
  const method = RotationService.method.getTokenKeys;
  const { publicKeys, rsaPublicKeys } = await connection.unary(method, { withRsa }, { timeoutMs });
  if (rsaPublicKeys.length > KEYS_MAX || !rsaPublicKeys.every(isRsaSpki)) {
    const expected = `at most ${KEYS_MAX} RSA keys`;
    throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'token keys', expected });
  }
  return { p256: tokenKeysFromWire(publicKeys), rsa: rsaPublicKeys };
}

function isRsaSpki(spki: Uint8Array): boolean {
  try {
    const key = createPublicKey({ key: Buffer.from(spki), format: 'der', type: 'spki' });
    return key.asymmetricKeyType === 'rsa';
  } catch {
    return false;
  }
}
