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
import { skipUnless } from '@witan/testkit/needs';
import { beforeAll, expect, it, vi } from 'vitest';
import { FakeKubectl } from '../../../packages/cli/test/support/fake-kubectl.ts';
import { useDeployment } from '../../support/deployment.ts';

const test = useDeployment({ slotCount: 1 });
const WAIT = { timeout: 60_000, interval: 200 };
const LONG = {
  ...skipUnless(process.env['WITAN_LONG_TESTS'] === '1', 'set WITAN_LONG_TESTS=1'),
  timeout: 400_000,
};
const IMAGE = `registry.example.com/coordinator@sha256:${'1'.repeat(64)}`;
const TCB = { bootloader: 10, tee: 0, snp: 23, microcode: 84 };
const TOLERATIONS = [{ key: 'by-hand', operator: 'Exists' }];
const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
const guests = new Map<number, string>();
/** The initdata digest of each slot's latest process. */
const builds: string[] = [];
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

const newest = async (): Promise<string> =>
  (await read('values.json')).coordinators[0]?.hostData ?? '';
const applied = async (): Promise<readonly string[]> =>
  (await kubectl.calls()).lines.filter((line) => line.startsWith('apply --filename'));
/** The partitions that were set, without dry runs. */
const partitions = async (): Promise<readonly string[]> =>
  (await kubectl.calls()).lines.flatMap((line) => /"partition":(\d)}+$/.exec(line)?.[1] ?? []);
let launches = 0;

async function stop(at: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const { tee } = test.current.cluster;
  const old = guests.get(at);
  if (old !== undefined) await tee.signal(old, signal).then(() => tee.wait(old));
  guests.delete(at);
}

/** Starts or replaces one replica. @returns a function that waits for a text in its log */
async function start(at: number, count: number, hostData: string) {
  const { tee, coordinator: program } = test.current.cluster;
  const initdata = new Uint8Array(await readFile(path('coordinator-initdata', hostData)));
  const peers = addresses.slice(0, count).map((address, slot) => `witan-${slot}=${address}`);
  await stop(at, 'SIGTERM');
  launches += 1;
  const log = path(`launch-${launches}.log`);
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
  builds[at] = hostData;
  return (text = '"phase":"serving"') =>
    vi.waitFor(async () => expect(await readFile(log, 'utf8')).toContain(text), WAIT);
}

/** Starts or replaces each replica, last slot first; by default with the newest initdata. */
async function roll(count: number, hostData?: string): Promise<void> {
  const isRunning = guests.size > 0;
  for (let at = count - 1; at >= 0; at -= 1) {
    const serves = await start(at, count, hostData ?? (await newest()));
    if (isRunning) await serves();
  }
  await showPods(count);
}

/** Makes kubectl list the replicas. The StatefulSet has the initdata of the last one. */
async function showPods(count: number): Promise<void> {
  const measured = await Promise.all(
    builds.slice(0, count).map(async (hostData) => {
      const initdata = await readFile(path('coordinator-initdata', hostData));
      return { [INITDATA_ANNOTATION]: gzipSync(initdata).toString('base64') };
    }),
  );
  const metadata = { name: 'witan', namespace: 'default' };
  const pods = measured.map((annotations, at) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      ...metadata,
      name: `witan-${at}`,
      annotations,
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
      template: { metadata: { annotations: measured.at(-1) }, spec: { tolerations: TOLERATIONS } },
      volumeClaimTemplates: [{ spec: { resources: { requests: { storage: '9Gi' } } } }],
    },
    status: { updatedReplicas: count, readyReplicas: count },
  };
  live = [statefulSet, ...pods];
  await kubectl.has({}, '', { live });
}
let live: readonly { readonly metadata: object }[] = [];

