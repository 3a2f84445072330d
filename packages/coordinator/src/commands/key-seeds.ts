/** Selects the seed from which a CA's keys derive: the one of its time, with its salt (I8, I9). */
import type { Generation, Sha256Hex } from '@witan/core';
import { deriveSaltedSeed, type Seed } from '@witan/keys';
import { saltOf, type StateView } from '@witan/state-machine';

/** The state that says how each key derives. */
export type KeyView = Pick<StateView, 'clusterId' | 'rotations' | 'sections'>;

/** A seed by its number; undefined where it is not held. */
type SeedOf = (number: number) => Seed | undefined;

/** For a root CA, its token key and its floor keeper CA. @returns undefined if it is not held */
export function rootSeed(seedOf: SeedOf, view: KeyView, rotation: number): Seed | undefined {
  const seed = seedOf(view.rotations.seedOfRoot(rotation));
  return seed && salted(seed, view, saltOf(view, 'root', rotation));
}

/** For a mesh CA. @returns undefined if it is not held */
export function meshCaSeed(
  seedOf: SeedOf,
  view: KeyView,
  { generation, rotation }: { readonly generation: Generation; readonly rotation: number },
): Seed | undefined {
  const seed = seedOf(view.rotations.seedOfMeshCa(generation, rotation));
  return seed && salted(seed, view, saltOf(view, 'mesh-ca', rotation));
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
export function held(seed: Seed | undefined): Seed {
  if (seed === undefined) throw new Error('a seed that is in use is held');
  return seed;
}
