/**
 * Receives snapshots in chunks, and retains interrupted transfers so that they can resume. Assumes
 * that every sender is attested. A faulty or stale sender costs only bounded memory.
 */
import { crc32 } from 'node:zlib';
import { sha256Hex, toHex, type Sha256Hex } from '@witan/core';
import type { SendSnapshotRequest } from '@witan/protocol';
import type { ArrivedSnapshot, Scheduler } from '@witan/replica';
import { PublicError } from '@witan/transport';
import { CHUNK_BYTES, SNAPSHOT_BYTES_MAX } from './snapshot-chunks.ts';
import { lifeFromWire, memberFromWire, toNumber } from './wire.ts';

/** Dependencies of `SnapshotInbox`. */
export interface SnapshotInboxOptions {
  /** Whether this replica would accept a snapshot from that sender. */
  readonly expects: (
    origin: Omit<ArrivedSnapshot, 'message' | 'state'>,
    seeds: readonly Sha256Hex[],
  ) => boolean;
  readonly onArrived: (snapshot: ArrivedSnapshot) => void;
  readonly scheduler: Pick<Scheduler, 'monotonicMs' | 'after'>;
}

/**
 * Maximum concurrent transfers: in a cluster of seven, each other replica may have become leader.
 */
const TRANSFERS_MAX = 6;
/** A transfer that has stalled for this long is evicted when another sender starts. */
const MOVING_MS = 2_000;
/** Retention of an interrupted transfer, unless another sender starts. */
const KEEP_MS = 30_000;

interface Incoming {
  readonly snapshot: ArrivedSnapshot;
  readonly transferId: string;
  /** CRC-32 of the bytes received so far. */
  crc: number;
  bytes: number;
  usedMs: number;
  /** The newest stream of this transfer. Older streams are ended. */
  stream: object;
}

/** Snapshots that are arriving at this replica, one for each sender. */
export class SnapshotInbox {
  readonly #options: SnapshotInboxOptions;
  /** Transfers by the sender's incarnation. */
  readonly #incoming = new Map<string, Incoming>();

  constructor(options: SnapshotInboxOptions) {
    this.#options = options;
  }

  /**
   * Reads one sender's stream.
   *
   * @param caller the incarnation that the channel authenticated
   * @throws PublicError for a transfer that is refused; CodedError for a malformed field
   */
  async *receive(
    requests: AsyncIterable<SendSnapshotRequest>,
    caller: string,
  ): AsyncGenerator<{ readonly nextOffset: bigint }> {
    const stream = {};
    let hasBegun = false;
    try {
      for await (const request of requests) {
        const incoming: Incoming = hasBegun
          ? this.#take(request, caller, stream)
          : this.#begin(request, caller, stream);
        hasBegun = true;
        const isWhole = incoming.bytes === incoming.snapshot.state.byteLength;
        if (isWhole) {
          this.#incoming.delete(caller);
          this.#options.onArrived(incoming.snapshot);
        }
        yield { nextOffset: BigInt(incoming.bytes) };
        if (isWhole) return;
      }
    } finally {
      if (hasBegun) {
        this.#options.scheduler.after(KEEP_MS + 1, () => {
          this.#forget(KEEP_MS);
        });
      }
    }
  }

  /** Frees the transfers that have been idle for longer than `idleMs`. */
  #forget(idleMs: number): void {
    const nowMs = this.#options.scheduler.monotonicMs();
    for (const [sender, { usedMs }] of this.#incoming) {
      if (nowMs - usedMs > idleMs) this.#incoming.delete(sender);
    }
  }

  #begin(request: SendSnapshotRequest, caller: string, stream: object): Incoming {
    const { header } = request;
    const from = memberFromWire(header?.self);
    if (header === undefined || from.incarnation !== caller) {
      const message = "the stream's sender is not the attested peer";
      throw new PublicError('PERMISSION_DENIED', 'IDENTITY_MISMATCH', message);
    }
    const origin = {
      from,
      ...lifeFromWire(header),
    };
    const seeds = header.seedDigests.map((bytes) => sha256Hex(toHex(bytes)));
    if (!this.#options.expects(origin, seeds)) throw unexpected('sender or cluster');
    const transferId = toHex(header.transferId.subarray(0, 16));
    const sizeBytes = toNumber(header.sizeBytes);
    const usedMs = this.#options.scheduler.monotonicMs();
    const known = this.#incoming.get(caller);
    if (known?.transferId === transferId && known.snapshot.state.byteLength === sizeBytes) {
      known.stream = stream;
      known.usedMs = usedMs;
      return known;
    }
    if (sizeBytes > SNAPSHOT_BYTES_MAX) throw tooLarge(sizeBytes);
    this.#makeRoom(caller);
    const state = new Uint8Array(sizeBytes);
    const snapshot = { ...origin, message: header.message, state };
    const incoming = { snapshot, transferId, crc: 0, bytes: 0, usedMs, stream };
    this.#incoming.set(caller, incoming);
    return incoming;
  }

  /** Evicts this sender's previous transfer, and all stalled ones. */
  #makeRoom(caller: string): void {
    this.#incoming.delete(caller);
    this.#forget(MOVING_MS);
    if (this.#incoming.size < TRANSFERS_MAX) return;
    const message = 'too many snapshots are being transferred';
    throw new PublicError('RESOURCE_EXHAUSTED', 'TOO_MANY_SNAPSHOTS', message);
  }

  #take(request: SendSnapshotRequest, caller: string, stream: object): Incoming {
    const { chunk } = request;
    const incoming = this.#incoming.get(caller);
    // An evicted transfer stays evicted, even if its stream is still open (I10).
    if (incoming?.stream !== stream || toNumber(request.offset) !== incoming.bytes) {
      throw unexpected('offset');
    }
    const { state } = incoming.snapshot;
    const end = incoming.bytes + chunk.byteLength;
    // Every chunk but the last is full, so that a transfer can resume at any chunk.
    const isWhole = chunk.byteLength === CHUNK_BYTES || end === state.byteLength;
    if (!isWhole || chunk.byteLength > CHUNK_BYTES || end > state.byteLength) {
      throw unexpected('chunk length');
    }
    const crc = crc32(chunk, incoming.crc);
    if (crc !== request.crc32) throw unexpected('checksum');
    state.set(chunk, incoming.bytes);
    incoming.crc = crc;
    incoming.bytes = end;
    incoming.usedMs = this.#options.scheduler.monotonicMs();
    return incoming;
  }
}

function unexpected(part: string): PublicError {
  const message = 'a snapshot chunk does not match the transfer';
  return new PublicError('ABORTED', 'SNAPSHOT_UNEXPECTED', message, { part });
}

function tooLarge(found: number): PublicError {
  const fields = { expected: SNAPSHOT_BYTES_MAX, found };
  const message = 'the snapshot exceeds the size limit';
  return new PublicError('RESOURCE_EXHAUSTED', 'SNAPSHOT_TOO_LARGE', message, fields);
}
