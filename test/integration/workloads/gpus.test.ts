/**
 * Attested GPUs on a real cluster. The initializer runs in this process, and gets the evidence of
 * simulated GPUs from a stand-in for the guest components.
 */
import { createHash, generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readdir, readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import {
  gpuEvidenceOf,
  SIMULATED_GPU_VALUES,
  type GpuReportPlan,
  type OcspPlan,
} from '@witan/attestation/testing';
import { createClient, type Client } from '@witan/client';
import { makeHardware, type Launch } from '@witan/client/testing';
import { refusalOf } from '@witan/coordinator/testing';
import { coordinatorValues } from '@witan/devcluster';
import { createGpuProvider, type GpuProvider } from '@witan/evidence';
import { run } from '@witan/initializer';
import { gpuVendorOf } from '@witan/tee-sim';
import { commonVendor } from '@witan/tee-sim/testing';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { setManifest, startPodWith, witan } from '../../clients/support.ts';
import { useDeployment } from '../../support/deployment.ts';

type Answer = (nonce: Uint8Array) => Uint8Array;

const test = useDeployment({ slotCount: 1 });
const hardware = makeHardware();
const vendor = gpuVendorOf(commonVendor('Milan'));
const GPUS = { count: 2, ...SIMULATED_GPU_VALUES };
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
/** A pod from before GPUs were attested. */
const OLD: Launch = { measurement: 'd1'.repeat(48), hostData: '01'.repeat(32) };

const devices =
  (numbers: readonly number[], report: GpuReportPlan = {}, ocsp: OcspPlan = {}): Answer =>
  (nonce) => {
    const answers = numbers.map((number) => vendor.answer(number, nonce, report));
    return gpuEvidenceOf(answers, vendor.ocspResponses(numbers, ocsp));
  };
const HEALTHY = devices([0, 1]);
const CHANGED = { measurements: { 9: 'ab'.repeat(48) } };

let answer: Answer;
let lastAnswer: Uint8Array;
let gpuProvider: GpuProvider;
let initdata: Uint8Array;
let launch: Launch;
/** The example's entry, which accepts the initializer that the simulated hardware launches. */
let launched: object;

const guestComponents = createServer(({ url = '' }, response) => {
  const data = /^\/aa\/additional-evidence\?runtime_data=([\w-]+)&encoding=base64$/.exec(url)?.[1];
  lastAnswer = answer(Buffer.from(data ?? '', 'base64url'));
  response.writeHead(data === undefined ? 404 : 200).end(lastAnswer);
});

async function approve(entries: readonly object[], more: object = {}): Promise<void> {
  await setManifest(test, { orders: { referenceValues: entries, ...more }, receipts: null });
}

const entryOf = (gpus: object = GPUS): object => ({ ...hardware.referenceValues(launch), gpus });

beforeAll(async () => {
  await once(guestComponents.listen(0, '127.0.0.1'), 'listening');
  gpuProvider = createGpuProvider((guestComponents.address() as AddressInfo).port);
  const text = Buffer.from(await test.current.initdata('orders')).toString();
  initdata = Buffer.from(text.replace(/"kind": ?"Workload"/, '"gpus": 2, $&'));
  launch = { ...OLD, hostData: createHash('sha256').update(initdata).digest('hex') };
  const { workloads } = JSON.parse(await readFile(test.current.manifestFile, 'utf8')) as {
    workloads: { orders: { referenceValues: object[] } };
  };
  launched = { ...workloads.orders.referenceValues[0], hostData: launch.hostData, gpus: GPUS };
  await approve([entryOf(), launched, hardware.referenceValues(OLD)]);
});
beforeEach(() => {
  answer = HEALTHY;
});
afterAll(() => {
  guestComponents.close();
});

async function initialize(provider = gpuProvider) {
  const directory = await mkdtemp(join(test.directory, 'pod-'));
  const [file, output] = [join(directory, 'initdata'), join(directory, 'witan')];
  await writeFile(file, initdata);
  let stderr = '';
  const code = await run({
    argv: ['--once'],
    env: { WITAN_INITDATA: file, WITAN_OUTPUT: output },
    evidenceProvider: hardware.provider(launch),
    gpuProvider: provider,
    profile: 'development',
    stderr: (line) => {
      stderr += line;
    },
  });
  const files = await readdir(output).catch(() => []);
  return { code, stderr, files: files.filter((name) => /\.pem$|secrets|gate|ready/.test(name)) };
}

async function connect(as: Launch = launch, hasGpus = true): Promise<Client> {
  const { cluster } = test.current;
  const client = createClient({
    endpoints: cluster.endpoints,
    coordinators: await coordinatorValues(cluster),
    prover: hardware.prover(as),
    gpuEvidence: hasGpus ? gpuProvider : undefined,
  });
  onTestFinished(() => client.close());
  return client;
}

it('starts a pod whose GPUs answer, also one on the simulated hardware', async () => {
  const { code, files } = await initialize();
  expect([code, files]).toEqual([0, expect.arrayContaining(['secrets'])]);
  await startPodWith(test, 'orders', initdata, []);
  expect(JSON.stringify(await witan(test, 'verify'))).toContain(
    '2 attested GPUs: driver SIM100 595.58.03; VBIOS SIM100 96.00.00.00.01',
  );
});

it.each<[string, string, Answer]>([
  ['an empty answer', 'GPU_COUNT', devices([])],
  ['a missing GPU', 'GPU_COUNT', devices([0])],
  ['one GPU listed twice', 'GPU_DUPLICATE', devices([0, 0])],
  ['the evidence of another channel', 'GPU_NONCE', () => lastAnswer],
  ['other firmware', 'GPU_MEASUREMENT', devices([0, 1], CHANGED)],
  ['a stale status', 'GPU_OCSP_STALE', devices([0, 1], {}, { thisUpdateMs: Date.now() - 9e7 })],
  ['a revoked GPU', 'GPU_REVOKED', devices([0, 1], {}, { status: 'revoked' })],
  ['malformed evidence (I10)', 'GPU_EVIDENCE_MALFORMED', () => Uint8Array.of(0x7b)],
])('writes nothing and keeps the gate closed for %s', async (_, code, faulty) => {
  await (await connect()).issueCredentials({ privateKey });
  answer = faulty;
  const stderr = expect.stringContaining(code) as string;
  expect(await initialize()).toEqual({ code: 3, stderr, files: [] });
});

it('says when the guest serves no evidence', async () => {
  const closed = createServer((_, response) => response.writeHead(404).end());
  await once(closed.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void closed.close());
  const { code, stderr } = await initialize(
    createGpuProvider((closed.address() as AddressInfo).port),
  );
  expect([code, stderr]).toEqual([3, expect.stringContaining('guest_components_rest_api')]);
});

it('refuses a renewal after a device has changed, also with the former evidence', async () => {
  const pod = await connect();
  await pod.issueCredentials({ privateKey });
  const former = lastAnswer;
  answer = devices([0, 1], CHANGED);
  expect(await refusalOf(pod.issueCredentials({ privateKey }))).toBe('GPU_MEASUREMENT');
  answer = () => former;
  expect(await refusalOf(pod.issueCredentials({ privateKey }))).toBe('GPU_NONCE');
});

it('keeps renewing an older pod of the workload, whose manifest has no new field', async () => {
  const { manifest } = await (await connect(OLD, false)).issueCredentials({ privateKey });
  expect(Buffer.from(manifest.bytes).toString()).not.toContain('gpus');
});

it('accepts both firmware versions during an update, and only its own entries', async () => {
  const vbios = GPUS.vbios.map((one) => ({
    ...one,
    measurements: { 9: [CHANGED.measurements[9]] },
  }));
  await approve([entryOf({ ...GPUS, vbios }), entryOf(), hardware.referenceValues(OLD)]);
  const pod = await connect();
  await pod.issueCredentials({ privateKey });
  answer = devices([0, 1], CHANGED);
  await pod.issueCredentials({ privateKey });
  answer = devices([0]);
  expect(await refusalOf(pod.issueCredentials({ privateKey }))).toBe('GPU_COUNT');
});

it('releases no token and no volume key without the GPUs', async () => {
  await approve([entryOf()], { encryptedVolumes: ['data'] });
  const [pod, without] = [await connect(), await connect(launch, false)];
  const volume = {
    workload: 'orders',
    volume: 'data',
    ordinal: 0,
    token: randomBytes(32),
    labels: [],
  };
  const token = { audiences: ['db'], ordinal: 0, volumeToken: volume.token };
  expect(await refusalOf(without.openVolume(volume))).toBe('GPU_COUNT');
  expect(await refusalOf(without.issueToken(token))).toBe('GPU_COUNT');
  await pod.openVolume(volume);
  await approve([entryOf()], { encryptedVolumes: undefined });
  await pod.issueToken(token);
});
