/**
 * The endorsement cache: verified endorsements in memory, on disk and bundled with the program.
 *
 * Intel documents supplied by peers ("lent") are stored separately. Intel publishes several TCB
 * evaluation data numbers at once (`early` and `standard`), and only the configured source decides
 * which one applies. Otherwise one peer with early documents would make everyone else's standard
 * ones look rolled back.
 *
 * The host controls the disk, so entries read from it are verified again once per process. If the
 * disk is not writable, endorsements are cached in memory only.
 */
import type { UnixMillis } from '@witan/core';
import { DiskCache } from './cache/disk.ts';
import { memoryCache, type HeldItem } from './cache/memory.ts';
import { entriesOf, prune, type CacheLimits } from './cache/prune.ts';
import { EndorsementsError } from './errors.ts';
import type { OnEndorsementEvent } from './events.ts';
import { keyOf, type EndorsementRequest } from './request.ts';
import { shippedItem } from './shipped.ts';
import { isOlder, refuseRollback, verifyItem } from './verify/item.ts';
import type { Trust, VerifiedItem } from './verify/trust.ts';

/** Caches the endorsements of one store. */
export class EndorsementCache {
  /** Absent where there is no cache directory. */
  readonly #disk: DiskCache | undefined;
  readonly #memory = memoryCache();
  readonly #lent = memoryCache();
  readonly #trust: Trust;
  readonly #limits: CacheLimits;
  readonly #onEvent: OnEndorsementEvent;

  /** @param directory undefined: memory only */
  constructor(
    directory: string | undefined,
    trust: Trust,
    limits: CacheLimits,
    onEvent: OnEndorsementEvent,
  ) {
    this.#disk = directory === undefined ? undefined : new DiskCache(directory, trust.crypto);
    this.#trust = trust;
    this.#limits = limits;
    this.#onEvent = onEvent;
  }

