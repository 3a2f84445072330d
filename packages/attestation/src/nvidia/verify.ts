/**
 * Verifies GPU evidence in three steps, each a pure function that returns its checks: the devices
 * are genuine, they are not revoked, and they match the reference values. The last two mean nothing
 * unless the first has passed.
 */
import { bytesEqual, toHex, type Crypto, type UnixMillis } from '@witan/core';
import { CheckList } from '../check-list.ts';
import type { Check } from '../claims.ts';
import type { Certificate } from '../x509/certificate.ts';
import { checkNvidiaChain, fwidOf, NVIDIA_DEVICE_ROOT } from './chain.ts';
import type { GpuDevice } from './evidence.ts';
import { checkOcsp, type OcspOptions, type OcspResponse } from './ocsp.ts';
import { signerOcspChains, type GpuFirmware, type GpuReferenceValues } from './reference-values.ts';
import { GPU_FIELD, type GpuReport } from './report.ts';

/** Inputs of `checkGpusGenuine`. */
export interface GpuOptions {
  /** 32 bytes. Undefined leaves freshness unchecked. */
  readonly nonce: Uint8Array | undefined;
  readonly now: UnixMillis;
  readonly crypto: Crypto;
  /** Fingerprints of roots to accept besides NVIDIA's (I11). */
  readonly developmentRoots: readonly string[];
}

/**
 * Leaf, device, provisioner, family and root. The device certificate is a CA without a path limit,
 * so with longer chains one device key could pose as many devices.
 */
const CHAIN_LENGTH = 5;
/** Measures the video decoder NVDEC0, and has no defined value if that is disabled. */
const NVDEC0_INDEX = 35;
const DISABLED = 0x55;

/** Checks chains, signatures, nonces and FWIDs, and that no device answered twice. */
export function checkGpusGenuine(
  devices: readonly GpuDevice[],
  { nonce, now, crypto, developmentRoots }: GpuOptions,
): readonly Check[] {
  const checks = new CheckList();
  const roots = [NVIDIA_DEVICE_ROOT, ...developmentRoots];
  checks.judge('GPU_COUNT', devices.length > 0, 'at least 1', devices.length);
  for (const { chain, report } of devices) {
    const [leaf] = chain;
    checks.judge('GPU_CHAIN', chain.length === CHAIN_LENGTH, CHAIN_LENGTH, chain.length);
    // A longer chain would only cost more signature checks (I10).
    if (chain.length <= CHAIN_LENGTH) checkNvidiaChain(chain, { roots, crypto, now }, checks);
    if (leaf === undefined) continue;
    const { signed: data, signature } = report;
    const signed = { publicKey: leaf.spki, data, signature };
    const isSigned = crypto.verify({ algorithm: 'ecdsa-p384-sha384', ...signed });
    checks.judge('GPU_REPORT_SIGNATURE', isSigned);
    if (nonce !== undefined) compare(checks, 'GPU_NONCE', toHex(nonce), report.nonce);
    // Driver 535 reports no FWID.
    const fwid = report.fields.get(GPU_FIELD.fwid);
    if (fwid !== undefined) compare(checks, 'GPU_FWID', fwidOf(leaf) ?? 'none', fwid);
  }
  const keys = new Set(devices.map(({ chain }) => hexOf(chain[1]?.spki)));
  checks.judge('GPU_DUPLICATE', keys.size === devices.length, devices.length, keys.size);
  return checks.checks;
}

/**
 * Each certificate that has an OCSP status, once, followed by its issuers. Leaves have none.
 *
 * @param values adds the signers of the releases that the devices run
 */
export function gpuOcspChains(
  devices: readonly GpuDevice[],
  values?: GpuReferenceValues,
): readonly (readonly Certificate[])[] {
  const running = [...(values?.drivers ?? []), ...(values?.vbios ?? [])].filter((release) =>
    devices.some(
      ({ model, report }) =>
        model === release.model &&
        [report.driver, report.vbios].includes(release.version) &&
        mismatchedIndexes(report, release).length === 0,
    ),
  );
  const tails = [
    ...devices.flatMap(({ chain }) => [1, 2, 3].map((from) => chain.slice(from))),
    ...signerOcspChains(running),
  ];
  return tails.filter(
    ([own], at) => own && tails.findIndex(([one]) => one && isSame(one, own)) === at,
  );
}

/** Checks the OCSP status of the first certificate of each chain. */
export function checkNvidiaRevocation(
  chains: readonly (readonly Certificate[])[],
  responses: readonly OcspResponse[],
  options: OcspOptions,
): readonly Check[] {
  const checks = new CheckList();
  for (const [certificate, issuer] of chains) {
    if (certificate && issuer) checkOcsp([certificate, issuer], responses, options, checks);
  }
  return checks.checks;
}

/** Checks the number of devices, and the mode, driver and VBIOS of each. */
export function checkGpuReferenceValues(
  devices: readonly GpuDevice[],
  { count, drivers, vbios }: GpuReferenceValues,
): readonly Check[] {
  const checks = new CheckList();
  const isProtectedPcie = devices.some(({ report }) => report.isProtectedPcie);
  checks.judge('GPU_PROTECTED_PCIE', !isProtectedPcie);
  if (count !== undefined)
    checks.judge('GPU_COUNT', devices.length === count, count, devices.length);
  for (const { model, report } of devices) {
    const parts = [
      ['GPU_DRIVER', drivers, report.driver],
      ['GPU_VBIOS', vbios, report.vbios],
    ] as const;
    for (const [code, releases, version] of parts) {
      const names = releases.map((one) => `${one.model} ${one.version}`);
      const found = `${model} ${version}`;
      // NVIDIA has signed different measurements for one version.
      const same = releases.filter((_, at) => names[at] === found);
      checks.judge(code, same.length > 0, names.join(' or '), found);
      const mismatches = same.map((release) => mismatchedIndexes(report, release));
      if (mismatches.every((indexes) => indexes.length > 0) && mismatches[0] !== undefined) {
        checks.judge('GPU_MEASUREMENT', false, found, `other values at ${mismatches[0].join(',')}`);
      } else if (same.length > 0) checks.judge('GPU_MEASUREMENT', true, found);
    }
  }
  return checks.checks;
}

/** The indexes at which a report has none of a release's values. */
export function mismatchedIndexes(
  { measurements, fields }: GpuReport,
  release: Pick<GpuFirmware, 'measurements'>,
): readonly number[] {
  const skipped = fields.get(GPU_FIELD.nvdec0)?.[0] === DISABLED ? NVDEC0_INDEX : undefined;
  return Object.entries(release.measurements)
    .filter(([index, values]) => !values.includes(hexOf(measurements.get(Number(index)))))
    .map(([index]) => Number(index))
    .filter((index) => index !== skipped);
}

function isSame(one: Certificate, other: Certificate): boolean {
  return one.serial === other.serial && bytesEqual(one.der, other.der);
}

function hexOf(bytes: Uint8Array = new Uint8Array()): string {
  return toHex(bytes);
}

function compare(
  checks: CheckList,
  code: Check['code'],
  expected: string,
  found: Uint8Array,
): void {
  checks.judge(code, toHex(found) === expected, expected, toHex(found.subarray(0, 64)));
}
