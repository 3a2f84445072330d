/**
 * The chunk format of snapshot transfers. Every chunk carries its offset and the running CRC-32 of
 * the state, which detect missing, duplicated or foreign chunks. The channel authenticates the
 * sender, and the seal authenticates the state's author (I1, I4).
 */
import { crc32 } from 'node:zlib';

/** Bytes of a chunk, except for the last one. */
export const CHUNK_BYTES: number = 64 * 1024;

/**
 * Maximum unacknowledged bytes in flight. Bounds the delay of heartbeats and other traffic on the
 * same connection. Equal to the HTTP/2 window of a replica's stream.
 */
export const WINDOW_BYTES: number = 16 * CHUNK_BYTES;

/** Largest state of a snapshot in bytes. */
export const SNAPSHOT_BYTES_MAX: number = 512 * 1024 * 1024;

/** Running checksums of a state by chunk, each computed once. */
export class ChunkChecksums {
  readonly #state: Uint8Array;
  /** At position n the CRC-32 of the first n chunks. */
  readonly #known: number[] = [0];

  constructor(state: Uint8Array) {
    this.#state = state;
  }

  /** CRC-32 of the state up to the end of the chunk that begins at `offset`. */
  behind(offset: number): number {
    const wanted = offset / CHUNK_BYTES + 1;
    for (let chunk = this.#known.length; chunk <= wanted; chunk += 1) {
      const at = (chunk - 1) * CHUNK_BYTES;
      const bytes = this.#state.subarray(at, at + CHUNK_BYTES);
      this.#known.push(crc32(bytes, this.#known[chunk - 1] ?? 0));
    }
    return this.#known[wanted] ?? 0;
  }
}
