/**
 * A small world for replicas: virtual time, a network that can be cut, disks that are lists. It
 * runs the real driver, with a keyring that only marks bytes. A seed makes a run repeatable.
 */
import type { ReferenceValues } from '@witan/attestation';
import { createHash } from 'node:crypto';
import {
  incarnationId,
  slotName,
  utf8,
  type ClusterId,
  type Crypto,
  type Epoch,
  type SlotName,
} from '@witan/core';
import {
  Replica,
  isSameInstance,
  replayDurableLog,
  withoutRecovery,
  type Answer,
  type ConfirmRequest,
  type Keyring,
  type PeerAppraisal,
  type PeerCalls,
  type PeerIdentity,
  type RecoveryPorts,
  type ReplicaOptions,
  type SeedReceipt,
  type SeedBundle,
  type PeerStatus,
  type SnapshotTransfer,
  type SnapshotParcel,
  type SnapshotOutcome,
  type DurableState,
  type MessageOrigin,
} from '@witan/replica';
import type { SeedRotation } from '../src/seeds/seed-rotation.ts';
import { plainKeyring } from './plain-keyring.ts';
import { RecordingDisk, VirtualScheduler, seededRandom } from '@witan/testkit';
import { rememberingParser, type ParseManifest } from '@witan/manifest';
import { nodeIdOf, STATE_VERSION } from '@witan/state-machine';

/** Real digests, and no valid signature. */
export const testCrypto: Crypto = {
  hash: (algorithm, ...parts) => {
    const hash = createHash(algorithm);
    for (const part of parts) hash.update(part);
    return new Uint8Array(hash.digest());
  },
  verify: () => false,
};

/** One build on one kind of hardware. */
export const ALL_TWINS: PeerAppraisal = { isTwin: () => true, isAccepted: () => true };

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

/** No evidence is appraised, so reference values may be anything. */
export const parseAnyValues: ParseManifest = rememberingParser({
  parseReferenceValues: (value) => value as ReferenceValues,
  crypto: testCrypto,
});

