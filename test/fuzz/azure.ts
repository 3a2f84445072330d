/** The parsers of unified kernel images and of Azure's evidence, for `npm run fuzz`. */
import { decodeEvidence, encodeEvidence, measureUnifiedImage } from '@witan/attestation';
import { sampleUnifiedImage } from '@witan/attestation/testing';
import { bytesEqual, toHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import type { ImageTarget } from './images.ts';

const errors = ['AttestationError'];

export function azureTargets(): readonly ImageTarget[] {
  return [imageTarget(), evidenceTarget()];
}

function imageTarget(): ImageTarget {
  const seeds = [sampleUnifiedImage(), sampleUnifiedImage(259, { '.ucode': 'u', '.pcrsig': '{}' })];
  const known = seeds.map((seed) => measureUnifiedImage(seed, nodeCrypto).pcrs);
  const run = (bytes: Uint8Array): string | undefined => {
    const { pcrs, commandLine } = measureUnifiedImage(bytes, nodeCrypto);
    if (!/^[ -~]+$/.test(commandLine)) return 'the command line has control characters';
    const same = known.find((one) => one[4] === pcrs[4]);
    const isCovered = same === undefined || (same[9] === pcrs[9] && same[11] === pcrs[11]);
    return isCovered ? undefined : 'a section changed, and PCR 4 did not';
  };
  return { name: 'measureUnifiedImage', seeds, errors, run };
}

function evidenceTarget(): ImageTarget {
  const bytes = new Uint8Array(32).fill(1);
  const tpmQuote = { message: bytes, signature: bytes, pcrs: [bytes, bytes] };
  const parts = { hclReport: bytes, tpmQuote, others: [toHex(bytes)] };
  const seeds = [
    encodeEvidence({ kind: 'az-snp', ...parts, endorsements: { vek: bytes } }),
    encodeEvidence({ kind: 'az-tdx', ...parts, quote: bytes, endorsements: { pckCrl: bytes } }),
  ];
  const run = (given: Uint8Array): string | undefined =>
    bytesEqual(encodeEvidence(decodeEvidence(given)), given) ? undefined : 'a second encoding';
  return { name: 'decodeAzureEvidence', seeds, errors, run };
}
