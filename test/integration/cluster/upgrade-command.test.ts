/**
 * `witan scale` and `witan upgrade` against real Coordinators whose two owners sign separately. The
 * test replaces the processes, as Kubernetes would; `npm run test:kubernetes` uses a real one.
 */
import { existsSync } from 'node:fs';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { run } from '@witan/cli';
import { EXAMPLE, freePorts } from '@witan/devcluster';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { beforeAll, expect, it, vi } from 'vitest';
import { FakeKubectl } from '../../../packages/cli/test/support/fake-kubectl.ts';
import { useDeployment } from '../../support/deployment.ts';

const test = useDeployment({ slotCount: 1 });
const WAIT = { timeout: 60_000, interval: 200 };
const IMAGE = `registry.example.com/coordinator@sha256:${'1'.repeat(64)}`;
const TOLERATIONS = [{ key: 'by-hand', operator: 'Exists' }];
const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
const guests = new Map<number, string>();
let kubectl: FakeKubectl;
let addresses: readonly string[] = [];

interface Entries {
  readonly coordinators: readonly { readonly hostData: string }[];
  readonly workloads?: unknown;
}

const read = async (...parts: readonly string[]): Promise<Entries> =>
  JSON.parse(await readFile(path(...parts), 'utf8')) as Entries;
const values = (): readonly string[] => ['--reference-values', path('values.json')];
const key = (name: string): string => path(`${name}.key.pem`);
const both = (): readonly string[] => ['alice', 'bob'].flatMap((one) => ['--owner-key', key(one)]);
const endpoints = (): readonly string[] => ['--endpoint', addresses.slice(0, 3).join()];

async function witan(code: number, ...argv: readonly string[]): Promise<string> {
  let output = '';
  const print = (text: string): void => void (output += text);
  const env = {
    ...kubectl.env,
    WITAN_CONFIG_HOME: path('own-config'),
    WITAN_IMAGE_OFFLINE: 'true',
  };
  expect(await run({ argv, env, stdout: print, stderr: print }), output).toBe(code);
  return output;
}

function change(code: number, ...argv: readonly string[]): Promise<string> {
  const files = [...values(), '--out', path('work'), '--initdata', path('made')];
  return witan(code, ...argv, ...files, ...endpoints());
}

async function members(): Promise<{
  slots: string[];
  members: { role: string; reachable: boolean }[];
}> {
  return JSON.parse(
    (await witan(0, 'cluster', 'members', '--json', ...endpoints())).replace(/^[^]*?^\{/m, '{'),
  ) as never;
}

/** Starts or replaces each replica with the newest initdata, last slot first. */
async function roll(count: number): Promise<void> {
  const { tee, coordinator: program } = test.current.cluster;
  const hostData = (await read('values.json')).coordinators[0]?.hostData ?? '';
  const initdata = new Uint8Array(await readFile(path('coordinator-initdata', hostData)));
  const isRunning = guests.size > 0;
  const peers = addresses.slice(0, count).map((address, at) => `witan-${at}=${address}`);
  for (let at = count - 1; at >= 0; at -= 1) {
    const old = guests.get(at);
    if (old !== undefined) await tee.signal(old, 'SIGTERM').then(() => tee.wait(old));
    const log = path(`${hostData}-${at}.log`);
    const env = {
      WITAN_SLOT: `witan-${at}`,
      WITAN_LISTEN: addresses[at] ?? '',
      WITAN_PEERS: peers.join(),
      WITAN_DATA: path(`data-${at}`),
    };
    const launch = { program, initdata, chip: `chip-${at}`, stdoutPath: log, stderrPath: log, env };
    // One node's processor derives no key.
    const overrides = at === 2 ? { keyStatus: 0x27 } : {};
    guests.set(at, (await tee.launch({ ...launch, overrides })).guestId);
    const serves = async (): Promise<boolean> =>
      (await readFile(log, 'utf8').catch(() => '')).includes('"phase":"serving"');
    if (isRunning) await vi.waitUntil(serves, WAIT);
  }
  const measured = { [INITDATA_ANNOTATION]: gzipSync(initdata).toString('base64') };
  const metadata = { name: 'witan', namespace: 'default' };
  const pods = peers.map((_, at) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      ...metadata,
      name: `witan-${at}`,
      annotations: measured,
      ownerReferences: [{ kind: 'StatefulSet', name: 'witan' }],
    },
    status: { conditions: [{ type: 'Ready', status: 'True' }] },
  }));
  const statefulSet = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata,
    spec: {
      replicas: count,
      template: { metadata: { annotations: measured }, spec: { tolerations: TOLERATIONS } },
      volumeClaimTemplates: [{ spec: { resources: { requests: { storage: '9Gi' } } } }],
    },
    status: { updatedReplicas: count, readyReplicas: count },
  };
  live = [statefulSet, ...pods];
  await kubectl.has({}, '', { live });
}
let live: readonly { readonly metadata: object }[] = [];

async function generateAndSet(out: string, ...more: readonly string[]): Promise<void> {
  await witan(
    0,
    'generate',
    '-f',
    EXAMPLE,
    ...values(),
    '--no-policy',
    '--out',
    path(out),
    ...more,
  );
  await witan(
    0,
    'set',
    '--manifest',
    path(out, 'manifest.json'),
    ...both(),
    ...endpoints(),
    '--timeout',
    '90',
  );
}

