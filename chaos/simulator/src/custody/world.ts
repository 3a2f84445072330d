/** Whole Coordinators in one thread, and the host that launches, connects and kills them. */
import { basename } from 'node:path';
import { rememberingSignatures } from '@witan/attestation';
import { parseConfig } from '@witan/coordinator';
import { decodeOwner, startNode, type CoordinatorNode } from '@witan/coordinator/testing';
import { describeError } from '@witan/core';
import { incarnationIdOf, nodeCrypto, nodeRandom } from '@witan/keys';
import { Metrics } from '@witan/telemetry';
import { SimRandom } from '../random.ts';
import { buildOf, type Build, type BuildName, type Setup } from './builds.ts';
import { copyOf, journalOn, volumeOn, type Disk } from './disks.ts';
import { Holders } from './holders.ts';
import { me, Network } from './network.ts';
import { Keeper, Provider } from './services.ts';
import { useStandIns } from './stand-ins.ts';
import { currentActor, runAs, Time, type Actor } from './time.ts';

/** Something that has to work did not. */
export class Stuck extends Error {}

/** One process of a Coordinator. */
export class Guest implements Actor {
  readonly name: string;
  readonly slot: string;
  readonly build: Build;
  readonly disk: Disk;
  /** Where the host leads its connections, by slot. */
  readonly routes: Map<string, Guest> = new Map();
  isAlive = true;
  node: CoordinatorNode | undefined;

  constructor(name: string, slot: string, build: Build, disk: Disk) {
    this.name = name;
    this.slot = slot;
    this.build = build;
    this.disk = disk;
  }

  /** Where the host lets clients reach it. */
  get endpoint(): string {
    return `${this.name}.invalid:7070`;
  }

  /** Whether it votes in a cluster that has a leader and answers clients. */
  get isServing(): boolean {
    const view = this.isAlive ? this.node?.view() : undefined;
    const isLed = view?.cluster?.leader !== undefined && !view.cluster.isHeld;
    return isLed && (view.phase === 'serving' || view.phase === 'founded');
  }
}

/** A journal as it was last written. The host keeps a copy of each. */
export interface Written {
  readonly slot: string;
  readonly cluster: string;
  readonly epoch: number;
  readonly disk: Disk;
}

const SYNC_MS = 2;
const SEED_BYTES = 32;

// All processes check the same few certificates, which took a sixth of the time.
Object.assign(nodeCrypto, rememberingSignatures({ ...nodeCrypto }, 4_096));

export class World {
  readonly setup: Setup;
  readonly time: Time = new Time();
  readonly holders: Holders = new Holders();
  readonly provider: Provider = new Provider(this.time);
  readonly keeper: Keeper = new Keeper(this.time);
  readonly guests: Guest[] = [];
  readonly written: Map<string, Written> = new Map();
  /** Errors with which processes have ended, other than those that the product intends. */
  readonly crashes: string[] = [];
  readonly #network: Network;
  readonly #trace: (line: string) => void;
  readonly #random: SimRandom;

