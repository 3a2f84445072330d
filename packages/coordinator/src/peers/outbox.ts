/** The send queue of one stream: bounded in bytes, and drained as fast as the peer reads. */
import { setImmediate } from 'node:timers/promises';
import { byteLengthOf } from '@witan/core';

/** Maximum queued bytes for one peer. Further messages are dropped, and Raft resends them. */
const BYTES_MAX = 128 * 1024 * 1024;
/** Messages are joined up to this size; a single larger one goes alone. */
const BATCH_BYTES = 4 * 1024 * 1024;
/** Encoding copies a message three times, so large ones for all peers take one turn each. */
let largeTurns = Promise.resolve();

export class Outbox implements AsyncIterable<readonly Uint8Array[]> {
  readonly #waiting: Uint8Array[] = [];
  #bytes = 0;
  #wake: (() => void) | undefined;
  #closed = false;

  /** @returns false when the messages were dropped */
  push(messages: readonly Uint8Array[]): boolean {
    const bytes = byteLengthOf(messages);
    if (this.#closed || this.#bytes + bytes > BYTES_MAX) return false;
    this.#waiting.push(...messages);
    this.#bytes += bytes;
    this.#wake?.();
    return true;
  }

  close(): void {
    this.#closed = true;
    this.#wake?.();
  }

  /** Merges all queued messages into one batch, so that a slow peer gets fewer, larger ones. */
  async *[Symbol.asyncIterator](): AsyncGenerator<readonly Uint8Array[]> {
    while (!this.#closed) {
      for (const batch of this.#takeBatches()) {
        const isLarge = byteLengthOf(batch) > BATCH_BYTES;
        if (isLarge) await (largeTurns = largeTurns.then(() => setImmediate()));
        yield batch;
      }
      if (this.#closed || this.#waiting.length > 0) continue;
      await new Promise<void>((resolve) => (this.#wake = resolve));
      this.#wake = undefined;
    }
  }

  *#takeBatches(): Generator<readonly Uint8Array[]> {
    const all = this.#waiting.splice(0);
    this.#bytes = 0;
    let batch: Uint8Array[] = [];
    let bytes = 0;
    for (const message of all) {
      if (bytes > 0 && bytes + message.byteLength > BATCH_BYTES) {
        yield batch;
        [batch, bytes] = [[], 0];
      }
      batch.push(message);
      bytes += message.byteLength;
    }
    if (batch.length > 0) yield batch;
  }
}
