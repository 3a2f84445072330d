/** The diagnoses of `witan check` that the Kata tests cannot provoke, against a fake kubectl. */
import { once } from 'node:events';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import { loadOrCreateTdxRoot } from '@witan/tee-sim';
import { commonVendor, placeCommonVendor } from '@witan/tee-sim/testing';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { tryKubectl } from '../src/kubectl/kubectl.ts';
import type { ProbeLaunch } from '../testing/probe-hardware.ts';
import { Desk } from './support/desk.ts';
import { FakeKubectl } from './support/fake-kubectl.ts';
import { KataFixture, TCB } from './support/kata-fixture.ts';
import { ProbedCluster, STORAGE_CLASS, type Faults } from './support/probed-cluster.ts';

// The forwarder still runs the program.
vi.mock('../src/kubectl/kubectl.ts', async (original) => ({
  ...(await original<object>()),
  tryKubectl: vi.fn<typeof tryKubectl>(),
}));

const desk = await Desk.open();
const kubectl = await FakeKubectl.install(desk.path('bin'));
const echo = createServer((socket) => socket.on('error', () => undefined).pipe(socket));
const guests = new Map<string, unknown>();

beforeAll(async () => {
  const kata = await KataFixture.on(desk);
  for (const [tee = '', ...options] of [
    ['snp', ...TCB],
    ['tdx', '--rtmr0=any'],
  ]) {
    await kata.measure(`kata-qemu-${tee}`, '--max-vcpus=2', ...options);
    guests.set(tee, (await kata.guests())[0]);
    await rm(desk.path('guest.json'));
  }
  placeCommonVendor(desk.path('keys'));
  await writeFile(desk.path('snp'), commonVendor('Genoa').rootCertificate);
  await writeFile(desk.path('tdx'), loadOrCreateTdxRoot(desk.path('keys')).certificates.root);
  const image = { name: 'localhost/witan/image', digest: `sha256:${'1'.repeat(64)}` };
  await desk.write('images.json', { images: { initializer: image, coordinator: image } });
  await once(echo.listen(0, '127.0.0.1'), 'listening');
});

afterAll(async () => {
  echo.close();
  await desk.close();
});

interface Case extends Faults {
  readonly tee?: string;
  readonly options?: readonly string[];
  /** Without it, the check ends at the forwarder. */
  readonly hasProgram?: boolean;
  readonly interruptAt?: string;
}

async function check({ tee = 'snp', options = [], hasProgram, interruptAt, ...faults }: Case) {
  const cluster = new ProbedCluster(
    desk.path('keys'),
    guests.get(tee) as ProbeLaunch['guest'],
    faults,
  );
  const stop = new AbortController();
  vi.mocked(tryKubectl).mockImplementation(async (_env, argv, { input, signal } = {}) => {
    if (argv[0] === interruptAt) stop.abort();
    return signal?.aborted
      ? { ok: false, stdout: '', errors: [], warnings: [] }
      : await cluster.kubectl(argv, input);
  });
  const argv = [
    'check',
    desk.path('kata'),
    `--runtime-class=kata-qemu-${tee}`,
    '--registry=registry.invalid',
  ];
  argv.push(`--trust-root=${desk.path(tee)}`, `--out=${desk.path('out')}`, ...options);
  const env = {
    PATH: desk.path(hasProgram ? 'bin' : 'none'),
    WITAN_IMAGES: desk.path('images.json'),
  };
  return { ...(await desk.witan(argv, { signal: stop.signal }, env)), cluster };
}

