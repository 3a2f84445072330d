/**
 * Keeps endorsements on the data volume, which can be a block device. They are public and are
 * verified again when read, so the file is not sealed, and is of use before a recovery.
 */
import { join } from 'node:path';
import { describeError } from '@witan/core';
import {
  decodeEndorsementList,
  encodeEndorsementList,
  type EndorsementInventory,
} from '@witan/evidence';
import { createDurably, journalFsAt, roomAt } from '@witan/journal';
import type { EventLog } from '@witan/telemetry';

const NAME = 'endorsements.bin';
const ITEMS_MAX = 4096;
const BYTES_MAX = 8 * 1024 * 1024;
/** On the smallest volume, two such files still fit beside the journals. */
const VOLUME_SHARE = 1 / 128;
/** An upper bound on what an item takes beside its body and chain. */
const ITEM_OVERHEAD_BYTES = 600;
const RETRY_MS = 60_000;

/** The file of one replica. Its failures are only logged, because it is a cache (I4). */
export class EndorsementFile {
  readonly #directory: string;
  readonly #inventory: EndorsementInventory;
  readonly #log: EventLog;
  #saved = new Set<string>();
  #notBeforeMs = 0;

  constructor(directory: string, inventory: EndorsementInventory, log: EventLog) {
    this.#directory = directory;
    this.#inventory = inventory;
    this.#log = log;
  }

  async load(): Promise<void> {
    try {
      const fs = journalFsAt(this.#directory);
      if (!(await fs.list(this.#directory)).includes(NAME)) return;
      const bytes = await fs.read(join(this.#directory, NAME), BYTES_MAX);
      const items = decodeEndorsementList(bytes ?? new Uint8Array(), ITEMS_MAX);
      const outcomes = await this.#inventory.add(items, 'copy');
      const found = outcomes.filter((one) => one === 'added' || one === 'known').length;
      this.#log.info('stored endorsements read', { expected: items.length, found });
      this.#saved = new Set(this.#inventory.items().map(({ stamp }) => stamp));
    } catch (error) {
      this.#log.warn('stored endorsements are unreadable', { error: describeError(error) });
    }
  }

  /** Replaces the file if there are new items. Calls must not overlap. */
  async save(omittedKeys?: ReadonlySet<string>): Promise<void> {
    const items = this.#inventory.items().filter(({ content }) => !omittedKeys?.has(content.key));
    if (performance.now() < this.#notBeforeMs) return;
    if (items.every(({ stamp }) => this.#saved.has(stamp))) return;
    try {
      const volumeBytes = (await roomAt(this.#directory))?.byteLength ?? Infinity;
      let leftBytes = Math.min(BYTES_MAX, volumeBytes * VOLUME_SHARE);
      const fitting = items.slice(0, ITEMS_MAX).filter(({ content: { body, issuerChain } }) => {
        const bytes = body.byteLength + issuerChain.byteLength + ITEM_OVERHEAD_BYTES;
        if (bytes > leftBytes) return false;
        leftBytes -= bytes;
        return true;
      });
      const parts = [encodeEndorsementList(fitting)];
      const file = await createDurably(journalFsAt(this.#directory), this.#directory, NAME, parts);
      await file.close();
      this.#saved = new Set(items.map(({ stamp }) => stamp));
      if (fitting.length === items.length) return;
      const counts = { expected: items.length, found: fitting.length };
      this.#log.warn('some endorsements do not fit on the data volume', counts);
    } catch (error) {
      this.#notBeforeMs = performance.now() + RETRY_MS;
      this.#log.warn('endorsements could not be stored', { error: describeError(error) });
    }
  }
}
