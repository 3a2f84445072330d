/**
 * Keyrings of simulated replicas: the real sealing of the keys package, or none where a run spends
 * its time on something else.
 */
import type { ClusterId, Epoch, IncarnationId, Slices } from '@witan/core';
import { createKeyring, generationsOf } from '@witan/coordinator/testing';
import type { Keyring, SeedBundle } from '@witan/replica';
import { CountedGenerations } from '@witan/replica/testing';

/** Leaves everything as it is, and counts generations of keys. */
export function plainKeyring(): Keyring {
  const generations = new CountedGenerations();
  return {
    sealCommand: (bytes) => bytes,
    openCommand: (bytes) => bytes,
    sealSnapshot: atOnce,
    openSnapshot: atOnce,
    seedOfSnapshot: () => generations.seedNumber,
    generations,
  };
}

/** Slices that need no second step. */
function* atOnce<Value>(value: Value): Slices<Value> {
  yield;
  return value;
}

/** Seals as a Coordinator does, under the subkeys of one incarnation (I9). */
export function sealingKeyring(options: {
  readonly seed: SeedBundle;
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly incarnation: IncarnationId;
}): Keyring {
  const generations = generationsOf(options.seed, options.clusterId);
  return createKeyring({ ...options, generations });
}
