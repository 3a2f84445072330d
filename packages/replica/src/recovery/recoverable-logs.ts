/**
 * The logs that a replica can report in a recovery: those on its slot's disk, once a seed decrypts
 * them, and its own in-memory log if it survived. Also stores the seed and its source.
 */
import { Secret, describeError, type ClusterId } from '@witan/core';
import { encodeRecoveryHeader } from '@witan/manifest';
import {
  decodeSeeds,
  encodeSeeds,
  fitsCluster,
  unnumbered,
  type SeedBundle,
} from '../seeds/seed-chain.ts';
import { electable, furthestFirst, type LogExtent } from './decide-recovery.ts';
import type {
  BackupLog,
  ClaimedLog,
  OpenedLog,
  PossibleSeed,
  RecoveryCustody,
  RecoveryPorts,
  SeedSource,
} from './ports.ts';
import { replayFormerLog, type RecoverableLog, type ReplayOptions } from './replay.ts';

/** Seeds that decrypt a log of this replica, or of the peer that sent them. */
export interface KnownSeed {
  readonly seed: Secret;
  readonly clusterId: ClusterId;
  readonly source: SeedSource;
}

/** Maximum number of additional candidate seeds, any of which may be the newest. */
const OTHERS_MAX = 6;

/** Dependencies of `RecoverableLogs`. */
export interface RecoverableLogsOptions extends ReplayOptions {
  readonly recovery: RecoveryPorts;
  readonly custody: RecoveryCustody;
}

/** Decrypts and stores the logs that this replica reports. */
export class RecoverableLogs {
  readonly #options: RecoverableLogsOptions;
  #claims: readonly ClaimedLog[] | undefined;
  #logs: readonly RecoverableLog[] = [];
  #memory: RecoverableLog | undefined;
  #backup: BackupLog | undefined;
  #seed: KnownSeed | undefined;
  /** Whether the disks were read with that seed. */
  #opened = false;
  /** Seeds from shares that decrypted nothing here. */
  #triedWith: readonly PossibleSeed[] = [];
  /** Seeds from a sealing provider that decrypted nothing here. */
  #triedOf: readonly PossibleSeed[] = [];
  #reading: Promise<void> = Promise.resolve();
  /** Raised when the seed is set or cleared, so that a slower read is discarded. */
  #revision = 0;

  constructor(options: RecoverableLogsOptions) {
    this.#options = options;
  }

  /** The seed, once it has decrypted a log here or at a peer and the local disks have been read. */
  get seed(): KnownSeed | undefined {
    return this.#opened ? this.#seed : undefined;
  }

