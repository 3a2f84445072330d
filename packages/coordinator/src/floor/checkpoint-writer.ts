/**
 * Stores the cluster's checkpoint at the floor keeper (I6). The leader raises it immediately after
 * a manifest, membership or slot change, a rotation or a recovery, and otherwise at the configured
 * interval. At that interval every replica also checks whether the keeper names this instance of
 * the cluster or another one.
 *
 * Any applied state may be stored, because it is committed regardless of who leads now.
 */
import { describeError, backoffMs, type Crypto, type SlotName } from '@witan/core';
import {
  FloorKeeperError,
  type FloorKeeper,
  type FloorKeeperSettings,
  type KeeperEntry,
} from '@witan/floor-keeper';
import {
  decodeFloorCheckpoint,
  encodeFloorCheckpoint,
  isKeeperOverruled,
  ManifestError,
  relationToKept,
  verifyFloorCheckpoint,
  type Floor,
  type FloorCheckpoint,
  type SignedFloorCheckpoint,
} from '@witan/manifest';
import {
  keepableState,
  ReplicaError,
  sleep,
  type Cluster,
  type ReadFloorKeeper,
  type Scheduler,
} from '@witan/replica';
import type { GaugeValues } from '@witan/telemetry';
import { keeperAuthorities, type KeeperAccess } from './access.ts';

const BACKOFF = { minMs: 250, maxMs: 5_000 };
/** Timeout of an epoch claim in milliseconds, after which the replica retries. */
const CLAIM_MS = 5_000;
/** Consecutive write conflicts with other replicas before backing off. */
const RACES_MAX = 8;

export interface CheckpointWriterOptions {
  readonly settings: FloorKeeperSettings;
  readonly access: Pick<KeeperAccess, 'to' | 'close'>;
  readonly slot: SlotName;
  readonly sign: (cluster: Cluster, writtenBy: SlotName) => SignedFloorCheckpoint;
  readonly crypto: Crypto;
  readonly scheduler: Scheduler;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
  /** The keeper names another instance of this cluster, so this one must stop. */
  readonly onSuperseded: (by: FloorCheckpoint) => void;
}

/** The keeper's status, for operators and monitoring. */
export interface FloorState {
  readonly settings: FloorKeeperSettings;
  /** The client CAs that it must trust, in DER; empty if there is no cluster. */
  readonly authorities: readonly Uint8Array[];
  /** The last checkpoint seen at the keeper; undefined before the first. */
  readonly kept: SignedFloorCheckpoint | undefined;
  /** Milliseconds since that checkpoint was last confirmed. */
  readonly ageMs: number | undefined;
  /** The error of the last attempt; undefined if it succeeded. */
  readonly failure: string | undefined;
}

type LogPosition = Pick<Floor, 'epoch' | 'commitIndex'>;

interface Waiter {
  readonly cluster: Cluster;
  readonly index: number;
  readonly resolve: () => void;
}

export class CheckpointWriter {
  readonly #options: CheckpointWriterOptions;
  #cluster: Cluster | undefined;
  #entry: KeeperEntry | undefined;
  #kept: SignedFloorCheckpoint | undefined;
  #keptMs = 0;
  #failure: string | undefined;
  /** The last stored value of `urgentOf`. */
  #urgentKept = '';
  #waiters: readonly Waiter[] = [];
  #authorities: { readonly name: string; readonly made: readonly Uint8Array[] } | undefined;
  #endPause: () => void = () => undefined;
  #isWanted = false;
  /** Whether the next round writes even if this replica is not the leader. */
  #isAsked = false;
  #stopped = false;

  constructor(options: CheckpointWriterOptions) {
    this.#options = options;
    void this.#run();
  }

  state(): FloorState {
    const nowMs = this.#options.scheduler.monotonicMs();
    const ageMs = this.#kept === undefined ? undefined : nowMs - this.#keptMs;
    return {
      settings: this.#options.settings,
      authorities: this.#authoritiesOf(this.#cluster),
      kept: this.#kept,
      ageMs,
      failure: this.#failure,
    };
  }

