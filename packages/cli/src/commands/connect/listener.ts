/** The local end of `witan connect`. Its traffic is plaintext, so it stays on this machine. */
import { once } from 'node:events';
import { lstat, unlink } from 'node:fs/promises';
import { connect, isIPv4, type AddressInfo, type ListenOptions, type Server } from 'node:net';
import { CliError, wrongOption } from '../../errors.ts';

/** The limit of macOS. Some versions of Node silently truncate a longer path. */
const PATH_BYTES_MAX = 103;

/** @throws CliError CLI_USAGE */
export function parseListen(text: string): ListenOptions {
  const path = /^unix:(.+)$/.exec(text)?.[1];
  if (path !== undefined && Buffer.byteLength(path) <= PATH_BYTES_MAX) return { path };
  const [, name = 'localhost', digits] = /^(?:(.+):)?(\d{1,5})$/.exec(text) ?? [];
  const host = name === 'localhost' ? '127.0.0.1' : name.replace(/^\[::1\]$/, '::1');
  const isLoopback = host === '::1' || (isIPv4(host) && host.startsWith('127.'));
  if (isLoopback && Number(digits) <= 65_535) return { host, port: Number(digits) };
  const expected = `PORT, a loopback HOST:PORT, or unix:PATH of at most ${PATH_BYTES_MAX} bytes`;
  throw wrongOption({ option: '--listen', expected, found: text });
}

/** A command that is killed leaves its socket file behind. */
async function isStale(path: string): Promise<boolean> {
  try {
    if (!(await lstat(path)).isSocket()) return false;
    const socket = connect({ path });
    await once(socket, 'connect');
    socket.destroy();
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
  }
}

/** @returns the address in the form of `--listen` @throws CliError CLI_PORT_TAKEN */
export async function listen(server: Server, where: ListenOptions): Promise<string> {
  try {
    if (where.path !== undefined && (await isStale(where.path))) await unlink(where.path);
    // A socket file is created synchronously, and is private from the start.
    const mask = where.path === undefined ? undefined : process.umask(0o177);
    try {
      server.listen(where);
    } finally {
      if (mask !== undefined) process.umask(mask);
    }
    await once(server, 'listening');
  } catch (cause) {
    const address = where.path ?? `${where.host}:${where.port}`;
    const fields = { address, nextStep: 'pass another --listen, or stop the program that uses it' };
    throw new CliError('CLI_PORT_TAKEN', 'cannot listen on this address', { fields, cause });
  }
  if (where.path !== undefined) return `unix:${where.path}`;
  const { address, port } = server.address() as AddressInfo;
  return `${isIPv4(address) ? address : `[${address}]`}:${port}`;
}
