/** Opens plain TCP connections, to the pod's applications and to servers outside the mesh. */
import { connect, type Socket } from 'node:net';
import { familyOf, ownAddresses, virtualAddress } from '../addresses.ts';

/** Connects to a port of the pod as the caller with a virtual address. Undefined on failure. */
export type DialApplication = (caller: number, port: number) => Promise<Socket | undefined>;

const TIMEOUT_MS = 5000;

/** Tries the addresses in order. Resolves with undefined if none accepts the connection. */
export async function dial(
  addresses: readonly string[],
  port: number,
): Promise<Socket | undefined> {
  for (const host of addresses) {
    const socket = connect({ host, port, allowHalfOpen: true, noDelay: true });
    const isConnected = await new Promise<boolean>((resolve) => {
      const timer = setTimeout(() => socket.destroy(new Error('timeout')), TIMEOUT_MS);
      const settle = (): void => {
        clearTimeout(timer);
        socket.off('error', settle);
        resolve(!socket.destroyed);
      };
      socket.on('error', settle).once('connect', settle);
    });
    if (isConnected) return socket.on('error', () => undefined);
  }
  return undefined;
}

/**
 * The firewall turns a connection to the caller's virtual address into one from that address to
 * the pod's own. Ports that are bound to loopback therefore stay private.
 */
export function dialApplication(caller: number, port: number): Promise<Socket | undefined> {
  return dial(
    ownAddresses().map((own) => virtualAddress(caller, familyOf(own))),
    port,
  );
}
