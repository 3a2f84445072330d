/** What metrics, the dashboard, the report and `witan root-ca` show of a real cluster. */
import { spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { clientOf, LOAD_PROGRAM, runInitializer } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { beforeAll, describe, expect, it } from 'vitest';
import { stateOf } from '../../../packages/cli/src/commands/dashboard/state.ts';
import { runWitan, useDeployment } from '../../support/deployment.ts';

const test = useDeployment({ operators: true });
const pathOf = (...parts: readonly string[]): string => join(test.directory, ...parts);
const witan = (...argv: readonly string[]): ReturnType<typeof runWitan> =>
  runWitan(...argv, ...test.current.options);

async function startPod(name: string, more: object = {}): Promise<number | null | undefined> {
  const { cluster } = test.current;
  const initdata = await test.current.initdata('orders');
  const endpoints = cluster.endpoints.slice(0, 1);
  const pod = { name, initdata, endpoints, output: pathOf(name), args: ['--once'], ...more };
  return (await runInitializer(cluster, pod)).exit.exitCode;
}

async function scrape(slot: string): Promise<string> {
  const { operators = '' } = test.current.cluster.slot(slot);
  return await (await fetch(`http://${operators}/metrics`)).text();
}

beforeAll(async () => {
  const program = {
    ...LOAD_PROGRAM,
    name: 'impostor',
    entry: 'packages/tee-sim/src/guests/initializer.ts',
    files: [...LOAD_PROGRAM.files, 'packages/initializer/src', 'packages/telemetry/src'],
  };
  const codes = [await startPod('good'), await startPod('impostor', { program })];
  if (codes.join() !== '0,3') throw new Error(`the pods exited with codes ${codes.join()}`);
});

describe('metrics', () => {
  it('have latency histograms, and refusals by reason', async () => {
    const refused = await witan(
      'rotate',
      'root',
      'retire',
      '--owner-key',
      test.current.ownerKeyFile,
    );
    expect(refused.stderr).toContain('ROTATION_');
    const texts = await Promise.all(test.current.cluster.slots.map(({ slot }) => scrape(slot)));
    const series = texts.flatMap((text) => text.match(/^witan_\S+(?= [1-9])/gm) ?? []);
    expect(series).toEqual(
      expect.arrayContaining([
        'witan_request_duration_seconds_count{method="IssueCredentials"}',
        'witan_handshake_duration_seconds_count{role="initializer"}',
        'witan_journal_sync_duration_seconds_count',
        'witan_refusals_total{stage="attestation",reason="SNP_MEASUREMENT"}',
        expect.stringContaining('witan_refusals_total{stage="request",reason="ROTATION_'),
      ]),
    );
  });

  const hasPromtool = spawnSync('promtool', ['--version']).error === undefined;
  it('pass promtool', skipUnless(hasPromtool, 'promtool is not installed'), async () => {
    const input = await scrape('witan-0');
    const { status, stderr } = spawnSync('promtool', ['check', 'metrics'], { input });
    expect([status, String(stderr)]).toEqual([0, '']);
  });
});

it('the dashboard lists certificates by workload, and the check that a pod failed', async () => {
  const client = await clientOf(test.current.cluster);
  const { workloads = [], refusals } = await stateOf(client).finally(() => client.close());
  const { validToDate } = new X509Certificate(await readFile(pathOf('good', 'cert.pem')));
  const orders = workloads.find(({ workload }) => workload === 'orders');
  expect(orders).toMatchObject({ 'pod keys': '1' });
  expect(orders?.['first expiry']?.slice(0, 19)).toBe(validToDate.toISOString().slice(0, 19));
  expect(workloads.filter((row) => row['valid certificates'] === '0')).not.toHaveLength(0);
  expect(refusals).toMatchObject([
    { 'refused by': 'witan-0', peer: 'claims to be orders', 'failed checks': 'SNP_MEASUREMENT' },
  ]);
});

it('the report names measurements, firmware levels, images and thresholds', async () => {
  const { manifestFile } = test.current;
  await witan('verify', '--manifest', manifestFile, '--report', pathOf('report.html'));
  const page = await readFile(pathOf('report.html'), 'utf8');
  const [measurement = 'none'] = /[0-9a-f]{96}/.exec(await readFile(manifestFile, 'utf8')) ?? [];
  const initdata = await readFile(join(dirname(manifestFile), 'initdata/orders.toml'), 'utf8');
  expect(page).toContain(measurement);
  expect(page).toContain(/[\w./-]+@sha256:[0-9a-f]{64}/.exec(initdata)?.[0]);
  expect(page).toMatch(/bootloader \d+, tee \d+, snp \d+, microcode \d+/);
  expect(page).toMatch(/>Update the manifest<\/td><td [^>]*>1 of 1</);
});

describe('witan root-ca', () => {
  it('writes the root CA that pods got', async () => {
    expect((await witan('root-ca', '--out', pathOf('ca.pem'))).code).toBe(0);
    const ofPod = await readFile(pathOf('good', 'ca.pem'), 'utf8');
    expect(await readFile(pathOf('ca.pem'), 'utf8')).toBe(ofPod);
  });

  it('prints nothing for a cluster with another manifest than the expected one', async () => {
    await writeFile(pathOf('other.json'), `${await readFile(test.current.manifestFile, 'utf8')}\n`);
    const { code, stdout } = await witan('root-ca', '--manifest', pathOf('other.json'));
    expect([code, stdout]).toEqual([3, '']);
  });

  it('prints both roots during a rotation', async () => {
    await witan('rotate', 'root', 'prepare', '--owner-key', test.current.ownerKeyFile);
    expect(await startPod('later')).toBe(0);
    const { stdout, stderr } = await witan('root-ca');
    expect(stdout.match(/BEGIN CERTIFICATE/g)).toHaveLength(2);
    expect(stdout).toBe(await readFile(pathOf('later', 'ca.pem'), 'utf8'));
    expect(stderr).toContain('must trust both');
  });
});
