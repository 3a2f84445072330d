/** Lists the endorsements of a store, and adds those that it has not fetched itself. */
import { setImmediate } from 'node:timers/promises';
import type { Evidence } from '@witan/attestation';
import type { UnixMillis } from '@witan/core';
import type { CachedItem } from './cache/disk.ts';
import { bytesOf, type HeldItem } from './cache/memory.ts';
import { EndorsementsError } from './errors.ts';
import type { GatheredPart } from './gather/choose.ts';
import { parseKey } from './keys.ts';
import { MEMORY_BYTES_MAX } from './limits.ts';
import { hardwareEvidence } from './source.ts';
import type { OpenedGatherer } from './store.ts';
import { isOlder, verifyItem } from './verify/item.ts';
import type { VerifiedItem } from './verify/trust.ts';

const DAY_MS = 86_400_000;
/** A manifest can accept an OCSP response for this long, although it expires after a day. */
const OCSP_KEPT_MS = 30 * DAY_MS;

/**
 * `known`: the store has this item or a newer one. `skipped`: only an owner may add it.
 * `superseded`: the store's item expires sooner, but has a higher TCB evaluation data number.
 */
export type AddOutcome = 'added' | 'known' | 'skipped' | 'superseded' | 'expired' | 'invalid';

/**
 * Only an owner, like the configured source, decides the time of the last fetch and Intel's current
 * TCB evaluation data number. A `copy` is from a volume, a member or a stranger (I4). A
 * `first-owner` may have been removed since, and can only replace a lent document.
 */
export type Sender = 'owner' | 'copy' | 'first-owner';

/** An item of a store. */
export interface InventoryItem extends CachedItem {
  /** Changes whenever the item is replaced by another version. */
  readonly stamp: string;
}

/** The view of a store that a Coordinator saves, shares and monitors. */
export class EndorsementInventory {
  readonly #store: OpenedGatherer;

  constructor(store: OpenedGatherer) {
    this.#store = store;
  }

