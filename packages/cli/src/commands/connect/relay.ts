/** Copies bytes between a local program and a pod. */
import type { Socket } from 'node:net';
import type { Dialer } from '@witan/client';

const BULK_BYTES = 8 * 1024;
/** A sender is paused when this much waits for its receiver. */
const BACKLOG_BYTES = 256 * 1024;

/** Never rejects. @param local is paused, and is not read before the pod has been accepted */
export async function relay(
  local: Socket,
  dialer: Dialer<Socket>,
  report: (error: unknown) => void,
): Promise<void> {
  const fail = (error: unknown): void => {
    report(error);
    abort(local);
  };
  local.on('error', () => undefined);
  const pod = await dialer.dial().catch(fail);
  if (!pod) return;
  if (local.destroyed) return void pod.destroy();
  pod.on('error', fail);
  local.on('error', () => pod.destroy());
  copy(local, pod);
  copy(pod, local);
}

/** Closes with a reset, which shows that the response is incomplete. Unix sockets have none. */
export function abort(local: Socket): void {
  if (local.destroyed || local.writableEnded || local.remotePort === undefined) local.destroy();
  else local.resetAndDestroy();
}

function copy(from: Socket, to: Socket): void {
  // A pod can end its side while its certificate is being checked.
  if (from.readableEnded) return void to.end();
  from.on('data', (chunk: Buffer) => {
    // Bulk data arrives one TLS record at a time. Send several with one system call.
    if (chunk.length >= BULK_BYTES && to.writableCorked === 0) {
      to.cork();
      setImmediate(() => to.uncork());
    }
    if (!to.write(chunk) && to.writableLength >= BACKLOG_BYTES) from.pause();
  });
  to.on('drain', () => from.resume());
  from.on('end', () => to.end()).resume();
}
