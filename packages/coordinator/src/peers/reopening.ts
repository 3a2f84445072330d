/**
 * Transfers a recovery genesis to an incarnation that it lists: a header with the seed, then the
 * state in chunks. An interrupted transfer restarts from the beginning. HTTP/2 guarantees complete,
 * ordered delivery within a stream.
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, slotName } from '@witan/core';
import type {
  DeliverReopeningRequest,
  DeliverReopeningRequestSchema,
  ReopeningHeader,
} from '@witan/protocol';
import type { Genesis, Reopening } from '@witan/replica';
import { PublicError } from '@witan/transport';
import { bounded, SLOTS_MAX } from './recovery-wire.ts';
import { CHUNK_BYTES, SNAPSHOT_BYTES_MAX } from './snapshot-chunks.ts';
import { lifeFromWire, memberFromWire, memberToWire, seedFromWire, toNumber } from './wire.ts';

type Request = MessageInitShape<typeof DeliverReopeningRequestSchema>;

/**
 * Maximum concurrent incoming transfers, each with a whole state in memory. The second is a spare
 * in case the first stalls. Other senders are refused and retry.
 */
const INCOMING_MAX = 2;

/** The messages of one reopening. Secret: for the channel of a listed incarnation only (I1). */
export async function* reopeningMessages(
  genesis: Genesis,
  reopening: Reopening,
): AsyncGenerator<Request> {
  const { state } = reopening;
  yield {
    header: {
      clusterId: fromHex(genesis.clusterId),
      // A copy, because the reader of a message wipes the seed that it was given.
      seed: Uint8Array.from(genesis.seed.expose()),
      members: genesis.members.map(memberToWire),
      slots: [...genesis.slots],
      epoch: BigInt(reopening.epoch),
      opening: fromHex(reopening.recoveryHash),
      sizeBytes: BigInt(state.byteLength),
      unconfirmed: reopening.isUnconfirmed === true,
    },
  };
  for (let at = 0; at < state.byteLength; at += CHUNK_BYTES) {
    yield { chunk: state.subarray(at, at + CHUNK_BYTES) };
  }
  await Promise.resolve();
}

/** Receives a limited number of transfers at a time. Assumes that every sender is attested. */
export class ReopeningInbox {
  #incoming = 0;

  /**
   * Reads one sender's stream to its end.
   *
   * @throws PublicError for a transfer that is refused; CodedError for a malformed field
   */
  async receive(requests: AsyncIterable<DeliverReopeningRequest>): Promise<Genesis> {
    if (this.#incoming >= INCOMING_MAX) {
      const message = 'too many recovered states are being transferred';
      throw new PublicError('RESOURCE_EXHAUSTED', 'TOO_MANY_REOPENINGS', message);
    }
    this.#incoming += 1;
    try {
      return await receiveOne(requests);
    } finally {
      this.#incoming -= 1;
    }
  }
}

async function receiveOne(requests: AsyncIterable<DeliverReopeningRequest>): Promise<Genesis> {
  let genesis: (Genesis & { readonly reopening: Reopening }) | undefined;
  let filledBytes = 0;
  for await (const { header, chunk } of requests) {
    if (genesis === undefined) {
      if (header === undefined || chunk.byteLength > 0) throw unexpected('header');
      genesis = genesisOf(header);
      continue;
    }
    const { state } = genesis.reopening;
    const isLarge = chunk.byteLength > CHUNK_BYTES;
    const isBeyond = filledBytes + chunk.byteLength > state.byteLength;
    // An empty chunk would make a stream that never ends.
    if (header !== undefined || chunk.byteLength === 0 || isLarge || isBeyond) {
      throw unexpected('chunk');
    }
    state.set(chunk, filledBytes);
    filledBytes += chunk.byteLength;
  }
  if (genesis === undefined) throw unexpected('header');
  if (filledBytes !== genesis.reopening.state.byteLength) throw unexpected('length');
  return genesis;
}

function genesisOf(header: ReopeningHeader): Genesis & { readonly reopening: Reopening } {
  const sizeBytes = toNumber(header.sizeBytes);
  if (sizeBytes === 0) throw unexpected('length');
  if (sizeBytes > SNAPSHOT_BYTES_MAX) {
    const fields = { expected: SNAPSHOT_BYTES_MAX, found: sizeBytes };
    const message = 'the recovered state exceeds the size limit';
    throw new PublicError('RESOURCE_EXHAUSTED', 'REOPENING_TOO_LARGE', message, fields);
  }
  const { clusterId, epoch, recoveryHash } = lifeFromWire(header);
  return {
    clusterId,
    seed: seedFromWire(header.seed),
    members: bounded('members', header.members, SLOTS_MAX).map(memberFromWire),
    slots: bounded('slots', header.slots, SLOTS_MAX).map(slotName),
    reopening: {
      epoch,
      recoveryHash,
      state: new Uint8Array(sizeBytes),
      ...(header.unconfirmed && { isUnconfirmed: true }),
    },
  };
}

function unexpected(part: string): PublicError {
  const message = 'a chunk of the recovered state does not match its header';
  return new PublicError('ABORTED', 'REOPENING_UNEXPECTED', message, { part });
}
