/** Reads and verifies the history of a cluster (I6). */
import { bytesEqual, type ClusterId, type Crypto } from '@witan/core';
import {
  ManifestError,
  compareHistoryToFloor,
  compareRecoveriesToFloor,
  decodeSeedLink,
  HistoryKeys,
  recoveryHash,
  SEEDS_MAX,
  transitionHash,
  verifyRecoveries,
  verifyRecoveriesOf,
  TRANSITIONS_KEPT,
  type Floor,
  type HighWaterMark,
  type VerifiedHistory,
  type VerifiedRecoveries,
} from '@witan/manifest';
import {
  UserService,
  WorkloadService,
  type GetHistoryRequestSchema,
  type GetHistoryResponse,
} from '@witan/protocol';
import type { MessageInitShape } from '@bufbuild/protobuf';
import { TransportError } from '@witan/transport';
import type { AnswerAnchors, Anchors } from './anchors.ts';
import type { Attempt, Connection } from './connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import { HistoryChain } from './history-chain.ts';
import { canGoOn, type KnownHistory } from './known-history.ts';
import type { AskPage } from '../trust/owner-history.ts';
import { refuseBelow } from '../trust/refuse-below.ts';
import type { VerifiedPart } from '../store/verified-part.ts';
import { markFromWire, recoveryFromWire, transitionFromWire } from '../wire.ts';

/** The history with the state that vouches for it. */
export interface FetchedHistory {
  /** If it continues from `since`, it has gaps as in `KnownHistory`. */
  readonly history: VerifiedHistory;
  /** The part that an earlier run verified; absent if this run verified everything. */
  readonly since?: VerifiedPart;
  /** Every full recovery, each at its place in the history (I7). */
  readonly recovered: VerifiedRecoveries;
  readonly mark: HighWaterMark;
  readonly answer: AnswerAnchors;
  /** The active history key and its predecessors. */
  readonly keys: HistoryKeys;
  /** No hardware protects the replica that answered (I11). */
  readonly simulated: boolean;
}

/** Options for fetching a history. */
export interface HistoryRequest {
  readonly ask: AskHistory;
  /** Whether the pinned history key may be outdated. If so, link approvals are fetched too. */
  readonly follows: boolean;
  /** The part that need not be fetched and verified again, if any. */
  readonly known?: KnownHistory;
  /** Fetches every retained transition, and not only the recent ones and the milestones. */
  readonly isWhole?: boolean;
}

/** Sends the history request. Owners and initializers use different services for it. */
export type AskHistory = (
  connection: Connection,
  request: MessageInitShape<typeof GetHistoryRequestSchema>,
  options: { readonly timeoutMs: number },
) => Promise<GetHistoryResponse>;

/** Asks as an owner. */
export const askAsOwner: AskHistory = (connection, request, options) =>
  connection.unary(UserService.method.getHistory, { ...request, acceptsGaps: true }, options);

/** Asks as an attested workload. */
export const askAsWorkload: AskHistory = async (connection, request, options) => {
  const { method } = WorkloadService;
  const asked = { ...request, acceptsGaps: true };
  const { history } = await connection.unary(method.followHistory, { asked }, options);
  if (history !== undefined) return history;
  throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'history' });
};

/** Requests pages until a deadline on the monotonic clock. */
export function pagesOf(ask: AskHistory, connection: Connection, endsAtMs: number): AskPage {
  return (from, to, withManifests, recent = 0) => {
    const timeoutMs = endsAtMs - performance.now();
    if (timeoutMs <= 0) throw new TransportError('CALL_DEADLINE_EXCEEDED');
    return ask(
      connection,
      { fromGeneration: BigInt(from), toGeneration: BigInt(to), withManifests, recent },
      { timeoutMs },
    );
  };
}

/**
 * Fetches the history, or the part after the known one, from one replica. Verifies every
 * link, signature and recovery, the high-water mark, and that it contains the known state.
 *
 * @throws ClientError; RemoteError, TransportError
 */
export async function fetchHistory(
  attempt: Attempt,
  anchors: Anchors,
  settings: AppraisalSettings,
  request: HistoryRequest,
): Promise<FetchedHistory> {
  const { follows, known, isWhole = false } = request;
  const recent = isWhole ? 0 : TRANSITIONS_KEPT;
  const ask: AskHistory = (to, range, options) => request.ask(to, { ...range, recent }, options);
  const { floor } = anchors.known;
  const { connection, timeoutMs } = attempt;
  const from = BigInt((known?.history.hashes.length ?? 0) + 1);
  const wire = await ask(connection, { fromGeneration: from }, { timeoutMs });
  const signedMark = markFromWire(wire.highWaterMark);
  const { historyPublicKey } = wire;
  const { crypto } = settings;
  const { clusterId } = signedMark.mark;
  const keys = verified(() => keysOf(wire, clusterId, crypto));
  const vouched = { clusterId, historyPublicKey, mark: signedMark };
  const mark = anchors.check(vouched, floor, follows ? keys : undefined);
  const seen = floor ?? anchors.knownOf(clusterId).floor;
  if (known !== undefined && !canGoOn(known, keys, seen, crypto)) {
    return fetchHistory(attempt, anchors, settings, { ask: request.ask, follows, isWhole });
  }
  const chain = new HistoryChain(clusterId, keys, crypto, known);
  await readRecords(attempt, ask, chain, wire, mark.generation);
  const history = chain.upTo(mark);
  const recoveries = wire.recoveries.map(recoveryFromWire);
  const recovered = verified(() => verifyRecoveriesOf(history, recoveries, mark, keys, crypto));
  if (seen !== undefined) {
    refuseBelow(compareHistoryToFloor(history, seen));
    const { recovery } = anchors.knownOf(clusterId);
    refuseBelow(compareRecoveriesToFloor(recovered, seen, recovery), 'recoveries');
  }
  const simulated = connection.peer.claims?.claims.simulated === true;
  const [hash] = recovered.hashes.slice(-1);
  const newest = hash === undefined ? {} : { recovery: { epoch: mark.epoch, hash } };
  const answer = { clusterId, historyPublicKey, mark: signedMark, ...newest };
  const since = known?.since;
  return { history, ...(since && { since }), recovered, mark, answer, keys, simulated };
}

