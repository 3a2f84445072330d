/**
 * Real Coordinators and initializers, with a host that runs genuine clusters of its own (I12). All
 * clusters here have one replica, the same build and, unless a test says so, the same initdata.
 */
import { createHash } from 'node:crypto';
import { cp, mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { EXAMPLE, freePorts, runInitializer } from '@witan/devcluster';
import type { ProgramSpec } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { hasCommit, releasedCoordinator, releasedProgram } from '../../support/release.ts';

const RELEASE = '347d056';
const WAIT = { timeout: 60_000, interval: 100 };
const test = useDeployment({ slotCount: 1 });
const hasRelease = await hasCommit(RELEASE);

type Document = Readonly<Record<string, unknown>> & { readonly coordinators: readonly object[] };

const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
const key = (name: string, half: 'key' | 'pub'): string =>
  path('deployment', 'owner', `${name}.${half}.pem`);
const read = async (file: string): Promise<Document> =>
  JSON.parse(await readFile(file, 'utf8')) as Document;

async function must(...argv: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runWitan(...argv);
  expect(code, stderr).toBe(0);
  return stdout;
}

beforeAll(async () => {
  for (const name of ['bob', 'mallory']) {
    await must('owner', 'create', '--name', name, '--out', path('deployment', 'owner'));
  }
});

/** Starts a Coordinator on the data directory `name`. */
async function launch(name: string, initdata?: string, program?: ProgramSpec) {
  const { cluster } = test.current;
  const endpoint = `127.0.0.1:${String((await freePorts(1))[0])}`;
  const file = path(`${name}-${endpoint}.log`);
  const { guestId } = await cluster.launchReplica({
    program,
    initdata: initdata === undefined ? undefined : Buffer.from(initdata),
    chip: `chip-${name}`,
    log: file,
    slot: 'witan-0',
    listen: endpoint,
    peers: `witan-0=${endpoint}`,
    data: path(name),
  });
  const log = (): Promise<string> => readFile(file, 'utf8').catch(() => '');
  await vi.waitUntil(async () => (await log()).includes('listening'), WAIT);
  const kill = async (): Promise<void> => {
    await cluster.tee.signal(guestId, 'SIGKILL');
    await cluster.tee.wait(guestId);
  };
  const options = ['--endpoint', endpoint, '--config-dir', path(`${name}-config`)];
  return { endpoint, options, guestId, log, kill };
}

/** A manifest with other owners, each of whom may update alone. No initdata is beside it. */
async function withOwners(file: string, ...names: readonly string[]): Promise<string> {
  const owners = names.map(async (name) => ({
    name,
    publicKey: await readFile(key(name, 'pub'), 'utf8'),
    roles: ['update', 'recovery'],
  }));
  const copy = path(`${names.join('-')}.json`);
  await writeFile(
    copy,
    JSON.stringify({ ...(await read(file)), owners: await Promise.all(owners) }),
  );
  return copy;
}

function set(manifest: string, signer: string, options: readonly string[]) {
  return runWitan('set', '--manifest', manifest, '--owner-key', key(signer, 'key'), ...options);
}

async function mustSet(...change: Parameters<typeof set>): Promise<void> {
  const { code, stderr } = await set(...change);
  expect(code, stderr).toBe(0);
}

/** @returns the manifest */
async function generate(out: string, values: string, ...more: readonly string[]): Promise<string> {
  const where = ['--out', path(out), '--config-dir', path('config')];
  await must('generate', '-f', EXAMPLE, '--reference-values', values, ...where, ...more);
  return path(out, 'manifest.json');
}

/** Runs the initializer of the pod `name`, as generated into the directory `made`. */
async function start(name: string, made: string, endpoint?: string, program?: ProgramSpec) {
  const { cluster } = test.current;
  const { exit, log } = await runInitializer(cluster, {
    name,
    initdata: await test.current.initdata('orders', path(made)),
    endpoints: endpoint === undefined ? cluster.endpoints : [endpoint],
    output: path('pods', name),
    args: ['--once'],
    ...(program && { program }),
  });
  return { code: exit.exitCode, log, files: await readdir(path('pods', name)) };
}

const STARTED = { log: expect.stringContaining('written to') as unknown, code: 0 };
const refused = (code: string) => ({ code: 3, log: expect.stringContaining(code) as unknown });

/** Reference values with one other kind of Coordinator. @returns their file */
async function valuesWith(name: string, change: object): Promise<string> {
  const values = await read(test.current.cluster.layout.referenceValues);
  const coordinators = [{ ...values.coordinators[0], ...change }];
  await writeFile(path(name), JSON.stringify({ ...values, coordinators }));
  return path(name);
}

const needsHistory = skipUnless(hasRelease, 'this clone lacks the release commit');

describe('a generated pod', () => {
  it('takes nothing from a stranger’s cluster, also after a handover to its owner', async () => {
    const { manifestFile } = test.current;
    const host = await launch('stranger');
    const nothing = { ...refused('CLIENT_FIRST_OWNERS_DIFFER'), files: [] };
    await mustSet(await withOwners(manifestFile, 'mallory', 'alice'), 'mallory', host.options);
    expect(await start('listed', 'deployment', host.endpoint)).toMatchObject({
      ...refused('CLIENT_HISTORY_UNAPPROVED'),
      files: [],
    });

    await mustSet(manifestFile, 'mallory', host.options);
    // The owner's command line has not seen any cluster, and finds her very manifest in force.
    const fresh = ['--endpoint', host.endpoint, '--config-dir', path('fresh-config')];
    const said = [
      await runWitan('verify', '--manifest', manifestFile, ...fresh),
      await set(manifestFile, 'alice', fresh),
    ];
    for (const { code, stderr: log } of said) {
      expect({ code, log }).toEqual(refused('CLIENT_FIRST_OWNERS_DIFFER'));
    }
    await mustSet(await withOwners(manifestFile, 'alice', 'bob'), 'alice', fresh);
    expect(await start('handed-over', 'deployment', host.endpoint)).toMatchObject(nothing);
    await host.kill();
  });

  it('stays with the first of its owner’s two clusters, and a pin chooses one', async () => {
    const { cluster, manifestFile, options } = test.current;
    const second = await launch('second');
    await mustSet(manifestFile, 'alice', second.options);
    expect(await start('first-come', 'deployment', second.endpoint)).toMatchObject(STARTED);
    expect(await start('first-come', 'deployment')).toMatchObject(refused('CLIENT_OTHER_CLUSTER'));

    const { clusterId } = JSON.parse(await must('verify', ...options, '--json')) as Document;
    const pin = ['--keep', manifestFile, '--pin-cluster', String(clusterId)];
    await mustSet(
      await generate('pinned', cluster.layout.referenceValues, ...pin),
      'alice',
      second.options,
    );
    expect(await start('pinned', 'pinned', second.endpoint)).toMatchObject(
      refused('CLIENT_OTHER_CLUSTER'),
    );
    await second.kill();
  });

  it('outlives its owner, whose own cluster newer pods refuse', async () => {
    const { cluster, manifestFile, options } = test.current;
    const bob = ['--keep', manifestFile, '--owner', key('bob', 'pub')];
    const manifest = await generate('of-bob', cluster.layout.referenceValues, ...bob);
    await mustSet(manifest, 'alice', options);
    expect(await start('before', 'deployment')).toMatchObject(STARTED);
    expect(await start('after', 'of-bob')).toMatchObject(STARTED);

    const hers = await launch('former-owner');
    await mustSet(await withOwners(manifest, 'alice'), 'alice', hers.options);
    expect(await start('lured', 'of-bob', hers.endpoint)).toMatchObject(
      refused('CLIENT_OTHER_CLUSTER'),
    );
    await hers.kill();
  });

  it('keeps its cluster through a new seed and a full recovery, as do new pods', async () => {
    const { manifestFile } = test.current;
    const own = await launch('rotated');
    await mustSet(manifestFile, 'alice', own.options);
    expect(await start('old', 'deployment', own.endpoint)).toMatchObject(STARTED);
    const signed = ['--owner-key', key('alice', 'key'), ...own.options];
    await must('rotate', 'seed', 'prepare', ...signed);
    const activate = ['rotate', 'seed', 'activate', ...signed];
    await vi.waitUntil(async () => (await runWitan(...activate)).code === 0, WAIT);
    await must('share', 'get', '--owner', 'alice', '--out', path('shares'), ...own.options);
    await own.kill();

    const { endpoint, options, kill } = await launch('rotated');
    const share = ['--share', path('shares', 'alice.share.jwe'), '--key', key('alice', 'key')];
    await must('recover', ...share, ...options);
    expect(await start('old', 'deployment', endpoint)).toMatchObject(STARTED);
    expect(await start('new', 'deployment', endpoint)).toMatchObject(STARTED);
    await kill();
  });

  it(`starts on Coordinators of release ${RELEASE}`, needsHistory, async () => {
    const program = await releasedCoordinator(RELEASE, path('release'));
    const { tee } = test.current.cluster;
    const values = await valuesWith('release.json', { measurement: [await tee.measure(program)] });
    const manifest = await generate('for-release', values, '--owner', key('alice', 'pub'));
    const own = await launch('released', undefined, program);
    await mustSet(manifest, 'alice', own.options);
    expect(await start('on-release', 'for-release', own.endpoint)).toMatchObject(STARTED);
    await own.kill();
  });
});

describe('a generated pod, when its owners replace the Coordinator build', () => {
  const share = (): readonly string[] => [
    '--share',
    path('upgraded', 'alice.share.jwe'),
    '--key',
    key('alice', 'key'),
  ];
  let manifest = '';
  let initdata = '';
  let own: Awaited<ReturnType<typeof launch>>;

  it('starts on the new build without being generated again', async () => {
    const { cluster, manifestFile } = test.current;
    const old = await launch('upgraded');
    await mustSet(manifestFile, 'alice', old.options);
    expect(await start('running', 'deployment', old.endpoint)).toMatchObject(STARTED);
    initdata = `${await readFile(cluster.layout.initdata, 'utf8')}\n`;
    const hostData = createHash('sha256').update(initdata).digest('hex');
    const values = await valuesWith('next.json', { hostData });
    const both = await generate('both', values, '--keep', manifestFile);
    manifest = await generate('next', values, '--keep', both, '--upgrade-done');
    expect((await read(manifest))['workloads']).toEqual((await read(manifestFile))['workloads']);
    await mustSet(both, 'alice', old.options);
    await must('share', 'get', '--owner', 'alice', '--out', path('upgraded'), ...old.options);
    await old.kill();
    await cp(path('upgraded'), path('retired'), { recursive: true });

    own = await launch('upgraded', initdata);
    await must('recover', ...share(), ...own.options);
    expect(await start('running', 'deployment', own.endpoint)).toMatchObject(STARTED);
    await mustSet(manifest, 'alice', own.options);
    expect(await start('running', 'deployment', own.endpoint)).toMatchObject(STARTED);
  });

  it('refuses the retired build if it is running, or generated with --refuse-retired', async () => {
    const config = ['--config-dir', path('upgraded-config')];
    await generate('strict', path('next.json'), '--keep', manifest, '--refuse-retired', ...config);
    // The retired build's cluster lists the new pods too, so only their checkpoint can refuse it.
    const host = await launch('retired');
    const both = path('both', 'manifest.json');
    await must('recover', ...share(), '--no-floor', '--manifest', both, ...host.options);
    const { coordinators } = await read(both);
    const strict = path('strict', 'manifest.json');
    await writeFile(path('fork.json'), JSON.stringify({ ...(await read(strict)), coordinators }));
    await mustSet(path('fork.json'), 'alice', host.options);
    const unapproved = refused('CLIENT_HISTORY_UNAPPROVED');
    expect(await start('running', 'deployment', host.endpoint)).toMatchObject(unapproved);
    expect(await start('strict', 'strict', host.endpoint)).toMatchObject(unapproved);
    expect(await start('unaware', 'deployment', host.endpoint)).toMatchObject(STARTED);
    await host.kill();
    await mustSet(strict, 'alice', own.options);
    expect(await start('strict', 'strict', own.endpoint)).toMatchObject(STARTED);
  });

  it('follows a change of owners that lies before the latest 64 manifests', async () => {
    const ofBob = await withOwners(path('strict', 'manifest.json'), 'bob');
    await mustSet(ofBob, 'alice', own.options);
    const document = JSON.stringify(await read(ofBob));
    for (let count = 1; count <= 65; count += 1) {
      await writeFile(ofBob, document + ' '.repeat(count));
      await mustSet(ofBob, 'bob', own.options);
    }
    expect(await start('late', 'deployment', own.endpoint)).toMatchObject(STARTED);
    expect(await start('late-strict', 'strict', own.endpoint)).toMatchObject(STARTED);
    await own.kill();
  });
});

it(`an unbound pod of release ${RELEASE} is still served`, needsHistory, async () => {
  const { cluster } = test.current;
  const program = await releasedProgram(RELEASE, path('release-of-pods'), 'initializer');
  const values = await read(cluster.layout.referenceValues);
  const [workload] = [values['workload']].flat() as readonly object[];
  const measurement = [await cluster.tee.measure(program)];
  const file = path('released-pods.json');
  await writeFile(file, JSON.stringify({ ...values, workload: { ...workload, measurement } }));
  const manifest = await generate(
    'old-pods',
    file,
    '--owner',
    key('alice', 'pub'),
    '--any-cluster',
  );
  const own = await launch('for-old-pods');
  await mustSet(manifest, 'alice', own.options);
  expect(await start('released', 'old-pods', own.endpoint, program)).toMatchObject(STARTED);
  await own.kill();
});

describe('a Coordinator with first owners', () => {
  let initdata = '';
  let manifest = '';

  beforeAll(async () => {
    const firstOwners = { keys: [await readFile(key('alice', 'pub'), 'utf8')], threshold: 1 };
    initdata = JSON.stringify({
      ...(await read(test.current.cluster.layout.initdata)),
      firstOwners,
    });
    const hostData = createHash('sha256').update(initdata).digest('hex');
    const values = await valuesWith('owned.json', { hostData });
    manifest = await generate('owned', values, '--owner', key('alice', 'pub'));
  });

  it('refuses a stranger’s first manifest and then takes theirs', async () => {
    const own = await launch('owned-data', initdata);
    const said = await set(await withOwners(manifest, 'mallory', 'alice'), 'mallory', own.options);
    expect(said.code).not.toBe(0);
    expect(said.stderr).toContain('FIRST_OWNERS_DIFFER');
    const dry = [...own.options, '--dry-run'];
    const preview = await set(await withOwners(manifest, 'mallory', 'alice'), 'mallory', dry);
    expect(preview.stderr).toContain('FIRST_OWNERS_DIFFER');
    await mustSet(manifest, 'alice', dry);
    await mustSet(manifest, 'alice', own.options);
    expect(await start('of-owned', 'owned', own.endpoint)).toMatchObject(STARTED);
    // Later manifests follow the manifest in force.
    await mustSet(await withOwners(manifest, 'bob'), 'alice', own.options);
    await mustSet(await withOwners(manifest, 'bob', 'mallory'), 'bob', own.options);
    await own.kill();
  });

  it('does not open a stranger’s cluster that is recovered on it', async () => {
    const both = await read(await withOwners(manifest, 'mallory'));
    const plain = (await read(test.current.manifestFile)).coordinators;
    await mkdir(path('planted'));
    const file = path('planted', 'manifest.json');
    await writeFile(
      file,
      JSON.stringify({ ...both, coordinators: [...plain, ...both.coordinators] }),
    );
    const host = await launch('planted-data');
    await mustSet(file, 'mallory', [...host.options, '--shares', path('planted')]);
    await host.kill();

    const own = await launch('planted-data', initdata);
    const share = ['--share', path('planted', 'mallory.share.jwe'), '--key', key('mallory', 'key')];
    const said = await runWitan('recover', ...share, ...own.options, '--wait', '60');
    expect(said.code).toBe(3);
    expect(said.stderr).toContain('CLI_OTHER_FIRST_OWNERS');
    expect(await own.log()).not.toContain('"phase":"serving"');
    await own.kill();
  });
});
