/**
 * The part of the history that a new pod needs, in one request. Transitions never change and carry
 * their owners' signatures, so the replica answers without a quorum. The newest one may therefore
 * be stale; the credentials that follow are not (I5).
 */
import { WorkloadService, type FollowHistoryResponse } from '@witan/protocol';
import type { Connection } from './connector.ts';

/** The first record, in the form of either version of the Coordinator. */
export type First = Pick<FollowHistoryResponse, 'first' | 'clusterId' | 'history'>;

/** By channel binding, which a connection shares with its guarded form. */
const firsts = new WeakMap<Uint8Array, First>();

/**
 * The newest record with its manifest; undefined from a released Coordinator.
 *
 * @throws RemoteError, TransportError
 */
export async function fetchNewest(
  connection: Connection,
  timeoutMs: number,
): Promise<FollowHistoryResponse['newest']> {
  const { newest, ...first } = await ask(connection, timeoutMs, true);
  firsts.set(connection.peer.channelBinding, first);
  return newest;
}

/**
 * The first record, without a request if `fetchNewest` brought it. A released Coordinator answers
 * with the `history` of generation 1 instead.
 *
 * @throws RemoteError, TransportError
 */
export async function fetchFirst(connection: Connection, timeoutMs: number): Promise<First> {
  return firsts.get(connection.peer.channelBinding) ?? (await ask(connection, timeoutMs, false));
}

function ask(connection: Connection, timeoutMs: number, withNewest: boolean) {
  const request = { asked: { fromGeneration: 1n, toGeneration: 1n }, excerpt: { withNewest } };
  return connection.unary(WorkloadService.method.followHistory, request, { timeoutMs });
}
