import { clusterId, toHex } from '@witan/core';
import {
  createSeed,
  createVolumeKey,
  dealShares,
  decodeVolumeLabelUnverified,
  deriveVolumeDataKey,
  encodeRecoveryHeader,
  issueVolumeLabel,
  isVolumeLabelAuthentic,
  KeysError,
  openVolumeEscrow,
  unwrapVolumeKey,
} from '@witan/keys';
import { testKey } from '@witan/manifest/testing';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';

const cluster = clusterId('c1'.repeat(32));
const seed = createSeed();
const { id, key } = createVolumeKey();
const name = { workload: 'db', volume: 'data', ordinal: 2 };
const volume = { ...name, clusterId: cluster, id, counter: 7, sizeBytes: 2 ** 40 };
const owners = [testKey(), testKey(), testKey()];
const [alice, bob, carol] = owners.map(({ privateKey }) => privateKey);
const spkis = owners.map(({ spki }) => spki);
const header = await dealShares({
  seed,
  clusterId: cluster,
  resharing: 1,
  threshold: 2,
  owners: spkis,
});
const escrow = { seed, seedNumber: 0, recoveryHeader: encodeRecoveryHeader(header) };
const bytes = issueVolumeLabel(volume, key, escrow);
const label = decodeVolumeLabelUnverified(bytes);

describe('a volume label', () => {
  it('has its fields, and no key in the clear', () => {
    expect(label).toMatchObject(volume);
    for (const secret of [key, seed, deriveVolumeDataKey(key, volume)]) {
      expect(toHex(bytes)).not.toContain(toHex(secret.expose().subarray(0, 16)));
    }
  });

  it('is authentic under its own key and seed only', () => {
    expect(isVolumeLabelAuthentic(label, key)).toBe(true);
    expect(isVolumeLabelAuthentic(label, createVolumeKey().key)).toBe(false);
    expect(unwrapVolumeKey(label, seed)?.equals(key)).toBe(true);
    expect(unwrapVolumeKey(label, createSeed())).toBeUndefined();
  });

  it('is malformed or not authentic after any edit (I10)', () => {
    const edit = fc.tuple(fc.nat(bytes.byteLength - 1), fc.nat(8), fc.uint8Array({ maxLength: 8 }));
    const property = fc.property(edit, ([at, removed, added]) => {
      const edited = Buffer.concat([bytes.subarray(0, at), added, bytes.subarray(at + removed)]);
      fc.pre(!edited.equals(bytes));
      try {
        expect(unwrapVolumeKey(decodeVolumeLabelUnverified(edited), seed)).toBeUndefined();
      } catch (error) {
        if (!(error instanceof KeysError)) throw error;
        expect(error.code).toBe('KEYS_VOLUME_LABEL_MALFORMED');
      }
    });
    fc.assert(property, { numRuns: 500 });
  });
});

describe('the escrow', () => {
  const open = (from: Uint8Array, ...keys: readonly (typeof alice)[]) =>
    openVolumeEscrow(
      decodeVolumeLabelUnverified(from),
      keys.flatMap((one) => one ?? []),
    );

  it('gives a threshold of owners the data key', async () => {
    const { dataKey } = await open(bytes, carol, alice);
    expect(dataKey.equals(deriveVolumeDataKey(key, volume))).toBe(true);
  });

  it('counts neither a repeated key nor a stranger', async () => {
    const opening = open(bytes, bob, bob, testKey().privateKey);
    await expect(opening).rejects.toMatchObject({ code: 'KEYS_SHARES_TOO_FEW' });
  });

  it('is unusable without recovery owners, or if the header wraps another seed', async () => {
    for (const change of [{ recoveryHeader: undefined }, { seed: createSeed() }]) {
      const opening = open(issueVolumeLabel(volume, key, { ...escrow, ...change }), alice, bob);
      await expect(opening).rejects.toMatchObject({ code: 'KEYS_VOLUME_ESCROW_UNUSABLE' });
    }
  });
});
