/**
 * The content that the active manifest's revisions refer to, stored once per digest, and an index
 * of the secrets that its current revisions define.
 */
import {
  badValue,
  field,
  inOrder,
  readList,
  writeList,
  type CanonicalReader,
  type CanonicalWriter,
  type Codec,
  type Sha256Hex,
  type Slices,
  type UnixMillis,
} from '@witan/core';
import {
  CONTENT_OVERHEAD_BYTES,
  contentSize,
  decodeRevision,
  DOCUMENT_BYTES_MAX,
  HELD_VALUE,
  IMPORTED_NAME_CHARS_MAX,
  IMPORTED_NAMES_MAX,
  type Content,
  type RevisionRecord,
  type RevisionSecret,
} from '@witan/manifest';
import type { TableSection } from '../../encoding/sections.ts';
import { REVISIONS_BYTES_MAX, REVISIONS_RESERVE_BYTES } from '../../limits.ts';

/** A document or a held value. */
export interface Item {
  readonly digest: Sha256Hex;
  readonly content: Content;
  /** Number of references from the manifest and its records. */
  readonly uses: number;
  /** Set if the manifest lists the item as a revision of this application. */
  readonly application: string | undefined;
}

/** The value that an application's current revision gives a secret, and since when. */
export interface GivenValue extends RevisionSecret {
  readonly application: string;
  readonly timeMs: UnixMillis;
}

/** A secret that a current revision defines, or has left in the secret table. */
export interface Definition {
  readonly name: string;
  /** Number of current revisions that define it. */
  readonly count: number;
  readonly given: GivenValue | undefined;
  /** The version that was moved to the secret table; 0 for none. */
  readonly leftVersion: number;
}

/** Read access to the revisions. */
export interface RevisionsView {
  /** Total `contentSize` of the items. */
  readonly bytes: number;
  readonly definitions: ReadonlyMap<string, Definition>;
  get(digest: Sha256Hex): Item | undefined;
  values(): Iterable<Item>;
}

const DOCUMENT = field.bytes(DOCUMENT_BYTES_MAX);
const CONTENT: Codec<Content> = {
  write: (writer, one) =>
    'salt' in one ? HELD_VALUE.write(writer.bool(true), one) : writer.bool(false).bytes(one),
  read: (reader) => (reader.bool() ? HELD_VALUE : DOCUMENT).read(reader),
};
const APPLICATION = field.text(63);
const ITEM = field.struct<Item>({
  digest: field.digest,
  content: CONTENT,
  uses: field.u32,
  application: field.optional(APPLICATION),
});
const DEFINITION = field.struct<Definition>({
  name: field.text(IMPORTED_NAME_CHARS_MAX),
  count: field.u32,
  given: field.optional(
    field.struct<GivenValue>({
      version: field.u32,
      value: field.digest,
      application: APPLICATION,
      timeMs: field.time,
    }),
  ),
  leftVersion: field.u32,
});

export class RevisionTable implements RevisionsView {
  definitions: ReadonlyMap<string, Definition> = new Map();
  readonly #items = new Map<Sha256Hex, Item>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#items.size + this.definitions.size === 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(digest: Sha256Hex): Item | undefined {
    return this.#items.get(digest);
  }

  values(): Iterable<Item> {
    return this.#items.values();
  }

  /** Stores an item, or deletes it if it has no uses. */
  put(item: Item): void {
    this.#bytes += storedSize(item) - storedSize(this.get(item.digest));
    if (item.uses === 0) this.#items.delete(item.digest);
    else this.#items.set(item.digest, item);
  }

  /** Writes the table as it is at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    return inOrder([
      writeList(writer, [...this.#items.values()], ITEM.write),
      writeList(writer, [...this.definitions.values()], DEFINITION.write),
    ]);
  }

  static *read(reader: CanonicalReader): Slices<RevisionTable> {
    const table = new RevisionTable();
    const bytesMax = REVISIONS_BYTES_MAX + REVISIONS_RESERVE_BYTES;
    yield* readList(reader, bytesMax / CONTENT_OVERHEAD_BYTES, (from) => {
      const item = ITEM.read(from);
      if (item.uses === 0 || table.get(item.digest)) throw badValue('unused or duplicate content');
      table.put(item);
      if (table.bytes > bytesMax) throw badValue('revisions that exceed the size limit');
    });
    const definitions = yield* readList(reader, IMPORTED_NAMES_MAX, DEFINITION.read);
    table.definitions = new Map(definitions.map((one) => [one.name, one]));
    if (table.definitions.size < definitions.length) throw badValue('a duplicate definition');
    return table;
  }
}

export const REVISIONS: TableSection<RevisionTable> = { tag: 30, table: RevisionTable };

/** What an item counts towards the limit. */
export function storedSize(item: Item | undefined): number {
  return item === undefined || item.uses === 0 ? 0 : contentSize(item.content);
}

/**
 * Decodes a revision. Records are not cached, because they take several times their size.
 *
 * @returns undefined if a recovery has lost the record
 */
export function recordOf(
  revisions: RevisionsView,
  application: string,
  digest: Sha256Hex | undefined,
): RevisionRecord | undefined {
  const item = digest && revisions.get(digest);
  if (item?.application !== application || 'salt' in item.content) return undefined;
  return decodeRevision(item.content);
}
