import { zstdCompressSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { byFrames } from '../src/layers/zstd-frames.ts';

const skippable = (data: Uint8Array): Uint8Array => {
  const head = Buffer.alloc(8);
  head.writeUInt32LE(0x184d2a53);
  head.writeUInt32LE(data.byteLength, 4);
  return Buffer.concat([head, data]);
};
const compressed = (data: Uint8Array, level: number, isChecked: boolean): Uint8Array =>
  zstdCompressSync(data, { params: { 100: level, 201: isChecked ? 1 : 0 } });

const data = fc.oneof(
  fc.uint8Array({ maxLength: 400 }),
  // Blocks of one byte, and several blocks in a frame.
  fc.nat(400_000).map((length) => new Uint8Array(length).fill(7)),
);
const frame = fc.oneof(
  { weight: 3, arbitrary: fc.tuple(data, fc.constantFrom(1, 19), fc.boolean()) },
  { weight: 1, arbitrary: fc.tuple(fc.uint8Array({ maxLength: 40 })) },
);

async function* chunksOf(bytes: Uint8Array, sizes: readonly number[]): AsyncGenerator<Uint8Array> {
  for (let at = 0, turn = 0; at < bytes.byteLength; turn += 1) {
    const size = sizes[turn % sizes.length] ?? 1;
    yield await Promise.resolve(bytes.subarray(at, at + size));
    at += size;
  }
}

it('ends a piece with each frame, however the bytes come, and loses none', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.array(frame, { minLength: 1, maxLength: 6 }),
      fc.array(fc.integer({ min: 1, max: 3_000 }), { minLength: 1, maxLength: 5 }),
      async (given, sizes) => {
        const frames = given.map(([bytes, level, isChecked]) =>
          level === undefined ? skippable(bytes) : compressed(bytes, level, isChecked === true),
        );
        const ends = new Set<number>();
        const pieces: Uint8Array[] = [];
        let position = 0;
        for await (const piece of byFrames('layer', chunksOf(Buffer.concat(frames), sizes))) {
          pieces.push(piece);
          position += piece.byteLength;
          ends.add(position);
        }
        expect(Buffer.concat(pieces).equals(Buffer.concat(frames))).toBe(true);
        let end = 0;
        for (const { byteLength } of frames) {
          end += byteLength;
          expect(ends.has(end)).toBe(true);
        }
      },
    ),
    { seed: 22, numRuns: 150 },
  );
});

it('refuses what is no frame', async () => {
  const bytes = Buffer.concat([compressed(Buffer.from('a'), 1, true), Buffer.alloc(9_000, 'x')]);
  const read = async (): Promise<void> => {
    for await (const piece of byFrames('layer', chunksOf(bytes, [1_000])))
      expect(piece).toBeDefined();
  };
  await expect(read()).rejects.toMatchObject({ code: 'IMAGE_MALFORMED' });
});