  /** The unexpired items. Those that all chips need come first, then those that were used here. */
  items(keys?: ReadonlySet<string>): readonly InventoryItem[] {
    const { keeper, clock } = this.#store.context;
    const now = clock.now();
    const rank = ({ item }: HeldItem): number =>
      isPerDevice(item) ? (this.#store.usedAt.peek(item.key) ?? 0) : Number.MAX_SAFE_INTEGER;
    return keeper
      .inMemory()
      .filter(({ item }) => (keys?.has(item.key) ?? true) && !isOver(item, now))
      .toSorted((a, b) => rank(b) - rank(a))
      .map(({ item, fetchedAt }) => ({ content: item, fetchedAt, stamp: stampOf(item) }));
  }

  /** Verifies items, and keeps those that are newer than the store's. Never throws for an item. */
  async add(items: readonly CachedItem[], sender: Sender): Promise<AddOutcome[]> {
    const outcomes: AddOutcome[] = [];
    // Others may fill only half of the memory, so that they evict nothing.
    const held = this.#store.context.keeper.inMemory();
    const isFull =
      sender !== 'owner' && held.reduce((sum, one) => sum + bytesOf(one), 0) > MEMORY_BYTES_MAX / 2;
    for (const one of items) {
      try {
        outcomes.push(await this.#add(one, sender, isFull));
      } catch (error) {
        if (!(error instanceof EndorsementsError)) throw error;
        outcomes.push(error.code === 'ENDORSEMENTS_ROLLBACK' ? 'known' : 'invalid');
      }
      // Heartbeats must not wait for a long list.
      await setImmediate();
    }
    return outcomes;
  }

  /** The items that the program's own evidence needs. Also starts due downloads. */
  async partsFor(evidence: Evidence, patienceMs: number): Promise<readonly GatheredPart[]> {
    const options = { patienceMs, isOwn: true };
    return (await this.#store.gatherer.endorsementsFor(hardwareEvidence(evidence), options)).parts;
  }

  /** The keys of those that are missing or expired. */
  async missingFor(evidence: Evidence, patienceMs: number): Promise<readonly string[]> {
    const parts = await this.partsFor(evidence, patienceMs);
    const now = this.#store.context.clock.now();
    return parts
      .filter(({ key, validUntil = 0 }) => validUntil < now && parseKey(key) !== undefined)
      .map(({ key }) => key);
  }

  /** The oldest fetch and the first expiry among the CRLs and collateral used in the last day. */
  freshness(): { readonly fetchedAt: number; readonly validUntil: number } | undefined {
    const { context, usedAt } = this.#store;
    const since = context.clock.now() - DAY_MS;
    const used = context.keeper
      .inMemory()
      .filter(
        ({ item }) =>
          item.version.issuedAt !== undefined &&
          !isPerDevice(item) &&
          (usedAt.peek(item.key) ?? 0) > since,
      );
    if (used.length === 0) return undefined;
    // A key can have a second item, from a peer, which is used only if it is not older.
    const byKey = [...Map.groupBy(used, ({ item }) => item.key).values()].map((all) =>
      all.filter(({ item }) => !isOlder(item.version, (all[0]?.item ?? item).version)),
    );
    const earliest = (time: (held: HeldItem) => number): number =>
      Math.min(...byKey.map((all) => Math.max(...all.map(time))));
    return {
      fetchedAt: earliest(({ fetchedAt }) => fetchedAt),
      validUntil: earliest(({ item }) => item.notAfter),
    };
  }

  async #add(
    { content, fetchedAt: claimed }: CachedItem,
    sender: Sender,
    isFull: boolean,
  ): Promise<AddOutcome> {
    const { keeper, trust, clock } = this.#store.context;
    const request = parseKey(content.key);
    if (request === undefined) return 'invalid';
    const item = verifyItem(request, content, trust);
    const now = clock.now();
    if (now < item.notBefore || isOver(item, now)) return 'expired';
    const issuedAt = item.version.issuedAt ?? item.notBefore;
    const held = {
      item,
      fetchedAt: sender === 'owner' ? (Math.min(claimed, now) as UnixMillis) : issuedAt,
    };
    if (sender !== 'owner' && item.version.tcbEvaluationDataNumber !== undefined) {
      const before = keeper.findLent(request, undefined);
      keeper.lend(item, now, sender === 'first-owner');
      const after = keeper.findLent(request, undefined);
      const kept = after?.item.version.tcbEvaluationDataNumber;
      if (kept !== item.version.tcbEvaluationDataNumber) return 'skipped';
      return before && after && stampOf(before.item) === stampOf(after.item) ? 'known' : 'added';
    }
    const known = await keeper.find(request);
    if (known === undefined && isFull && isPerDevice(item)) return 'skipped';
    if (known !== undefined && !supersedes(held, known)) return 'known';
    if (known && known.item.notAfter >= now && isOlder(item.version, known.item.version)) {
      return item.notAfter > known.item.notAfter ? 'superseded' : 'known';
    }
    if (sender === 'owner' && isPerDevice(item)) this.#store.usedAt.set(item.key, now);
    await keeper.keep(item, held.fetchedAt, now);
    return 'added';
  }
}

/** `keep` refuses an older version, whatever this returns. */
function supersedes(next: HeldItem, known: HeldItem): boolean {
  if (next.item.notAfter > known.item.notAfter) return true;
  if (next.item.version.issuedAt === undefined) return false;
  return isOlder(known.item.version, next.item.version) || next.fetchedAt > known.fetchedAt;
}

function stampOf({ key, notAfter, version }: VerifiedItem): string {
  return [key, notAfter, version.tcbEvaluationDataNumber, version.issuedAt].join();
}

function isOver({ request, notAfter }: VerifiedItem, now: UnixMillis): boolean {
  return now > notAfter + (request.kind === 'nvidia-ocsp' ? OCSP_KEPT_MS : 0);
}

function isPerDevice({ request }: VerifiedItem): boolean {
  return request.kind === 'amd-vcek' || request.kind === 'nvidia-ocsp';
}
