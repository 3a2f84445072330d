/** The proxy and resolver of one pod, without their listening sockets. */
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MeshSettings } from '@witan/manifest';
import type { LiveCredentials, PodCredentials } from '../live-credentials.ts';
import type { DialApplication } from './dial.ts';
import { DNS_TYPE, type Answerer } from './dns-message.ts';
import { EgressNames } from './egress-names.ts';
import type { Lookup } from './hints.ts';
import { Inbound } from './inbound.ts';
import { Outbound } from './outbound.ts';
import { Probes } from './probes.ts';
import { Relays, type RelayLimits } from './relays.ts';
import { Rules } from './rules.ts';
import { stateOf, type ProxyContext, type State } from './state.ts';
import { Telemetry } from './telemetry.ts';
import { Zone } from './zone.ts';

/** The proxy's settings and its access to the network. */
export interface ProxyOptions {
  readonly settings: MeshSettings;
  readonly credentials: LiveCredentials;
  readonly stderr: (text: string) => void;
  readonly lookUp: Lookup;
  readonly dialApplication: DialApplication;
  readonly ownAddresses: () => readonly string[];
  readonly limits?: RelayLimits;
}

const DRAIN_POLL_MS = 50;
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
  readonly #relays: Relays;
  readonly #unsubscribe: () => void;
  #current: { readonly state: State; readonly zone: Zone };
  #isDraining = false;

  constructor(options: ProxyOptions) {
    const { credentials, settings, dialApplication: dial } = options;
    this.#options = options;
    this.#current = this.#derive(credentials.current);
    this.telemetry = new Telemetry(options.stderr);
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
    this.outbound = new Outbound(context, options.lookUp);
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
    const records = zone.answer(question);
    const isAddressQuery = question.type === DNS_TYPE.A || question.type === DNS_TYPE.AAAA;
    if (records === undefined && isAddressQuery) {
      this.telemetry.deny(state.rules.nameDenial(question.name));
    }
    return records;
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
    this.#relays.close();
    this.inbound.close();
    for (const tunnel of this.outbound.tunnels) tunnel.abort();
    this.telemetry.flush();
  }

  #derive(credentials: PodCredentials): { readonly state: State; readonly zone: Zone } {
    const view = credentials.mesh;
    const zone = new Zone(view, {
      hostname: hostname().toLowerCase(),
      ordinal: credentials.ordinal,
      hostAliases: this.#options.settings.hostAliases,
      ownAddresses: this.#options.ownAddresses,
      egressNames: this.#egressNames,
    });
    return { state: stateOf(credentials, new Rules(view, this.#egressNames)), zone };
  }
}
