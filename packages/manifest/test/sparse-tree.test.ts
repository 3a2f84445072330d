/** Fuzzes the reader of sparse Merkle trees with every truncation and every flipped bit. */
import { expect, it } from 'vitest';
import { toHex } from '@witan/core';
import { ManifestError } from '../src/errors.ts';
import { joinSparse, openSparse, sparseLeaf } from '../src/merkle/sparse-tree.ts';
import { nodeCrypto } from '../testing/index.ts';

const leaves = [0, 5, 6, 12].map((index) => sparseLeaf(index, Uint8Array.of(index, 1, 2)));
const tree = joinSparse({ start: 0, end: 13 }, leaves, {
  rangeRoot: (start, end) => nodeCrypto.hash('sha256', Uint8Array.of(start, end)),
});

function rootOf(bytes: Uint8Array): string | undefined {
  try {
    return toHex(openSparse({ ...tree, bytes }, nodeCrypto).root);
  } catch (error) {
    if (error instanceof ManifestError) return undefined;
    throw error;
  }
}

it('refuses a damaged tree with a typed error, or gives it another root (I10)', () => {
  const { bytes } = tree;
  const damaged = [...bytes].flatMap((byte, at) => [
    bytes.subarray(0, at),
    ...Array.from({ length: 8 }, (_, bit) => bytes.with(at, byte ^ (1 << bit))),
  ]);
  const root = toHex(openSparse(tree, nodeCrypto).root);
  expect([...damaged, Uint8Array.of(...bytes, 0)].map(rootOf)).not.toContain(root);
});
