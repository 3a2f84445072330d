/**
 * Uses a sealing provider for auto-unseal. While the cluster runs, it stores the active seed in
 * wrapped form on this replica's disk. After a total loss, it offers the unwrapped seeds to the
 * recovery.
 */
import { explainError, backoffMs, CodedError, type ClusterId } from '@witan/core';
import { seedFromBytes, usesProcessorKey, type SealingSettings } from '@witan/keys';
import { activeSeedOf, type HeldSeed, type Scheduler, type SeedBundle } from '@witan/replica';
import type { GaugeValues } from '@witan/telemetry';
import type { DiskMetadataWriter } from '../storage/disk-metadata-writer.ts';
import { envelopeProvider, type ProviderState, type SealingProvider } from './envelope.ts';
import { SnpDerivedKey, type SnpDerivedKeyOptions } from './snp-derived-key.ts';
import {
  SEED_LABEL,
  UnwrappedSeeds,
  readWrappedSeeds,
  type Bind,
  type UnwrappedSeed,
  type WrappedSeed,
} from './unwrapped-seeds.ts';
import { vaultTransit } from './vault-transit.ts';

const BACKOFF = { minMs: 1_000, maxMs: 60_000 };
/** `beforeWrap` can fail throughout an upgrade, at whose end no disk has the seed. */
const HELD_BACKOFF = { minMs: 1_000, maxMs: 4_000 };

export interface SeedWrappingOptions {
  readonly provider: SealingProvider;
  /** Directories of earlier incarnations' journals. */
  readonly earlier: readonly string[];
  /** No seed is wrapped until this succeeds. */
  readonly beforeWrap?: () => Promise<void>;
  readonly scheduler: Scheduler;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string>>) => void;
}

/** The cluster state that is needed to wrap its seed. */
export interface ClusterToWrap {
  readonly clusterId: ClusterId;
  readonly generation: number;
  /** All seeds of the cluster. */
  readonly seed: SeedBundle;
}

/** A provider's name and status. */
export interface SealingState extends ProviderState {
  readonly provider: string;
}

/** The provider's metrics; empty if there is no provider. */
export function sealingGauges(state: SealingState | undefined): GaugeValues {
  // The alert needs a value for a key that has never worked.
  const never = usesProcessorKey(state) && state?.failure !== undefined ? 0 : undefined;
  const { succeededAtMs = never, tokenEndsAtMs, renewsToken } = state ?? {};
  return {
    ...(succeededAtMs === undefined
      ? {}
      : { sealing_success_timestamp_seconds: Math.floor(succeededAtMs / 1000) }),
    ...(tokenEndsAtMs === undefined || renewsToken === true
      ? {}
      : { sealing_token_expiry_timestamp_seconds: Math.floor(tokenEndsAtMs / 1000) }),
  };
}

/** Sets up the provider that the measured configuration names, if any. */
export function seedWrappingOf(
  settings: SealingSettings | undefined,
  options: Omit<SeedWrappingOptions, 'provider'> & SnpDerivedKeyOptions,
): SeedWrapping | undefined {
  if (settings === undefined) return undefined;
  const provider = envelopeProvider(
    'login' in settings ? vaultTransit(settings, options) : new SnpDerivedKey(options),
  );
  return new SeedWrapping({ ...options, provider });
}

/** Wraps the seed once per incarnation and seed, retrying until that succeeds. */
export class SeedWrapping {
  readonly #options: SeedWrappingOptions;
  readonly #unwrapped: UnwrappedSeeds;
  /** Read at construction, because the earlier journals are deleted once this incarnation votes. */
  readonly #earlier: Promise<readonly WrappedSeed[]>;
  #claims: DiskMetadataWriter | undefined;
  #clusterId: ClusterId | undefined;
  /** Number of the seed that is wrapped, or being wrapped, for that cluster. */
  #number: number | undefined;
  /** The wrapped seed to store on disk; initially the previous incarnation's. */
  #wrapped: Uint8Array | undefined;
  /** The code with which `beforeWrap` last failed, unless it has succeeded since. */
  #heldBy: string | undefined;
  #isStopped = false;

