/** Reference values of a pod VM pin its image and initdata, and may pin the paravisor's signer. */
import { expect, it } from 'vitest';
import { toHex } from '@witan/core';
import { parseAzurePodValues, parseReferenceValues, pcrOf } from '../../src/index.ts';
import { QUOTED_PCRS, testCrypto } from '../../testing/index.ts';
import { milan, outcomeOf, snpEvidence, verdictOf } from '../support/azure.ts';
import { referenceJson } from '../support/fixture.ts';

const digest = new Uint8Array(32).fill(8);
const separator = pcrOf([testCrypto.hash('sha256', new Uint8Array(4))], testCrypto);
const quoted = QUOTED_PCRS.with(2, Buffer.from(separator, 'hex')).with(
  8,
  Buffer.from(pcrOf([digest], testCrypto), 'hex'),
);
const pcrs = Object.fromEntries([4, 9, 11, 12].map((pcr) => [pcr, [toHex(quoted[pcr] ?? digest)]]));
const idKeyDigest = new Uint8Array(48).fill(5);
const hardware = {
  ...referenceJson(milan),
  measurement: undefined,
  idKeyDigest: [toHex(idKeyDigest)],
  familyId: ['f1'.repeat(16)],
  imageId: ['1d'.repeat(16)],
};
const values = { tee: 'az-snp', hardware, pcrs, initData: toHex(digest) };

it.each<readonly [string, object]>([
  ['pcrs', { pcrs: 'any' }],
  ...[4, 9, 11, 12].map((pcr) => {
    const others = Object.entries(pcrs).filter(([name]) => name !== String(pcr));
    return [`pcrs.${pcr}`, { pcrs: Object.fromEntries(others) }] as const;
  }),
  ['pcrs.11', { pcrs: { ...pcrs, 11: ['00'.repeat(32)] } }],
  ['pcrs.8', { pcrs: { ...pcrs, 8: ['00'.repeat(32)] } }],
  ['initData', { initData: undefined }],
  ['hardware.measurement', { hardware: { ...hardware, idKeyDigest: undefined } }],
  ['hardware.idKeyDigest', { hardware: { ...hardware, idKeyDigest: ['00'.repeat(48)] } }],
  ['hardware.familyId', { hardware: { ...hardware, familyId: undefined } }],
  ['hardware.imageId', { hardware: { ...hardware, imageId: undefined } }],
])('refuses values that leave %s open', (path, changes) => {
  const error = { fields: expect.objectContaining({ path: `pod.${path}` }) as object };
  expect(() => parseAzurePodValues({ ...values, ...changes }, 'pod')).toThrow(
    expect.objectContaining(error) as Error,
  );
});

it('reads its own result, and lets no signer replace the measurement on bare metal', () => {
  const parsed = parseAzurePodValues(values, '');
  expect(parseAzurePodValues(JSON.parse(JSON.stringify(parsed)), '')).toEqual(parsed);
  expect(() => parseReferenceValues(parsed.hardware, '')).toThrow(/reference values/);
});

it('accepts a new paravisor of the same signer, and of no other (I14)', () => {
  const measurement = new Uint8Array(48).fill(0x77);
  const updated = snpEvidence({ report: { measurement, idKeyDigest }, quote: { pcrs: quoted } });
  expect(outcomeOf(updated, values)).toBe('accepted');
  const pinned = { ...hardware, measurement: ['11'.repeat(48)] };
  expect(outcomeOf(updated, { ...values, hardware: pinned })).toBe('SNP_MEASUREMENT');
  const unsigned = snpEvidence({ report: { measurement }, quote: { pcrs: quoted } });
  expect(outcomeOf(unsigned, values)).toBe('SNP_ID_KEY');
  const report = { measurement, idKeyDigest, familyId: new Uint8Array(16) };
  const product = snpEvidence({ report, quote: { pcrs: quoted } });
  expect(outcomeOf(product, values)).toBe('SNP_IMAGE_IDENTITY');
});

it.each([4, 8, 9, 11, 12])('refuses a VM with another PCR %i', (pcr) => {
  const quote = { pcrs: quoted.with(pcr, new Uint8Array(32)) };
  expect(outcomeOf(snpEvidence({ report: { idKeyDigest }, quote }), values)).toBe(
    pcr === 8 ? 'AZURE_INIT_DATA' : 'AZURE_PCR',
  );
});

it('refuses a UEFI driver unless the values list it (I1)', () => {
  const booted = (pcr: Uint8Array) =>
    snpEvidence({ report: { idKeyDigest }, quote: { pcrs: quoted.with(2, pcr) } });
  expect(outcomeOf(booted(digest), values)).toBe('AZURE_PCR');
  const listed = {
    ...parseReferenceValues({ ...values, pcrs: { ...pcrs, 2: [toHex(digest)] } }, ''),
  };
  expect(outcomeOf(booted(digest), listed)).toBe('accepted');
  expect(outcomeOf(booted(digest.with(0, 0)), listed)).toBe('AZURE_PCR');
});

it('reports PCR 2 as unchecked only if the values leave it open', () => {
  const evidence = snpEvidence({ quote: { pcrs: quoted } });
  const isReported = (listed: object): boolean =>
    JSON.stringify(verdictOf(evidence, { pcrs: listed })).includes('PCR 2: a UEFI driver');
  expect([{ 4: pcrs[4] }, { 2: [separator] }, pcrs].map(isReported)).toEqual([true, false, false]);
});
