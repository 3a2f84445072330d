/**
 * Lets one container of a pod at a time write the pod's files. The lock is an abstract Unix socket:
 * containers share the network namespace, and the kernel releases it when its process dies. A lock
 * with a timeout would not do, because the host can pause the holder.
 */
import { once } from 'node:events';
import { mkdir, stat } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { InitializerError } from '../../errors.ts';

const POLL_INTERVAL_MS = 20;

/** @throws InitializerError INITIALIZER_OUTPUT_FAILED; errors of `write` */
export async function withOutputLock<Value>(
  directory: string,
  write: () => Promise<Value>,
): Promise<Value> {
  // Pods run on Linux. Elsewhere this is a simulation with one process for each directory.
  if (process.platform !== 'linux') return await write();
  const server = await acquire(directory).catch((cause: unknown) => {
    const message = 'the output directory cannot be locked; check that it is writable';
    const options = { fields: { directory }, cause };
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
  });
  try {
    return await write();
  } finally {
    server.close();
  }
}

async function acquire(directory: string): Promise<Server> {
  await mkdir(directory, { recursive: true });
  // Containers may mount the directory at different paths.
  const { dev, ino } = await stat(directory, { bigint: true });
  for (;;) {
    const server = createServer((socket) => socket.destroy());
    try {
      await once(server.listen(`\0witan-output-${dev}-${ino}`), 'listening');
      return server;
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'EADDRINUSE')) throw error;
    }
    await sleep(POLL_INTERVAL_MS);
  }
}
