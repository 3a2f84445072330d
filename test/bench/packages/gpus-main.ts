/** `npm run bench -- gpus`: the processor time that eight GPUs add to a renewal. */
import { randomBytes } from 'node:crypto';
import { parseArgs } from 'node:util';
import { AMD_ROOTS, parseReferenceValues, rememberingSignatures } from '@witan/attestation';
import { gpuEvidenceOf, GpuVendor, SIMULATED_GPU_VALUES } from '@witan/attestation/testing';
import { nodeCrypto, systemClock as clock } from '@witan/keys';
import { GpuRules } from '../../../packages/coordinator/src/gpus/gpu-rules.ts';
import { createEndorsementStore, endorsementSource } from '../../../packages/evidence/src/index.ts';

const USAGE = `Usage: npm run bench -- gpus [--runs N] [--json]

Verifies fresh evidence of eight simulated GPUs, which has NVIDIA's formats and algorithms, and
prints the median processor time. Exits with code 1 if a renewal takes more than 25 ms.
`;
const GPUS = 8;
const TARGET_MS = 25;

const vendor = new GpuVendor();
const numbers = Array.from({ length: GPUS }, (_, number) => number);
const responses = vendor.ocspResponses(numbers);

const development = [vendor.rootFingerprint];
const entry = parseReferenceValues(
  {
    tee: 'snp',
    measurement: ['11'.repeat(48)],
    hostData: '22'.repeat(32),
    products: ['Milan'],
    minimumTcb: { bootloader: 0, tee: 0, snp: 0, microcode: 0 },
    developmentRoots: development,
    gpus: { count: GPUS, ...SIMULATED_GPU_VALUES },
  },
  '',
);
const store = createEndorsementStore({
  clock,
  maximumAgeMs: 86_400_000,
  roots: { snp: { production: AMD_ROOTS, development } },
  baseUrls: { nvidiaOcsp: 'http://responder.invalid' },
  // A request ends with the certificate's ID.
  fetch: ({ body = new Uint8Array() }) => {
    const found = responses.find((one) => Buffer.from(one).includes(Buffer.from(body.slice(-120))));
    return Promise.resolve({ status: 200, headers: {}, body: found ?? new Uint8Array() });
  },
});

/** A replica that has verified no signature yet. */
function newReplica(): GpuRules {
  const crypto = rememberingSignatures(nodeCrypto, 16_384);
  return new GpuRules({
    profile: 'development',
    crypto,
    clock,
    endorsements: endorsementSource(store),
  });
}

async function medianMs(runs: number, replica: () => GpuRules): Promise<number> {
  const times: number[] = [];
  while (times.length < runs) {
    const nonce = randomBytes(32);
    const evidence = gpuEvidenceOf(numbers.map((number) => vendor.answer(number, nonce)));
    const before = process.cpuUsage();
    await replica().require('llm', [entry], { evidence, nonce });
    const { user, system } = process.cpuUsage(before);
    times.push((user + system) / 1000);
  }
  const median = times.toSorted((left, right) => left - right)[Math.floor(runs / 2)];
  return Number(median?.toFixed(1));
}

async function main(): Promise<number> {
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
  const firstMs = await medianMs(runs, newReplica);
  const warm = newReplica();
  const renewalMs = await medianMs(runs, () => warm);
  console.log(
    values.json === true
      ? JSON.stringify({ gpus: GPUS, firstMs, renewalMs, targetMs: TARGET_MS })
      : `first request to a replica  ${firstMs} ms\n` +
          `renewal                     ${renewalMs} ms (target: at most ${TARGET_MS} ms)`,
  );
  return renewalMs <= TARGET_MS ? 0 : 1;
}

process.exitCode = await main();
