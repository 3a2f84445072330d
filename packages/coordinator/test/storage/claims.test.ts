/** What a disk claims in the clear. */
import { generation, sha256Hex, slotName } from '@witan/core';
import { expect, it } from 'vitest';
import { WRAPPED_BYTES_MAX } from '../../src/sealing/envelope.ts';
import { decodeClaims, encodeClaims, type DiskClaims } from '../../src/storage/disk-metadata.ts';

it('reads back the largest seed that a provider may wrap', () => {
  const claims: DiskClaims = {
    appliedIndex: 7,
    slots: [slotName('witan-0')],
    voters: [],
    generation: generation(1),
    transition: sha256Hex('ab'.repeat(32)),
    recoveryHeader: new Uint8Array(0),
    wrappedSeeds: [new Uint8Array(WRAPPED_BYTES_MAX)],
  };
  expect(decodeClaims(encodeClaims(claims))).toEqual(claims);
});
