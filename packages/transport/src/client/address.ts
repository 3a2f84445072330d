/** Parses and resolves `host:port` addresses. */
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { TransportError } from '../errors.ts';
import type { TcpAddress } from './tcp-address.ts';

/** Maximum number of IP addresses tried per host name. */
const ADDRESSES_MAX = 4;
const ADDRESS_CHARS_MAX = 300;

/**
 * @returns host without brackets, and port
 * @throws TransportError ADDRESS_MALFORMED
 */
export function parseAddress(address: string): { readonly host: string; readonly port: number } {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s:/[\]]+)):([0-9]{1,5})$/.exec(address);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  const fits = address.length <= ADDRESS_CHARS_MAX && port >= 1 && port <= 65_535;
  if (host === undefined || !fits) {
    throw new TransportError('ADDRESS_MALFORMED', {
      found: address.slice(0, ADDRESS_CHARS_MAX),
    });
  }
  return { host, port };
}

/**
 * Resolves an address to IP addresses. DNS is resolved here because grpc-js would dial several
 * addresses at once. The DNS answer does not have to be trusted.
 *
 * @throws TransportError ADDRESS_MALFORMED, ADDRESS_UNRESOLVED
 */
export async function resolveAddress(address: string): Promise<readonly TcpAddress[]> {
  const { host, port } = parseAddress(address);
  if (isIP(host) !== 0) return [{ host, port }];
  try {
    const found = await lookup(host, { all: true, verbatim: true });
    return found.slice(0, ADDRESSES_MAX).map((entry) => ({ host: entry.address, port }));
  } catch (cause) {
    throw new TransportError('ADDRESS_UNRESOLVED', 'host name cannot be resolved', { host }, cause);
  }
}
