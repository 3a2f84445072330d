/** The parsers of GPU evidence, OCSP responses and RIMs, for `npm run fuzz`. */
import {
  checkGpuReferenceValues,
  checkGpusGenuine,
  ocspSigner,
  parseCertificate,
  parseGpuEvidence,
  parseGpuReport,
  parseOcspResponse,
} from '@witan/attestation';
import { GpuVendor, issueGpuCertificate, SIMULATED_GPU_VALUES } from '@witan/attestation/testing';
import { bytesEqual, unixMillis, utf8 } from '@witan/core';
import { nodeCrypto as crypto } from '@witan/keys';
import { checkRim, parseRim } from '../../packages/cli/src/commands/evidence/gpu/rim.ts';
import { signedRim } from '../../packages/cli/testing/gpu/signed-rim.ts';
import type { ImageTarget } from './images.ts';

const errors = ['AttestationError'];
const nonce = new Uint8Array(32);

export function gpuTargets(): readonly ImageTarget[] {
  const vendor = new GpuVendor();
  return [reportTarget(vendor), evidenceTarget(vendor), ocspTarget(vendor), rimTarget(vendor)];
}

function reportTarget(vendor: GpuVendor): ImageTarget {
  const run = (bytes: Uint8Array): string | undefined => {
    const { signed, signature, trailingBytes, driver, vbios } = parseGpuReport(bytes);
    if (!/^[ -~]*$/.test(driver + vbios)) return 'a version has control characters';
    const length = signed.byteLength + signature.byteLength + trailingBytes;
    return length === bytes.byteLength ? undefined : 'some bytes belong to no part';
  };
  return { name: 'parseGpuReport', seeds: [vendor.answer(0, nonce).report], errors, run };
}

function evidenceTarget(vendor: GpuVendor): ImageTarget {
  const seed = vendor.evidence(nonce, 1);
  const signed = parseGpuEvidence(seed).devices[0]?.report.signed ?? new Uint8Array();
  const developmentRoots = [vendor.rootFingerprint];
  const options = { nonce, crypto, now: unixMillis(Date.now()), developmentRoots };
  const run = (bytes: Uint8Array): string | undefined => {
    const { devices } = parseGpuEvidence(bytes);
    checkGpuReferenceValues(devices, SIMULATED_GPU_VALUES);
    const isGenuine = checkGpusGenuine(devices, options).every(({ passed }) => passed);
    const isChanged = devices.some(({ report }) => !bytesEqual(report.signed, signed));
    return isGenuine && isChanged ? 'a changed report is genuine' : undefined;
  };
  return { name: 'parseGpuEvidence', seeds: [seed], errors, run };
}

function ocspTarget(vendor: GpuVendor): ImageTarget {
  const seeds = (['good', 'revoked'] as const).map((status) =>
    vendor.ocsp(vendor.device(0), vendor.provisioner, { status }),
  );
  const signed = seeds.map((seed) => parseOcspResponse(seed).tbs);
  const issuer = parseCertificate(vendor.provisioner.chain[0] ?? new Uint8Array());
  const run = (bytes: Uint8Array): string | undefined => {
    const response = parseOcspResponse(bytes);
    const isChanged = !signed.some((tbs) => bytesEqual(tbs, response.tbs));
    const isSigned = ocspSigner(response, issuer, crypto) !== undefined;
    return isSigned && isChanged ? 'a changed response is signed' : undefined;
  };
  return { name: 'parseOcspResponse', seeds, errors, run };
}

function rimTarget(vendor: GpuVendor): ImageTarget {
  const signer = issueGpuCertificate(vendor.root, 'RIM signer', []);
  const { drivers } = SIMULATED_GPU_VALUES;
  const run = (bytes: Uint8Array): string | undefined => {
    const rim = parseRim(bytes);
    const checks = checkRim(rim, unixMillis(Date.now()), [vendor.rootFingerprint]);
    const isChanged = JSON.stringify([rim.firmware]) !== JSON.stringify(drivers);
    return isChanged && checks.every(({ passed }) => passed) ? 'a changed RIM passes' : undefined;
  };
  const seeds = drivers.map((one) => utf8(signedRim(one, signer)));
  return { name: 'parseRim', seeds, errors, run };
}
