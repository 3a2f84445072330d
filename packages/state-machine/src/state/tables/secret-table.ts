/**
 * The current values of imported secrets. A deleted secret keeps its record without a value, until
 * deleted-secrets.ts drops it.
 */
import {
  badValue,
  field,
  readList,
  unixMillis,
  writeList,
  type CanonicalReader,
  type CanonicalWriter,
  type Slices,
  type UnixMillis,
} from '@witan/core';
import {
  IMPORTED_BYTES_MAX,
  IMPORTED_NAME_CHARS_MAX,
  IMPORTED_NAMES_MAX,
  IMPORTED_VALUE_BYTES_MAX,
} from '@witan/manifest';

/** An imported secret. */
export interface SecretRecord {
  readonly name: string;
  /** The latest version; 0 if the secret was never set. */
  readonly version: number;
  /** Undefined if the secret was never set or has been deleted. */
  readonly value: Uint8Array | undefined;
  /** Time of the latest change, by the leader's clock. */
  readonly timeMs: UnixMillis;
}

/** Read access to the imported secrets. */
export interface SecretsView {
  /** Number of records. */
  readonly size: number;
  /** Total size of the values. */
  readonly bytes: number;
  /** Log index of the latest change that affected a workload; 0 if there was none. */
  readonly revision: number;
  /** Returns the record, or an empty one if the name was never used. */
  get(name: string): SecretRecord;
  /** Returns all records, in the order of their first use. */
  records(): Iterable<SecretRecord>;
}

/** The secret table alone. */
export interface StoredSecrets extends SecretsView {
  /** The names of the records without a value, in no particular order. */
  readonly deleted: ReadonlySet<string>;
}

const RECORD = field.struct<SecretRecord>({
  name: field.text(IMPORTED_NAME_CHARS_MAX),
  version: field.u64,
  value: field.optional(field.bytes(IMPORTED_VALUE_BYTES_MAX)),
  timeMs: field.time,
});

export class SecretTable implements StoredSecrets {
  revision: number = 0;
  readonly deleted: Set<string> = new Set();
  readonly #records = new Map<string, SecretRecord>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.size === 0 && this.revision === 0;
  }

  get size(): number {
    return this.#records.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(name: string): SecretRecord {
    return this.#records.get(name) ?? { name, version: 0, value: undefined, timeMs: unixMillis(0) };
  }

  records(): Iterable<SecretRecord> {
    return this.#records.values();
  }

  put(record: SecretRecord): void {
    this.#bytes += sizeOf(record) - sizeOf(this.get(record.name));
    this.#records.set(record.name, record);
    if (record.value === undefined) this.deleted.add(record.name);
    else this.deleted.delete(record.name);
  }

  /** Drops the record of a deleted secret. */
  forget(name: string): void {
    if (this.deleted.delete(name)) this.#records.delete(name);
  }

  /** Writes the table as it is at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    return writeTable(writer, this.revision, [...this.#records.values()]);
  }

  static *read(reader: CanonicalReader): Slices<SecretTable> {
    const table = new SecretTable();
    table.revision = reader.u64();
    yield* readList(reader, IMPORTED_NAMES_MAX, (from) => {
      const record = RECORD.read(from);
      if (record.version === 0) throw badValue('a secret without a version');
      if (table.#records.has(record.name)) throw badValue('a duplicate secret');
      table.put(record);
      if (table.bytes > IMPORTED_BYTES_MAX) throw badValue('secrets that exceed the size limit');
    });
    return table;
  }
}

/** The size of a secret's value in bytes. */
export function sizeOf({ value }: SecretRecord): number {
  return value?.byteLength ?? 0;
}

function* writeTable(
  writer: CanonicalWriter,
  revision: number,
  records: readonly SecretRecord[],
): Slices {
  yield* writeList(writer.u64(revision), records, RECORD.write);
}
