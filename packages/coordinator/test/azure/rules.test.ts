/** Which peers a replica on Azure accepts before it has a manifest. */
import { encodeEvidence, parseReferenceValues } from '@witan/attestation';
import { sha256Hex, toHex, utf8 } from '@witan/core';
import { developmentRootsOf } from '@witan/evidence';
import { nodeCrypto as crypto, systemClock as clock } from '@witan/keys';
import { azureGuest, type AzureGuest } from '@witan/tee-sim/testing';
import { expect, it } from 'vitest';
import { isSimulated } from '@witan/state-machine';
import { Rules } from '../../src/evidence/rules.ts';
import { collectSelfEvidence } from '../../src/evidence/self.ts';
import { isSamePodVm, similarValues } from '../../src/evidence/similar.ts';
import { manifestWith } from '../support/rules.ts';

const OTHER = new Uint8Array(48).fill(7);
const common = { crypto, clock, profile: 'development' } as const;
const [snp, tdx] = [azureGuest({ tee: 'az-snp' }), azureGuest({ tee: 'az-tdx' })];

function selfOf({ provider, values }: AzureGuest, file = 'initdata') {
  const developmentRoots = developmentRootsOf([parseReferenceValues(values, '')]).map(sha256Hex);
  return collectSelfEvidence({
    ...common,
    provider,
    initdata: { bytes: utf8(file), developmentRoots },
  });
}

async function standing(own: AzureGuest, peer: AzureGuest, ...entries: unknown[]): Promise<string> {
  const listed = entries.map((one) => parseReferenceValues(one, ''));
  const self = await selfOf(own);
  const rules = new Rules({
    ...common,
    self,
    listed,
    manifest: () => undefined,
    generation: () => 0,
  });
  const expectedReportData = new Uint8Array(64);
  const evidence = encodeEvidence(await peer.provider.collect(expectedReportData));
  const result = await rules
    .replicaVerifier()
    .verify({ evidence, expectedReportData, role: 'replica', spkiDer: OTHER });
  if (!result.ok) return result.code;
  if (rules.isTwin(toHex(crypto.hash('sha256', OTHER)))) return 'twin';
  return result.claims.kind === 'replica' ? result.claims.rule : '';
}

it.each([
  ['az-snp', snp],
  ['az-tdx', tdx],
] as const)('%s: a twin has the same image and initdata (I12)', async (tee, own) => {
  expect(await standing(own, azureGuest({ tee }))).toBe('twin');
  const [configured, built] = [
    azureGuest({ tee }, 'other'),
    azureGuest({ tee }, 'initdata', 'other'),
  ];
  expect(await standing(own, configured)).toBe('AZURE_INIT_DATA');
  expect(await standing(own, built)).toBe('AZURE_PCR');
  for (const peer of [configured, built])
    expect(await standing(own, peer, peer.values)).toBe('listed');
  await expect(selfOf(own, 'other')).rejects.toMatchObject({
    code: 'COORDINATOR_INITDATA_NOT_MEASURED',
  });
});

it.each([
  [snp, { minimumTcb: { bootloader: 0, tee: 0, snp: 0, microcode: 255 } }, 'SNP_TCB_BELOW_MINIMUM'],
  [tdx, { minimumTcbEvaluationDataNumber: 999 }, 'TDX_TCB_EVALUATION_NUMBER'],
])('refuses its own build below the measured minimum (I12): %#', async (own, minimum, code) => {
  const hardware = { ...(own.values['hardware'] as object), ...minimum };
  expect(await standing(own, own, { ...own.values, hardware })).toBe(code);
});

it('requires the same UEFI drivers of a twin (I12)', async () => {
  const { claims } = await selfOf(snp);
  const value = 'ab'.repeat(32);
  const measurements = claims.measurements.map((one) =>
    one.name === 'pcr2' ? { ...one, value } : one,
  );
  const withDriver = { ...claims, measurements };
  expect([claims, withDriver].map((peer) => isSamePodVm(claims, peer))).toEqual([true, false]);
  expect(similarValues(withDriver, [], value)).toMatchObject({ pcrs: { 2: [value] } });
});

it('survives a paravisor update on SEV-SNP, in both directions (I14)', async () => {
  const updated = azureGuest({ tee: 'az-snp', overrides: { measurement: OTHER, guestSvn: 1 } });
  expect(await standing(snp, updated, snp.values)).toBe('similar');
  expect(await standing(updated, snp, snp.values)).toBe('similar');
});

it.each([
  ['debug', 0xb0000n, { debug: true }],
  ['migrate', 0x70000n, { policy: { migrationAgent: true } }],
])('gives no secret to a listed peer that the host can %s (I12)', async (_, policy, allowed) => {
  const exposed = azureGuest({ tee: 'az-snp', overrides: { policy } });
  const hardware = { ...(snp.values['hardware'] as object), ...allowed };
  expect(await standing(snp, exposed, { ...snp.values, hardware })).toBe('listed');
});

it('does not trust an ID key because the host launched this replica with it', async () => {
  const own = azureGuest({ tee: 'az-snp', overrides: { idKeyDigest: OTHER } });
  const forged = azureGuest({
    tee: 'az-snp',
    overrides: { idKeyDigest: OTHER, measurement: OTHER },
  });
  expect(await standing(own, forged, snp.values)).toMatch(/^SNP_/);
});

it('accepts a new paravisor on TDX only once it is listed', async () => {
  const updated = azureGuest({ tee: 'az-tdx', overrides: { mrTd: OTHER } });
  expect(await standing(tdx, updated, tdx.values)).toBe('TDX_MRTD');
  const hardware = { ...(tdx.values['hardware'] as object), mrTd: [toHex(OTHER)] };
  expect(await standing(tdx, updated, { ...tdx.values, hardware })).toBe('similar');
});

it('gives no secret to another platform before it has a manifest (I12)', async () => {
  expect(await standing(snp, azureGuest({ tee: 'snp' }))).toBe('APPRAISAL_TEE_MISMATCH');
  expect(await standing(azureGuest({ tee: 'snp' }), snp, snp.values)).toBe('listed');
  expect(await standing(snp, tdx, tdx.values)).toBe('listed');
});

it('marks a manifest with a simulated paravisor (I11)', () => {
  const coordinators = [parseReferenceValues(snp.values, '')];
  expect(isSimulated({ coordinators, workloads: new Map() })).toBe(true);
});

it('keeps entries for Azure from replicas that cannot read them (I14)', () => {
  const plain = [{ ...(snp.values['hardware'] as object), measurement: [toHex(OTHER)] }];
  const manifests = [
    manifestWith(plain, { web: plain }),
    manifestWith([...plain, snp.values], { web: plain }),
    manifestWith(plain, { web: [tdx.values] }),
    manifestWith(plain, {
      web: [{ ...tdx.values, pcrs: { ...(tdx.values['pcrs'] as object), 2: ['ab'.repeat(32)] } }],
    }),
  ];
  expect(manifests.map(({ stateVersion }) => stateVersion)).toEqual([0, 4, 4, 5]);
  expect(manifests.map(({ isNewForm }) => isNewForm)).toEqual([false, true, true, true]);
});
