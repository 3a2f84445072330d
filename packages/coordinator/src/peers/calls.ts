/**
 * Calls to another replica over an established, attested connection (I1). Secrets go only to the
 * incarnation that was attested for them, and never to a peer that is only listed
 * (docs/development/decisions.md).
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { describeError, type IncarnationId, type SlotName } from '@witan/core';
import {
  ClockService,
  LeadService,
  PeerService,
  StopService,
  type LeadRequestSchema,
} from '@witan/protocol';
import type {
  Genesis,
  PeerCalls,
  RecoveryNotice,
  Reopening,
  SeedDelivery,
  SeedReceipt,
} from '@witan/replica';
import { RemoteError } from '@witan/transport';
import { CoordinatorError } from '../errors.ts';
import { isListed } from '../evidence/rules.ts';
import type { PeerConnection } from './attested-peers.ts';
import type { PeerLink } from './lanes.ts';
import { noticeFromWire, noticeToWire, withoutSecrets } from './recovery-wire.ts';
import { reopeningMessages } from './reopening.ts';
import { seedDeliveryToWire } from './seed-wire.ts';
import { malformed, toNumber } from './wire.ts';

/** Call timeouts, in milliseconds. */
const HOLD_STOP_MS = 1_000;
const READ_CLOCK_MS = 1_000;
const SEED_MS = 5_000;
const NOTICE_MS = 5_000;
/** A recovery genesis includes the whole state. */
const REOPENING_MS = 60_000;

export function unreachable(slot: SlotName, reason: string): CoordinatorError {
  return new CoordinatorError('COORDINATOR_PEER_UNREACHABLE', {
    fields: { slot, reason },
  });
}

/** The response of the presumed leader. */
export type LeadAnswer =
  | { readonly kind: 'answer'; readonly answer: Uint8Array }
  | { readonly kind: 'not-leader' }
  | { readonly kind: 'failed'; readonly code: string };

/** @returns the outcome; a failed call has no effect and can be retried */
export async function askOver(
  connection: Pick<PeerConnection, 'unary'>,
  question: MessageInitShape<typeof LeadRequestSchema>,
  timeoutMs: number,
  onFailed: (error: string) => void,
): Promise<LeadAnswer> {
  try {
    const { answer, code } = await connection.unary(LeadService.method.lead, question, {
      timeoutMs,
    });
    if (code === '') return { kind: 'answer', answer };
    return code === 'REPLICA_NOT_LEADER' ? { kind: 'not-leader' } : { kind: 'failed', code };
  } catch (error) {
    onFailed(describeError(error));
    return { kind: 'failed', code: 'FORWARDING_FAILED' };
  }
}

/** @returns `unknown` from a build that does not support this call */
export async function holdStop(
  { connection, incarnation }: Pick<PeerLink, 'connection' | 'incarnation'>,
  slot: SlotName,
  receiver: IncarnationId,
  forMs: number | 'release',
): ReturnType<NonNullable<PeerCalls['holdStop']>> {
  if (incarnation !== receiver) {
    throw unreachable(slot, 'replaced by another incarnation');
  }
  try {
    const options = { timeoutMs: HOLD_STOP_MS };
    const request = forMs === 'release' ? { release: true } : { forMs };
    return await connection.unary(StopService.method.hold, request, options);
  } catch (error) {
    if (error instanceof RemoteError && error.status === 'UNIMPLEMENTED') return 'unknown';
    throw error;
  }
}

/** @returns milliseconds since 1970 */
export async function readClock({ connection }: Pick<PeerLink, 'connection'>): Promise<number> {
  const options = { timeoutMs: READ_CLOCK_MS };
  return toNumber((await connection.unary(ClockService.method.read, {}, options)).timeMs);
}

export async function deliverSeed(
  { connection, incarnation }: Pick<PeerLink, 'connection' | 'incarnation'>,
  receiver: IncarnationId,
  delivery: SeedDelivery,
): Promise<SeedReceipt> {
  // The seed goes to the member that was attested for it and to no other process (I1).
  if (incarnation !== receiver) return { accepted: false, code: 'ANOTHER_INCARNATION' };
  // A peer that is only listed receives no secret (docs/development/decisions.md).
  if (isListed(connection.peer.claims)) return { accepted: false, code: 'NOT_SIMILAR' };
  const request = seedDeliveryToWire(delivery);
  const options = { timeoutMs: SEED_MS };
  const method = PeerService.method.deliverSeed;
  const { accepted, code } = await connection.unary(method, request, options);
  return { accepted, code };
}

/** @throws RemoteError, TransportError; CodedError for an answer that cannot be read */
export async function exchangeNotices(
  connection: Pick<PeerConnection, 'unary' | 'peer'>,
  notice: RecoveryNotice,
): Promise<RecoveryNotice> {
  const { peer } = connection;
  // A peer that is only listed may send its notice, but receives no secret (see services/peer).
  const told = noticeToWire(isListed(peer.claims) ? withoutSecrets(notice) : notice);
  const response = await connection.unary(
    PeerService.method.recover,
    { notice: told },
    { timeoutMs: NOTICE_MS },
  );
  const value = noticeFromWire(response.notice);
  if (value.self.incarnation !== peer.spkiSha256) throw malformed('sender of a notice');
  return value;
}

/**
 * Delivers a recovery genesis once. Concurrent callers share the pending response, because a second
 * copy would use up the receiver's capacity for other senders.
 *
 * @throws RemoteError, TransportError
 */
export function deliverReopening(
  { connection, reopenings }: Pick<PeerLink, 'connection' | 'reopenings'>,
  genesis: Genesis,
  reopening: Reopening,
): Promise<SeedReceipt> {
  const underWay = reopenings.get(genesis);
  if (underWay !== undefined) return underWay;
  const answer = sendReopening(connection, genesis, reopening).finally(() => {
    reopenings.delete(genesis);
  });
  reopenings.set(genesis, answer);
  return answer;
}

async function sendReopening(
  connection: Pick<PeerConnection, 'stream'>,
  genesis: Genesis,
  reopening: Reopening,
): Promise<SeedReceipt> {
  const responses = connection.stream(
    PeerService.method.deliverReopening,
    reopeningMessages(genesis, reopening),
    { timeoutMs: REOPENING_MS },
  );
  for await (const { accepted, code } of responses) return { accepted, code };
  throw malformed('reopening without an answer');
}