  constructor(options: SeedWrappingOptions) {
    this.#options = options;
    const { provider, earlier, scheduler, onEvent } = options;
    const { name, limits } = provider;
    onEvent('seed wrapped for auto-unseal', { provider: name, reason: limits });
    this.#earlier = readWrappedSeeds(earlier, onEvent);
    this.#unwrapped = new UnwrappedSeeds(provider, () => scheduler.monotonicMs(), onEvent);
  }

  /** Candidates for a recovery: `RecoveryPorts.providerSeeds`. */
  readonly seeds = async (bind: Bind): Promise<readonly UnwrappedSeed[]> =>
    this.#unwrapped.find(await this.#earlier, bind);

  /** The provider's name and status. */
  state(): SealingState {
    const { provider } = this.#options;
    const held = this.#heldBy !== undefined && { failure: this.#heldBy };
    return { provider: provider.name, ...held, ...provider.state() };
  }

  /** Call with the current state, and with the writer of the disk's metadata. */
  changed(cluster: ClusterToWrap | undefined, claims: DiskMetadataWriter | undefined): void {
    if (cluster === undefined) return;
    // The cluster is running, so the seeds unwrapped for a recovery are no longer needed.
    this.#unwrapped.wipe();
    if (cluster.generation === 0) return;
    const { clusterId } = cluster;
    if (this.#clusterId !== clusterId) {
      this.#clusterId = clusterId;
      this.#number = undefined;
      this.#wrapped = undefined;
      void this.#carryOver(clusterId);
    }
    if (this.#claims !== claims) {
      this.#claims = claims;
      // A process that enters the next epoch begins another journal, which needs the seed as well.
      if (this.#wrapped !== undefined) claims?.seedWrapped(this.#wrapped);
    }
    const held = activeSeedOf(cluster.seed);
    if (held === undefined || held.number === this.#number) return;
    this.#number = held.number;
    void this.#wrap(clusterId, held, 1);
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.provider.close();
    this.#unwrapped.wipe();
  }

  /** Keeps the previous incarnation's wrapped seed on disk until this one has wrapped the seed. */
  async #carryOver(clusterId: ClusterId): Promise<void> {
    const last = (await this.#earlier).findLast((item) => item.clusterId === clusterId);
    const isNeeded = this.#clusterId === clusterId && this.#wrapped === undefined;
    if (last !== undefined && isNeeded) this.#keep(last.wrapped);
  }

  #keep(wrapped: Uint8Array): void {
    this.#wrapped = wrapped;
    this.#claims?.seedWrapped(wrapped);
  }

  async #wrap(clusterId: ClusterId, held: HeldSeed, attempt: number): Promise<void> {
    const { provider, scheduler, onEvent, beforeWrap } = this.#options;
    const isMeant = (): boolean =>
      this.#clusterId === clusterId && this.#number === held.number && !this.#isStopped;
    let isHeld = true;
    try {
      if (beforeWrap !== undefined) await beforeWrap();
      isHeld = false;
      this.#heldBy = undefined;
      const seed = seedFromBytes(held.seed.expose());
      const wrapped = await provider.wrap(seed, { clusterId, label: SEED_LABEL });
      if (!isMeant()) return;
      this.#keep(wrapped);
      onEvent('seed wrapped', { provider: provider.name });
    } catch (error) {
      if (!isMeant()) return;
      if (isHeld && error instanceof CodedError) this.#heldBy = String(error.code);
      onEvent('wrapping the seed failed; retrying', {
        provider: provider.name,
        error: explainError(error),
      });
      scheduler.after(backoffMs(attempt, isHeld ? HELD_BACKOFF : BACKOFF), () => {
        if (isMeant()) void this.#wrap(clusterId, held, attempt + 1);
      });
    }
  }
}
