/** Lists the endorsements of a store, and adds those that it has not fetched itself. */
import { setImmediate } from 'node:timers/promises';
import type { Evidence } from '@witan/attestation';
import type { UnixMillis } from '@witan/core';
import type { CachedItem } from './cache/disk.ts';
import { bytesOf, type HeldItem } from './cache/memory.ts';
import { EndorsementsError } from './errors.ts';
import { parseKey } from './keys.ts';
import { MEMORY_BYTES_MAX } from './limits.ts';
import { hardwareEvidence } from './source.ts';
import type { OpenedGatherer } from './store.ts';
import { isOlder, verifyItem } from './verify/item.ts';
import type { VerifiedItem } from './verify/trust.ts';

const DAY_MS = 86_400_000;
/** A manifest can accept an OCSP response for this long, although it expires after a day. */
const OCSP_KEPT_MS = 30 * DAY_MS;

/** `known`: the store has this item or a newer one. `skipped`: only an owner may add it. */
export type AddOutcome = 'added' | 'known' | 'skipped' | 'expired' | 'invalid';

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
      .map(({ item, fetchedAt }) => {
        const { key, notAfter, version } = item;
        const stamp = [key, notAfter, version.tcbEvaluationDataNumber, version.issuedAt].join();
        return { content: item, fetchedAt, stamp };
      });
  }

  /**
   * Verifies items, and keeps those that are newer than the store's. Never throws for an item.
   *
   * @param isSource true only for an owner, who like the configured source decides the time of the
   *   last fetch and Intel's current TCB evaluation data number. Hosts control volumes and mirrors,
   *   and through them what a member sends (I4).
   */
  async add(items: readonly CachedItem[], isSource: boolean): Promise<AddOutcome[]> {
    const outcomes: AddOutcome[] = [];
    // Others may fill only half of the memory, so that they evict nothing.
    const held = this.#store.context.keeper.inMemory();
    const isFull =
      !isSource && held.reduce((sum, one) => sum + bytesOf(one), 0) > MEMORY_BYTES_MAX / 2;
    for (const one of items) {
      try {
        outcomes.push(await this.#add(one, isSource, isFull));
      } catch (error) {
        if (!(error instanceof EndorsementsError)) throw error;
        outcomes.push(error.code === 'ENDORSEMENTS_ROLLBACK' ? 'known' : 'invalid');
      }
      // Heartbeats must not wait for a long list.
      await setImmediate();
    }
    return outcomes;
  }

  /** The keys of the missing or expired items for evidence. Also starts due downloads. */
  async missingFor(evidence: Evidence, patienceMs: number): Promise<readonly string[]> {
    const { gatherer, context } = this.#store;
    const { parts } = await gatherer.endorsementsFor(hardwareEvidence(evidence), { patienceMs });
    const now = context.clock.now();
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
        ({ item }) => item.version.issuedAt !== undefined && (usedAt.peek(item.key) ?? 0) > since,
      );
    if (used.length === 0) return undefined;
    // A key can have a second item, from a peer.
    const byKey = [...Map.groupBy(used, ({ item }) => item.key).values()];
    const earliest = (time: (held: HeldItem) => number): number =>
      Math.min(...byKey.map((all) => Math.max(...all.map(time))));
    return {
      fetchedAt: earliest(({ fetchedAt }) => fetchedAt),
      validUntil: earliest(({ item }) => item.notAfter),
    };
  }

  async #add(
    { content, fetchedAt: claimed }: CachedItem,
    isSource: boolean,
    isFull: boolean,
  ): Promise<AddOutcome> {
    const { keeper, trust, clock } = this.#store.context;
    const request = parseKey(content.key);
    if (request === undefined) return 'invalid';
    const item = verifyItem(request, content, trust);
    const now = clock.now();
    if (now < item.notBefore || isOver(item, now)) return 'expired';
    const issuedAt = item.version.issuedAt ?? item.notBefore;
    const held = { item, fetchedAt: isSource ? (Math.min(claimed, now) as UnixMillis) : issuedAt };
    if (!isSource && item.version.tcbEvaluationDataNumber !== undefined) {
      const before = keeper.findLent(request, undefined);
      keeper.lend(item, now);
      const after = keeper.findLent(request, undefined);
      return after?.fetchedAt === before?.fetchedAt ? 'known' : 'added';
    }
    const known = await keeper.find(request);
    if (known === undefined && isFull && isPerDevice(item)) return 'skipped';
    if (known !== undefined && !supersedes(held, known)) return 'known';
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

function isOver({ request, notAfter }: VerifiedItem, now: UnixMillis): boolean {
  return now > notAfter + (request.kind === 'nvidia-ocsp' ? OCSP_KEPT_MS : 0);
}

function isPerDevice({ request }: VerifiedItem): boolean {
  return request.kind === 'amd-vcek' || request.kind === 'nvidia-ocsp';
}
