/** Starts the proxy and the resolver on the ports that the firewall redirects to. */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { MESH_PORTS, type MeshSettings } from '@witan/manifest';
import { InitializerError } from '../errors.ts';
import type { LiveCredentials } from '../live-credentials.ts';
import { ownAddresses, type Family } from './addresses.ts';
import { dialApplication } from './dial.ts';
import { createTcpResolver, createUdpResolver } from './dns-server.ts';
import { lookUpAtHost } from './hints.ts';
import { Proxy } from './proxy.ts';
import { libc, originalDestination, type Endpoint } from './socket-options.ts';
import { createMetricsServer, createStatusServer } from './status-server.ts';
import type { Telemetry } from './telemetry.ts';

const BACKLOG = 4096;
const ADDRESSES = { 4: ['127.0.0.1', '0.0.0.0'], 6: ['::1', '::'] } as const;

/** A running data plane. */
export interface Sidecar {
  /** Waits until no connection is left. */
  readonly drain: () => Promise<void>;
  readonly close: () => void;
}

/** @throws InitializerError INITIALIZER_MESH_FAILED */
export async function startSidecar(
  settings: MeshSettings,
  credentials: LiveCredentials,
  stderr: (text: string) => void,
): Promise<Sidecar> {
  const network = { lookUp: lookUpAtHost, dialApplication, ownAddresses };
  const proxy = new Proxy({ settings, credentials, stderr, ...network });
  const listeners: { close(): unknown }[] = [];
  const close = (): void => {
    for (const listener of listeners) listener.close();
    proxy.close();
  };
  const listen = async (server: Server, port: number, host: string): Promise<void> => {
    listeners.push(server.listen({ port, host, ipv6Only: host === '::', backlog: BACKLOG }));
    await once(server, 'listening');
    server.on('error', ({ message }) => proxy.telemetry.log(`port ${port}: ${message}`));
  };
  const families: Family[] = [];
  try {
    libc();
    for (const family of [4, 6] as const) {
      const [loopback, any] = ADDRESSES[family];
      const outbound = redirected(family, proxy.telemetry, (socket, to) =>
        proxy.outbound.accept(socket, to),
      );
      const inbound = redirected(family, proxy.telemetry, (socket, to) =>
        proxy.inbound.accept(socket, to.port),
      );
      try {
        await listen(outbound, MESH_PORTS.outbound, loopback);
      } catch (error) {
        if (family === 6 && isIpv6Disabled(error)) continue;
        throw error;
      }
      await listen(inbound, MESH_PORTS.inbound, any);
      await listen(createTcpResolver(proxy.answer), MESH_PORTS.dns, loopback);
      const udp = createUdpResolver(proxy.answer, family).bind(MESH_PORTS.dns, loopback);
      listeners.push(udp);
      await once(udp, 'listening');
      udp.on('error', ({ message }) => proxy.telemetry.log(`DNS: ${message}`));
      families.push(family);
    }
    // Last, because `/ready` tells the kubelet to start the applications.
    for (const family of families) {
      const [, any] = ADDRESSES[family];
      if (settings.metrics) {
        await listen(createMetricsServer(proxy.telemetry), MESH_PORTS.metrics, any);
      }
      await listen(createStatusServer(proxy.probes), MESH_PORTS.status, any);
    }
  } catch (cause) {
    close();
    const message =
      'the proxy cannot start; it needs the Node version of the initializer image, ' +
      'and no other program may use its ports';
    throw new InitializerError('INITIALIZER_MESH_FAILED', message, { cause });
  }
  proxy.telemetry.log('the proxy is ready');
  return { drain: () => proxy.drain(), close };
}

/** A server for connections that the firewall has redirected. */
function redirected(
  family: Family,
  telemetry: Telemetry,
  accept: (socket: Socket, to: Endpoint) => Promise<void>,
): Server {
  return createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, (socket) => {
    const destination = originalDestination(socket, family);
    if (destination === undefined) return void socket.resetAndDestroy();
    accept(socket, destination).catch((error: unknown) => {
      telemetry.fault(error);
      socket.destroy();
    });
  });
}

function isIpv6Disabled(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT';
}
