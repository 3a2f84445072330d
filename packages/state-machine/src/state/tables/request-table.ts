/**
 * Results by request key, so that a retry gets the first result and has no second effect. The table
 * is bounded: every replica evicts the oldest entry at the same command.
 */
import {
  assert,
  badValue,
  field,
  readList,
  writeList,
  type CanonicalReader,
  type CanonicalWriter,
  type Sha256Hex,
  type Slices,
} from '@witan/core';
import * as limits from '../../limits.ts';
import type { IssuedTable } from './issued-table.ts';
import { STORED_RESULT, type CommandResult, type IssuedIdentity } from '../results.ts';
import { REQUEST_KEY, type RequestKey } from '../../encoding/request-key.ts';

export interface RequestEntry {
  readonly key: RequestKey;
  readonly index: number;
  /** The `requestDigest` of the first request with this key. */
  readonly digest: Sha256Hex;
  readonly result: CommandResult;
}

const ENTRY = field.struct<RequestEntry>({
  key: REQUEST_KEY,
  index: field.u64,
  digest: field.digest,
  result: STORED_RESULT,
});

export class RequestTable {
  /** Sorted by log index, because entries are only appended. */
  readonly #entries: Map<RequestKey, RequestEntry> = new Map();
  readonly #entriesMax: number;
  #newestIndex = 0;

  constructor(entriesMax: number = limits.REQUESTS_MAX) {
    this.#entriesMax = entriesMax;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: RequestKey): RequestEntry | undefined {
    return this.#entries.get(key);
  }

  add(entry: RequestEntry): void {
    assert(!this.#entries.has(entry.key), 'a request key gets one result');
    assert(entry.index > this.#newestIndex, 'results are remembered in the order of the log');
    this.#newestIndex = entry.index;
    this.#entries.set(entry.key, entry);
    if (this.#entries.size <= this.#entriesMax) return;
    const [oldest] = this.#entries.keys();
    if (oldest !== undefined) this.#entries.delete(oldest);
  }

  /** Writes the results as they are at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    return writeList(writer, [...this.#entries.values()], ENTRY.write);
  }

  /**
   * @param indexMax the applied index of the snapshot
   * @param issued used to share certificate records instead of keeping two copies
   */
  static *read(
    reader: CanonicalReader,
    indexMax: number,
    issued: Pick<IssuedTable, 'get'>,
  ): Slices<RequestTable> {
    const table = new RequestTable();
    yield* readList(reader, limits.REQUESTS_MAX, (from) => {
      const entry = ENTRY.read(from);
      const ascends = entry.index > table.#newestIndex && entry.index <= indexMax;
      if (!ascends || table.#entries.has(entry.key)) throw badValue('request keys out of order');
      table.add({ ...entry, result: sharing(entry.result, issued) });
    });
    return table;
  }
}

function sharing(result: CommandResult, issued: Pick<IssuedTable, 'get'>): CommandResult {
  if (result.kind !== 'issued') return result;
  const known = issued.get(result.record.serial);
  return known !== undefined && isSameIssued(known, result.record)
    ? { kind: 'issued', record: known }
    : result;
}

function isSameIssued(left: IssuedIdentity, right: IssuedIdentity): boolean {
  const names = Object.keys(left) as readonly (keyof IssuedIdentity)[];
  return names.every((name) => left[name] === right[name]);
}