beforeAll(async () => {
  kubectl = await FakeKubectl.install(path('bin'));
  addresses = (await freePorts(5)).map((port) => `127.0.0.1:${port}`);
  const {
    coordinators: [own],
    workload,
  } = JSON.parse(await readFile(test.current.cluster.layout.referenceValues, 'utf8')) as Entries & {
    workload: unknown;
  };
  await writeFile(
    path('guest.json'),
    JSON.stringify({ coordinators: { ...own, hostData: undefined }, workload }),
  );
  await witan(
    0,
    'install',
    '--auto-unseal',
    '--allow-host-readable-login',
    '--tee',
    'snp',
    '--reference-values-from',
    path('guest.json'),
    '--image',
    IMAGE,
    ...values(),
  );
  await cp(path('values.json'), path('outdated.json'));
  await roll(3);
  for (const name of ['alice', 'bob'])
    await witan(0, 'owner', 'create', '--name', name, '--out', path());
  await generateAndSet(
    'made',
    '--owner',
    path('alice.pub.pem'),
    '--owner',
    path('bob.pub.pem'),
    '--threshold',
    '2',
  );
});

it('changes nothing in a dry run, or when it cannot go on', async () => {
  const before = await read('values.json');
  const plan = await change(0, 'scale', '5', '--dry-run');
  expect(plan).toContain(`${IMAGE} (unchanged)\n  replicas  3 -> 5`);
  expect(await change(2, 'scale', '1')).toContain('3, 5 or 7');
  expect(await change(2, 'upgrade', '--image', IMAGE, '--auto-unseal')).toContain(
    '--allow-host-readable-login',
  );
  const unknown = await witan(1, 'scale', '5', '--dry-run', ...values(), ...endpoints());
  expect(unknown).toMatch(/CLI_UPGRADE_BLOCKED: cannot tell whether the pods/);

  const annotations = { 'meta.helm.sh/release-name': 'witan' };
  await kubectl.has({}, '', {
    live: live.map((one, at) =>
      at > 0 ? one : { ...one, metadata: { ...one.metadata, annotations } },
    ),
  });
  expect(await change(2, 'scale', '5', ...both())).toContain('--helm');
  await kubectl.has({}, '', { live, refuses: { 'apply --dry-run': 'Error: forbidden' } });
  expect(await change(1, 'scale', '5', ...both())).toContain('CLI_KUBECTL_FAILED');
  await kubectl.has({}, '', { live });
  expect(await read('values.json')).toEqual(before);
});

it('scales up as the owners approve, and keeps the pods and all other settings', async () => {
  const scale = ['scale', '5', '--no-apply', '--owner-key', key('alice')];
  for (const step of ['Step 1 of 5', 'Step 2 of 5']) {
    const said = await change(6, ...scale);
    expect(said).toContain(step);
    expect(existsSync(path('work', 'coordinators.yaml'))).toBe(false);
    const [, proposal = ''] = /CLI_UPGRADE_WAITING: 1 of 2[^]*--proposal (\w+)/.exec(said) ?? [];
    await witan(0, 'approve', '--proposal', proposal, '--key', key('bob'), ...endpoints());
  }
  expect(await change(6, ...scale)).toContain('safe to apply');
  const yaml = await readFile(path('work', 'coordinators.yaml'), 'utf8');
  for (const kept of [IMAGE, 'storage: 9Gi', 'key: by-hand', 'replicas: 5', '/dev/sev-guest'])
    expect(yaml).toContain(kept);

  await roll(5);
  // Either command finishes a change that the other one began.
  const finished = await change(0, 'upgrade', ...both());
  expect(finished).toMatch(/^Verified[^]*^Next: witan rotate seed prepare/m);
  expect(finished.match(/auto-unseal fails on \S+/g)).toEqual(['auto-unseal fails on witan-2']);
  expect(finished).not.toContain('has another mount');
  const { coordinators, workloads } = await read('work', 'manifest.json');
  expect(coordinators).toEqual((await read('values.json')).coordinators);
  expect(coordinators).toHaveLength(1);
  expect(workloads).toEqual((await read('made', 'manifest.json')).workloads);
  expect(await change(0, 'scale', '5', '--json')).toContain('"steps":[]');
});

it('does not go back to the Coordinators of outdated reference values', async () => {
  const outdated = ['--reference-values', path('outdated.json'), '--image', IMAGE];
  expect(await witan(1, 'upgrade', ...outdated, ...both(), ...endpoints())).toContain('outdated');
});

it('lowers the minimum firmware level only with --allow-downgrade (I15)', async () => {
  const guest = await readFile(path('guest.json'), 'utf8');
  await writeFile(path('lower.json'), guest.replace(/"microcode":\d+/, '"microcode":1'));
  const lower = [
    'upgrade',
    '--dry-run',
    '--image',
    IMAGE,
    '--reference-values-from',
    path('lower.json'),
  ];
  expect(await change(2, ...lower)).toMatch(/CLI_DOWNGRADE_REFUSED[^]*microcode/);
  await change(0, ...lower, '--allow-downgrade');
});

it('applies fewer replicas only after the others have left, and after older pods', async () => {
  const keep = ['--keep', path('work', 'manifest.json'), '--any-cluster'];
  await generateAndSet('made', ...keep);
  expect(await change(6, 'scale', '3', ...both())).toContain('accept only the builds');
  expect((await members()).slots).toHaveLength(5);
  await change(6, 'scale', '3', '--no-apply', '--skip-pod-check', ...both());
  expect(await members()).toMatchObject({ slots: { length: 3 }, members: { length: 3 } });
  const { lines } = await kubectl.calls();
  expect(lines.filter((line) => line.startsWith('apply --filename'))).toEqual([]);
});