/** What a test may put around the replicas. */
export interface Surroundings {
  readonly crypto?: Crypto;
  readonly parseManifest?: ParseManifest;
  /** See `ReplicaOptions`. */
  readonly historyPublicKey?: ReplicaOptions['historyPublicKey'];
  /** Where there is a floor keeper. */
  readonly claimEpoch?: NonNullable<ReplicaOptions['claimEpoch']>;
  /** Whether the next seed does not arrive. */
  readonly losesSeeds?: (from: PeerIdentity, to: PeerIdentity) => boolean;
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
  /** Sees each question about a stop on its way; `unknown` makes its receiver a build of before. */
  readonly onHoldStop?: (
    from: PeerIdentity,
    to: PeerIdentity,
    forMs: number | 'release',
  ) => Promise<'unknown' | undefined>;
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
    const slot = slotName(name);
    this.#births += 1;
    const birth = utf8(`${name}/${this.#births}/${this.#random.bytes(4).join()}`);
    const incarnation = incarnationId(createHash('sha256').update(birth).digest('hex'));
    const { version = STATE_VERSION } = options;
    const peer = { nodeId: nodeIdOf(incarnation), slot, incarnation, address: `${name}:1` };
    const self = version === 0 ? peer : { ...peer, version };
    const disk = new RecordingDisk();
    const node: Node = {
      slot,
      self,
      disk,
      alive: true,
      paused: false,
      hidden: false,
      replica: new Replica({
        ...this.#options(self, disk, options.holdsSealedState ?? options.former !== undefined),
        readFormerLog: () => readFormerLog(options.former),
      }),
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

  async #holdStop(
    from: PeerIdentity,
    slot: SlotName,
    receiver: string,
    forMs: number | 'release',
  ): Promise<{ readonly heldMs: number } | 'unknown'> {
    const { value } = await this.#call(from, slot, async (node) => {
      const { cluster } = node.replica;
      const isIts = cluster !== undefined && node.self.incarnation === receiver;
      if (!isIts) throw new Error('another incarnation');
      const answer = await this.#surroundings.onHoldStop?.(from, node.self, forMs);
      return (
        answer ?? { heldMs: cluster.stopMark.hold(forMs), leaving: cluster.stopMark.isLeaving }
      );
    });
    return value;
  }

  #isAlive(peer: PeerIdentity): boolean {
    return this.nodes.some(
      (node) => node.self.incarnation === peer.incarnation && node.alive && !node.paused,
    );
  }

  #callsOf(self: PeerIdentity): PeerCalls {
    return {
      greet: (slot, own: PeerStatus) => this.#call(self, slot, (node) => node.replica.greeted(own)),
      deliverGenesis: async (slot, receiver, genesis) => {
        const answer = await this.#call(self, slot, (node) => {
          if (node.self.incarnation !== receiver) throw new Error('another incarnation');
          return node.replica.genesisDelivered(genesis, self.incarnation);
        });
        return answer.value;
      },
      join: (slot, request) =>
        this.#call(self, slot, (node) => node.replica.joinAsked(request, self.incarnation)),
      confirmLog: (slot, request) =>
        this.#call(self, slot, async (node) => {
          this.confirmAsked.push(request);
          const { cluster } = node.replica;
          if (cluster === undefined) return { kind: 'not-leader' };
          return cluster.confirmLog(request, self.incarnation);
        }),
      deliverSeed: async (slot, receiver, delivery) => {
        const answer = await this.#call(self, slot, (node) => {
          const isLost = this.#surroundings.losesSeeds?.(self, node.self) === true;
          if (node.self.incarnation !== receiver || isLost) throw new Error('lost');
          return seedTaken(node.replica.cluster, delivery, self.incarnation);
        });
        return answer.value;
      },
      holdStop: (slot, receiver, forMs) => this.#holdStop(self, slot, receiver, forMs),
      recover: (slot, receiver, notice) =>
        this.#call(self, slot, (node) => {
          if (node.self.incarnation !== receiver) throw new Error('another incarnation');
          return node.replica.recoveryNoticed(notice, self.incarnation);
        }),
    };
  }

  #options(
    self: PeerIdentity,
    disk: RecordingDisk,
    holdsSealedState: boolean,
  ): Omit<ReplicaOptions, 'readFormerLog'> {
    return {
      self,
      slots: this.#slots,
      holdsSealedState,
      peers: this.#callsOf(self),
      appraisal: this.#surroundings.appraisalOf?.(self) ?? ALL_TWINS,
      recovery: this.#surroundings.recoveryOf?.(self.slot) ?? withoutRecovery(),
      send: (to, messages) => this.#send(self, to, messages),
      sendSnapshot: (to, parcel) => this.#sendSnapshot(self, to, parcel),
      openKeyring: (seed, clusterId, epoch) =>
        this.#surroundings.openKeyring?.(self, seed, clusterId, epoch) ?? plainKeyring(),
      openDurableLog: (_seed, clusterId, epoch) => {
        const own = epoch === 1 ? disk : new RecordingDisk();
        this.#surroundings.onDisk?.(self, clusterId, epoch, own);
        return own;
      },
      historyPublicKey: this.#surroundings.historyPublicKey ?? ((seed) => seed.expose()),
      setManifest: () => Promise.resolve(undefined),
      ...(this.#surroundings.claimEpoch && { claimEpoch: this.#surroundings.claimEpoch }),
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
      onChange: () => undefined,
      fatal: (error) => void this.fatal.push(error),
    };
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
      const { clusterId, epoch, recoveryHash, seedDigests } = cluster;
      const node = this.#isThere(from, to) ? this.#find(to.slot, from.slot) : undefined;
      arrive(node, { clusterId, epoch, recoveryHash, seedDigests });
    });
    return true;
  }
}

function seedTaken(
  cluster: Replica['cluster'],
  ...delivered: Parameters<SeedRotation['delivered']>
): SeedReceipt {
  return cluster?.seedRotation.delivered(...delivered) ?? { accepted: false, code: 'NO_CLUSTER' };
}
