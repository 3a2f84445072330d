/** Starts the proxy and the resolver on the ports that the firewall redirects to. */
import type { Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { MESH_PORTS, UDP_RELAY_PORT, type MeshSettings } from '@witan/manifest';
import { InitializerError } from '../errors.ts';
import type { LiveCredentials } from '../shared/live-credentials.ts';
import type { Pod } from '../shared/pod.ts';
import { ownAddresses, type Family } from './addresses.ts';
import { dialApplication } from './proxy/dial.ts';
import { createTcpResolver, createUdpResolver } from './dns-server.ts';
import { recordsAtHost } from './egress/records.ts';
import { UdpRelay } from './egress/udp-relay.ts';
import { lookUpAtHost } from './hints.ts';
import { Proxy } from './proxy/proxy.ts';
import { startReporter } from './reports/pod-reporter.ts';
import { libc, originalDestination, type Endpoint } from './proxy/socket-options.ts';
import { createMetricsServer, createStatusServer } from './proxy/status-server.ts';
import type { Telemetry } from './proxy/telemetry.ts';

const BACKLOG = 4096;
const ADDRESSES = { 4: ['127.0.0.1', '0.0.0.0'], 6: ['::1', '::'] } as const;

/** A running data plane. */
export interface Sidecar {
  /** Waits until no connection is left. */
  readonly drain: () => Promise<void>;
  /** Resets all connections, and reports the last calls. */
  readonly close: () => Promise<void>;
}

/** @throws InitializerError INITIALIZER_MESH_FAILED */
export async function startSidecar(
  settings: MeshSettings,
  credentials: LiveCredentials,
  pod: Pod,
): Promise<Sidecar> {
  const reporter = startReporter(pod, credentials);
  const lookups = { lookUp: lookUpAtHost, lookUpRecords: recordsAtHost() };
  const network = { ...lookups, dialApplication, ownAddresses };
  // The host reads this log, even if it cannot read the applications'. Simulated pods hide nothing.
  const log = { stderr: pod.stderr, hidesTargets: pod.initdata.developmentRoots.length === 0 };
  const proxy = new Proxy({ settings, credentials, ...log, ...network });
  proxy.telemetry.report = reporter.record;
  const listeners: { close(): unknown }[] = [];
  const close = (): Promise<void> => {
    for (const listener of listeners) listener.close();
    proxy.close();
    return reporter.close();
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
      await listenUdp(family, settings, proxy, listeners);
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
    await close();
    const message =
      'the proxy cannot start; it needs the Node version of the initializer image, ' +
      'and no other program may use its ports';
    throw new InitializerError('INITIALIZER_MESH_FAILED', message, { cause });
  }
  proxy.telemetry.log('the proxy is ready');
  return { drain: () => proxy.drain(), close };
}

/** Starts the resolver, and a relay for each port that the pod may send UDP to. */
async function listenUdp(
  family: Family,
  { udpOut }: MeshSettings,
  proxy: Proxy,
  listeners: { close(): unknown }[],
): Promise<void> {
  const [loopback, any] = ADDRESSES[family];
  const bind = async (socket: UdpSocket, port: number, host: string): Promise<void> => {
    await once(socket.bind(port, host), 'listening');
    socket.on('error', ({ message }) => proxy.telemetry.log(`UDP port ${port}: ${message}`));
  };
  const resolver = createUdpResolver(proxy.answer, family);
  listeners.push(resolver);
  await bind(resolver, MESH_PORTS.dns, loopback);
  for (const [index, port] of udpOut.entries()) {
    const relay = new UdpRelay(family, port, proxy.routeUdp);
    listeners.push(relay);
    await bind(relay.socket, UDP_RELAY_PORT + index, any);
  }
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