  /** Takes over the thread: an earlier world must not be used again. */
  constructor(seed: number, setup: Setup, trace: (line: string) => void) {
    this.setup = setup;
    this.#trace = trace;
    this.#random = new SimRandom(seed, 1);
    const latencies = new SimRandom(seed, 2);
    this.#network = new Network({
      time: this.time,
      route: (from, address) => {
        const [name = ''] = address.split('.');
        if (from instanceof Guest) return from.routes.get(name);
        return this.guests.find((guest) => guest.name === name);
      },
      latencyMs: () => (latencies.chance(0.1) ? latencies.between(5, 40) : 1),
      onBytes: (from, to, bytes) => {
        if (!(to instanceof Guest)) return;
        this.holders.sent(from instanceof Guest ? from : from.name, to, bytes);
      },
    });
    this.time.install();
    this.#standIn();
    this.#watchDraws();
  }

  say(who: string, what: string): void {
    this.#trace(`${Math.round(this.time.nowMs)} ${who}: ${what}`);
  }

  /** Starts a process on a copy of these disks. It reaches nobody until it is connected. */
  async launch(slot: string, given: BuildName | Build, ...disks: readonly Disk[]): Promise<Guest> {
    const build = typeof given === 'string' ? buildOf(given, this.setup) : given;
    const name = `p${this.guests.length + 1}`;
    const guest = new Guest(name, slot, build, copyOf(...disks));
    this.guests.push(guest);
    this.say(
      'host',
      `launches ${name} as ${slot}, build ${build.name}, ${guest.disk.size} journals`,
    );
    const peers = build.slots.flatMap((one) => ['--peer', `${one}=${one}.invalid:7070`]);
    const paths = ['--data', `/${name}`, '--initdata', '/initdata'];
    const config = parseConfig(
      ['--slot', slot, '--listen', `${name}:7070`, ...peers, ...paths],
      {},
    );
    if (config === undefined) throw new Error('no configuration');
    const log = (event: string, fields?: object): void => {
      this.say(name, `${event} ${JSON.stringify(fields ?? {})}`);
    };
    guest.node = await runAs(guest, () =>
      startNode({
        config,
        evidenceProvider: guest.build.evidence,
        profile: 'development',
        log: { info: log, warn: log },
        counters: new Metrics(),
        onEnd: (end) => {
          const error = end.kind === 'fatal' ? describeError(end.error) : undefined;
          const isIntended = error === undefined || error.includes('COORDINATOR_SUPERSEDED');
          if (!isIntended) this.crashes.push(`${name} ends: ${error}`);
          this.kill(guest);
        },
      }),
    );
    return guest;
  }

  /** Lets these processes reach each other, in place of whatever they reached at those slots. */
  connect(...guests: readonly Guest[]): void {
    this.say('host', `connects ${namesOf(guests)}`);
    for (const from of guests) {
      for (const to of guests) if (from.slot !== to.slot) from.routes.set(to.slot, to);
    }
    this.#network.sweep();
  }

  /** Cuts a process off from all other processes. */
  isolate(guest: Guest): void {
    this.say('host', `isolates ${guest.name}`);
    guest.routes.clear();
    for (const { routes } of this.guests) {
      if (routes.get(guest.slot) === guest) routes.delete(guest.slot);
    }
    this.#network.sweep();
  }

  kill(...guests: readonly Guest[]): void {
    const alive = guests.filter(({ isAlive }) => isAlive);
    if (alive.length > 0) this.say('host', `ends ${namesOf(alive)}`);
    for (const guest of alive) guest.isAlive = false;
    this.#network.sweep();
  }

  #standIn(): void {
    useStandIns({
      onSecret: (bytes: Uint8Array) => {
        const actor = currentActor();
        if (actor instanceof Guest) this.holders.read(actor, bytes);
      },
      connectAttested: this.#network.connect.bind(this.#network),
      createAttestedServer: this.#network.createServer.bind(this.#network),
      openDeviceVolume: () => Promise.resolve(volumeOn(myself().disk)),
      roomAt: () => Promise.resolve(undefined),
      journalExists: (path: string) => Promise.resolve(myself().disk.has(basename(path))),
      openJournal: ({ directory }: { readonly directory: string }) => {
        const guest = myself();
        const onWrite = (owner: Uint8Array): Promise<void> => this.#wrote(guest, directory, owner);
        return Promise.resolve(journalOn(guest.disk, directory, onWrite));
      },
      etcdKeeper: () => Promise.resolve(this.keeper),
      vaultTransit: () => this.provider.clientOf(myself().build.name),
      readUnmeasured: () => Promise.resolve(myself().build.initdata),
      createIncarnationIdentity: () => {
        const spkiDer = this.#random.bytes(91);
        return { spkiDer, id: incarnationIdOf(spkiDer), tlsKeyPem: '', tlsCertificatePem: '' };
      },
    });
  }

  #wrote(guest: Guest, directory: string, ownerBytes: Uint8Array): Promise<void> {
    const owner = decodeOwner(ownerBytes);
    if (owner === undefined) throw new Error('a journal has no owner');
    const { clusterId: cluster, epoch } = owner;
    this.holders.wrote(guest, cluster);
    const disk = new Map([...guest.disk].filter(([name]) => name === basename(directory)));
    this.written.set(directory, { slot: guest.slot, cluster, epoch, disk });
    return this.time.sleep(SYNC_MS);
  }

  /** Makes the product's randomness repeatable, and shows the checker each seed that is drawn. */
  #watchDraws(): void {
    const { holders } = this;
    nodeRandom.bytes = (byteLength) => {
      const bytes = this.#random.bytes(byteLength);
      const drawer = byteLength === SEED_BYTES ? (new Error('draw').stack ?? '') : '';
      if (drawer.includes('/discovery/bootstrap.ts')) holders.founded(bytes);
      if (drawer.includes('/seeds/seed-rotation.ts')) holders.drawn(myself(), bytes);
      return bytes;
    };
  }
}

function myself(): Guest {
  const actor = me();
  if (actor instanceof Guest) return actor;
  throw new Error(`${actor.name} is no process`);
}

/** For traces. */
export function namesOf(guests: readonly Guest[]): string {
  return guests.map(({ name }) => name).join(', ');
}
