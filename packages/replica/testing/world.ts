/**
 * A cluster for unit tests: virtual time, a network that can be cut, and disks that are lists.
 * Faults happen only where a test asks for them. A seed makes a run repeatable.
 */
import {
  slotName,
  utf8,
  type ClusterId,
  type Crypto,
  type Epoch,
  type SlotName,
} from '@witan/core';
import type { ParseManifest } from '@witan/manifest';
import {
  isSameInstance,
  replayDurableLog,
  type Answer,
  type ConfirmRequest,
  type DurableState,
  type Keyring,
  type MessageOrigin,
  type PeerAppraisal,
  type PeerIdentity,
  type RecoveryPorts,
  type Replica,
  type ReplicaOptions,
  type SeedBundle,
  type SnapshotOutcome,
  type SnapshotParcel,
  type SnapshotTransfer,
} from '@witan/replica';
import { STATE_VERSION } from '@witan/state-machine';
import { RecordingDisk, VirtualScheduler, seededRandom } from '@witan/testkit';
import {
  createReplica,
  identityOf,
  originOf,
  parseAnyValues,
  peerCalls,
  testCrypto,
  type CallHooks,
} from './in-memory.ts';

export interface Node {
  readonly slot: SlotName;
  readonly self: PeerIdentity;
  readonly replica: Replica;
  readonly disk: RecordingDisk;
  alive: boolean;
  paused: boolean;
  /** Calls others, but the slot's name leads to somebody else. */
  hidden: boolean;
}

/** What a journal gives back. A disk that cannot be read throws. */
export type PreviousJournal = Pick<RecordingDisk, 'kept'> | { readonly unreadable: Error };

async function readFormerLog(disk: PreviousJournal | undefined): Promise<DurableState | undefined> {
  if (disk === undefined) return undefined;
  if ('unreadable' in disk) throw disk.unreadable;
  const { snapshot, records } = disk.kept;
  return replayDurableLog(snapshot, records, (...parts) => testCrypto.hash('sha256', ...parts));
}

/** What a test may put around the replicas. */
export interface Surroundings extends Pick<CallHooks, 'losesSeeds' | 'onHoldStop'> {
  /** False as in a Coordinator; by default, members can be replaced without a manifest. */
  readonly admitsBeforeManifest?: boolean;
  readonly crypto?: Crypto;
  readonly parseManifest?: ParseManifest;
  /** See `ReplicaOptions`. */
  readonly historyPublicKey?: ReplicaOptions['historyPublicKey'];
  /** Where there is a floor keeper. */
  readonly claimEpoch?: NonNullable<ReplicaOptions['claimEpoch']>;
  /** Without it, all processes are twins that every manifest accepts. */
  readonly appraisalOf?: (self: PeerIdentity) => PeerAppraisal;
  readonly recoveryOf?: (slot: SlotName) => RecoveryPorts;
  /** Seals what an incarnation writes; without it bytes are only marked. */
  readonly openKeyring?: (
    self: PeerIdentity,
    seed: SeedBundle,
    clusterId: ClusterId,
    epoch: Epoch,
  ) => Keyring;
  /** Whether a message gets lost although nothing is cut. */
  readonly isLost?: (from: PeerIdentity, to: PeerIdentity) => boolean;
  /** Learns which disk an incarnation opens in which epoch. */
  readonly onDisk?: (
    self: PeerIdentity,
    clusterId: ClusterId,
    epoch: Epoch,
    disk: RecordingDisk,
  ) => void;
}

/** How a process starts. */
export interface StartOptions {
  readonly holdsSealedState?: boolean;
  /** What an earlier incarnation left on the disk, or the host put there. */
  readonly former?: PreviousJournal;
  /** The state version that it announces; 0 announces none, as builds of before do. */
  readonly version?: number;
}

