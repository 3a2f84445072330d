/**
 * A Unix socket with the same access as the key file: the process's user, and optionally a group.
 * It is created in a private directory and renamed into place once its mode is set. A stale socket
 * from an earlier process is replaced.
 */
import { chmod, chown, lstat, mkdtemp, rename, rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { InitializerError } from '../../errors.ts';

/** Size of `sun_path` on Linux, without the terminating zero. */
const PATH_BYTES_MAX = 107;
/** To chown(2): leave the owner as it is. */
const SAME_USER = -1;
const CONNECTIONS_MAX = 1024;

/** Stops listening and removes the socket. */
export type CloseSocket = () => Promise<void>;

/**
 * @param group that may connect as well; undefined for none
 * @throws InitializerError INITIALIZER_SOCKET_FAILED
 */
export async function listenPrivately(
  path: string,
  group: number | undefined,
  onConnection: (socket: Socket) => void,
): Promise<CloseSocket> {
  const server = createServer(onConnection);
  server.maxConnections = CONNECTIONS_MAX;
  let staging: string | undefined;
  try {
    await requireFree(path);
    staging = await mkdtemp(join(dirname(path), '.s-'));
    const made = join(staging, 's');
    requireLength(made);
    await listen(server, made);
    if (group !== undefined) await chown(made, SAME_USER, group);
    await chmod(made, group === undefined ? 0o600 : 0o660);
    await rename(made, path);
  } catch (cause) {
    server.close();
    if (cause instanceof InitializerError) throw cause;
    throw failed({ path }, cause);
  } finally {
    if (staging !== undefined) await rm(staging, { recursive: true, force: true });
  }
  return async () => {
    server.close();
    await rm(path, { force: true });
  };
}

/** Nothing but a socket is ever replaced. */
async function requireFree(path: string): Promise<void> {
  requireLength(path);
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined || found.isSocket()) return;
  throw failed({ path, expected: 'a socket, or nothing', found: 'something else' });
}

function requireLength(path: string): void {
  const bytes = Buffer.byteLength(path);
  if (bytes <= PATH_BYTES_MAX) return;
  throw failed({ path, expected: `at most ${PATH_BYTES_MAX} bytes`, found: `${bytes} bytes` });
}

async function listen(server: Server, path: string): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen({ path }, () => {
      server.off('error', reject);
      resolve();
    });
  });
}

function failed(fields: Readonly<Record<string, string>>, cause?: unknown): InitializerError {
  return new InitializerError('INITIALIZER_SOCKET_FAILED', { fields, cause });
}
