/** Handles the connections that the pod's applications open. */
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Peer } from '@witan/keys';
import { SocketChannel, StreamChannel } from './channel.ts';
import { dial } from './dial.ts';
import type { Hints } from '../hints.ts';
import { portAt, type MeshRoute, type Route } from './rules.ts';
import type { Endpoint } from './socket-options.ts';
import type { ProxyContext } from './state.ts';
import { endpointOf, type Denial, type Edge } from './telemetry.ts';
import { ClientTunnel, TunnelPool, type Failure } from './tunnel-client.ts';

/** How long a connection is held while pods renew their certificates. */
const HOLD_MS = 10_000;
const RETRY_MS = 250;
/** An address without a working tunnel is tried last for this long. */
const PENALTY_MS = 5000;
const PENALTIES_MAX = 4096;
const EGRESS_ATTEMPTS_MAX = 3;

interface Opened {
  readonly channel: StreamChannel;
  readonly peer: Peer;
  readonly port: number;
}

/** The outbound side of the proxy. */
export class Outbound {
  readonly tunnels: TunnelPool;
  readonly #context: ProxyContext;
  readonly #hints: Hints;
  /** The end of each address's penalty. */
  readonly #penalties = new Map<string, number>();

  constructor(context: ProxyContext, hints: Hints) {
    this.#context = context;
    this.#hints = hints;
    this.tunnels = new TunnelPool(context);
  }

  /** @param destination what the application connected to */
  async accept(socket: Socket, destination: Endpoint): Promise<void> {
    const { state, relays, telemetry } = this.#context;
    const application = new SocketChannel(socket);
    const { rules } = state();
    const route = rules.route(destination);
    if (route.kind === 'denied') {
      telemetry.deny(route);
      return application.abort();
    }
    const edge: Edge = { direction: 'outbound', caller: rules.workload, target: route.target };
    if (!relays.admit(application, edge)) return;
    // A call to a name is needed even if its server is down. An address must answer to be known.
    const isToPod = route.kind === 'mesh' && route.lookup === destination.address;
    const kind = route.kind === 'mesh' ? 'service' : 'egress';
    if (!isToPod) telemetry.report({ kind, ...endpointOf(route.target) });
    if (route.kind === 'egress') return await this.#leaveMesh(application, route, edge);
    const opened = await this.#open(route, socket);
    if (!('channel' in opened)) {
      const { reason, detail, isStranger = reason === 'wrong_peer' } = opened;
      const annotation = { text: `witan.dev/calls: ${route.target}`, workload: rules.workload };
      // Under the rule for a whole application, every address is tried as a pod's.
      const lacksRule =
        reason === 'no_edge' || (isStranger && !rules.callsPodsAt(destination.port));
      if (isToPod && lacksRule) telemetry.deny(rules.addressDenial(destination, detail));
      else telemetry.deny({ ...edge, reason, detail, ...(reason === 'no_edge' && { annotation }) });
      return application.abort();
    }
    const { channel, peer, port } = opened;
    if (isToPod) telemetry.report({ kind: 'pod', name: peer.workload, port });
    const check = (): Denial | undefined => {
      const now = state().rules.route(destination);
      if (now.kind === 'mesh' && portAt(now, peer) === port) return undefined;
      if (now.kind === 'denied') return { ...now, target: edge.target };
      return { ...edge, reason: 'wrong_peer', detail: `${nameOf(peer)} no longer serves it` };
    };
    relays.start({ application, peer: channel, edge, check });
  }

  async #leaveMesh(
    application: SocketChannel,
    { name, port, lookups }: Route & { kind: 'egress' },
    edge: Edge,
  ): Promise<void> {
    const { state, relays, telemetry } = this.#context;
    const addresses = await this.#hints.firstOf(lookups);
    const socket = await dial(addresses.slice(0, EGRESS_ATTEMPTS_MAX), port);
    if (socket === undefined) {
      const detail = addresses.length === 0 ? 'the name has no address' : 'no server accepted it';
      telemetry.deny({ ...edge, reason: 'unreachable', detail });
      return application.abort();
    }
    const check = (): Denial | undefined => {
      const now = state().rules.egressRoute(name, port);
      return now.kind === 'denied' ? now : undefined;
    };
    relays.start({ application, peer: new SocketChannel(socket), edge, check });
  }

  /** Tries each pod, then each again after a new lookup, and longer only while pods renew. */
  async #open(route: MeshRoute, application: Socket): Promise<Opened | Failure> {
    const deadlineMs = performance.now() + HOLD_MS;
    let failure: Failure = { reason: 'unreachable', detail: `${route.lookup} has no address` };
    for (let round = 0; ; round += 1) {
      let isTransient = false;
      const addresses = this.#healthyFirst(await this.#hints.addresses(route.lookup, round > 0));
      for (const address of addresses) {
        for (const port of route.tunnelPorts) {
          const result = await this.#openAt({ address, port }, route);
          if ('channel' in result) return result;
          failure = result;
          isTransient ||= result.isTransient === true;
          if (application.destroyed || performance.now() > deadlineMs) return failure;
        }
      }
      if (round > 0 && !isTransient) return failure;
      await sleep(RETRY_MS);
    }
  }

  async #openAt(endpoint: Endpoint, route: MeshRoute): Promise<Opened | Failure> {
    const tunnel = await this.tunnels.get(endpoint, route.isClusterIp);
    if (!(tunnel instanceof ClientTunnel)) {
      this.#penalize(endpoint.address);
      return tunnel;
    }
    const { peer } = tunnel;
    const port = portAt(route, peer);
    if (port === undefined) {
      const { ordinal } = route;
      const expected = route.targets.map(({ name }) => nameOf({ workload: name, ordinal }));
      const found = `at ${endpoint.address}, found ${nameOf(peer)}`;
      return { reason: 'wrong_peer', detail: `expected ${expected.join(' or ')} ${found}` };
    }
    const result = await tunnel.open(port, route.needsReady);
    if (result instanceof StreamChannel) return { channel: result, peer, port };
    this.#penalize(endpoint.address);
    return result;
  }

  #penalize(address: string): void {
    if (this.#penalties.size >= PENALTIES_MAX) this.#penalties.clear();
    this.#penalties.set(address, performance.now() + PENALTY_MS);
  }

  #healthyFirst(addresses: readonly string[]): readonly string[] {
    const now = performance.now();
    const rank = (address: string): number => Number((this.#penalties.get(address) ?? 0) > now);
    return addresses.toSorted((one, other) => rank(one) - rank(other));
  }
}

function nameOf({ workload, ordinal }: Peer): string {
  return ordinal === undefined ? workload : `${workload} (ordinal ${ordinal})`;
}
