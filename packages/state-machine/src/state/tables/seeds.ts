/**
 * Tracks the active seed and the keys that derive from each seed. The seeds themselves are not
 * stored here: a seed is identified by its digest and by its public history key.
 *
 * A seed rotates in three steps. After `prepare`, the leader generates the next seed, sends it to
 * every member outside the log, and records the candidate and its holders. `activate` switches to
 * the candidate whose commitment the owners approved. `retire` discards the previous seed once
 * nothing derives from it. See docs/development/decisions.md.
 */
import {
  assert,
  badValue,
  field,
  type CanonicalReader,
  type CanonicalWriter,
  type Codec,
  type Generation,
  type IncarnationId,
  type Sha256Hex,
} from '@witan/core';
import {
  decodeSeedLink,
  encodeSeedLink,
  HistoryKeys,
  SEED_LINK_BYTES_MAX,
  SEEDS_MAX,
  type SignedSeedLink,
} from '@witan/manifest';
import * as limits from '../../limits.ts';

/** The next seed, as recorded by the leader. */
export interface SeedCandidate {
  readonly number: number;
  readonly digest: Sha256Hex;
  /** DER SubjectPublicKeyInfo of the history key that derives from it. */
  readonly historyPublicKey: Uint8Array;
  /** The value that owners approve; see `seedCommitment`. */
  readonly commitment: Sha256Hex;
  /** The members that confirmed that they hold it, sorted. */
  readonly holders: readonly IncarnationId[];
}

/** The record of any seed after the first. */
export interface SeedRecord {
  /** The link from the previous seed, with the owners' approvals. */
  readonly signed: SignedSeedLink;
  /** Log index of the step that activated it. */
  readonly index: number;
  /** For each secret listed at activation, its first version under this seed. */
  readonly firstVersions: ReadonlyMap<string, number>;
}

/** Read access to the seed rotation state. */
export interface SeedsView {
  readonly phase: 'idle' | 'prepared' | 'activated';
  /** Number of the active seed; 1 for the seed created at bootstrap. */
  readonly number: number;
  /** The lowest seed number that keys may still derive from. */
  readonly usableFrom: number;
  readonly candidate: SeedCandidate | undefined;
  /** Seed n is at index n-2. */
  readonly records: readonly SeedRecord[];
  /** Log index of the step that began this phase. */
  readonly sinceIndex: number;
  /** Returns a seed's SHA-256, or undefined for the first seed, which the cluster ID identifies. */
  digestOf(number: number): Sha256Hex | undefined;
  /**
   * Returns the history keys. @param first the first key; undefined before the first manifest
   */
  keysFrom(first: Uint8Array | undefined): HistoryKeys | undefined;
  /** Returns the number of the seed that was active at a log index. */
  atIndex(index: number): number;
  /** Returns the seed number of the mesh CA that was created with a generation's manifest. */
  ofGeneration(generation: Generation): number;
  /** Returns the number of the seed that a version of a secret derives from. */
  ofSecret(name: string, version: number): number;
  /** Returns the lowest version of a secret that can still be derived. */
  leastVersion(name: string): number;
}

const FIRST = 1;

export const PHASE: Codec<SeedsView['phase']> = field.oneOf(['idle', 'prepared', 'activated'], () =>
  badValue('an unknown rotation phase'),
);

/** The records of all seeds and the phase of the current seed rotation. */
export class Seeds implements SeedsView {
  readonly #records: SeedRecord[] = [];
  #phase: SeedsView['phase'] = 'idle';
  #candidate: SeedCandidate | undefined;
  #usableFrom = FIRST;
  #sinceIndex = 0;

  get phase(): SeedsView['phase'] {
    return this.#phase;
  }

  get number(): number {
    return this.#records.length + FIRST;
  }

  get usableFrom(): number {
    return this.#usableFrom;
  }

  get candidate(): SeedCandidate | undefined {
    return this.#candidate;
  }

  get records(): readonly SeedRecord[] {
    return this.#records;
  }

  get sinceIndex(): number {
    return this.#sinceIndex;
  }

  /** True if no seed rotation was ever started. */
  get isUntouched(): boolean {
    return this.#phase === 'idle' && this.#records.length === 0;
  }

  digestOf(number: number): Sha256Hex | undefined {
    return this.#records[number - FIRST - 1]?.signed.link.seedDigest;
  }

  keysFrom(first: Uint8Array | undefined): HistoryKeys | undefined {
    if (first === undefined) return undefined;
    const links = this.#records.map(({ signed }) => signed.link);
    return HistoryKeys.trusted(first, links);
  }

