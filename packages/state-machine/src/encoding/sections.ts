/**
 * State that belongs to one command, stored in tagged sections at the end of a snapshot. A section
 * takes no bytes until it is first set, so adding one does not change existing snapshots.
 */
import type { CanonicalReader, CanonicalWriter } from '@witan/core';
import { badValue } from './codec.ts';
import type { Codec } from './fields.ts';

/** The definition of a section. Values must be immutable and bounded in size. */
export interface Section<Value> {
  /** Identifies the section in snapshots, from 0 to 255. Never changes after a release. */
  readonly tag: number;
  readonly codec: Codec<Value>;
}

export class Sections {
  readonly #values: Map<Section<unknown>, unknown> = new Map();

  /** @returns undefined if the section was never set */
  get<Value>(section: Section<Value>): Value | undefined {
    return this.#values.get(section) as Value | undefined;
  }

  set<Value>(section: Section<Value>, value: Value): void {
    this.#values.set(section, value);
  }

  write(writer: CanonicalWriter): void {
    const sorted = [...this.#values].toSorted(([left], [right]) => left.tag - right.tag);
    for (const [{ tag, codec }, value] of sorted) codec.write(writer.u8(tag), value);
  }

  /** Reads to the end of the input. Tags must be known and in ascending order. */
  static read(reader: CanonicalReader, known: readonly Section<unknown>[]): Sections {
    const sections = new Sections();
    let previous = -1;
    while (reader.bytesLeft > 0) {
      const tag = reader.u8();
      const section = known.find((one) => one.tag === tag);
      if (section === undefined || tag <= previous) throw badValue('an unexpected section');
      sections.set(section, section.codec.read(reader));
      previous = tag;
    }
    return sections;
  }
}
