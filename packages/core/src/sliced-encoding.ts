/** Encodes and decodes large values in slices. */
import { byteLengthOf, concatBytes } from './bytes.ts';
import type { CanonicalReader, CanonicalWriter } from './canonical.ts';
import type { Slices } from './slices.ts';

/** Maximum items per slice. */
const ITEMS = 512;
/** Approximate bytes per slice; takes one or two milliseconds. */
const BYTES: number = 1024 * 1024;

/** `CanonicalWriter.list` in slices. */
export function* writeList<Item>(
  writer: CanonicalWriter,
  items: readonly Item[],
  write: (writer: CanonicalWriter, item: Item) => void,
): Slices {
  writer.u32(items.length);
  let [count, bytes] = [0, writer.byteLength];
  for (const item of items) {
    if (count === ITEMS || writer.byteLength - bytes > BYTES) {
      [count, bytes] = [0, writer.byteLength];
      yield;
    }
    count += 1;
    write(writer, item);
  }
}

/** `CanonicalReader.list` in slices. @throws CanonicalError */
export function* readList<Item>(
  reader: CanonicalReader,
  itemsMax: number,
  read: (reader: CanonicalReader) => Item,
): Slices<Item[]> {
  const length = reader.listLength(itemsMax);
  const items: Item[] = [];
  let [count, bytes] = [0, reader.bytesLeft];
  while (items.length < length) {
    if (count === ITEMS || bytes - reader.bytesLeft > BYTES) {
      [count, bytes] = [0, reader.bytesLeft];
      yield;
    }
    count += 1;
    items.push(read(reader));
  }
  return items;
}

/**
 * Rechunks bytes into parts large enough to be worth a call and small enough to process in a
 * millisecond: large pieces are split and small ones joined.
 */
export function* partsOf(pieces: readonly Uint8Array[]): Generator<Uint8Array, void, undefined> {
  let small: Uint8Array[] = [];
  let smallBytes = 0;
  for (const piece of pieces) {
    const isSmall = piece.byteLength < BYTES / 2;
    if (isSmall) {
      small.push(piece);
      smallBytes += piece.byteLength;
      if (small.length < ITEMS && smallBytes < BYTES / 2) continue;
    }
    if (smallBytes > 0) yield concatBytes(...small);
    [small, smallBytes] = [[], 0];
    if (isSmall) continue;
    for (let at = 0; at < piece.byteLength; at += BYTES) yield piece.subarray(at, at + BYTES);
  }
  if (smallBytes > 0) yield concatBytes(...small);
}

/** `concatBytes` in slices. */
export function* joinPieces(pieces: readonly Uint8Array[]): Slices<Uint8Array<ArrayBuffer>> {
  const joined = new Uint8Array(byteLengthOf(pieces));
  let offset = 0;
  for (const part of partsOf(pieces)) {
    joined.set(part, offset);
    offset += part.byteLength;
    yield;
  }
  return joined;
}

/** Writes bytes of known length as one step. */
export function* writeBytes(writer: CanonicalWriter, bytes: Uint8Array): Slices {
  yield;
  writer.fixed(bytes);
}

/** Runs the computations sequentially. */
export function* inOrder(all: readonly Slices[]): Slices {
  for (const slices of all) yield* slices;
}