export class World {
  readonly scheduler: VirtualScheduler = new VirtualScheduler();
  readonly nodes: Node[] = [];
  readonly events: string[] = [];
  readonly fatal: unknown[] = [];
  /** Questions about former logs, as they were asked. */
  readonly confirmAsked: ConfirmRequest[] = [];
  /** Pairs of slots, `a>b`, between which nothing passes. */
  readonly cut = new Set<string>();
  readonly slotNames: readonly string[];
  readonly #slots: readonly SlotName[];
  readonly #surroundings: Surroundings;
  readonly #random: { bytes(byteLength: number): Uint8Array };
  #births = 0;

  constructor(slotNames: readonly string[], seed = 1, surroundings: Surroundings = {}) {
    this.#surroundings = surroundings;
    this.#slots = slotNames.map(slotName);
    this.slotNames = slotNames;
    this.#random = seededRandom(seed);
  }

  start(name: string, options: StartOptions = {}): Node {
    this.#births += 1;
    const peer = identityOf(name, `${name}/${this.#births}/${this.#random.bytes(4).join()}`);
    const { version = STATE_VERSION } = options;
    const self = version === 0 ? peer : { ...peer, version };
    const disk = new RecordingDisk();
    const node: Node = {
      slot: self.slot,
      self,
      disk,
      alive: true,
      paused: false,
      hidden: false,
      replica: this.#createReplica(self, disk, options),
    };
    this.nodes.push(node);
    node.replica.start();
    return node;
  }

  /** The process dies: nothing of its memory is left. */
  kill(node: Node): void {
    node.alive = false;
    void node.replica.stop();
  }

  /** The newest live process of a slot. */
  at(name: string): Node {
    const node = this.nodes.findLast((item) => item.slot === name && item.alive && !item.paused);
    if (node === undefined) throw new Error(`no live process of ${name}`);
    return node;
  }

  live(): readonly Node[] {
    return this.nodes.filter((node) => node.alive && !node.paused);
  }

  leader(): Node | undefined {
    return this.live().find((node) => node.replica.cluster?.status().role === 'leader');
  }

  /** @throws Error if no live process leads */
  requireLeader(): Node {
    const leader = this.leader();
    if (leader === undefined) throw new Error('no leader');
    return leader;
  }

  /** Lets time pass until the promise has settled, for at most 20 seconds. */
  async settled<Value>(promise: Promise<Value>): Promise<Value> {
    let done = false;
    const watched = promise.finally(() => {
      done = true;
    });
    watched.catch(() => undefined);
    await this.scheduler.run(20_000, () => done);
    return watched;
  }

  /** Proposes a no-op and resolves with its index. */
  async write(node: Node): Promise<number> {
    const cluster = node.replica.cluster;
    if (cluster === undefined) throw new Error('no cluster');
    const applied = await cluster.propose(utf8('no command at all'), true, 5_000);
    return applied.index;
  }