it('collects a quote of each node and size, from which its next command takes RTMR0', async () => {
  const { port } = echo.address() as AddressInfo;
  await kubectl.has({ a: port, b: port });
  const { stdout, cluster } = await check({
    tee: 'tdx',
    options: ['--size=3x4096', '--json'],
    hasProgram: true,
  });
  expect(stdout).toMatch(/"ok":true.*encrypted volume was formatted.*you trust these hosts/);
  expect(cluster.commands.at(-1)).toMatch(/^delete namespace witan-check-/);
  const { next } = JSON.parse(stdout) as { next: string };
  expect(next.match(/evidence\/\w+\/(?:\.\.%2Fa|b)-/g)).toHaveLength(8);
  expect(next).toContain('2x3072');
  // A later run with another RTMR0 warns, and leaves those quotes alone.
  const later = await check({ tee: 'tdx', launch: { vcpus: 7 } });
  expect(later.stderr).toContain('b: 2x5120: rtmr0 differs');
  expect(stdout).not.toContain('rtmr0 differs');
  const made = await desk.witan([
    ...next.replaceAll("'", '').split(' ').slice(1),
    `--out=${desk.path('guest.json')}`,
  ]);
  expect(made.stdout).toMatch(/rtmr0 +(02){48},(01){48},(03){48}\n/);
  // Values that name no size are those of version 0.3.0.
  const values = await readFile(desk.path('guest.json'), 'utf8');
  await writeFile(desk.path('former.json'), values.replace('"coordinatorMemory": "3Gi",', ''));
  for (const [name, memory] of Object.entries({ guest: '3Gi', former: '1Gi' })) {
    const { stdout: yaml, stderr } = await desk.witan([
      'install',
      '--tee=tdx',
      `--image=registry.invalid/coordinator@sha256:${'c4'.repeat(32)}`,
      `--reference-values-from=${desk.path(`${name}.json`)}`,
      `--reference-values=${desk.path(`${name}-values.json`)}`,
    ]);
    expect(yaml, stderr).toContain(`memory: ${memory}`);
    expect(stderr.includes('1Gi of memory')).toBe(memory === '1Gi');
  }
});

const startError = (message: string): object => ({
  terminated: { exitCode: 128, reason: 'StartError', message },
});
const pull = (answer: string, message = 'error sending request'): Case => ({
  states: { '2x5120': startError(message) },
  logs: { registry: `registry.invalid ${answer}` },
});
const crash = (role: string, log: string): Case => ({
  states: { [role]: { terminated: { exitCode: 1 } } },
  logs: { [role]: log },
});
const FREE = {
  metadata: { name: 'data' },
  spec: { storageClassName: 'disks', volumeMode: 'Block' },
};
const OTHER = new Uint8Array(48).fill(9);

