/** The proxy and resolver of one pod, without their listening sockets. */
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MeshSettings } from '@witan/manifest';
import type { LiveCredentials, PodCredentials } from '../../shared/live-credentials.ts';
import type { DialApplication } from './dial.ts';
import { DNS_TYPE, type Answer, type Answerer, type Question } from '../dns-message.ts';
import { EgressNames } from '../egress-names.ts';
import type { LookUpRecords } from '../egress/records.ts';
import type { UdpRoute } from '../egress/udp-relay.ts';
import { Hints, type Lookup } from '../hints.ts';
import { Inbound } from './inbound.ts';
import { Outbound } from './outbound.ts';
import { Probes } from './probes.ts';
import { Relays, type RelayLimits } from './relays.ts';
import { Rules } from './rules.ts';
import { stateOf, type ProxyContext, type State } from './state.ts';
import { Telemetry } from './telemetry.ts';
import { SRV_PREFIX, Zone } from '../zone.ts';

/** The proxy's settings and its access to the network. */
export interface ProxyOptions {
  readonly settings: MeshSettings;
  readonly credentials: LiveCredentials;
  readonly stderr: (text: string) => void;
  /** Whether the log omits the names and addresses that programs chose. */
  readonly hidesTargets: boolean;
  readonly lookUp: Lookup;
  readonly lookUpRecords: LookUpRecords;
  readonly dialApplication: DialApplication;
  readonly ownAddresses: () => readonly string[];
  readonly limits?: RelayLimits;
}

const DRAIN_POLL_MS = 50;
const EXPIRY_POLL_MS = 10_000;
/** The time that closed tunnels get to send their last frames. */
const FLUSH_MS = 2000;

/** Follows the pod's credentials until it is closed. */
export class Proxy {
  readonly inbound: Inbound;
  readonly outbound: Outbound;
  readonly probes: Probes;
  readonly telemetry: Telemetry;
  readonly #options: ProxyOptions;
  readonly #egressNames = new EgressNames();
  readonly #hints: Hints;
  readonly #relays: Relays;
  readonly #unsubscribe: () => void;
  readonly #expiry: NodeJS.Timeout;
  #current: { readonly state: State; readonly zone: Zone };
  #isDraining = false;

  constructor(options: ProxyOptions) {
    const { credentials, settings, dialApplication: dial } = options;
    this.#options = options;
    this.#current = this.#derive(credentials.current);
    this.telemetry = new Telemetry(options.stderr, options.hidesTargets);
    this.#relays = new Relays(this.telemetry, options.limits);
    this.probes = new Probes(settings.probes, dial);
    const context: ProxyContext = {
      state: () => this.#current.state,
      refresh: () => credentials.renewNow(),
      relays: this.#relays,
      telemetry: this.telemetry,
    };
    const isReady = (): boolean => !this.#isDraining && this.probes.isReady;
    this.inbound = new Inbound(context, { dial, isReady });
    this.#hints = new Hints(options.lookUp);
    this.outbound = new Outbound(context, this.#hints);
    this.#expiry = setInterval(() => {
      if (!this.#current.state.isCurrent()) this.#relays.enforce();
    }, EXPIRY_POLL_MS).unref();
    this.#unsubscribe = credentials.onChange((next) => {
      this.#current = this.#derive(next);
      this.#relays.enforce();
      this.inbound.update();
      for (const tunnel of this.outbound.tunnels) tunnel.update();
    });
  }

  /** Answers a DNS question. */
  readonly answer: Answerer = (question) => {
    const { zone, state } = this.#current;
    const { name, type } = question;
    const isRecordQuery = type === DNS_TYPE.SRV || type === DNS_TYPE.TXT;
    const outside = isRecordQuery ? zone.outsideName(name) : undefined;
    if (outside !== undefined) return this.#askHost({ name: outside, type });
    const records = zone.answer(question);
    const isAddressQuery = type === DNS_TYPE.A || type === DNS_TYPE.AAAA;
    if (records === undefined && (isAddressQuery || type === DNS_TYPE.SRV)) {
      // Many clients try SRV records first, and go on to the address of the domain.
      const domain = name.replace(SRV_PREFIX, '');
      if (!zone.answer({ name: domain, type })) this.telemetry.deny(state.rules.nameDenial(domain));
    }
    return records;
  };

  /** Finds the receivers of a datagram that a program sent to a name. */
  readonly routeUdp: UdpRoute = async (address, port) => {
    const { zone, state } = this.#current;
    const lookups = zone.lookupsOf(address);
    const addresses = await this.#hints.firstOf(lookups);
    if (addresses.length === 0) {
      // Anybody can read the metrics, so the target is not a name that a program chose.
      const target = `UDP port ${port}`;
      const edge = { direction: 'outbound', caller: state.rules.workload, target } as const;
      const detail = `${lookups[0] ?? address} has no address`;
      this.telemetry.deny({ ...edge, reason: 'unreachable', detail });
    }
    return addresses;
  };

  /**
   * Sends new Service connections to other pods, and waits until no connection is left. The pod's
   * applications can still open connections meanwhile.
   */
  async drain(): Promise<void> {
    this.#isDraining = true;
    this.telemetry.log(`terminating; waiting for open connections: ${this.#relays.size}`);
    while (this.#relays.size > 0) await sleep(DRAIN_POLL_MS);
    for (const tunnel of this.outbound.tunnels) tunnel.close();
    for (const { session } of this.inbound.tunnels) session.close();
    const deadlineMs = performance.now() + FLUSH_MS;
    const hasTunnels = (): boolean =>
      [...this.inbound.tunnels, ...this.outbound.tunnels].length > 0;
    while (hasTunnels() && performance.now() < deadlineMs) await sleep(DRAIN_POLL_MS);
  }

  /** Resets all connections. */
  close(): void {
    this.#unsubscribe();
    clearInterval(this.#expiry);
    this.#relays.close();
    this.inbound.close();
    for (const tunnel of this.outbound.tunnels) tunnel.abort();
    this.telemetry.flush();
  }

  /** The host must not point an SRV record at a Service of the mesh, or at the pod itself. */
  async #askHost(question: Question): Promise<Answer> {
    const records = await this.#options.lookUpRecords(question);
    const { zone, state } = this.#current;
    return records?.filter((record) => {
      if (record.type !== 'SRV' || zone.outsideName(record.target) !== undefined) return true;
      this.telemetry.deny(state.rules.nameDenial(record.target));
      return false;
    });
  }

  #derive(credentials: PodCredentials): { readonly state: State; readonly zone: Zone } {
    const view = credentials.mesh;
    const { hostAliases, subdomain, searches } = this.#options.settings;
    const zone = new Zone(view, {
      hostname: hostname().toLowerCase(),
      ordinal: credentials.ordinal,
      subdomain,
      searches,
      hostAliases,
      ownAddresses: this.#options.ownAddresses,
      egressNames: this.#egressNames,
    });
    const rules = new Rules(view, this.#egressNames, hostAliases);
    return { state: stateOf(credentials, rules), zone };
  }
}
