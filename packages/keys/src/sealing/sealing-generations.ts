/**
 * Generations of sealing keys (the keyring). Generation 0 derives from the first seed alone. Each
 * later one derives from the seed active at the time and 32 random bytes known only to the members
 * at the time and their successors. A disk retired before a generation began lacks these bytes, so
 * even together with the seed it cannot decrypt that generation's data.
 *
 * The list grows in log order and is the same on every replica. It also contains the previous seeds
 * that are still needed, and is always stored sealed under the active seed (use 'keyring'). The
 * active seed can therefore decrypt a current disk, which full recovery relies on. A previous seed
 * decrypts nothing sealed after its rotation.
 *
 * The first seed stays in the list permanently as proof of the cluster id; once retired, it
 * decrypts nothing here.
 */
import {
  BytesError,
  CanonicalError,
  CanonicalReader,
  CanonicalWriter,
  Secret,
  type ClusterId,
  type Random,
} from '@witan/core';
import { SEEDS_MAX } from '@witan/manifest';
import { deriveSealingRoot } from '../derivations.ts';
import { KeysError } from '../errors.ts';
import { nodeRandom } from '../node-crypto.ts';
import { SEED_BYTES, seedFromBytes, type Seed } from '../seed.ts';

/** Format of a list in which every generation uses the first seed. */
const LABEL = 'witan/sealing-generations/v1';
/** Format that adds each generation's seed number and the previous seeds. */
const LABEL_WITH_SEEDS = 'witan/sealing-generations/v2';
/** Precedes either format with the number of generations that it leaves out. */
const LABEL_SHORTENED = 'witan/sealing-generations/v3';

/** Length of a generation's entropy, in bytes. */
export const GENERATION_ENTROPY_BYTES = 32;
/** Maximum generations up to 0.3.0. Each membership change and seed rotation starts one. */
export const GENERATIONS_MAX = 10_000;
/** The latest generations that are encoded. Older data has its own list stored beside it. */
const ENCODED_MAX = GENERATIONS_MAX + SEEDS_MAX;
/** Maximum seeds in one list: the first, and those still needed. */
const SEEDS_HELD_MAX = 64;
const FIRST_SEED = 1;

/** A seed with its sequence number. */
export interface NumberedSeed {
  /** 1 for the bootstrap seed. */
  readonly number: number;
  readonly seed: Seed;
}

interface GenerationEntry {
  readonly seedNumber: number;
  readonly entropy: Secret;
}

/** The list of generations, and the sealing keys that derive from it. */
export class SealingGenerations {
  readonly #clusterId: ClusterId;
  readonly #seeds = new Map<number, Seed>();
  /** Generation n at n-1. Those that no restored list contained are holes. */
  readonly #begun: GenerationEntry[] = [];
  readonly #roots = new Map<number, Seed>();
  /** Seeds with lower numbers are retired; the first seed is still stored. */
  #usableFrom = FIRST_SEED;
  #forgotten = 0;

  /**
   * @param seeds the bootstrap seed alone, or several by number, possibly later than the active one
   * @param usableFrom lower numbers are retired
   */
  constructor(
    seeds: Seed | readonly NumberedSeed[],
    clusterId: ClusterId,
    usableFrom: number = FIRST_SEED,
  ) {
    this.#clusterId = clusterId;
    this.#usableFrom = usableFrom;
    const list = Array.isArray(seeds) ? (seeds as readonly NumberedSeed[]) : undefined;
    for (const { number, seed } of list ?? [{ number: FIRST_SEED, seed: seeds as Seed }]) {
      this.#seeds.set(number, seed);
    }
  }

  /** The newest generation: the one to seal under. */
  get current(): number {
    return this.#begun.length;
  }

  /** Number of the active seed, which the newest generation uses. */
  get seedNumber(): number {
    return this.#begun.at(-1)?.seedNumber ?? FIRST_SEED;
  }

  /** Number of the oldest seed that is not retired. */
  get usableFrom(): number {
    return this.#usableFrom;
  }

  /** Increases whenever seeds are discarded, so that keys derived from them can be dropped too. */
  get forgotten(): number {
    return this.#forgotten;
  }

