/** Requests JWT-SVIDs for a pod, and the public keys that validate them for an owner. */
import { isP256Spki } from '@witan/keys';
import { compareToFloor, type Floor } from '@witan/manifest';
import { RotationService, TokenService, type IssueTokenResponse } from '@witan/protocol';
import { RemoteError } from '@witan/transport';
import { clusterOfAnswer, refuseBelow, type AnswerAnchors, type Anchors } from './anchors.ts';
import type { Attempt } from './connector.ts';
import type { CredentialsRequest } from './credentials.ts';
import { ClientError } from './errors.ts';
import { checkPeerCluster } from './volumes.ts';
import { clusterIdFromWire, markFromWire } from './wire.ts';

/** The signing key, and one more during a rotation. */
const KEYS_MAX = 2;

/** A pod's request for a JWT-SVID. */
export interface TokenRequest extends Pick<
  CredentialsRequest,
  'workload' | 'ordinal' | 'volumeToken'
> {
  readonly audiences: readonly string[];
  /** The floor of the pod's other clients. It applies in addition to this client's own. */
  readonly floor?: Floor | undefined;
}

/**
 * @returns a token that the caller has to validate with the keys of its trust bundle
 * @throws ClientError; errors of the channel
 */
export async function fetchToken(
  attempt: Attempt,
  request: TokenRequest,
  anchors: Anchors,
): Promise<{ readonly result: string; readonly answer: AnswerAnchors }> {
  const { floor } = anchors.known;
  checkPeerCluster({ connection: attempt.connection, anchors });
  const wire = await requestToken(attempt, request);
  const answer = {
    clusterId: clusterIdFromWire(wire.clusterId),
    historyPublicKey: wire.historyPublicKey,
    mark: markFromWire(wire.highWaterMark),
  };
  const mark = anchors.check(answer, floor);
  // This client may have followed an accepted loss before the pod's other clients.
  if (request.floor !== undefined && request.floor.epoch >= (anchors.known.lossEpoch ?? 0)) {
    refuseBelow(compareToFloor(mark, request.floor));
  }
  return { result: wire.token, answer };
}

async function requestToken(
  { connection, endpoint, timeoutMs }: Attempt,
  { workload = '', audiences, ordinal, volumeToken = new Uint8Array() }: TokenRequest,
): Promise<IssueTokenResponse> {
  const request = { workload, audiences: [...audiences], volumeToken };
  try {
    return await connection.unary(
      TokenService.method.issueToken,
      { ...request, ...(ordinal !== undefined && { ordinal }) },
      { timeoutMs },
    );
  } catch (error) {
    if (!(error instanceof RemoteError) || error.status !== 'UNIMPLEMENTED') throw error;
    // During an upgrade, another replica may have the service.
    const fields = { endpoint, expected: 'version 0.2.0 or later' };
    throw new ClientError('CLIENT_NOT_SERVED', fields, error);
  }
}

/**
 * @param historyPublicKey the key that must have signed the response's mark
 * @throws ClientError; errors of the channel
 */
export async function fetchTokenKeys(
  { connection, timeoutMs }: Attempt,
  anchors: Anchors,
  historyPublicKey: Uint8Array,
): Promise<{ readonly result: readonly Uint8Array[]; readonly answer: AnswerAnchors }> {
  const { floor } = anchors.known;
  const wire = await connection.unary(RotationService.method.getTokenKeys, {}, { timeoutMs });
  const clusterId = clusterOfAnswer(wire.clusterId, anchors);
  const answer = { clusterId, historyPublicKey, mark: markFromWire(wire.highWaterMark) };
  anchors.check(answer, floor);
  return { result: tokenKeysFromWire(wire.publicKeys), answer };
}

/** @throws ClientError CLIENT_ANSWER_MALFORMED */
export function tokenKeysFromWire(keys: readonly Uint8Array[]): readonly Uint8Array[] {
  if (keys.length <= KEYS_MAX && keys.every(isP256Spki)) return keys;
  const expected = `at most ${KEYS_MAX} P-256 keys`;
  throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'token keys', expected });
}
