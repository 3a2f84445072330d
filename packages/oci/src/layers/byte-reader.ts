/** Sequential byte readers for streams and files. */
import type { FileHandle } from 'node:fs/promises';
import type { ByteReader } from './tar.ts';

/** Reads a stream; skipped bytes are read and discarded. */
export function streamReader(stream: AsyncIterable<Uint8Array>): ByteReader {
  const chunks = stream[Symbol.asyncIterator]();
  let chunk: Uint8Array = new Uint8Array();
  let position = 0;
  const take = async (lengthMax: number): Promise<Uint8Array | undefined> => {
    while (chunk.byteLength === 0) {
      const next = await chunks.next();
      if (next.done === true) return undefined;
      chunk = next.value;
    }
    const taken = chunk.subarray(0, lengthMax);
    chunk = chunk.subarray(taken.byteLength);
    position += taken.byteLength;
    return taken;
  };
  return {
    get position() {
      return position;
    },
    read: async (length) => {
      const parts: Uint8Array[] = [];
      for (let left = length; left > 0;) {
        const part = await take(left);
        if (part === undefined) break;
        parts.push(part);
        left -= part.byteLength;
      }
      return parts.length === 1 && parts[0] !== undefined ? parts[0] : Buffer.concat(parts);
    },
    skip: async (length) => {
      for (let left = length; left > 0;) {
        const part = await take(left);
        if (part === undefined) break;
        left -= part.byteLength;
      }
    },
  };
}

/** Reads a file from the start; skipping seeks. */
export function fileReader(file: FileHandle): ByteReader {
  let position = 0;
  return {
    get position() {
      return position;
    },
    read: async (length) => {
      const bytes = Buffer.alloc(length);
      let filled = 0;
      while (filled < length) {
        const { bytesRead } = await file.read(bytes, filled, length - filled, position);
        if (bytesRead === 0) break;
        filled += bytesRead;
        position += bytesRead;
      }
      return bytes.subarray(0, filled);
    },
    skip: (length) => {
      position += length;
      return Promise.resolve();
    },
  };
}
