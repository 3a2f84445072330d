/** Coordinators and pods whose evidence has no endorsements, while the vendor is unreachable. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { assert } from '@witan/core';
import {
  layoutOf,
  runInitializer,
  runWitan,
  startDeployment,
  waitForStatuses,
  waitUntilServing,
  type Deployment,
  type DevCluster,
} from '@witan/devcluster';
import type { Mirror } from '@witan/evidence/testing';
import { makeVolumeFile } from '@witan/journal/testing';
import {
  inProcessEvidenceProvider,
  loadOrCreateHierarchy,
  type HardwarePlan,
} from '@witan/tee-sim';
import { placeCommonVendor, startSimulatedVendor } from '@witan/tee-sim/testing';
import { skipUnless } from '@witan/testkit/needs';

const BARE: HardwarePlan = {
  tee: 'snp',
  collateral: { absent: ['vcek', 'crl', 'root', 'certificateTable'] },
};
const SLOTS = ['witan-0', 'witan-1', 'witan-2'];
const WAIT = { timeout: 120_000, interval: 250 };
const TEST_MS = 400_000;
const LONG = {
  ...skipUnless(process.env['WITAN_LONG_TESTS'] === '1', 'set WITAN_LONG_TESTS=1'),
  timeout: TEST_MS,
};

let directory = '';
let cluster: DevCluster;
let deployment: Deployment;
/** Only the owner's machine reaches it. */
let vendor: Mirror;
const path = (name: string): string => join(directory, name);
const witan = (...argv: string[]) => runWitan(argv, { WITAN_CONFIG_HOME: path('config') });
const logOf = (slot: string): Promise<string> => readFile(cluster.layout.log(slot), 'utf8');
const trust = () => ['--reference-values', cluster.layout.referenceValues, '--timeout', '120'];
const push = (bundle: string, endpoints: readonly string[], ...more: string[]) =>
  witan(
    'endorsements',
    'push',
    bundle,
    '--endpoint',
    endpoints.join(),
    ...(more.includes('--timeout') ? [] : trust()),
    ...more,
  );

async function fetchedAt(slot: string): Promise<number> {
  const metrics = await fetch(`http://${cluster.slot(slot).operators ?? ''}/metrics`);
  return Number(
    /^witan_endorsements_fetch_timestamp_seconds (\d+)$/m.exec(await metrics.text())?.[1],
  );
}

async function start(slot: string): Promise<void> {
  const env = { WITAN_ENDORSEMENTS_OFFLINE: 'true' };
  await cluster.startSlot(slot, { hardware: BARE, env, dataDirectory: path(slot) });
}

async function exportFor(...nodes: string[]): Promise<string> {
  const hierarchy = loadOrCreateHierarchy(cluster.layout.tee, 'Genoa');
  const reports = nodes.map((node) => path(`${node}.bin`));
  for (const node of nodes) {
    const guest = {
      measurement: new Uint8Array(48),
      hostData: new Uint8Array(32),
      chip: `chip-${node}`,
    };
    const { report, endorsements } = await inProcessEvidenceProvider(hierarchy, guest).collect(
      new Uint8Array(64),
    );
    assert(endorsements.root !== undefined, 'simulated evidence has its root');
    await writeFile(path(`${node}.bin`), report);
    await writeFile(path('root.der'), endorsements.root);
  }
  const out = path(`${nodes.join('+')}.json`);
  const source = [
    '--mirror',
    `kds=${vendor.url}`,
    '--proxy',
    'none',
    '--trust-root',
    path('root.der'),
  ];
  expect(
    await witan('endorsements', 'export', '--for', ...reports, '--out', out, ...source),
  ).toMatchObject({ code: 0 });
  return out;
}

