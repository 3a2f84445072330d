/** The parser of unified kernel images, for `npm run fuzz`. */
import { measureUnifiedImage } from '@witan/attestation';
import { sampleUnifiedImage } from '@witan/attestation/testing';
import { nodeCrypto } from '@witan/keys';
import type { ImageTarget } from './images.ts';

const errors = ['AttestationError'];

export function azureTargets(): readonly ImageTarget[] {
  return [imageTarget()];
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