  #find(slot: SlotName, from: SlotName): Node | undefined {
    if (this.cut.has(`${from}>${slot}`) || this.cut.has(`${slot}>${from}`)) return undefined;
    return this.nodes.findLast(
      (node) => node.slot === slot && node.alive && !node.paused && !node.hidden,
    );
  }

  async #call<Value>(
    from: PeerIdentity,
    slot: SlotName,
    run: (node: Node) => Value | Promise<Value>,
  ): Promise<Answer<Value>> {
    await new Promise<void>((resolve) => this.scheduler.after(1, resolve));
    const node = this.#find(slot, from.slot);
    if (node === undefined || !this.#isAlive(from)) throw new Error(`${slot} unreachable`);
    const value = await run(node);
    return { from: node.self.incarnation, value };
  }

  #isAlive(peer: PeerIdentity): boolean {
    return this.nodes.some(
      (node) => node.self.incarnation === peer.incarnation && node.alive && !node.paused,
    );
  }

  #createReplica(self: PeerIdentity, disk: RecordingDisk, options: StartOptions): Replica {
    const { appraisalOf, recoveryOf, openKeyring, historyPublicKey, claimEpoch } =
      this.#surroundings;
    return createReplica({
      self,
      slots: this.#slots,
      admitsBeforeManifest: this.#surroundings.admitsBeforeManifest ?? true,
      holdsSealedState: options.holdsSealedState ?? options.former !== undefined,
      readFormerLog: () => readFormerLog(options.former),
      peers: peerCalls(self, (slot, handle) => this.#call(self, slot, handle), {
        ...this.#surroundings,
        onConfirmLog: (request) => this.confirmAsked.push(request),
      }),
      ...(appraisalOf && { appraisal: appraisalOf(self) }),
      ...(recoveryOf && { recovery: recoveryOf(self.slot) }),
      ...(openKeyring && { openKeyring: (...rest) => openKeyring(self, ...rest) }),
      ...(historyPublicKey && { historyPublicKey }),
      ...(claimEpoch && { claimEpoch }),
      send: (to, messages) => this.#send(self, to, messages),
      sendSnapshot: (to, parcel) => this.#sendSnapshot(self, to, parcel),
      openDurableLog: (_seed, clusterId, epoch) => {
        const own = epoch === 1 ? disk : new RecordingDisk();
        this.#surroundings.onDisk?.(self, clusterId, epoch, own);
        return own;
      },
      crypto: this.#surroundings.crypto ?? testCrypto,
      random: this.#random,
      machine: {
        parseManifest: this.#surroundings.parseManifest ?? parseAnyValues,
        stateVersion: self.version ?? 0,
      },
      scheduler: this.scheduler,
      onEvent: (event, fields) => {
        const time = this.scheduler.monotonicMs();
        this.events.push(`${time} ${self.slot} ${event} ${JSON.stringify(fields)}`);
      },
      fatal: (error) => void this.fatal.push(error),
    });
  }

  #send(from: PeerIdentity, to: PeerIdentity, messages: readonly Uint8Array[]): boolean {
    if (!this.#isThere(from, to)) return false;
    if (this.#surroundings.isLost?.(from, to) === true) return true;
    return this.#carry(from, to, (node, instance) => {
      node?.replica.messagesArrived(from, instance, messages);
    });
  }

  #sendSnapshot(from: PeerIdentity, to: PeerIdentity, parcel: SnapshotParcel): SnapshotTransfer {
    const { promise: finished, resolve } = Promise.withResolvers<SnapshotOutcome>();
    const isLost = !this.#isThere(from, to) || this.#surroundings.isLost?.(from, to) === true;
    const isUnderWay =
      !isLost &&
      this.#carry(from, to, (node, instance) => {
        const cluster = node?.replica.cluster;
        const isTaken = cluster !== undefined && isSameInstance(cluster, instance);
        if (isTaken) cluster.receiveSnapshot({ ...parcel, ...instance, from });
        resolve(isTaken ? 'arrived' : 'failed');
      });
    if (!isUnderWay) resolve('failed');
    return {
      finished,
      cancel: () => {
        resolve('failed');
      },
    };
  }

  #isThere(from: PeerIdentity, to: PeerIdentity): boolean {
    return (
      this.#isAlive(from) && this.#find(to.slot, from.slot)?.self.incarnation === to.incarnation
    );
  }

  /** @param arrive is given no node where the receiver cannot be reached any more */
  #carry(
    from: PeerIdentity,
    to: PeerIdentity,
    arrive: (node: Node | undefined, instance: MessageOrigin) => void,
  ): boolean {
    const cluster = this.nodes.find((node) => node.self === from)?.replica.cluster;
    if (cluster === undefined) return false;
    const delayMs = 1 + ((this.#random.bytes(1)[0] ?? 0) % 3);
    this.scheduler.after(delayMs, () => {
      const node = this.#isThere(from, to) ? this.#find(to.slot, from.slot) : undefined;
      arrive(node, originOf(cluster));
    });
    return true;
  }
}
