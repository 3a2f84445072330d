/** The one limit on what a sidecar buffers, on all listeners and in both directions (I10). */
import type { Duplex } from 'node:stream';
import { MemoryBudget, type Account } from '@witan/transport';

/** Shared by the mesh proxy and the renewer, which run in one process. */
export const BUFFERS: MemoryBudget = new MemoryBudget(128 * 1024 * 1024);

/** The objects that describe a chunk. A peer may send its bytes one at a time. */
const CHUNK_OVERHEAD_BYTES = 512;

/** An account that ends with a socket. Eviction destroys the socket. */
export function accountOf(socket: Duplex, caller: string): Account {
  const account = BUFFERS.open({ caller: [caller], evict: () => socket.destroy() });
  if (socket.destroyed) account.close();
  socket.once('close', () => account.close());
  return account;
}

/** The memory that a chunk keeps alive. It can be a small view of a large buffer. */
export function costOf(chunk: Uint8Array): number {
  return chunk.buffer.byteLength + CHUNK_OVERHEAD_BYTES;
}

/** Writes a chunk, and counts it for as long as it waits. Returns what `write` returns. */
export function writeCounted(sink: Duplex, chunk: Uint8Array, account: Account): boolean {
  const isView = sink.writableLength > 0 && chunk.length * 2 < chunk.buffer.byteLength;
  const kept = isView ? new Uint8Array(chunk) : chunk;
  let cost = 0;
  const hasRoom = sink.write(kept, () => account.add(-cost));
  if (sink.writableLength > 0) {
    cost = costOf(kept);
    account.add(cost);
  }
  return hasRoom;
}

/** Counts what arrives on a socket that nobody reads until `wait` settles. */
export async function countUnread(socket: Duplex, wait: Promise<void>): Promise<void> {
  const account = accountOf(socket, 'unverified peers');
  const push = socket.push.bind(socket);
  socket.push = (chunk: Buffer | null): boolean => {
    if (chunk !== null) account.add(costOf(chunk));
    return push(chunk);
  };
  try {
    await wait;
  } finally {
    socket.push = push;
    account.close();
  }
}
