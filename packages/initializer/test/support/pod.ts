/**
 * A pod with an initializer in it, and the Coordinators that it asks: real attested servers with
 * simulated hardware, made anew for each test of a file that imports this.
 */
import { createHash } from 'node:crypto';
import { mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach } from 'vitest';
import { COORDINATOR, Fixture, makeHardware, type Hardware } from '@witan/client/testing';
import { freePorts } from '@witan/devcluster/servers';
import { run } from '../../src/index.ts';

const MEASUREMENT = 'ab'.repeat(48);
export let hardware: Hardware;
export let fixture: Fixture;
export let directory: string;
export let initdata: string;

beforeAll(() => {
  hardware = makeHardware();
}, 60_000);

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-initializer-'));
  fixture = new Fixture(hardware);
  // A reserved port, because a test may put another replica at this address.
  await fixture.start(undefined, undefined, (await freePorts(1))[0]);
  await generate();
});

afterEach(async () => {
  await fixture.close();
  await rm(directory, { recursive: true });
});

/** Initdata in the form that `witan generate` writes. */
export async function generate(
  referenceValues: readonly unknown[] = [hardware.referenceValues(COORDINATOR)],
  rootCertificatePem?: string,
): Promise<void> {
  const endpoints = fixture.replicas.map(({ address }) => address);
  const settings = {
    apiVersion: 'witan.dev/v1',
    coordinator: { endpoints, referenceValues, rootCertificatePem },
    kind: 'Workload',
    workload: 'web',
  };
  initdata =
    'version = "0.1.0"\nalgorithm = "sha256"\n\n[data]\n' +
    `"policy.json" = '''\n{\n  "pod": {}\n}\n'''\n` +
    `"witan.json" = '''\n${JSON.stringify(settings, null, 2)}\n'''\n`;
  await writeFile(join(directory, 'initdata'), initdata);
}

export function launch(): { measurement: string; hostData: string } {
  return {
    measurement: MEASUREMENT,
    hostData: createHash('sha256').update(initdata).digest('hex'),
  };
}

export async function setManifest(of: Fixture = fixture, measured = launch()): Promise<void> {
  const referenceValues = [hardware.referenceValues(measured)];
  const entry = { referenceValues, dnsNames: ['web'], secrets: ['database'] };
  await of.set(of.client(), of.manifest({ workloads: { web: entry } }));
}

export interface Result {
  readonly code: number;
  readonly stderr: string;
}

export async function initialize(
  argv: readonly string[] = ['--once'],
  options: {
    readonly profile?: 'production' | 'development';
    readonly hostData?: string;
    readonly evidenceProvider?: Parameters<typeof run>[0]['evidenceProvider'];
    readonly signal?: AbortSignal;
    readonly env?: Readonly<Record<string, string>>;
  } = {},
): Promise<Result> {
  let stderr = '';
  const hostData = options.hostData ?? launch().hostData;
  const code = await run({
    argv,
    env: {
      WITAN_INITDATA: join(directory, 'initdata'),
      WITAN_OUTPUT: join(directory, 'witan'),
      WITAN_FLOOR: join(directory, 'floor'),
      ...options.env,
    },
    evidenceProvider: options.evidenceProvider ?? hardware.provider({ ...launch(), hostData }),
    profile: options.profile ?? 'development',
    stdout: () => undefined,
    stderr: (text) => {
      stderr += text;
    },
    ...(options.signal === undefined ? {} : { signal: options.signal }),
  });
  return { code, stderr };
}

export async function output(name: string): Promise<Buffer> {
  return await readFile(join(directory, 'witan', name));
}

export async function written(): Promise<readonly string[]> {
  return await readdir(join(directory, 'witan')).catch(() => []);
}

export function callCount(): number {
  const calls = fixture.replicas.flatMap((replica) => replica.calls);
  return calls.filter((name) => name === 'issueCredentials').length;
}

/** Adds members to the pod's measured settings about Coordinators, and to their top level. */
export async function bind(binding: object, settings: object = {}): Promise<void> {
  for (const [name, value] of Object.entries(settings)) {
    initdata = initdata.replace('"kind"', `"${name}": ${JSON.stringify(value)}, "kind"`);
  }
  const members = JSON.stringify(binding).slice(1, -1);
  initdata = initdata.replace('"coordinator": {', `"coordinator": {${members},`);
  await writeFile(join(directory, 'initdata'), initdata);
}
