/**
 * The keys that sign JWT-SVIDs. Each root CA has one, from the same seed, so they need no state of
 * their own: they survive a recovery (I8), and rotate in the steps of the root.
 */
import type { KeyObject } from 'node:crypto';
import { deriveTokenSigningKey, spkiOf } from '@witan/keys';
import type { Cluster } from '@witan/replica';
import type { CaState } from '@witan/state-machine';
import { held, rootSeed } from '../commands/key-seeds.ts';
import { seedOf } from '../commands/seed-parts.ts';

interface TokenKeys {
  readonly root: CaState;
  readonly signingKey: KeyObject;
  /** DER SubjectPublicKeyInfo: the signing key, then the next or previous one in a rotation. */
  readonly publicKeys: readonly Uint8Array[];
}

const CACHE = new WeakMap<Cluster, TokenKeys>();

/** The keys of the cluster's current state. */
export function tokenKeysOf(cluster: Cluster): TokenKeys {
  const { machine } = cluster.state;
  const { root } = machine.rotations;
  const cached = CACHE.get(cluster);
  if (cached?.root === root) return cached;
  const keyOf = (rotation: number): KeyObject => {
    const seed = held(rootSeed((number) => seedOf(cluster, number), machine, rotation));
    return deriveTokenSigningKey(seed, cluster.clusterId, rotation);
  };
  const signingKey = keyOf(root.active);
  const others = { idle: [], prepared: [root.newest], activated: [root.active - 1] }[root.phase];
  const keys = { root, signingKey, publicKeys: [signingKey, ...others.map(keyOf)].map(spkiOf) };
  CACHE.set(cluster, keys);
  return keys;
}
