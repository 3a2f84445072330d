/** The latest removals of each kind. No command reads them: they are for clients (I15). */
import {
  field,
  inOrder,
  readList,
  writeBytes,
  writeList,
  type CanonicalReader,
  type CanonicalWriter,
  type Crypto,
  type Sha256Hex,
  type Slices,
} from '@witan/core';
import {
  buildKey,
  REMOVAL_KINDS,
  removalKey,
  type Removal,
  type RemovalChange,
} from '@witan/manifest';
import type { TableSection } from '../../encoding/sections.ts';
import { REMOVALS_KEPT_MAX, WORKLOAD_NAME_BYTES_MAX } from '../../limits.ts';

interface Entry extends Removal {
  readonly key: Sha256Hex;
}

interface Removals {
  /** Removals up to this generation were not recorded, or may have been evicted. */
  unknownUpTo: number;
  /** Oldest first. */
  readonly entries: Map<string, Entry>;
}

const ENTRY = field.struct<Entry>({
  key: field.digest,
  generation: field.u64,
  application: field.optional(field.text(WORKLOAD_NAME_BYTES_MAX)),
});

export class RemovalTable {
  readonly #kinds = new Map<string, Removals>();
  readonly #entriesMax: number;

  constructor(entriesMax: number = REMOVALS_KEPT_MAX) {
    this.#entriesMax = entriesMax;
  }

  get isEmpty(): boolean {
    return this.#kinds.size === 0;
  }

  /** @returns undefined before the first recorded update, and for an unknown kind */
  of(kind: string): Readonly<Removals> | undefined {
    return this.#kinds.get(kind);
  }

  /** @param deployed the application whose deployers have signed the update */
  record(
    generation: number,
    changes: readonly RemovalChange[],
    crypto: Crypto,
    deployed?: string,
  ): void {
    const due = this.isEmpty ? changes : changes.filter((one) => !one.isInitial);
    for (const kind of REMOVAL_KINDS) {
      const removals: Removals = this.#kinds.get(kind) ?? {
        unknownUpTo: generation - 1,
        entries: new Map(),
      };
      this.#kinds.set(kind, removals);
      const { entries } = removals;
      for (const { id, hasReturned, application } of due.filter((one) => one.kind === kind)) {
        const key = kind === 'build' ? buildKey(id, generation, crypto) : removalKey(id, crypto);
        entries.delete(key);
        if (!hasReturned)
          entries.set(key, { key, generation, application: application ?? deployed });
      }
      if (entries.size <= this.#entriesMax) continue;
      for (const oldest of evictionOrder(kind, [...entries.values()])) {
        entries.delete(oldest.key);
        removals.unknownUpTo = Math.max(removals.unknownUpTo, oldest.generation);
        if (entries.size === this.#entriesMax) break;
      }
    }
  }

  write(writer: CanonicalWriter): Slices {
    return inOrder(
      [...this.#kinds.values()].flatMap(({ unknownUpTo, entries }) => [
        writeBytes(writer, field.encode(field.u64, unknownUpTo)),
        writeList(writer, [...entries.values()], ENTRY.write),
      ]),
    );
  }

  static *read(reader: CanonicalReader): Slices<RemovalTable> {
    const table = new RemovalTable();
    for (const kind of REMOVAL_KINDS) {
      const unknownUpTo = reader.u64();
      const list = yield* readList(reader, REMOVALS_KEPT_MAX, ENTRY.read);
      table.#kinds.set(kind, { unknownUpTo, entries: new Map(list.map((one) => [one.key, one])) });
    }
    return table;
  }
}

/** If deployers hold over half of the records, the busiest application loses its own (I17). */
function evictionOrder(kind: string, entries: readonly Entry[]): readonly Entry[] {
  const deployed = entries.filter((one) => kind === 'application' && one.application !== undefined);
  const excess = deployed.length - Math.floor(entries.length / 2);
  if (excess <= 0) return entries;
  const groups = [...Map.groupBy(deployed, (one) => one.application).values()];
  const ranked = groups.flatMap((own) => own.map((one, at) => ({ one, newer: own.length - at })));
  const first = ranked.toSorted((left, right) => right.newer - left.newer).slice(0, excess);
  return [...first.map(({ one }) => one), ...entries];
}

export const REMOVALS: TableSection<RemovalTable> = { tag: 25, table: RemovalTable };
