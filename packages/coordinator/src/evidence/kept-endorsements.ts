/** Stores and shares this replica's endorsements, so that it can do without the vendors. */
import type { Evidence } from '@witan/attestation';
import { backoffMs, describeError } from '@witan/core';
import {
  encodeEndorsementList,
  ENDORSEMENTS_PER_MESSAGE_MAX,
  type AddOutcome,
  type CachedItem,
  type EndorsementInventory,
  type InventoryItem,
} from '@witan/evidence';
import type { PeerIdentity } from '@witan/replica';
import type { EventLog, GaugeValues } from '@witan/telemetry';
import { EndorsementFile } from './endorsement-file.ts';

const TICK_MS = 1_000;
/** A replica without handshakes must refresh its own endorsements too. */
const REFRESH_MS = 600_000;
/** Intel publishes these with several TCB evaluation data numbers at once. */
const HAS_VARIANTS = /^intel-(?:tcb-info|qe-identity)/;
/** Replicas of 0.3.0 refuse every attempt. */
const BACKOFF = { minMs: 500, maxMs: 60_000 };

/** The other members of the cluster. */
export interface Members {
  readonly list: () => readonly PeerIdentity[];
  readonly hasManifest: () => boolean;
  readonly send: (member: PeerIdentity, items: Uint8Array) => Promise<void>;
}

interface Progress {
  /** The stamps of the items that the member has received. */
  sent: Set<string>;
  failures: number;
  notBeforeMs: number;
}

/** The endorsements of one replica. */
export class KeptEndorsements {
  readonly inventory: EndorsementInventory;
  #own: Evidence;
  readonly #log: EventLog;
  readonly #file: EndorsementFile;
  readonly #timers: NodeJS.Timeout[] = [];
  /** The keys for which a stranger may have chosen the variant. A restart must forget it. */
  readonly #unconfirmed = new Set<string>();
  /** By incarnation. */
  #progress = new Map<string, Progress>();
  #saving: Promise<void> | undefined;

  constructor(inventory: EndorsementInventory, own: Evidence, directory: string, log: EventLog) {
    this.inventory = inventory;
    this.#own = own;
    this.#log = log;
    this.#file = new EndorsementFile(directory, inventory, log);
  }

  /** Reads the data volume, and keeps it up to date from then on. */
  async start(): Promise<void> {
    await this.#file.load();
    this.#every(TICK_MS, () => this.#save());
    this.#every(REFRESH_MS, () => this.missing(0));
  }

  /** From now on, sends each member every item once. */
  shareWith(members: Members): void {
    this.#every(TICK_MS, () => {
      if (members.hasManifest()) this.#unconfirmed.clear();
      const [items, before] = [this.inventory.items(), this.#progress];
      this.#progress = new Map();
      const sends = members.list().map((member) => {
        const progress = before.get(member.incarnation) ?? {
          sent: new Set<string>(),
          failures: 0,
          notBeforeMs: 0,
        };
        this.#progress.set(member.incarnation, progress);
        return sendNew(items, progress, (list) => members.send(member, list));
      });
      return Promise.all(sends);
    });
  }

  /** The keys of the items that this replica's own evidence lacks. */
  missing(patienceMs: number): Promise<readonly string[]> {
    return this.inventory.missingFor(this.#own, patienceMs);
  }

  /** Takes only what this replica's own evidence needs. For a replica without a manifest. */
  async addOwn(
    items: readonly CachedItem[],
    sender: 'first-owner' | 'copy',
  ): Promise<AddOutcome[]> {
    const outcomes: AddOutcome[] = [];
    const gaps = (await this.missing(0)).filter((key) => HAS_VARIANTS.test(key));
    for (const key of gaps) this.#unconfirmed.add(key);
    let needed = await this.inventory.partsFor(this.#own, 0);
    for (const one of items) {
      if (needed.some(({ key }) => key === one.content.key)) {
        const [outcome = 'invalid'] = await this.inventory.add([one], sender);
        outcomes.push(outcome);
        if (sender === 'first-owner' && ['added', 'known'].includes(outcome))
          this.#unconfirmed.delete(one.content.key);
        // The key of a chip's certificate is known only once its issuers are.
        needed = await this.inventory.partsFor(this.#own, 0);
      } else outcomes.push('skipped');
    }
    return outcomes;
  }

  /** A firmware update without a restart changes the certificate that the replica needs. */
  recordOwn(evidence: Evidence): void {
    this.#own = evidence;
  }

  gauges(): GaugeValues {
    const freshness = this.inventory.freshness();
    if (freshness === undefined) return {};
    return {
      endorsements_fetch_timestamp_seconds: Math.floor(freshness.fetchedAt / 1000),
      endorsements_expiry_timestamp_seconds: Math.floor(freshness.validUntil / 1000),
    };
  }

  /** Call before the data volume is released. */
  async stop(): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer);
    await this.#saving;
    await this.#save();
  }

  #save(): Promise<void> {
    this.#saving ??= this.#file.save(this.#unconfirmed).finally(() => (this.#saving = undefined));
    return this.#saving;
  }

  #every(intervalMs: number, work: () => Promise<unknown>): void {
    const onError = (error: unknown): void => {
      this.#log.warn('endorsements could not be updated', { error: describeError(error) });
    };
    this.#timers.push(setInterval(() => void work().catch(onError), intervalMs).unref());
  }
}

async function sendNew(
  items: readonly InventoryItem[],
  progress: Progress,
  send: (list: Uint8Array) => Promise<void>,
): Promise<void> {
  const unsent = items.filter(({ stamp }) => !progress.sent.has(stamp));
  if (unsent.length === 0 || performance.now() < progress.notBeforeMs) return;
  progress.notBeforeMs = Infinity;
  try {
    while (unsent.length > 0) {
      const page = unsent.splice(0, ENDORSEMENTS_PER_MESSAGE_MAX);
      await send(encodeEndorsementList(page));
      for (const { stamp } of page) progress.sent.add(stamp);
    }
    // Forgets the stamps of replaced items.
    progress.sent = new Set(items.map(({ stamp }) => stamp));
    progress.failures = 0;
    progress.notBeforeMs = 0;
  } catch {
    // The network logs why a member is unreachable.
    progress.failures += 1;
    progress.notBeforeMs = performance.now() + backoffMs(progress.failures, BACKOFF);
  }
}
