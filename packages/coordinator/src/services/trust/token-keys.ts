/**
 * The keys that sign JWT-SVIDs. Each root CA has a P-256 and an RSA key from its own seed, so they
 * need no state: they survive a recovery (I8), and rotate in the steps of the root.
 */
import type { KeyObject } from 'node:crypto';
import {
  deriveRsaTokenSigningKey,
  deriveTokenSigningKey,
  seedFromBytes,
  spkiOf,
  type Seed,
} from '@witan/keys';
import type { Cluster } from '@witan/replica';
import type { CaState } from '@witan/state-machine';
import { held, rootSeed } from '../../commands/key-seeds.ts';
import { seedOf } from '../../commands/seed-parts.ts';

interface TokenKeys {
  readonly root: CaState;
  readonly signingKey: KeyObject;
  /** DER SubjectPublicKeyInfo: the signing key, then the next or previous one in a rotation. */
  readonly publicKeys: readonly Uint8Array[];
  /** The RSA keys, which are slow to derive and therefore made at their first use. */
  readonly rsa: () => Promise<Pick<TokenKeys, 'signingKey' | 'publicKeys'>>;
}

const CACHE = new WeakMap<Cluster, TokenKeys>();

/** The keys of the cluster's current state. */
export function tokenKeysOf(cluster: Cluster): TokenKeys {
  const { machine } = cluster.state;
  const { root } = machine.rotations;
  const cached = CACHE.get(cluster);
  if (cached?.root === root) return cached;
  const seedOfRoot = (rotation: number): Seed =>
    held(rootSeed((number) => seedOf(cluster, number), machine, rotation));
  const others = { idle: [], prepared: [root.newest], activated: [root.active - 1] }[root.phase];
  const keyOf = (rotation: number): KeyObject =>
    deriveTokenSigningKey(seedOfRoot(rotation), cluster.clusterId, rotation);
  const rsaKeyOf = async (rotation: number): Promise<KeyObject> => {
    // A copy, because the replica wipes a seed that is retired during the search.
    const seed = seedFromBytes(seedOfRoot(rotation).expose());
    return await deriveRsaTokenSigningKey(seed, cluster.clusterId, rotation).finally(() =>
      seed.wipe(),
    );
  };
  let rsa: ReturnType<TokenKeys['rsa']> | undefined;
  const keys = {
    root,
    ...withPublicKeys([keyOf(root.active), ...others.map(keyOf)]),
    rsa: () =>
      (rsa ??= Promise.all([rsaKeyOf(root.active), ...others.map(rsaKeyOf)]).then(withPublicKeys)),
  };
  CACHE.set(cluster, keys);
  return keys;
}

function withPublicKeys(
  keys: readonly [KeyObject, ...KeyObject[]],
): Pick<TokenKeys, 'signingKey' | 'publicKeys'> {
  return { signingKey: keys[0], publicKeys: keys.map(spkiOf) };
}
