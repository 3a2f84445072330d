/**
 * State that belongs to one command, stored in tagged sections at the end of a snapshot. A section
 * takes no bytes until it is first used, so adding one does not change existing snapshots.
 */
import {
  badValue,
  field,
  inOrder,
  writeBytes,
  type CanonicalReader,
  type CanonicalWriter,
  type Codec,
  type Slices,
} from '@witan/core';

/** A small value, which is encoded in one piece. It must be immutable and bounded in size. */
export interface Section<Value> {
  /** Identifies the section in snapshots, from 0 to 255. Never changes after a release. */
  readonly tag: number;
  readonly codec: Codec<Value>;
}

/** A large, mutable collection of immutable records. */
export interface Table {
  readonly isEmpty: boolean;
  /** Writes the table as it is at the time of the call, while later commands change it. */
  write(writer: CanonicalWriter): Slices;
}

/** A table, which is encoded in slices so that a snapshot does not delay heartbeats. */
export interface TableSection<Value extends Table> {
  /** As in `Section`. Undefined only for the released tables that parts.ts places itself. */
  readonly tag: number | undefined;
  readonly table: { new (): Value; read(reader: CanonicalReader): Slices<Value> };
}

export type AnySection = Section<unknown> | TableSection<Table>;

export class Sections {
  readonly #values: Map<AnySection, unknown> = new Map();

  /** @returns undefined if the section was never set */
  get<Value>(section: Section<Value>): Value | undefined {
    return this.#values.get(section) as Value | undefined;
  }

  set<Value>(section: Section<Value>, value: Value): void {
    this.#values.set(section, value);
  }

  /** Returns the section's table, which starts empty. Only `Effect.apply` may change it. */
  table<Value extends Table>(section: TableSection<Value>): Value {
    if (!this.#values.has(section)) this.#values.set(section, new section.table());
    return this.#values.get(section) as Value;
  }

  /** Writes the tagged sections as they are at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    const sorted = [...this.#values].toSorted(([a], [b]) => (a.tag ?? 0) - (b.tag ?? 0));
    const parts = sorted.flatMap(([section, value]) => {
      if (section.tag === undefined) return [];
      const tag = writeBytes(writer, Uint8Array.of(section.tag));
      if ('codec' in section) return [tag, writeBytes(writer, field.encode(section.codec, value))];
      const table = this.table(section);
      return table.isEmpty ? [] : [tag, table.write(writer)];
    });
    return inOrder(parts);
  }

  /** Reads to the end of the input. Tags must be known and in ascending order. */
  *read(reader: CanonicalReader, known: readonly AnySection[]): Slices {
    let previous = -1;
    while (reader.bytesLeft > 0) {
      const tag = reader.u8();
      const section = known.find((one) => one.tag === tag);
      if (section === undefined || tag <= previous) throw badValue('an unexpected section');
      if ('codec' in section) this.set(section, section.codec.read(reader));
      else yield* this.readTable(reader, section);
      previous = tag;
    }
  }

  /** Reads one table, without a tag. */
  *readTable(reader: CanonicalReader, section: TableSection<Table>): Slices {
    const table = yield* section.table.read(reader);
    if (table.isEmpty) throw badValue('an empty table');
    this.#values.set(section, table);
  }
}
