/** `npm run bench -- gpus`: the processor time that eight GPUs add to a renewal. */
import { randomBytes } from 'node:crypto';
import { parseArgs } from 'node:util';
import {
  checkGpuReferenceValues,
  checkGpusGenuine,
  checkNvidiaRevocation,
  gpuOcspChains,
  parseGpuEvidence,
  parseOcspResponse,
  rememberingSignatures,
} from '@witan/attestation';
import { gpuEvidenceOf, GpuVendor, SIMULATED_GPU_VALUES } from '@witan/attestation/testing';
import { unixMillis, type Crypto } from '@witan/core';
import { nodeCrypto } from '@witan/keys';

const USAGE = `Usage: npm run bench -- gpus [--runs N] [--json]

Verifies fresh evidence of eight simulated GPUs, which has NVIDIA's formats and algorithms, and
prints the median processor time. Exits with code 1 if a renewal takes more than 25 ms.
`;
const GPUS = 8;
const TARGET_MS = 25;

const vendor = new GpuVendor();
const numbers = Array.from({ length: GPUS }, (_, number) => number);
const responses = vendor.ocspResponses(numbers);

function millisOf(crypto: Crypto): number {
  const nonce = randomBytes(32);
  const bytes = gpuEvidenceOf(
    numbers.map((one) => vendor.answer(one, nonce)),
    responses,
  );
  const options = { nonce, crypto, now: unixMillis(Date.now()) };
  const before = process.cpuUsage();
  const { devices, ocspResponses } = parseGpuEvidence(bytes);
  const checks = [
    ...checkGpusGenuine(devices, { ...options, developmentRoots: [vendor.rootFingerprint] }),
    ...checkNvidiaRevocation(gpuOcspChains(devices), ocspResponses.map(parseOcspResponse), options),
    ...checkGpuReferenceValues(devices, { ...SIMULATED_GPU_VALUES, count: GPUS }),
  ];
  const { user, system } = process.cpuUsage(before);
  if (checks.some(({ passed }) => !passed)) throw new Error('the evidence was refused');
  return (user + system) / 1000;
}

function median(runs: number, measure: () => number): number {
  const times = Array.from({ length: runs }, measure).toSorted((left, right) => left - right);
  return Number((times[Math.floor(runs / 2)] ?? Number.NaN).toFixed(1));
}

function main(): number {
  const { values } = parseArgs({
    options: {
      runs: { type: 'string', default: '100' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  const runs = Number(values.runs);
  if (values.help === true || !Number.isInteger(runs) || runs < 1) {
    (values.help === true ? process.stdout : process.stderr).write(USAGE);
    return values.help === true ? 0 : 2;
  }
  const remembering = (): Crypto => rememberingSignatures(nodeCrypto, 16_384);
  const firstMs = median(runs, () => millisOf(remembering()));
  const warm = remembering();
  const renewalMs = median(runs, () => millisOf(warm));
  console.log(
    values.json === true
      ? JSON.stringify({ gpus: GPUS, firstMs, renewalMs, targetMs: TARGET_MS })
      : `first request to a replica  ${firstMs} ms\n` +
          `renewal                     ${renewalMs} ms (target: at most ${TARGET_MS} ms)`,
  );
  return renewalMs <= TARGET_MS ? 0 : 1;
}

process.exitCode = main();
