/**
 * Node allocates a buffer for every read, outside the JavaScript heap. Relaying allocates little
 * else, so V8 would free these buffers in full collections, which cost more than the encryption.
 * A minor collection frees them too, and takes about a millisecond.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const INTERVAL_BYTES = 2 * 1024 * 1024;

let collect: ((options: { type: 'minor' }) => void) | undefined;
let bytesSinceCollection = 0;

/** Counts relayed bytes, and frees their buffers at intervals. */
export function countBuffer(bytes: number): void {
  bytesSinceCollection += bytes;
  if (bytesSinceCollection < INTERVAL_BYTES) return;
  bytesSinceCollection = 0;
  if (collect === undefined) {
    // Buffers that wait for another thread to free them still count towards a full collection.
    setFlagsFromString('--expose-gc --no-concurrent-array-buffer-sweeping --no-parallel-scavenge');
    collect = runInNewContext('gc') as NonNullable<typeof collect>;
  }
  collect({ type: 'minor' });
}