  /**
   * Looks in memory, then on disk, then among bundled certificates. Never throws for disk errors.
   */
  async find(request: EndorsementRequest): Promise<HeldItem | undefined> {
    const found = this.#memory.get(keyOf(request)) ?? (await this.findNewest(request));
    if (found !== undefined) return found;
    const shipped = shippedItem(request, this.#trust);
    if (shipped !== undefined) this.#memory.set(keyOf(request), shipped);
    return shipped;
  }

  /** As `find`, but always reads the disk, in case another process has fetched a newer one. */
  async findNewest(request: EndorsementRequest): Promise<HeldItem | undefined> {
    const key = keyOf(request);
    const onDisk = await this.load(request);
    const remembered = this.#memory.get(key);
    if (onDisk === undefined || isBehind(onDisk, remembered)) return remembered;
    if (wasLent(onDisk)) {
      this.lend(onDisk.item, onDisk.fetchedAt);
      return remembered;
    }
    this.#memory.set(key, onDisk);
    await this.#disk?.touch(key);
    return onDisk;
  }

  /**
   * Stores a verified endorsement, unless a newer one is already cached.
   *
   * @throws EndorsementsError ENDORSEMENTS_ROLLBACK; an unwritable disk does not throw
   */
  async keep(
    item: VerifiedItem,
    fetchedAt: UnixMillis,
    now: UnixMillis = fetchedAt,
  ): Promise<void> {
    await this.findNewest(item.request);
    // Read after the wait, during which another caller may have stored a newer one.
    const kept = this.#memory.peek(item.key);
    // Versions under different roots are not comparable.
    const comparable = kept?.item.rootFingerprint === item.rootFingerprint;
    // An `early` document that has expired must not keep out all `standard` ones.
    const hasNumber = item.version.tcbEvaluationDataNumber !== undefined;
    const isFloor = comparable && !(hasNumber && kept.item.notAfter < now);
    refuseRollback(isFloor ? kept.item.version : undefined, item.version);
    this.#memory.set(item.key, { item, fetchedAt });
    try {
      await this.#disk?.write({ content: item, fetchedAt });
      await this.prune();
    } catch (error) {
      if (!(error instanceof EndorsementsError)) throw error;
      this.#onEvent({ kind: 'cache-unwritable', key: item.key, error });
    }
  }

  /**
   * Stores a document supplied by a peer, as a fallback for other peers while the configured source
   * is unavailable. The first one stays until it expires or a newer one with its number arrives.
   *
   * @param replaces also replace a document with another number
   * @returns false if a newer one with the same number is known and must be used instead
   */
  lend(item: VerifiedItem, now: UnixMillis, replaces: boolean = false): boolean {
    const lent = this.#lent.get(item.key)?.item;
    const isSameSeries =
      lent?.rootFingerprint === item.rootFingerprint &&
      lent.version.tcbEvaluationDataNumber === item.version.tcbEvaluationDataNumber;
    if (isSameSeries && isOlder(item.version, lent.version)) return false;
    if (lent === undefined || isSameSeries || replaces || lent.notAfter < now) {
      this.#lent.set(item.key, { item, fetchedAt: item.version.issuedAt ?? now });
    }
    return true;
  }

  /** A peer-supplied document, unless it is older than the one from the configured source. */
  findLent(request: EndorsementRequest, own: HeldItem | undefined): HeldItem | undefined {
    const lent = this.#lent.get(keyOf(request));
    if (lent === undefined || own === undefined) return lent;
    const isComparable = lent.item.rootFingerprint === own.item.rootFingerprint;
    return isComparable && isOlder(lent.item.version, own.item.version) ? undefined : lent;
  }

  /**
   * Writes to disk without a rollback check.
   *
   * @throws EndorsementsError ENDORSEMENTS_CACHE_UNWRITABLE
   */
  async write({ item, fetchedAt }: HeldItem): Promise<void> {
    const { key, issuerChain, body } = item;
    await this.#disk?.write({ content: { key, issuerChain, body }, fetchedAt });
    this.#memory.set(key, { item, fetchedAt });
  }

  /**
   * Evicts entries over the limits.
   *
   * @throws EndorsementsError ENDORSEMENTS_CACHE_UNWRITABLE
   */
  async prune(): Promise<void> {
    if (this.#disk === undefined) return;
    const keys = await prune(this.#disk, this.#limits);
    if (keys.length > 0) this.#onEvent({ kind: 'evicted', keys });
  }

  /** Everything in memory, the most recently used first, and lent documents last. */
  inMemory(): readonly HeldItem[] {
    return [...this.#lent.values(), ...this.#memory.values()].toReversed();
  }

  /** The unverified index of the cache directory. */
  async diskEntries(): ReturnType<typeof entriesOf> {
    return this.#disk === undefined ? [] : await entriesOf(this.#disk);
  }

  /** Reads and verifies an entry on disk. */
  async load(request: EndorsementRequest): Promise<HeldItem | undefined> {
    const key = keyOf(request);
    try {
      const kept = await this.#disk?.read(key);
      if (kept === undefined) return undefined;
      const { content, fetchedAt } = kept;
      return { item: verifyItem(request, content, this.#trust), fetchedAt };
    } catch (error) {
      if (!(error instanceof EndorsementsError)) throw error;
      this.#onEvent({ kind: 'cache-damaged', key, error });
      return undefined;
    }
  }
}

function isBehind(held: HeldItem, other: HeldItem | undefined): boolean {
  if (other === undefined) return false;
  const comparable = held.item.rootFingerprint === other.item.rootFingerprint;
  if (comparable && isOlder(held.item.version, other.item.version)) return true;
  return held.fetchedAt < other.fetchedAt;
}

/**
 * Whether the first release cached this entry from a peer. It stored such documents with the
 * fetched ones, using the issue time as the fetch time.
 */
function wasLent({ item, fetchedAt }: HeldItem): boolean {
  const { issuedAt, tcbEvaluationDataNumber } = item.version;
  return tcbEvaluationDataNumber !== undefined && fetchedAt === issuedAt;
}