  /** Generates the entropy for a new generation. */
  static draw(random: Random = nodeRandom): Secret {
    return Secret.take(random.bytes(GENERATION_ENTROPY_BYTES));
  }

  /**
   * Starts the next generation under the active seed.
   *
   * @throws KeysError KEYS_SEAL_GENERATIONS_MALFORMED for a wrong length
   */
  begin(entropy: Secret): void {
    if (entropy.byteLength !== GENERATION_ENTROPY_BYTES) throw malformed('entropy');
    this.#begun.push({ seedNumber: this.seedNumber, entropy });
  }

  /**
   * Activates a later seed and starts a generation under it, so that a
   * previous seed cannot decrypt new data. Does nothing if the seed is already known.
   *
   * @param entropy 32 bytes that need not be secret, because the seed is
   */
  beginUnder({ number, seed }: NumberedSeed, entropy: Secret): void {
    if (entropy.byteLength !== GENERATION_ENTROPY_BYTES) throw malformed('entropy');
    this.#learn(number, seed);
    if (number <= this.seedNumber) return;
    this.#begun.push({ seedNumber: number, entropy });
  }

  /** Discards every seed before the active one, and the keys derived from them. */
  forgetFormer(): void {
    const newest = this.seedNumber;
    if (newest <= this.#usableFrom && this.#forgotten > 0) return;
    for (const [number, seed] of this.#seeds) {
      if (number >= newest || number === FIRST_SEED) continue;
      seed.wipe();
      this.#seeds.delete(number);
    }
    for (const [generation, root] of this.#roots) {
      if (this.seedNumberOf(generation) === newest) continue;
      root.wipe();
      this.#roots.delete(generation);
    }
    this.#usableFrom = newest;
    this.#forgotten += 1;
  }

  /** Whether a generation was started with this entropy. */
  knows(entropy: Secret): boolean {
    return this.#begun.some((known) => known.entropy.equals(entropy));
  }

  /**
   * A seed for key derivation; undefined if it is absent or stored only to prove the cluster id.
   */
  seedOf(number: number): Seed | undefined {
    return number < this.#usableFrom ? undefined : this.#seeds.get(number);
  }

  /** All stored seeds in ascending order, including the first. */
  seeds(): readonly NumberedSeed[] {
    return [...this.#seeds]
      .map(([number, seed]) => ({ number, seed }))
      .toSorted((left, right) => left.number - right.number);
  }

  /** The root of a generation's keys. @throws KeysError KEYS_SEAL_GENERATION_UNKNOWN */
  rootOf(generation: number): Seed {
    const known = this.#roots.get(generation);
    if (known !== undefined) return known;
    const begun = this.#begun[generation - 1];
    const seed = this.seedOf(this.seedNumberOf(generation));
    if (seed === undefined || (begun === undefined && generation !== 0)) {
      const message = 'sealed with an unknown key generation';
      throw new KeysError('KEYS_SEAL_GENERATION_UNKNOWN', message, {
        fields: { newest: this.current, found: generation },
      });
    }
    if (begun === undefined) return seed;
    const root = deriveSealingRoot(seed, this.#clusterId, generation, begun.entropy);
    this.#roots.set(generation, root);
    return root;
  }

  /** Encodes the list without the active seed, under which it is to be sealed. */
  encode(): Secret {
    const writer = new CanonicalWriter();
    const kept = this.#begun.slice(-ENCODED_MAX);
    if (kept.length < this.current) writer.text(LABEL_SHORTENED).u32(this.current - kept.length);
    if (this.seedNumber === FIRST_SEED) {
      writer.text(LABEL).list(kept, (to, { entropy }) => to.fixed(entropy.expose()));
    } else {
      const former = this.seeds().filter(({ number }) => number < this.seedNumber);
      writer
        .text(LABEL_WITH_SEEDS)
        .list(kept, (to, begun) => to.u32(begun.seedNumber).fixed(begun.entropy.expose()))
        .list(former, (to, { number, seed }) => to.u32(number).fixed(seed.expose()));
    }
    return Secret.take(writer.finish());
  }

  /**
   * Merges an encoded list, adding newer generations and previous seeds. A shorter list, as in an
   * older snapshot, changes nothing.
   *
   * @param sealedUnder the seed that decrypted it; defaults to the active seed
   * @throws KeysError KEYS_SEAL_GENERATIONS_MALFORMED, also if the lists conflict
   */
  restore(encoded: Secret, sealedUnder: NumberedSeed | undefined = this.#newest()): void {
    if (sealedUnder === undefined) throw malformed('no seed');
    const list = decode(encoded, sealedUnder.number);
    // The state decides which seeds are retired, not this list, which may be older.
    for (const { number, seed } of [...list.seeds, sealedUnder]) this.#learn(number, seed);
    for (const [at, begun] of list.begun.entries()) {
      const known = this.#begun[list.omitted + at];
      if (known === undefined) this.#begun[list.omitted + at] = begun;
      else if (!isSame(known, begun)) throw malformed('another list');
    }
  }

  #newest(): NumberedSeed | undefined {
    const seed = this.#seeds.get(this.seedNumber);
    return seed === undefined ? undefined : { number: this.seedNumber, seed };
  }

  #learn(number: number, seed: Seed): void {
    if (number < this.#usableFrom && number !== FIRST_SEED) return;
    const known = this.#seeds.get(number);
    if (known === undefined) this.#seeds.set(number, seedFromBytes(seed.expose()));
    else if (!known.equals(seed)) throw malformed('another seed');
  }

  /** The number of the seed that a generation derives from; 0 for an unknown generation. */
  seedNumberOf(generation: number): number {
    return generation === 0 ? FIRST_SEED : (this.#begun[generation - 1]?.seedNumber ?? 0);
  }
}

function isSame(left: GenerationEntry, right: GenerationEntry): boolean {
  return left.seedNumber === right.seedNumber && left.entropy.equals(right.entropy);
}

interface Decoded {
  readonly omitted: number;
  readonly begun: readonly GenerationEntry[];
  readonly seeds: readonly NumberedSeed[];
}

/** @param sealedUnder number of the seed that decrypted the list, which contains no later seed */
function decode(encoded: Secret, sealedUnder: number): Decoded {
  try {
    const reader = new CanonicalReader(encoded.expose());
    const first = reader.text(64);
    const omitted = first === LABEL_SHORTENED ? reader.u32() : 0;
    const label = omitted > 0 ? reader.text(64) : first;
    if (label !== LABEL && label !== LABEL_WITH_SEEDS) throw malformed('label');
    const withSeeds = label === LABEL_WITH_SEEDS;
    const begun = reader.list(ENCODED_MAX, (from) => ({
      seedNumber: withSeeds ? from.u32() : FIRST_SEED,
      entropy: Secret.take(from.fixed(GENERATION_ENTROPY_BYTES)),
    }));
    const seeds = withSeeds ? readSeeds(reader) : [];
    reader.end();
    if (omitted > 0 && begun.length < ENCODED_MAX) throw malformed('length');
    const numbers = begun.map(({ seedNumber }) => seedNumber);
    const areOrdered = numbers.every((number, at) => number >= (numbers[at - 1] ?? FIRST_SEED));
    const isLater = [...numbers, ...seeds.map(({ number }) => number + 1)].some(
      (number) => number > sealedUnder,
    );
    if (!areOrdered || isLater || withSeeds === (sealedUnder === FIRST_SEED)) {
      throw malformed('numbers');
    }
    return { omitted, begun, seeds };
  } catch (cause) {
    const isForm = cause instanceof CanonicalError || cause instanceof BytesError;
    if (isForm) throw malformed(cause.code);
    throw cause;
  }
}

function readSeeds(reader: CanonicalReader): readonly NumberedSeed[] {
  const seeds = reader.list(SEEDS_HELD_MAX, (from) => {
    const number = from.u32();
    const secret = Secret.take(from.fixed(SEED_BYTES));
    const seed = seedFromBytes(secret.expose());
    secret.wipe();
    return { number, seed };
  });
  const areAscending = seeds.every(({ number }, at) => number > (seeds[at - 1]?.number ?? 0));
  if (!areAscending || seeds[0]?.number !== FIRST_SEED) throw malformed('seeds');
  return seeds;
}

function malformed(check: string): KeysError {
  return new KeysError('KEYS_SEAL_GENERATIONS_MALFORMED', { fields: { check } });
}
