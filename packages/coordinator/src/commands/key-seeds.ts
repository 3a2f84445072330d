/** Selects the seed from which a CA's keys derive: the one of its time, with its salt (I8, I9). */
import type { KeyObject } from 'node:crypto';
import type { Sha256Hex } from '@witan/core';
import { deriveMeshCaKey, deriveSaltedSeed, type Seed } from '@witan/keys';
import { saltOf, type MeshCaKey, type StateView } from '@witan/state-machine';

/** The state that says how each key derives. */
export type KeyView = Pick<StateView, 'clusterId' | 'rotations' | 'sections'>;

/** A seed by its number; undefined where it is not held. */
type SeedOf = (number: number) => Seed | undefined;

/** For a root CA, its token key and its floor keeper CA. @returns undefined if it is not held */
export function rootSeed(seedOf: SeedOf, view: KeyView, rotation: number): Seed | undefined {
  const seed = seedOf(view.rotations.seedOfRoot(rotation));
  return seed && salted(seed, view, saltOf(view, 'root', rotation));
}

/** A mesh CA's key. @returns undefined if its seed is not held */
export function meshCaKeyOf(seedOf: SeedOf, view: KeyView, ca: MeshCaKey): KeyObject | undefined {
  const { generation, transition, rotation, salt } = ca;
  const seed = seedOf(ca.seed);
  return (
    seed &&
    deriveMeshCaKey(salted(seed, view, salt), view.clusterId, generation, transition, rotation)
  );
}

/** The seed itself if there is no salt. */
export function salted(
  seed: Seed,
  { clusterId }: Pick<KeyView, 'clusterId'>,
  salt: Sha256Hex | undefined,
): Seed {
  return salt === undefined ? seed : deriveSaltedSeed(seed, clusterId, salt);
}

/** A seed that the state names as one in use, so that every member holds it. */
export function held<Key extends Seed | KeyObject>(seed: Key | undefined): Key {
  if (seed === undefined) throw new Error('a seed that is in use is held');
  return seed;
}
