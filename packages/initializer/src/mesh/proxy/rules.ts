/** Decides which connections the manifest allows, and explains how to allow the others. */
import { isIP } from 'node:net';
import type { Peer } from '@witan/keys';
import {
  isReservedMeshPort,
  type MeshDestination,
  type MeshEndpoint,
  type MeshIngress,
  type MeshSettings,
  type MeshView,
} from '@witan/manifest';
import { isRoutable, virtualNumber } from '../addresses.ts';
import { advise, egressAdvice, nameAdvice, podAdvice } from './advice.ts';
import type { EgressNames } from '../egress-names.ts';
import { EgressRules, type Egress } from '../egress/rules.ts';
import type { Endpoint } from './socket-options.ts';
import { OUTSIDE, type Denial } from './telemetry.ts';

/** A connection to another pod of the mesh. */
export interface MeshRoute {
  readonly kind: 'mesh';
  /** The destination as the application named it, such as `db.shop:5432`. */
  readonly target: string;
  /** The name or address to look up. The result is only a hint. */
  readonly lookup: string;
  /** Whether the node forwards the result to a pod of its choice. */
  readonly isClusterIp: boolean;
  /** The ports at which to open a tunnel. */
  readonly tunnelPorts: readonly number[];
  /** The workloads that may answer, each with its port. */
  readonly targets: readonly MeshEndpoint[];
  /** If set, the peer must be this member of its StatefulSet. */
  readonly ordinal: number | undefined;
  readonly needsReady: boolean;
}

/** What to do with a connection that an application opened. */
export type Route =
  | MeshRoute
  | ({ readonly kind: 'egress'; readonly target: string } & MeshEndpoint & Pick<Egress, 'lookups'>)
  | ({ readonly kind: 'denied' } & Denial);

const MOVE_THE_CALLER =
  'put the caller in the mesh, unless anyone may use this port, even the host';

/** The port to request from a peer, or undefined if the route does not lead to that peer. */
export function portAt(route: MeshRoute, peer: Peer): number | undefined {
  if (route.ordinal !== undefined && route.ordinal !== peer.ordinal) return undefined;
  return route.targets.find(({ name }) => name === peer.workload)?.port;
}

function isApplicationPort(port: number): boolean {
  return port >= 1 && port <= 65_535 && !isReservedMeshPort(port);
}

/** The rules of one version of the manifest. */
export class Rules {
  readonly workload: string;
  readonly #view: MeshView;
  readonly #egressNames: EgressNames;
  readonly #egress: EgressRules;
  readonly #destinations: ReadonlyMap<number, MeshDestination>;
  readonly #callers: ReadonlyMap<string, MeshView['callers'][number]>;
  readonly #applicationPeers: ReadonlySet<string>;

  constructor(
    view: MeshView,
    egressNames: EgressNames,
    hostAliases: MeshSettings['hostAliases'] = [],
  ) {
    this.workload = view.workload;
    this.#view = view;
    this.#egressNames = egressNames;
    this.#egress = new EgressRules(view, hostAliases);
    this.#destinations = new Map(view.destinations.map((one) => [one.address, one]));
    this.#callers = new Map(view.callers.map((one) => [one.workload, one]));
    this.#applicationPeers = new Set(view.applicationPeers);
  }

  route({ address, port }: Endpoint): Route {
    const number = virtualNumber(address);
    if (number === undefined) return this.#addressRoute(address, port);
    const destination = this.#destinations.get(number);
    if (destination !== undefined) return this.#serviceRoute(destination, port);
    const name = this.#egressNames.nameOf(number);
    if (name !== undefined) return this.egressRoute(name, port);
    const detail = 'the address belongs to no Service that this workload calls';
    return this.#denied(`${address}:${port}`, detail, ['witan.dev/calls: SERVICE:PORT']);
  }

  /** @param name a host name or an address */
  egressRoute(name: string, port: number): Route {
    const target = `${name}:${port}`;
    const found = isIP(name) ? this.#egress.toAddress(name, port) : this.#egress.toName(name, port);
    if (found !== undefined) {
      const { entry, lookups } = found;
      return { kind: 'egress', target: `${entry.name}:${port}`, name, port, lookups };
    }
    // The Service of a UDP name may be in the mesh or outside.
    const service = this.#egress.udpServiceOf(name);
    const calls = service === undefined ? [] : [`witan.dev/calls: ${service}:${port}`];
    return this.#denied(target, 'no egress entry', [...calls, ...egressAdvice(name, port)]);
  }

  /** The caller's virtual address number, or undefined if it may not connect to the port. */
  callerAddress(workload: string, port: number): number | undefined {
    const caller = this.#callers.get(workload);
    const isAllowed = this.#applicationPeers.has(workload) || caller?.ports.includes(port) === true;
    return isAllowed && isApplicationPort(port) ? caller?.address : undefined;
  }

  /** Whether a workload may connect to any of this pod's ports. */
  isCaller(workload: string): boolean {
    return this.#callers.has(workload);
  }

  /** How a port accepts callers from outside the mesh; undefined if it does not. */
  ingressMode(port: number): MeshIngress['mode'] | undefined {
    if (isReservedMeshPort(port)) return undefined;
    return this.#view.ingress.find((one) => one.port === port)?.mode;
  }

  /** Whether the program behind a `tls` port accepts HTTP/2. */
  hasHttp2(port: number): boolean {
    return this.#view.ingress.some((one) => one.port === port && one.http2);
  }