it.each<[string, string, Case]>([
  ['cluster', 'no RuntimeClass', { lists: { runtimeclasses: [] } }],
  ['cluster', 'no handler kata', { node: { runtimeHandlers: [{ name: 'runc' }] } }],
  [
    'cluster',
    'containerd 2.0',
    { node: { nodeInfo: { containerRuntimeVersion: 'containerd://1.7.2' } } },
  ],
  ['cluster', 'overhead of 2Gi', { node: { allocatable: { cpu: '8', memory: '4900Mi' } } }],
  ['cluster', 'not ready', { node: { conditions: [] }, taints: [{ key: 'not-ready' }] }],
  ['cluster', '--toleration', { taints: [{ key: 'tee' }], options: ['--node=b'] }],
  ['cluster', 'no default StorageClass', { lists: { storageclasses: [] } }],
  ['cluster', 'existing volume: data', { lists: { persistentvolumes: [FREE] } }],
  [
    'cluster',
    'leave its volume',
    { lists: { storageclasses: [{ ...STORAGE_CLASS, reclaimPolicy: 'Retain' }] } },
  ],
  ['boot', 'was deleted', { lists: { pods: [] } }],
  ['pull', 'image exists', { states: { '2x5120': { waiting: { reason: 'ErrImagePull' } } } }],
  ['pull', 'DNS resolves', pull('ENOTFOUND')],
  ['pull', '--registry-ca', pull('UNABLE_TO_VERIFY_LEAF_SIGNATURE')],
  ['pull', 'anonymous pulls', pull('401')],
  ['pull', 'create_container_timeout', pull('200', 'context deadline exceeded')],
  ['pull', 'more memory', pull('200', 'Failed to unpack layer to destination')],
  ['pull', 'admission webhooks', pull('200', 'CreateContainerRequest is blocked by policy')],
  ['machine', '3 vCPUs', { machine: { vcpus: 3 } }],
  ['machine', 'minutes behind', { machine: { timeMs: 0 } }],
  ['machine', 'damaged', { machine: { vcpus: 'two' } }],
  ['machine', 'damaged', { logs: { '2x5120': 'witan-probe machine {\n' } }],
  ['evidence', 'matches this release with 1 vCPU', { launch: { vcpus: 1 } }],
  ['evidence', 'has other firmware', { tee: 'tdx', launch: { tdx: { mrTd: OTHER } } }],
  ['vendor', 'another guest', { nonce: 'earlier' }],
  ['vendor', 'another guest', { launch: { hostData: '09'.repeat(32) } }],
  [
    'vendor',
    'update the node',
    { options: ['--minimum-tcb=Genoa:bootloader=10,tee=0,snp=99,microcode=84'] },
  ],
  [
    'vendor',
    'update the node',
    { tee: 'tdx', launch: { tdx: { collateral: { tcbStatus: 'OutOfDate' } } } },
  ],
  [
    'vendor',
    'endorsements export',
    {
      tee: 'tdx',
      missing: ['offline'],
      options: ['--endorsements-offline'],
      launch: { tdx: { collateral: { absent: ['rootCrl'] } } },
    },
  ],
  ['closed-guest', 'allowed kubectl exec', { execErrors: [] }],
  ['closed-guest', 'pods/exec', { execErrors: ['Forbidden'] }],
  ['kernel', 'after the firewall', { states: { kernel: startError('error sending request') } }],
  [
    'kernel',
    'volumeMode: Block',
    { states: { kernel: { waiting: {} } }, event: 'ProvisioningFailed' },
  ],
  ['kernel', 'dm-crypt', crash('kernel', 'INITIALIZER_VOLUME_NO_DEVICE_MAPPER')],
  ['paths', 'between the nodes', crash('paths', 'port 7070 of the guest on b: ETIMEDOUT')],
  ['paths', 'CLI_FORWARDER_FAILED', {}],
])('stops at the step %s: %s', async (step, diagnosis, given) => {
  const { code, stdout, stderr, cluster } = await check(given);
  expect(stdout).toMatch(new RegExp(`^The step ${step} failed.*${diagnosis}`, 's'));
  expect([code, stderr]).toEqual([1, expect.stringContaining('CLI_CHECK_FAILED')]);
  expect(await desk.read('out/report.json')).toContain(diagnosis);
  expect(cluster.commands.at(-1)).toMatch(
    cluster.created.length === 0 ? /^get/ : /^delete namespace/,
  );
});

it('warns about a slow pull, and about what it has not tested', async () => {
  const states = { '2x5120': { running: { startedAt: '2026-01-01T00:00:55Z' } } };
  const { stderr, cluster } = await check({
    states,
    taints: [{ key: 'tee' }],
    options: ['--no-volume'],
  });
  expect(stderr).toMatch(/b: not tested.*in 55 s, and Kata allows.*not tested: block storage/s);
  expect(cluster.created.map(({ kind }) => kind)).not.toContain('PersistentVolumeClaim');
});

it('deletes only its own objects in a given namespace, also when interrupted', async () => {
  const { stdout, cluster } = await check({ options: ['-n', 'witan'], interruptAt: 'logs' });
  expect(stdout).toContain('Cause: interrupted');
  expect(cluster.commands.at(-1)).toMatch(
    /^delete pods,\S+ --selector=witan.dev\/check=\S+ --namespace witan/,
  );
});

it.each<Case>([
  { machine: { commandLine: 'agent.https_proxy=http://me:hunter2@proxy my.token="a hunter2"' } },
  pull('200', 'GET https://blobs.invalid/a?signature=hunter2 with Bearer hunter2'),
  pull('200', '{"token":"hunter2"} password: hunter2'),
  { missing: ['key=amd-vcek/Genoa/hunter2'] },
])('keeps credentials and chip IDs out of the report: %#', async (given) => {
  await check(given);
  expect(await desk.read('out/report.json')).toContain('[removed]');
  expect(await desk.read('out/report.json')).not.toContain('hunter2');
});

it.each([
  '--size=1x64',
  '--registry=localhost:5000',
  '--minimum-tcb=Genoa',
  '--namespace=-A',
  '--timeout=0',
])('refuses %s before it uses the cluster', async (option) => {
  const { code, cluster } = await check({ options: [option] });
  expect([code, cluster.commands]).toEqual([2, []]);
});
