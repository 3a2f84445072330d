/** Pods and clients of one release with manifests of another (docs/operate/version-skew.md). */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type * as Cli from '@witan/cli';
import { runInitializer, type Deployment } from '@witan/devcluster';
import type { ProgramSpec } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { BLOCK_EVIDENCE_PORT } from '../../../packages/kubernetes/src/objects/names.ts';
import { deploy, runWitan } from '../../support/deployment.ts';
import { hasCommit, releasedProgram } from '../../support/release.ts';

interface Manifest {
  readonly workloads: {
    readonly orders: { readonly referenceValues: { measurement: string[] }[] };
  };
}

const RELEASE = '0da65d28';
const WAIT = { timeout: 180_000, interval: 500 };
const needed = {
  ...skipUnless(await hasCommit(RELEASE), 'this clone lacks the release commit'),
  timeout: 600_000,
};

let directory: string;
let deployment: Deployment;
const path = (name: string): string => join(directory, name);
const read = (name: string): string => readFileSync(path(name), 'latin1');
const asOwner = (): string[] => ['--owner-key', deployment.ownerKeyFile, ...deployment.options];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'witan-skew-'));
});

afterEach(async () => {
  await deployment.cluster.shutdown();
  rmSync(directory, { recursive: true, force: true });
});

function write(manifest: object): string {
  writeFileSync(path('next.json'), JSON.stringify(manifest));
  return path('next.json');
}

/** The pod talks only to the last replica. */
async function startPod(program: ProgramSpec | string): Promise<void> {
  const { tee, endpoints } = deployment.cluster;
  mkdirSync(path('pod'));
  await tee.launch({
    program,
    initdata: await deployment.initdata('orders'),
    chip: 'chip-pod',
    args: ['--renew'],
    env: { WITAN_ENDPOINTS: endpoints.at(-1) ?? '', WITAN_OUTPUT: path('pod') },
    stdoutPath: path('pod.log'),
    stderrPath: path('pod.log'),
  });
  await logs('generation');
}

async function logs(text: string): Promise<void> {
  await vi.waitFor(() => expect(read('pod.log')).toContain(text), WAIT);
}

it('starts no pod of 0.3.0 that should close the evidence port', needed, async () => {
  deployment = await deploy(directory, { slotCount: 1 });
  const { cluster } = deployment;
  const { exit, log } = await runInitializer(cluster, {
    name: 'old',
    program: await releasedProgram(RELEASE, path('release'), 'initializer'),
    initdata: await deployment.initdata('orders'),
    args: ['--once', BLOCK_EVIDENCE_PORT],
    endpoints: cluster.endpoints,
    output: path('pod'),
  });
  expect(log).toMatch(/INITIALIZER_USAGE.*--block-evidence-port/s);
  expect(exit.exitCode).toBe(2);
});

it('stops a seed rotation that would strand a pod of 0.3.0 (I14)', needed, async () => {
  deployment = await deploy(directory);
  const { cluster, ownerKeyFile } = deployment;
  const program = await releasedProgram(RELEASE, path('release'), 'initializer');
  const manifest = JSON.parse(read('deployment/manifest.json')) as Manifest;
  manifest.workloads.orders.referenceValues[0]?.measurement.push(
    await cluster.tee.measure(program),
  );
  await deployment.set(write(manifest));
  await startPod(program);
  const rotate = (...argv: string[]) =>
    runWitan(
      'rotate',
      'seed',
      ...argv,
      '--owner-key',
      ownerKeyFile,
      ...deployment.optionsAt(cluster.endpoints[0] ?? ''),
    );
  // The pod renews only if its own entry changes.
  const update = (name: string, top: object) => {
    const orders = { ...manifest.workloads.orders, dnsNames: [name] };
    return deployment.set(
      write({ ...manifest, workloads: { ...manifest.workloads, orders }, ...top }),
    );
  };
  await update('third', { renewOnUpdate: 'all' });
  await logs('generation 3');
  expect(await rotate('prepare')).toMatchObject({ code: 0 });
  await update('fourth', { applications: {} });
  await logs('generation 4');
  expect((await rotate('activate')).stderr).toMatch(/CLI_PODS_TOO_OLD.*orders/);
  await vi.waitFor(
    async () => expect(await rotate('activate', '--strand-old-pods')).toMatchObject({ code: 0 }),
    WAIT,
  );
  await logs('CLIENT_MANIFEST_INVALID');
});

it(
  'keeps pods and backups working under a manifest with unknown fields (I14)',
  needed,
  async () => {
    // A release that accepts one more field stands for a later version.
    const coordinator = await releasedProgram(RELEASE, path('later'), 'coordinator');
    const parser = path('later/packages/manifest/src/document/parse.ts');
    writeFileSync(parser, readFileSync(parser, 'utf8').replaceAll('_FIELDS = [', "$&'future',"));
    const { run } = (await import(path('later/packages/cli/src/index.ts'))) as typeof Cli;
    const later = async (...argv: string[]): Promise<void> => {
      const output = vi.fn<(text: string) => void>();
      const code = await run({
        argv: [...argv, ...asOwner()],
        env: {},
        stdout: output,
        stderr: output,
      });
      expect(code, output.mock.calls.join('')).toBe(0);
    };
    deployment = await deploy(directory, { slotCount: 1, coordinator });
    const job = ['--endpoint', deployment.cluster.endpoints.join(), '--config-dir', path('job')];
    const save = (name: string) =>
      runWitan('backup', 'save', path(name), '--manifest', deployment.manifestFile, ...job);
    await startPod('initializer');
    const manifest = JSON.parse(read('deployment/manifest.json')) as Manifest;
    const orders = { ...manifest.workloads.orders, future: true };
    await later('set', '--manifest', write({ ...manifest, future: true, workloads: { orders } }));
    await logs('generation 2');
    expect(await save('first.backup')).toMatchObject({ code: 0 });
    const secret = read('pod/secrets/database');
    await later('rotate', 'seed', 'prepare');
    await vi.waitFor(() => later('rotate', 'seed', 'activate'), WAIT);
    await vi.waitFor(() => expect(read('pod/secrets/database')).not.toBe(secret), WAIT);
    expect(await save('second.backup')).toMatchObject({ code: 0 });
    for (const command of ['manifest', 'verify'])
      expect((await runWitan(command, ...job)).stderr).toContain('too old');
  },
);