  /** Whether the key with this fingerprint may connect to a port for named clients. */
  isClient(port: number, fingerprint: string): boolean {
    return this.#view.ingress.some(
      (one) => one.port === port && one.clients?.includes(fingerprint),
    );
  }

  /** Explains why a workload may not connect to one of this pod's ports. */
  callerDenial(caller: string, port: number): Denial {
    const target = `${this.workload}:${port}`;
    const denial = { direction: 'inbound', reason: 'no_edge', caller, target } as const;
    if (isReservedMeshPort(port)) return { ...denial, detail: 'the port is reserved' };
    const [call] = this.#view.destinations.flatMap(({ service, ports }) =>
      ports
        .filter(({ targets }) => targets.some((to) => `${to.name}:${to.port}` === target))
        .map((one) => `witan.dev/calls: ${service}:${one.port}`),
    );
    const choices = call === undefined ? podAdvice(this.workload, port) : [call];
    return { ...denial, detail: 'no edge in the manifest', ...advise(caller, choices) };
  }

  /** Explains why a caller without a valid mesh certificate may not connect to a port. */
  outsideDenial(port: number, detail: string): Denial {
    const { workload } = this;
    const canOpen = !isReservedMeshPort(port) && this.ingressMode(port) === undefined;
    return {
      direction: 'inbound',
      reason: 'not_authenticated',
      caller: OUTSIDE,
      target: `${workload}:${port}`,
      detail: canOpen ? `${detail}; ${MOVE_THE_CALLER}` : detail,
      ...advise(workload, canOpen ? [`witan.dev/ingress: ${port}/open`] : []),
    };
  }

  /** Whether `callsPods` has the port, as opposed to the rule for the whole application. */
  callsPodsAt(port: number): boolean {
    return this.#view.callsPods.some((one) => one.port === port);
  }

  /** Explains a denied call to an address. One port cannot lead both to pods and to addresses. */
  addressDenial({ address, port }: Endpoint, detail: string): Route & Denial {
    const ofPods = isRoutable(address) ? this.#podAdvice('WORKLOAD', port) : [];
    const egress = this.callsPodsAt(port) ? [] : egressAdvice(address, port);
    return this.#denied(`${address}:${port}`, detail, [...ofPods, ...egress]);
  }

  /** Explains why a name does not resolve. */
  nameDenial(name: string): Denial {
    const { workload, clusterDomain } = this.#view;
    return {
      direction: 'outbound',
      reason: 'unknown_name',
      caller: workload,
      target: name,
      detail: 'the name is not in the manifest entry of this workload',
      ...advise(workload, nameAdvice(name, clusterDomain)),
    };
  }

  #serviceRoute(destination: MeshDestination, port: number): Route {
    const { service, ordinal, lookup, lookupGives, publishNotReady } = destination;
    const target = `${service}:${port}`;
    const entry = destination.ports.find((one) => one.port === port);
    // The name of a headless Service stands for pod addresses, at any port.
    const pods = destination.isHeadless ? destination.workloads : [];
    const targets = entry?.isAllowed
      ? entry.targets
      : this.#podTargets(port).filter(({ name }) => pods.includes(name));
    if (targets.length === 0) {
      const detail = entry ? 'no edge in the manifest' : 'the Service has no such port';
      const ofPods = pods.slice(0, 1).flatMap((workload) => this.#podAdvice(workload, port));
      return this.#denied(target, detail, entry ? [`witan.dev/calls: ${target}`] : ofPods);
    }
    const tunnelPorts =
      lookupGives === 'pods' ? [...new Set(targets.map((to) => to.port))] : [port];
    const needsReady = !publishNotReady && !destination.isMember && lookupGives === 'pods';
    return {
      kind: 'mesh',
      target,
      lookup: `${lookup}.`,
      isClusterIp: lookupGives === 'cluster-ip',
      tunnelPorts,
      targets,
      ordinal,
      needsReady,
    };
  }

  #addressRoute(address: string, port: number): Route {
    // The host assigns the addresses of pods, so it must not turn a listed call into egress.
    if (!this.callsPodsAt(port) && this.#egress.toAddress(address, port)) {
      return this.egressRoute(address, port);
    }
    const targets = this.#podTargets(port);
    const [first, second] = targets;
    if (first !== undefined && isRoutable(address)) {
      const peer = { targets, ordinal: undefined, needsReady: false, isClusterIp: false };
      const target = `${second === undefined ? first.name : '*'}:${port}`;
      return { kind: 'mesh', target, lookup: address, tunnelPorts: [port], ...peer };
    }
    const detail = 'the program connected to an address instead of a name';
    return this.addressDenial({ address, port }, detail);
  }

  #podAdvice(workload: string, port: number): readonly string[] {
    return this.#egress.hasAddressAt(port) ? [] : podAdvice(workload, port);
  }

  /** The workloads that may answer at a port of a pod address. */
  #podTargets(port: number): readonly MeshEndpoint[] {
    if (!isApplicationPort(port)) return [];
    const listed = this.#view.callsPods.filter((one) => one.port === port).map(({ name }) => name);
    return [...new Set([...listed, ...this.#applicationPeers])].map((name) => ({ name, port }));
  }

  #denied(target: string, detail: string, choices: readonly string[]): Route & Denial {
    const { workload } = this;
    const denial = { direction: 'outbound', reason: 'no_edge', caller: workload } as const;
    return { kind: 'denied', ...denial, target, detail, ...advise(workload, choices) };
  }
}
