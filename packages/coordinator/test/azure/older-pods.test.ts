/** Pods of Witan 0.2.0 reject Azure's reference values, and must keep renewing (I14). */
import { EVIDENCE_KINDS, parseReferenceValues } from '@witan/attestation';
import { nodeCrypto as crypto } from '@witan/keys';
import { manifestFor, parseManifest } from '@witan/manifest';
import { azureGuest } from '@witan/tee-sim/testing';
import { expect, it } from 'vitest';
import { manifestWith } from '../support/rules.ts';

const azure = azureGuest({ tee: 'az-snp' }).values;
const metal = { ...(azure['hardware'] as object), measurement: ['07'.repeat(48)] };
const manifest = manifestWith([azure, metal], { web: [azure, metal], moved: [azure] });

function kindsSentTo(workload: string, verifiable: readonly string[]) {
  const bytes = manifestFor(manifest, workload, true, verifiable);
  const { coordinators, workloads } = parseManifest(bytes, { parseReferenceValues, crypto });
  const lists = [coordinators, workloads.get(workload)?.referenceValues ?? []];
  return lists.map((list) => list.map(({ tee }) => tee).join());
}

it('omits the entries for Azure if the pod cannot verify such evidence', () => {
  expect(kindsSentTo('web', ['snp', 'tdx'])).toEqual(['snp', 'snp']);
});

it('keeps them for other pods, which learn from them which Coordinators to accept', () => {
  expect(kindsSentTo('web', EVIDENCE_KINDS)).toEqual(['az-snp,snp', 'az-snp,snp']);
});

it('never leaves a list empty', () => {
  expect(kindsSentTo('moved', ['snp', 'tdx'])).toEqual(['snp', 'az-snp']);
});
