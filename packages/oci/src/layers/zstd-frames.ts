/**
 * Splits chunks at zstd frame boundaries (RFC 8878, section 3.1). Layers may have one frame per
 * file, and the decoder of Node 22 and 24 drops the rest of a chunk after a frame ends.
 */
import { malformed } from '../json.ts';

const FRAME = 0xfd2fb528;
const SKIPPABLE = 0x184d2a50;
const BLOCK_OF_ONE_BYTE = 1;

/** How many bytes come next, and whether they say where the frame ends. */
interface Part {
  readonly length: number;
  readonly isRead: boolean;
}

const read = (length: number): Part => ({ length, isRead: true });
const pass = (length: number): Part => ({ length, isRead: false });
const END_OF_FRAME: Part = pass(0);

/** Yields the parts of consecutive frames. */
function* partsOf(what: string): Generator<Part, never, Buffer> {
  for (;;) {
    yield* partsOfFrame(what);
    yield END_OF_FRAME;
  }
}

function* partsOfFrame(what: string): Generator<Part, void, Buffer> {
  const magic = (yield read(4)).readUInt32LE();
  if ((magic & 0xfffffff0) >>> 0 === SKIPPABLE) {
    const length = (yield read(4)).readUInt32LE();
    yield pass(length);
    return;
  }
  // Container runtimes also reject this; decoders of other Node versions would skip it.
  if (magic !== FRAME) throw malformed(what, 'frames of zstd', 'other bytes behind one');
  const descriptor = (yield read(1)).readUInt8();
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const sizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >> 6] ?? 0;
  const dictionaryBytes = [0, 1, 2, 4][descriptor & 3] ?? 0;
  yield pass((isSingleSegment ? 0 : 1) + dictionaryBytes + sizeBytes);
  for (let isLast = false; !isLast;) {
    const block = (yield read(3)).readUIntLE(0, 3);
    isLast = (block & 1) === 1;
    yield pass(((block >> 1) & 3) === BLOCK_OF_ONE_BYTE ? 1 : block >> 3);
  }
  if ((descriptor & 4) !== 0) yield pass(4);
}

/**
 * The same bytes in the same order.
 *
 * @param what the layer, for errors
 * @throws ImageError IMAGE_MALFORMED for what is no frame
 */
export async function* byFrames(
  what: string,
  stream: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const parts = partsOf(what);
  let part = parts.next().value;
  let left = part.length;
  let taken: Uint8Array[] = [];
  for await (const chunk of stream) {
    let [start, at] = [0, 0];
    while (at < chunk.byteLength) {
      const end = Math.min(at + left, chunk.byteLength);
      if (part.isRead) taken.push(chunk.subarray(at, end));
      left -= end - at;
      at = end;
      while (left === 0) {
        if (part === END_OF_FRAME) {
          yield chunk.subarray(start, at);
          start = at;
        }
        part = parts.next(Buffer.concat(taken)).value;
        left = part.length;
        taken = [];
      }
    }
    if (start < at) yield chunk.subarray(start, at);
  }
}