/** The first start of an air-gapped installation. The first slot has a block device. */
async function prepare(started: DevCluster): Promise<void> {
  cluster = started;
  vendor = await startSimulatedVendor(
    cluster.layout.tee,
    [...SLOTS, 'pod'].map((node) => `chip-${node}`),
  );
  makeVolumeFile(path('witan-0'), 256 * 1024 * 1024);
  for (const slot of SLOTS) await cluster.killSlot(slot);
  for (const slot of SLOTS) await start(slot);
  for (const slot of SLOTS)
    await vi.waitUntil(async () => (await logOf(slot)).includes('waiting for endorsements'), WAIT);
  const first = cluster.endpoints.slice(0, 1);
  const partial = await push(await exportFor('witan-1'), first);
  expect(partial.stdout).toMatch(/amd-vcek\S+ is missing/);
  expect(partial.code).toBe(1);
  // Nobody is an owner yet, so the pod's certificate is not taken.
  const whole = await push(await exportFor(...SLOTS, 'pod'), cluster.endpoints);
  expect(whole).toMatchObject({ code: 0 });
  expect(whole.stderr).toContain('Push again');
  await waitForStatuses(
    cluster,
    'a leader',
    (all) => all.filter(({ leader }) => leader !== '').length === 3,
  );
}

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-vendor-'));
  placeCommonVendor(layoutOf(join(directory, 'cluster')).tee);
  deployment = await startDeployment(directory, { operators: true, allowOverrides: true, prepare });
}, TEST_MS);

afterAll(async () => {
  await cluster.shutdown();
  await vendor.close();
  await rm(directory, { recursive: true, force: true });
});

it('serves a waiting pod at one replica once an owner has pushed to another', LONG, async () => {
  const pod = runInitializer(cluster, {
    name: 'pod',
    initdata: await deployment.initdata('orders'),
    endpoints: cluster.endpoints.slice(2),
    output: path('pod'),
    args: ['--timeout', '240'],
    hardware: BARE,
  });
  await expect
    .poll(() => logOf('witan-2'), WAIT)
    .toMatch(/VERIFIER_NOT_READY.*SNP_ENDORSEMENT_MISSING/);
  const [bundle, first] = [await exportFor('pod'), cluster.endpoints.slice(0, 1)];
  expect((await push(bundle, first)).stdout).toContain('OWNER_SIGNATURE_MISSING');
  await witan('owner', 'create', '--name', 'eve', '--out', directory);
  const stranger = await push(bundle, first, '--owner-key', path('eve.key.pem'));
  expect(stranger.stderr).toContain('CLI_ENDORSEMENTS_NOT_PUSHED');
  expect(await push(bundle, first, '--owner-key', deployment.ownerKeyFile)).toMatchObject({
    code: 0,
  });
  expect(await pod).toMatchObject({ exit: { exitCode: 0 } });
  // A member's word does not count as a download.
  expect(await fetchedAt('witan-2')).toBeLessThan(await fetchedAt('witan-0'));
});

it('reports no success for a replica that fails attestation', LONG, async () => {
  const values = await readFile(cluster.layout.referenceValues, 'utf8');
  await writeFile(path('other.json'), values.replace(/[0-9a-f]{96}/, 'ab'.repeat(48)));
  const more = ['--reference-values', path('other.json'), '--timeout', '5'];
  const key = ['--owner-key', deployment.ownerKeyFile];
  const result = await push(path('pod.json'), cluster.endpoints.slice(0, 1), ...key, ...more);
  expect(result.stdout, result.stderr).toContain('CLIENT_COORDINATOR_REFUSED');
  expect(result.code).toBe(1);
});

it('replaces a damaged file from the other replicas', LONG, async () => {
  await cluster.killSlot('witan-1');
  await writeFile(path('witan-1/endorsements.bin'), 'damaged');
  await start('witan-1');
  await waitUntilServing(cluster, WAIT.timeout);
  expect(await logOf('witan-1')).toContain('stored endorsements are unreadable');
});

it('starts alone from a block device, and from a directory', LONG, async () => {
  const pushedAt = await fetchedAt('witan-0');
  for (const slot of SLOTS) await cluster.killSlot(slot);
  for (const slot of ['witan-0', 'witan-2']) {
    await start(slot);
    const statuses = await waitForStatuses(
      cluster,
      'a status',
      (all) => all.length > 0,
      WAIT.timeout,
    );
    expect(statuses).toMatchObject([{ slot }]);
    // Nor does the volume's.
    expect(await fetchedAt(slot)).toBeLessThan(pushedAt);
    await cluster.killSlot(slot);
  }
});
