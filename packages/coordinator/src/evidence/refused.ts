/**
 * The attestations that this replica refused most recently. Any client can read the list, so it
 * names the failed checks and the initdata digest only. Other values go to the local log.
 */
import { LruMap, type Clock, type UnixMillis } from '@witan/core';
import type { Metrics } from '@witan/telemetry';

/** Why a peer was refused. */
export interface AttestationRefusal {
  readonly role: 'replica' | 'workload';
  /** The workload whose initdata digest the evidence claims, unverified; empty if there is none. */
  readonly workload: string;
  /** The initdata digest that a workload's evidence claims, in hex and unverified. */
  readonly initdataDigest?: string;
  /** Error codes of the failed checks. The first is the reason. */
  readonly checks: readonly string[];
}

/** Equal refusals. */
export interface CountedRefusal extends AttestationRefusal {
  readonly count: number;
  readonly lastMs: UnixMillis;
}

const REFUSALS_MAX = 32;

export class RefusedAttestations {
  readonly #metrics: Metrics;
  readonly #clock: Clock;
  readonly #refusals = new LruMap<string, CountedRefusal>(REFUSALS_MAX);

  constructor(metrics: Metrics, clock: Clock) {
    this.#metrics = metrics;
    this.#clock = clock;
  }

  add(refusal: AttestationRefusal): void {
    const { role, workload, initdataDigest, checks } = refusal;
    this.#metrics.count('refusals', 1, ['attestation', checks[0] ?? '']);
    const key = [role, workload, initdataDigest, ...checks].join(' ');
    const count = (this.#refusals.get(key)?.count ?? 0) + 1;
    this.#refusals.set(key, { ...refusal, count, lastMs: this.#clock.now() });
  }

  /** Newest first. */
  list(): readonly CountedRefusal[] {
    return this.#refusals.values().toReversed();
  }
}