  /**
   * Call when the local state has changed.
   *
   * @param cluster undefined if there is none
   */
  changed(cluster: Cluster | undefined): void {
    if (cluster !== this.#cluster) this.#entry = undefined;
    this.#cluster = cluster;
    if (cluster === undefined || cluster.generation === 0) return;
    if (cluster.status().role === 'leader' && urgentOf(cluster) !== this.#urgentKept) this.#wake();
  }

  /** Raises the checkpoint to this replica's state now, even on a follower, for a waiting owner. */
  raise(): void {
    this.#isAsked = true;
    this.#wake();
  }

  /** Claims a recovered epoch at the keeper; see `ReplicaOptions.claimEpoch`. */
  readonly claimEpoch = (cluster: Cluster): Promise<void> => this.covers(cluster, 0, CLAIM_MS);

  /** Reads the checkpoint of a cluster that is being recovered from disks. Never rejects. */
  readonly read: ReadFloorKeeper = async (state) => {
    const { access, crypto } = this.#options;
    try {
      const keeper = await access.to(state);
      const entry = await keeper.read(state.machine.clusterId);
      const kept = readKept(entry, state.machine.historyKeys?.all ?? [], crypto);
      this.#failure = undefined;
      return kept === undefined ? { kind: 'empty' } : { kind: 'kept', kept: kept.kept };
    } catch (error) {
      if (!(error instanceof FloorKeeperError)) throw error;
      this.#failure = describeError(error);
      if (error.code === 'FLOOR_KEEPER_ANSWER_UNUSABLE') return { kind: 'unknown' };
      return { kind: 'unreachable', reason: this.#failure };
    }
  };

  /** Resolves when a write may be acknowledged, as the settings demand. @throws as `covers` */
  async acknowledge(cluster: Cluster, index: number, timeoutMs: number): Promise<void> {
    if (this.#options.settings.acknowledge === 'kept') await this.covers(cluster, index, timeoutMs);
  }

  /**
   * Resolves once the keeper holds a checkpoint of this cluster that covers the index.
   *
   * @throws ReplicaError REPLICA_NOT_KEPT: the write is replicated nevertheless
   */
  async covers(cluster: Cluster, index: number, timeoutMs: number): Promise<void> {
    const { scheduler } = this.#options;
    this.#cluster = cluster;
    await new Promise<void>((resolve, reject) => {
      const waiter: Waiter = {
        cluster,
        index,
        resolve: () => {
          cancel();
          resolve();
        },
      };
      const cancel = scheduler.after(timeoutMs, () => {
        this.#waiters = this.#waiters.filter((other) => other !== waiter);
        reject(notYetKept(this.#failure));
      });
      this.#waiters = [...this.#waiters, waiter];
      this.#wake();
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#wake();
    this.#options.access.close();
  }

  async #run(): Promise<void> {
    const { settings, onEvent, scheduler } = this.#options;
    let failures = 0;
    while (!this.#isOver()) {
      if (!this.#isWanted) await this.#pause(settings.intervalSeconds * 1000);
      const looks = !this.#isWanted;
      this.#isWanted = false;
      const cluster = this.#cluster;
      if (cluster === undefined || cluster.generation === 0 || this.#isOver()) continue;
      try {
        await this.#round(cluster, looks);
        if (this.#failure !== undefined) onEvent('floor keeper reachable again', {});
        this.#failure = undefined;
        failures = 0;
      } catch (error) {
        const failure = describeError(error);
        if (failure !== this.#failure) onEvent('checkpoint write failed', { error: failure });
        this.#failure = failure;
        this.#entry = undefined;
        failures += 1;
        await sleep(scheduler, backoffMs(failures, BACKOFF));
        this.#isWanted = true;
      }
    }
  }

  /** Waits until the next poll is due or there is something to store. */
  #pause(intervalMs: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#options.scheduler.after(intervalMs, resolve);
      this.#endPause = () => {
        cancel();
        resolve();
      };
    });
  }

  #wake(): void {
    this.#isWanted = true;
    this.#endPause();
  }

  /** Made once for each root, because a certificate costs a signature. */
  #authoritiesOf(cluster: Cluster | undefined): readonly Uint8Array[] {
    if (cluster === undefined) return [];
    const { machine } = cluster.state;
    const { active, newest } = machine.rotations.root;
    const name = `${machine.clusterId}/${active}/${newest}`;
    if (this.#authorities?.name !== name) {
      const made = keeperAuthorities({ machine, seed: cluster.seed });
      this.#authorities = { name, made: made.map(({ certificateDer }) => certificateDer) };
    }
    return this.#authorities.made;
  }

  #isOver(): boolean {
    return this.#stopped;
  }

  async #round(cluster: Cluster, looks: boolean): Promise<void> {
    const { access, crypto, slot, sign } = this.#options;
    const { machine } = cluster.state;
    const isAsked = this.#isAsked;
    this.#isAsked = false;
    const keeper = await access.to({ machine, seed: cluster.seed });
    let entry =
      looks || this.#entry === undefined ? await this.#look(keeper, cluster) : this.#entry;
    for (let race = 0; race < RACES_MAX; race += 1) {
      const kept = readKept(entry, machine.historyKeys?.all ?? [], crypto);
      const urgent = urgentOf(cluster);
      const writes = isAsked || cluster.status().role === 'leader';
      if (kept !== undefined) {
        const state = keepableState(machine);
        const relation = relationToKept(state, kept.kept);
        if (relation === 'apart' && !isKeeperOverruled(state, kept.kept)) {
          this.#options.onSuperseded(kept.kept);
          return;
        }
        const isNewer = isAbove(state, kept.kept.mark) && relation !== 'behind';
        if (!isNewer || !writes) {
          this.#note(cluster, entry, kept, isNewer ? '' : urgent);
          return;
        }
      }
      if (!writes) return;
      const next = sign(cluster, slot);
      const value = encodeFloorCheckpoint(next);
      const replaced = await keeper.replace(machine.clusterId, entry.revision, value);
      if (replaced.kind === 'kept') {
        this.#note(cluster, { revision: replaced.revision, value }, next, urgent);
        return;
      }
      ({ entry } = replaced);
    }
    throw new FloorKeeperError('FLOOR_KEEPER_UNREACHABLE', {
      reason: 'too many concurrent writes',
    });
  }

  async #look(keeper: FloorKeeper, cluster: Cluster): Promise<KeeperEntry> {
    const entry = await keeper.read(cluster.clusterId);
    const before = this.#entry;
    if (before?.value !== undefined && Number(entry.revision) < Number(before.revision)) {
      // The keeper was restored from a backup or emptied. The checkpoint is raised again below.
      const fields = { expected: before.revision, found: entry.revision };
      this.#options.onEvent('floor keeper was rolled back', fields);
    }
    return entry;
  }

  #note(cluster: Cluster, entry: KeeperEntry, kept: SignedFloorCheckpoint, urgent: string): void {
    this.#entry = entry;
    this.#kept = kept;
    this.#keptMs = this.#options.scheduler.monotonicMs();
    if (urgent !== '') this.#urgentKept = urgent;
    const { epoch, commitIndex } = kept.kept.mark;
    const isCovered = (waiter: Waiter): boolean =>
      waiter.cluster === cluster &&
      cluster.epoch === epoch &&
      cluster.state.machine.recoveryHead === kept.kept.recovery &&
      waiter.index <= commitIndex;
    const covered = this.#waiters.filter(isCovered);
    this.#waiters = this.#waiters.filter((waiter) => !isCovered(waiter));
    for (const waiter of covered) waiter.resolve();
    const isLeader = cluster.status().role === 'leader';
    if (isLeader && (this.#waiters.length > 0 || urgentOf(cluster) !== this.#urgentKept)) {
      this.#wake();
    }
  }
}

/**
 * The error for a write that is applied, but that a host can roll back until it is checkpointed.
 */
export function notYetKept(reason = 'no response yet'): ReplicaError {
  return new ReplicaError('REPLICA_NOT_KEPT', { fields: { reason } });
}

/** The parts of a state whose changes are checkpointed immediately. */
function urgentOf({ state, epoch }: Cluster): string {
  const { generation, recoveryHead, rotations, slots, members } = state.machine;
  const incarnations = members.map(({ incarnation }) => incarnation).toSorted();
  return [epoch, recoveryHead, generation, rotations.count, slots, incarnations].join(' ');
}

function isAbove(state: LogPosition, mark: LogPosition): boolean {
  return state.epoch > mark.epoch || state.commitIndex > mark.commitIndex;
}

/**
 * @returns undefined if the keeper holds nothing
 * @throws FloorKeeperError FLOOR_KEEPER_ANSWER_UNUSABLE if no seed of this cluster signed it
 */
export function readKept(
  { value }: KeeperEntry,
  historyKeys: readonly Uint8Array[],
  crypto: Crypto,
): SignedFloorCheckpoint | undefined {
  if (value === undefined) return undefined;
  try {
    const signed = decodeFloorCheckpoint(value);
    verifyFloorCheckpoint(signed, historyKeys, crypto);
    return signed;
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    throw new FloorKeeperError('FLOOR_KEEPER_ANSWER_UNUSABLE', error.fields, error);
  }
}

/** The floor keeper's metrics. */
export function floorGauges(state: FloorState | undefined): GaugeValues {
  if (state?.kept === undefined || state.ageMs === undefined) return {};
  const { commitIndex, epoch } = state.kept.kept.mark;
  return {
    floor_kept_epoch: epoch,
    floor_kept_index: commitIndex,
    floor_kept_age_seconds: state.ageMs / 1000,
  };
}
