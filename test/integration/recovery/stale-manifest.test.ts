/** Recoveries and restores by owners whose files are older than the cluster's state. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { beforeAll, expect, it } from 'vitest';
import { statusesOf, type DevCluster } from '@witan/devcluster';
import { PROGRAMS } from '@witan/tee-sim';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { recoverySteps } from '../../support/recovery.ts';

interface Manifest {
  readonly coordinators: readonly object[];
  readonly workloads: Readonly<Record<string, object>>;
}

const test = useDeployment({ recoveryOwners: { bob: 'p256' } });
const { path, key, witan, phase } = recoverySteps(test);
const LONG = { timeout: 400_000 };
const read = (file: string): Manifest => JSON.parse(readFileSync(file, 'utf8')) as Manifest;
const approving = (file: string): string[] => [
  '--manifest',
  file,
  '--owner-key',
  test.current.ownerKeyFile,
];
const shareOf = (owner: string): string[] => [
  'recover',
  '--share',
  path('shares', `${owner}.share.jwe`),
  ...key(owner),
];
const offered = (stderr: string): string => /rerun with --manifest (\S+)/.exec(stderr)?.[1] ?? '';

function write(name: string, value: object): string {
  writeFileSync(path(name), JSON.stringify(value));
  return path(name);
}

async function must(config: string, ...argv: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await witan(config, ...argv, '--timeout', '90');
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

const stopped = new Set<string>();

async function restartAll(
  isEmpty: boolean,
  change?: Parameters<DevCluster['startSlot']>[1],
): Promise<void> {
  const { cluster } = test.current;
  for (const { slot } of cluster.slots) if (!stopped.delete(slot)) await cluster.killSlot(slot);
  for (const { slot } of cluster.slots) {
    if (isEmpty) rmSync(cluster.layout.data(slot), { recursive: true });
    await cluster.startSlot(slot, change);
  }
}

let old: Manifest;
let latest: Manifest;
let offeredLatest: string;

beforeAll(async () => {
  old = read(test.current.manifestFile);
  for (const name of ['stale', 'stale-too'])
    cpSync(path('config'), path(name), { recursive: true });
  for (const owner of ['alice', 'bob'])
    await must('config', 'share', 'get', '--owner', owner, '--out', path('shares'));
  // This replica's disk keeps the old manifest.
  await test.current.cluster.killSlot('witan-0');
  stopped.add('witan-0');
  const orders = { ...old.workloads['orders'], certificateLifetimeSeconds: 3600 };
  latest = { ...old, workloads: { ...old.workloads, orders } };
  await must('config', 'set', ...approving(write('latest.json', latest)));
  await must('config', 'backup', 'save', path('latest.backup'));
}, LONG.timeout);

it('recovers with another build, and keeps what a stale file lacks (I15)', LONG, async () => {
  const { layout } = test.current.cluster;
  const program = PROGRAMS.find(({ name }) => name === 'coordinator');
  assert.ok(program !== undefined);
  const initdataFile = write('other.initdata', { ...read(layout.initdata), peers: [] });
  const hostData = createHash('sha256').update(readFileSync(initdataFile)).digest('hex');
  const coordinators = [{ ...old.coordinators[0], hostData }];
  const file = write('next.json', { ...old, coordinators });
  await restartAll(false, { version: { program, initdataFile } });
  const status = async (): Promise<number | undefined> =>
    (await witan('stale', 'recover', '--status', '--manifest', file)).stdout.match(/: sealed/g)
      ?.length;
  await expect.poll(status, { timeout: 120_000 }).toBe(3);

  const mistyped = ['--manifest', file, '--owner-key', path('missing.pem'), '--wait', '0'];
  const { stderr: refusal } = await witan('stale', ...shareOf('alice'), ...mistyped);
  expect(refusal).toContain('CLI_FILE_UNREADABLE');
  expect(refusal).not.toContain('Submitted');
  for (const more of [[], ['--previous', 'ab'.repeat(32)]]) {
    const argv = [...shareOf('alice'), ...approving(file), ...more, '--wait', '0'];
    const { code, stderr } = await witan('stale', ...argv);
    expect([code, stderr]).toEqual([6, expect.stringContaining('not approved yet')]);
  }
  const offers: string[] = [];
  for (const [config = '', ...more] of [['stale'], ['config'], ['new', '--no-floor']]) {
    const { code, stderr } = await witan(
      config,
      ...shareOf('bob'),
      ...approving(file),
      ...more,
      '--timeout',
      '90',
    );
    expect([code, stderr]).toEqual([4, expect.stringMatching(/LifetimeSeconds[^]*_STALE/)]);
    offers.push(offered(stderr));
  }
  expect(new Set(offers.map((one) => readFileSync(one, 'utf8'))).size).toBe(1);
  // The approval does not fit the older disk, so its replica still refuses this build.
  const both = [...shareOf('alice'), ...shareOf('bob').slice(1), '--accept-missing', 'witan-0'];
  await must('stale', ...both, ...approving(offers[0] ?? ''), '--wait', '90');
  expect(JSON.parse(await must('stale', 'manifest'))).toEqual({ ...latest, coordinators });
});

it('extracts the manifest of a newer backup as the latest', async () => {
  const options = ['--out', path('out'), '--config-dir', path('stale-too')];
  await runWitan('backup', 'extract', path('latest.backup'), ...options);
  expect(read(path('out', 'latest-manifest.json'))).toEqual(latest);
});

it('restores with a stale file only if --previous names the state (I15)', LONG, async () => {
  await restartAll(true);
  await phase('founded');
  const restore = [
    'backup',
    'restore',
    path('latest.backup'),
    '--accept-loss',
    ...key('alice'),
    ...key('bob'),
    ...approving(write('old.json', old)),
  ];
  const { code, stderr } = await witan('stale-too', ...restore);
  offeredLatest = offered(stderr);
  expect([code, read(offeredLatest)]).toEqual([4, latest]);
  expect((await witan('stale-too', ...restore, '--previous', 'ab'.repeat(32))).code).toBe(4);
  expect((await statusesOf(test.current.cluster)).filter((one) => one.phase !== 'founded')).toEqual(
    [],
  );
  const previous = /--previous (\w{64})/.exec(stderr)?.[1] ?? '';
  await must('stale-too', ...restore, '--previous', previous, '--wait', '90');
  expect(JSON.parse(await must('stale-too', 'manifest'))).toEqual(old);
});

it('recovers as advised if the offered file is the active manifest', LONG, async () => {
  await must('stale-too', 'set', ...approving(offeredLatest));
  await restartAll(false);
  await phase('sealed');
  const recover = [...shareOf('alice'), ...shareOf('bob').slice(1), '--no-floor', '--wait', '90'];
  const { stderr } = await witan('empty', ...recover, ...approving(path('old.json')));
  expect(readFileSync(offered(stderr))).toEqual(readFileSync(offeredLatest));
  await must('empty', ...recover, ...approving(offered(stderr)));
});