  /** Reads the disks' unverified metadata, once. */
  readClaims(): Promise<void> {
    return this.#oneByOne(async () => {
      if (this.#claims !== undefined) return;
      const { shares, disks } = this.#options.recovery;
      this.#claims = await disks.claims();
      for (const { header } of this.#claims) {
        if (header.byteLength > 0) shares.learn(header);
      }
    });
  }

  /** Decrypts the disks if a seed is available. */
  open(): Promise<void> {
    return this.#oneByOne(() => this.#open());
  }

  /** Whether the disk has a journal of this cluster, or none at all. */
  suits(clusterId: ClusterId): boolean {
    const claimed = this.#claimed();
    return claimed.length === 0 || claimed.some(({ held }) => held.clusterId === clusterId);
  }

  /** A peer's seed: it has opened that peer's disk, or was in its memory. */
  takeSeed(known: KnownSeed): void {
    const { crypto, custody } = this.#options;
    const { clusterId } = known;
    if (this.#seed !== undefined || !this.suits(clusterId)) return;
    if (!fitsCluster(crypto, known.seed, clusterId) || !custody.bind(clusterId)) return;
    this.#setSeed({ ...known, seed: new Secret(known.seed.expose()) });
  }

  /** Adds this incarnation's in-memory log, after it has left the cluster. */
  takeMemory(log: OpenedLog): void {
    // No disk is involved, so it does not matter which seed its snapshot is under.
    this.#memory = { ...replayFormerLog(log, this.#options), isSealedByItsSeed: true };
    this.#setSeed({ seed: this.#memory.seed, clusterId: log.clusterId, source: 'memory' });
  }

  get hasBackup(): boolean {
    return this.#backup !== undefined;
  }

  /**
   * Adds a backup. An owner may err, so it gives way to the next until a secret has arrived.
   *
   * @returns false if another one stays
   */
  takeBackup(backup: BackupLog): boolean {
    const { held, header } = backup.claim;
    const { shares } = this.#options.recovery;
    if (this.#backup !== undefined) {
      if (this.#backup.claim.held.incarnation === held.incarnation) return true;
      if (this.#seed !== undefined || shares.shares().length > 0) return false;
      // The headers of earlier uploads must not crowd this one out.
      shares.wipe();
    }
    this.#backup = backup;
    shares.learn(header);
    // Read again, with any seed that is already known.
    this.#setSeed(this.#seed);
    this.#triedWith = [];
    return true;
  }

  /** The states to report: decrypted if possible, otherwise from the disks' unverified metadata. */
  held(): readonly LogExtent[] {
    if (this.seed !== undefined) return this.#all().map(({ held }) => held);
    return this.#claimed().map(({ held }) => held);
  }

  find(state: LogExtent): RecoverableLog | undefined {
    return this.#all().find(
      ({ held }) => held.recoveryHash === state.recoveryHash && furthestFirst(held, state) === 0,
    );
  }

  /** The most recent log; undefined until the seed is available. */
  furthest(): RecoverableLog | undefined {
    return furthestOf(this.#all());
  }

  clear(): void {
    this.#logs = [];
    this.#memory = undefined;
    this.#backup = undefined;
    this.#setSeed(undefined);
    this.#triedWith = [];
    this.#triedOf = [];
  }

  #setSeed(seed: KnownSeed | undefined): void {
    this.#seed = seed;
    this.#opened = false;
    this.#revision += 1;
  }

  #claimed(): readonly ClaimedLog[] {
    return [...(this.#claims ?? []), ...(this.#backup === undefined ? [] : [this.#backup.claim])];
  }

  #all(): readonly RecoverableLog[] {
    return this.#memory === undefined ? this.#logs : [this.#memory, ...this.#logs];
  }

  async #open(): Promise<void> {
    if (this.#opened) return;
    const revision = this.#revision;
    const isStale = (): boolean => this.#revision !== revision;
    if (this.#seed !== undefined) {
      const logs = await this.#read(this.#seed.seed, this.#seed.clusterId);
      if (!isStale()) this.#keep(logs);
      return;
    }
    const { shares, providerSeeds } = this.#options.recovery;
    const bind = (clusterId: ClusterId): boolean => this.#options.custody.bind(clusterId);
    const unwrapped = (await providerSeeds?.(bind)) ?? this.#triedOf;
    if (isStale()) return;
    if (unwrapped !== this.#triedOf) {
      this.#triedOf = unwrapped;
      await this.#try(unwrapped, 'provider', isStale);
    }
    const given = shares.seeds();
    if (isStale() || given === this.#triedWith) return;
    this.#triedWith = given;
    await this.#try(given, 'shares', isStale);
  }

  /** Takes the first candidate that opens a log of a cluster which this process may belong to. */
  async #try(
    candidates: readonly PossibleSeed[],
    source: SeedSource,
    isStale: () => boolean,
  ): Promise<void> {
    const { custody } = this.#options;
    for (const { seed, clusterId } of candidates) {
      if (!custody.mayBind(clusterId)) continue;
      const logs = await this.#read(this.#withOthers(seed, clusterId, candidates), clusterId);
      if (isStale()) return;
      const best = furthestOf(logs);
      if (best === undefined || !custody.bind(clusterId)) continue;
      // Copy it: the recovered cluster outlives the source of the seed.
      this.#setSeed({ seed: new Secret(best.seed.expose()), clusterId, source });
      this.#keep(logs);
      return;
    }
  }

  #keep(logs: readonly RecoverableLog[]): void {
    this.#logs = logs;
    this.#opened = true;
    // The sealed state has the header too, whatever a disk says in the clear.
    for (const { machine } of this.#all()) this.#learnHeader(machine);
  }

  /**
   * A log may end with the step that activated the next seed. Reading it then takes both the seed
   * that it started under and the seed from the newest shares.
   */
  #withOthers(seed: Secret, clusterId: ClusterId, all: readonly PossibleSeed[]): SeedBundle {
    const { seeds, usableFrom, candidates } = decodeSeeds(
      unnumbered(this.#options.crypto, seed, clusterId),
    );
    const others = all.filter((other) => other.clusterId === clusterId && other.seed !== seed);
    const more = others.slice(0, OTHERS_MAX).map((other) => other.seed);
    return encodeSeeds({ seeds, usableFrom, candidates: [...candidates, ...more] });
  }

  #learnHeader({ shares: { header } }: RecoverableLog['machine']): void {
    if (header !== undefined) this.#options.recovery.shares.learn(encodeRecoveryHeader(header));
  }

  async #read(seed: SeedBundle, clusterId: ClusterId): Promise<readonly RecoverableLog[]> {
    const { recovery: ports, onEvent, crypto } = this.#options;
    const disks = await ports.disks.open(seed);
    const backup = this.#backup?.open(seed);
    const former = backup === undefined ? disks : [...disks, backup];
    const options = {
      ...this.#options,
      onSeedMissing: (machine: RecoverableLog['machine']) => {
        this.#learnHeader(machine);
      },
    };
    return former
      .filter((log) => log.clusterId === clusterId)
      .flatMap((log) => {
        if (!fitsCluster(crypto, log.seed, clusterId)) {
          // This seed and its logs are forged: the owners' approvals are for another seed.
          onEvent('seed refused', { clusterId });
          return [];
        }
        try {
          return [replayFormerLog(log, options)];
        } catch (error) {
          const fields = { incarnation: log.incarnation, error: describeError(error) };
          onEvent('previous log refused', fields);
          return [];
        }
      });
  }

  /** Serializes disk reads, because rounds and notices overlap. */
  #oneByOne(run: () => Promise<void>): Promise<void> {
    const next = this.#reading.then(run);
    this.#reading = next.catch(() => undefined);
    return next;
  }
}

/** The log that could have been elected over the others. */
function furthestOf<Log extends { readonly held: LogExtent }>(
  logs: readonly Log[],
): Log | undefined {
  const states = electable(logs.map(({ held }) => held)).toSorted(furthestFirst);
  return logs.find(({ held }) => held === states[0]);
}