/** The response whose recoveries are wanted, and the floor that it was checked against. */
export interface RecoveriesRequest {
  readonly ask: AskHistory;
  readonly answer: AnswerAnchors;
  readonly floor: Floor | undefined;
}

/**
 * Fetches and verifies the recoveries up to a response's epoch, and checks that the history has the
 * floor's transition, unless that was pruned. It takes one request, however long the history is.
 *
 * @throws ClientError; RemoteError, TransportError
 */
export async function fetchRecoveries(
  { connection, timeoutMs }: Attempt,
  anchors: Anchors,
  { crypto }: AppraisalSettings,
  { ask, answer, floor }: RecoveriesRequest,
): Promise<VerifiedRecoveries> {
  const at = BigInt(Math.max(1, floor?.generation ?? 0));
  const wire = await ask(connection, { fromGeneration: at, toGeneration: at }, { timeoutMs });
  const { clusterId, mark: signed } = answer;
  const { historyPublicKey } = wire;
  const mark = markFromWire(wire.highWaterMark);
  anchors.check({ clusterId, historyPublicKey, mark }, signed.mark);
  const isPruned = wire.records.length === 0 && at <= wire.omittedUpTo;
  if (floor !== undefined && floor.generation > 0 && !isPruned) {
    const { transition } = transitionFromWire(wire.records[0]?.transition);
    const [expected, found] = [floor.transitionHash, transitionHash(transition, crypto)];
    if (found !== expected) refuseBelow({ kind: 'fork', expected, found });
  }
  const all = wire.recoveries.map(recoveryFromWire);
  verified(() => verifyRecoveries(all, clusterId, keysOf(wire, clusterId, crypto), crypto));
  const { epoch } = signed.mark;
  const recoveries = all.map(({ recovery }) => recovery).filter((one) => one.epoch <= epoch);
  const found = recoveries.at(-1)?.epoch ?? 1;
  if (found !== epoch) {
    const fields = { check: 'RECOVERY_EPOCH_DIFFERS', expected: epoch, found };
    throw new ClientError('CLIENT_HISTORY_INVALID', fields);
  }
  return { recoveries, hashes: recoveries.map((one) => recoveryHash(one, crypto)) };
}

/** @throws ManifestError */
export function keysOf(
  wire: GetHistoryResponse,
  clusterId: ClusterId,
  crypto: Crypto,
): HistoryKeys {
  const { seedLinks, foundingPublicKey, historyPublicKey } = wire;
  if (seedLinks.length === 0) return HistoryKeys.single(historyPublicKey);
  const links = seedLinks.slice(0, SEEDS_MAX + 1).map(decodeSeedLink);
  const keys = HistoryKeys.verified(foundingPublicKey, links, clusterId, crypto);
  if (bytesEqual(keys.newest, historyPublicKey)) return keys;
  const expected = 'the key that the newest link leads to';
  const fields = { path: 'historyPublicKey', expected, found: 'another' };
  throw new ManifestError('SEED_LINK_BROKEN', fields);
}

/**
 * Reads a long history in pages. Pages need no mark of their own, because each record is signed and
 * linked to its predecessor. Each page is verified before the next is requested, so that the client
 * can answer keepalive pings in between.
 *
 * @param first the page that came with the mark
 * @param to the newest generation according to the mark
 */
async function readRecords(
  { connection, timeoutMs }: Attempt,
  ask: AskHistory,
  chain: HistoryChain,
  first: GetHistoryResponse,
  to: number,
): Promise<void> {
  const endsAtMs = performance.now() + timeoutMs;
  let page = first;
  for (;;) {
    chain.omit(Math.min(Number(page.omittedUpTo), to - 1));
    const signed = page.records.map(({ transition }) => transitionFromWire(transition));
    verified(() => {
      for (const one of signed) chain.add(one);
    });
    if (chain.next > to || signed.length === 0) return;
    const range = { fromGeneration: BigInt(chain.next), toGeneration: BigInt(to) };
    const left = { timeoutMs: Math.max(1, endsAtMs - performance.now()) };
    page = await ask(connection, range, left);
  }
}

/** @throws ClientError CLIENT_HISTORY_INVALID in place of a ManifestError */
export function verified<Value>(verify: () => Value): Value {
  try {
    return verify();
  } catch (cause) {
    if (!(cause instanceof ManifestError)) throw cause;
    const fields = { check: cause.code, ...cause.fields };
    throw new ClientError('CLIENT_HISTORY_INVALID', fields, cause);
  }
}