  atIndex(index: number): number {
    return FIRST + this.#records.filter((record) => record.index <= index).length;
  }

  ofGeneration(generation: Generation): number {
    const before = this.#records.filter(({ signed }) => signed.link.generation < generation);
    return FIRST + before.length;
  }

  ofSecret(name: string, version: number): number {
    const at = this.#records.findLastIndex(
      ({ firstVersions }) => version >= (firstVersions.get(name) ?? 0),
    );
    return at + 1 + FIRST;
  }

  leastVersion(name: string): number {
    const oldest = this.#records[this.#usableFrom - FIRST - 1];
    return Math.max(1, oldest?.firstVersions.get(name) ?? 0);
  }

  /** Returns the version that a seed rotation last raised a secret to, or 0. */
  raisedTo(name: string): number {
    return (
      this.#records
        .findLast(({ firstVersions }) => firstVersions.has(name))
        ?.firstVersions.get(name) ?? 0
    );
  }

  prepared(index: number): void {
    assert(this.#phase === 'idle', 'steps of a rotation come in their order');
    this.#phase = 'prepared';
    this.#sinceIndex = index;
  }

  /** @param candidate must have the next seed number */
  recorded(candidate: SeedCandidate): void {
    assert(candidate.number === this.number + 1, 'seeds have no gap');
    this.#candidate = candidate;
  }

  activated(record: SeedRecord): void {
    assert(record.signed.link.number === this.number + 1, 'seeds have no gap');
    this.#records.push(record);
    this.#candidate = undefined;
    this.#phase = 'activated';
    this.#sinceIndex = record.index;
  }

  retired(index: number): void {
    assert(this.#phase === 'activated', 'steps of a rotation come in their order');
    this.#phase = 'idle';
    this.#usableFrom = this.number;
    this.#sinceIndex = index;
  }

  /**
   * Discards the candidate, whose holders were lost in a full recovery. The leader generates
   * another.
   */
  recovered(): void {
    this.#candidate = undefined;
  }

  write(writer: CanonicalWriter): void {
    PHASE.write(writer, this.#phase);
    writer.u32(this.#usableFrom).u64(this.#sinceIndex);
    writer.optional(this.#candidate, CANDIDATE.write);
    writer.list(this.#records, (to, { signed, index, firstVersions }) => {
      to.bytes(encodeSeedLink(signed)).u64(index);
      to.list([...firstVersions], (into, [name, version]) => into.text(name).u64(version));
    });
  }

  /** Reads the output of `write`. The links are verified later, with the history. */
  restore(reader: CanonicalReader): void {
    const phase = PHASE.read(reader);
    this.#phase = phase;
    this.#usableFrom = reader.u32();
    this.#sinceIndex = reader.u64();
    this.#candidate = reader.optional(CANDIDATE.read);
    this.#records.push(...reader.list(SEEDS_MAX, readRecord));
    const { number, usableFrom, candidate } = this;
    const former = phase === 'activated' ? number - 1 : number;
    if (usableFrom !== former || (candidate !== undefined && phase !== 'prepared')) {
      throw badValue('an inconsistent seed rotation state');
    }
    if (candidate !== undefined && candidate.number !== number + 1) {
      throw badValue('a seed candidate with the wrong number');
    }
  }
}

/** Snapshots and commands use the same encoding. */
export const CANDIDATE: Codec<SeedCandidate> = field.struct<SeedCandidate>({
  number: field.u32,
  digest: field.digest,
  historyPublicKey: field.bytes(limits.PUBLIC_KEY_BYTES_MAX),
  commitment: field.digest,
  holders: field.checked(field.list(limits.MEMBERS_MAX, field.incarnation), (holders) => {
    if (holders.every((holder, at) => holder > (holders[at - 1] ?? ''))) return holders;
    throw badValue('holders in another order');
  }),
});

function readRecord(reader: CanonicalReader): SeedRecord {
  const signed = decodeSeedLink(reader.bytes(SEED_LINK_BYTES_MAX));
  const index = reader.u64();
  const pairs = reader.list(limits.SECRET_NAMES_MAX, (from): readonly [string, number] => [
    from.text(limits.SECRET_NAME_BYTES_MAX),
    from.u64(),
  ]);
  const areAscending = pairs.every(([name], at) => name > (pairs[at - 1]?.[0] ?? ''));
  if (!areAscending) throw badValue('secrets out of order');
  return { signed, index, firstVersions: new Map(pairs) };
}
