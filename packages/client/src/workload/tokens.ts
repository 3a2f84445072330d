/** Requests JWT-SVIDs for a pod, and the public keys that validate them for an owner. */
import { isP256Spki } from '@witan/keys';
import type { Floor } from '@witan/manifest';
import { TokenService } from '@witan/protocol';
import { RemoteError } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import type { CredentialsRequest } from './credentials.ts';
import { ClientError } from '../errors.ts';
import { gpuField } from './gpus.ts';
import { checkPeerCluster } from './volumes.ts';

/** The signing key, and one more during a rotation. */
export const KEYS_MAX = 2;

/** A pod's request for a JWT-SVID. */
export interface TokenRequest extends Pick<
  CredentialsRequest,
  'workload' | 'ordinal' | 'volumeToken'
> {
  readonly audiences: readonly string[];
  /** The floor of the pod's other clients. It applies in addition to this client's own. */
  readonly floor?: Floor | undefined;
}

/** One token in two signatures. */
export interface TokenPair {
  /** Signed with ES256. */
  readonly token: string;
  /** Signed with RS256; empty unless it was requested. */
  readonly rsaToken: string;
}

/**
 * @returns a token that the caller has to validate with the keys of its trust bundle
 * @throws ClientError; errors of the channel
 */
export async function fetchToken(
  attempt: Attempt,
  { workload = '', audiences, ordinal, volumeToken = new Uint8Array() }: TokenRequest,
  anchors: Anchors,
  withRsa = false,
): Promise<TokenPair> {
  const { connection, endpoint, timeoutMs } = attempt;
  checkPeerCluster({ connection, anchors });
  const request = { workload, audiences: [...audiences], volumeToken, withRsa };
  try {
    const { token, rsaToken } = await connection.unary(
      TokenService.method.issueToken,
      { ...request, ...(ordinal !== undefined && { ordinal }), ...(await gpuField(attempt)) },
      { timeoutMs },
    );
    if (!withRsa || rsaToken !== '') return { token, rsaToken };
    throw new ClientError('CLIENT_NOT_SERVED', { endpoint, expected: 'version 0.3.0 or later' });
  } catch (error) {
    if (!(error instanceof RemoteError) || error.status !== 'UNIMPLEMENTED') throw error;
    // During an upgrade, another replica may have the service.
    const fields = { endpoint, expected: 'version 0.2.0 or later' };
    throw new ClientError('CLIENT_NOT_SERVED', fields, error);
  }
}

/** @throws ClientError CLIENT_ANSWER_MALFORMED */
export function tokenKeysFromWire(keys: readonly Uint8Array[]): readonly Uint8Array[] {
  if (keys.length <= KEYS_MAX && keys.every(isP256Spki)) return keys;
  const expected = `at most ${KEYS_MAX} P-256 keys`;
  throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'token keys', expected });
}