/** Writes the last upgrade's manifest with other fields for the Coordinators. */
async function manifestWith(fields: object): Promise<string> {
  const manifest = await read('work', 'manifest.json');
  const coordinators = manifest.coordinators.map((entry) => ({ ...entry, ...fields }));
  await writeFile(path('changed.json'), JSON.stringify({ ...manifest, coordinators }));
  return path('changed.json');
}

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
  for (const name of ['alice', 'bob', 'carol'])
    await witan(0, 'owner', 'create', '--name', name, '--out', path());
  await generateAndSet(
    'made',
    '--owner',
    path('alice.pub.pem'),
    '--owner',
    path('bob.pub.pem'),
    '--recovery-owner',
    path('carol.pub.pem'),
    '--recovery-threshold',
    '1',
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
  await kubectl.has({}, '', { live, refuses: { patch: 'Error: forbidden' } });
  expect(await change(1, 'scale', '5', '--no-apply', ...both())).toContain('CLI_KUBECTL_FAILED');
  expect(await partitions()).toEqual([]);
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
  const backups = { kind: 'ConfigMap', metadata: { name: 'witan-backups', namespace: 'default' } };
  await kubectl.has({}, '', { live: [...live, backups] });
  expect(await change(6, ...scale)).toContain('safe to apply');
  expect(await applied(), 'the backup job learns of them first').toEqual(['apply --filename=-']);
  expect(await partitions(), 'applying replaces no pod (I14)').toEqual(['3']);
  const yaml = await readFile(path('work', 'coordinators.yaml'), 'utf8');
  expect(yaml).not.toContain('updateStrategy');
  for (const kept of [IMAGE, 'storage: 9Gi', 'key: by-hand', 'replicas: 5', '/dev/sev-guest'])
    expect(yaml).toContain(kept);

  await roll(5);
  expect(await change(1, 'upgrade', '--forget-peers')).toContain('finish witan upgrade');
  // Either command finishes a change that the other one began.
  const finished = await change(0, 'upgrade', ...both());
  expect(finished).toMatch(/^Verified[^]*^Next: witan upgrade --forget-peers, .*rotate seed/m);
  expect(finished.match(/auto-unseal fails on \S+/g)).toEqual(['auto-unseal fails on witan-2']);
  expect(finished).toMatch(/still trusts the retired[^]*witan upgrade --forget-peers/);
  expect(finished).not.toContain('has another mount');
  const { coordinators, workloads } = await read('work', 'manifest.json');
  expect(coordinators).toEqual((await read('values.json')).coordinators);
  expect(coordinators).toHaveLength(1);
  expect(workloads).toEqual((await read('made', 'manifest.json')).workloads);
  expect(await change(0, 'scale', '5', '--json')).toContain('"steps":[]');
  const memory = ['upgrade', '--image', IMAGE, '--memory', '5Gi', '--dry-run', '--json'];
  expect(await change(0, ...memory)).toContain('"steps":["apply","rollout"]');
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
  const file = await manifestWith({ minimumTcb: { ...TCB, microcode: 1 } });
  const set = ['set', '--manifest', file, ...both(), ...endpoints()];
  for (const more of [['--dry-run'], []])
    expect(await witan(3, ...set, ...more)).toMatch(/QUORUM_WOULD_BE_LOST[^]*witan upgrade/);
});

it('applies fewer replicas only after the others have left, and after older pods', async () => {
  const before = await applied();
  const keep = ['--keep', path('work', 'manifest.json'), '--any-cluster'];
  await generateAndSet('made', ...keep);
  expect(await change(6, 'scale', '3', ...both())).toContain('accept only the builds');
  expect((await members()).slots).toHaveLength(5);
  await change(6, 'scale', '3', '--no-apply', '--skip-pod-check', ...both());
  expect(await members()).toMatchObject({ slots: { length: 3 }, members: { length: 3 } });
  expect(await applied()).toEqual(before);
});

const upgrade = (code: number, ...more: readonly string[]): Promise<string> =>
  change(code, 'upgrade', '--no-apply', '--skip-pod-check', ...both(), ...more);
const ask = (...argv: readonly string[]): Promise<string> => witan(0, ...argv, ...endpoints());

it('reports the old disks after --no-auto-unseal (I13)', LONG, async () => {
  await upgrade(6, '--no-auto-unseal');
  await roll(3);
  await upgrade(0);
  expect(await ask('verify', '--json')).toContain('"old-disks"');
});

it('forgets builds and firmware, through restarts and a power cut (I12, I14)', LONG, async () => {
  await ask('set', '--manifest', await manifestWith({ minimumCommittedTcb: TCB }), ...both());
  expect(await ask('doctor', '--no-pods')).toMatch(/joining.*retired[^]*joining.*firmware/);
  await ask('share', 'get', '--all', '--out', path());
  const old = await newest();
  await upgrade(6, '--forget-peers');
  const abandoned = await newest();
  await roll(3, old);
  await upgrade(6);
  const next = await newest();
  expect(next).not.toBe(abandoned);
  await (
    await start(2, 3, next)
  )();

  await Promise.all([0, 1, 2].map((at) => stop(at, 'SIGKILL')));
  const logs = await Promise.all([old, old, next].map((build, at) => start(at, 3, build)));
  for (const logged of logs) await logged('listening');
  await ask('recover', '--share', path('carol.share.jwe'), '--key', key('carol'));
  for (const serves of logs) await serves();
  await showPods(3);
  await stop(1, 'SIGTERM');
  await ask('cluster', 'step-down', '--if-leader', 'witan-2');
  const logged = await start(1, 3, next);
  await logged('SNP_HOST_DATA');
  const rest = async (): Promise<void> => {
    await logged();
    await (
      await start(0, 3, next)
    )();
    await showPods(3);
  };
  const [finished] = await Promise.all([upgrade(0, '--forget-peers'), rest()]);
  expect(finished).not.toContain('a restarting replica');
  expect((await read('work', 'manifest.json')).coordinators).toMatchObject([{ hostData: next }]);
  expect(await upgrade(0, '--forget-peers', '--json')).toContain('"steps":[]');
});

it('reports the old disks until a new seed is active (I13)', LONG, async () => {
  await ask('rotate', 'seed', 'prepare', ...both());
  await vi.waitUntil(async () => (await ask('rotate', 'status')).includes('Ready to act'), WAIT);
  expect(await ask('verify', '--json')).toContain('"old-disks"');
  await ask('rotate', 'seed', 'activate', ...both());
  expect(await ask('verify', '--json')).not.toContain('"old-disks"');
});
