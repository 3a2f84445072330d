/**
 * Unwraps the seeds on this slot's disk through a provider when no cluster is running. The results
 * are candidates: a recovery uses only a seed that decrypts a log, and applies the same freshness
 * rules to seeds from any source.
 */
import { CodedError, explainError, type ClusterId } from '@witan/core';
import type { Seed } from '@witan/keys';
import { readSummaryUnverified } from '../storage/former-log.ts';
import type { SealingProvider } from './envelope.ts';

/** The label of a wrapped seed (`SealingBinding`). */
export const SEED_LABEL = 'seed';

/** The newest journals that are read; a slot rarely has more than two. */
const DIRECTORIES_MAX = 16;
/** Retry delay after a provider failure, in milliseconds. */
const RETRY_MS = 5_000;

type OnEvent = (event: string, fields: Readonly<Record<string, string>>) => void;

/** Binds this process to a cluster. Returns false if it belongs to another one (I12). */
export type Bind = (clusterId: ClusterId) => boolean;

/** A wrapped seed, and the cluster that the disk claims it belongs to. */
export interface WrappedSeed {
  readonly wrapped: Uint8Array;
  readonly clusterId: ClusterId;
}

/** A seed, and the cluster that it was wrapped for. */
export interface UnwrappedSeed {
  readonly seed: Seed;
  readonly clusterId: ClusterId;
}

/** Reads wrapped seeds from the disk's metadata, which the host controls. Never rejects. */
export async function readWrappedSeeds(
  earlier: readonly string[],
  onEvent: OnEvent,
): Promise<readonly WrappedSeed[]> {
  const found: WrappedSeed[] = [];
  for (const directory of earlier.slice(0, DIRECTORIES_MAX)) {
    try {
      const summary = await readSummaryUnverified(directory);
      const { clusterId, claims } = summary ?? {};
      if (clusterId === undefined) continue;
      for (const wrapped of claims?.wrappedSeeds ?? []) found.push({ wrapped, clusterId });
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      onEvent('reading the wrapped seed failed', { error: explainError(error) });
    }
  }
  return found;
}

/** Unwraps each seed through the provider and caches the results. */
export class UnwrappedSeeds {
  readonly #provider: SealingProvider;
  readonly #nowMs: () => number;
  readonly #onEvent: OnEvent;
  #found: readonly UnwrappedSeed[] = [];
  #notBeforeMs = 0;

  constructor(provider: SealingProvider, nowMs: () => number, onEvent: OnEvent) {
    this.#provider = provider;
    this.#nowMs = nowMs;
    this.#onEvent = onEvent;
  }

  /** Never rejects. If the provider unwraps no seed, a later call retries. */
  async find(all: readonly WrappedSeed[], bind: Bind): Promise<readonly UnwrappedSeed[]> {
    if (this.#found.length > 0 || this.#nowMs() < this.#notBeforeMs) return this.#found;
    this.#notBeforeMs = this.#nowMs() + RETRY_MS;
    const found: UnwrappedSeed[] = [];
    for (const item of all) {
      const seed = bind(item.clusterId) ? await this.#unwrap(item) : undefined;
      if (seed !== undefined) found.push({ seed, clusterId: item.clusterId });
    }
    this.#found = found;
    return found;
  }

  /** Overwrites the unwrapped seeds in memory. */
  wipe(): void {
    for (const { seed } of this.#found) seed.wipe();
    this.#found = [];
  }

  async #unwrap({ wrapped, clusterId }: WrappedSeed): Promise<Seed | undefined> {
    const { name } = this.#provider;
    try {
      const seed = await this.#provider.unwrap(wrapped, { clusterId, label: SEED_LABEL });
      this.#onEvent('seed unwrapped', { provider: name, clusterId });
      return seed;
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      this.#onEvent('unwrapping the seed failed', { provider: name, error: explainError(error) });
      return undefined;
    }
  }
}
