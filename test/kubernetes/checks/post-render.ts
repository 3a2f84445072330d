/** Installs and upgrades an unmodified chart with Helm, through `witan post-render`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { Kubernetes, run, until, type Owner } from '@witan/suite';
import { CHART, openHelm, type Helm } from '../helm.ts';
import { inOtherNamespace, install } from '../other-namespace.ts';
import type { KubernetesFixture } from '../fixture.ts';

const MANIFEST = 'witan-made/manifest.json';
const CONFIG = '--config=witan-config.yaml';
const WAIT_MS = 240_000;

async function approve(owner: Owner): Promise<void> {
  const key = ['--owner-key', 'keys/owner.key.pem', '--timeout', '120'];
  await owner.ask(['set', '--manifest', MANIFEST, ...key]);
}

/** Waits until the pod has read its certificate, its measured Secret and this greeting. */
async function expectGreeting({ cluster }: Owner, greeting: string): Promise<void> {
  const wanted = new RegExp(`^${greeting} 16 .*DNS:shop\\.${cluster.namespace}\\.svc`, 'm');
  const logsOf = (container: string): Promise<string> =>
    cluster.kubectl('logs', '--selector=app=shop', container).catch(() => '');
  try {
    await until(`the greeting ${greeting}`, WAIT_MS, async () =>
      wanted.test(await logsOf('--container=app')) ? true : undefined,
    );
  } catch (cause) {
    const events = await cluster.kubectl('events', '--types=Warning');
    const logs = [await logsOf('--container=witan-initializer'), await logsOf('--container=app')];
    throw new Error([events, ...logs].join('\n'), { cause });
  }
}

function generation({ cluster }: Owner): Promise<string> {
  return cluster.kubectl('get', 'deployment/shop', '--output=jsonpath={.metadata.generation}');
}

/** An upgrade is refused until its manifest exists, and repeating it changes nothing. */
async function checkUpgrade(owner: Owner, helm: Helm, release: readonly string[]): Promise<void> {
  owner.write('active.json', await owner.ask(['manifest']));
  const upgrade = [...release, '--set', 'greeting=welcome'];
  const options = [CONFIG, '--keep=active.json'];
  await assert.rejects(helm(upgrade, [...options, '--check']));
  assert.match(owner.read('witan-post-render.log'), /CLI_OUTPUT_OUTDATED.*settings\/greeting/);
  assert.equal(await generation(owner), '1');
  await helm([...upgrade, '--dry-run=server'], options);
  await approve(owner);
  await helm(upgrade, [...options, '--check']);
  await expectGreeting(owner, 'welcome');
  await helm(upgrade, [...options, '--check']);
  assert.equal(await generation(owner), '2');
}

/** The release's objects are `unchanged` by a second apply, and server-side by every manager. */
async function checkReapply(owner: Owner, yaml: string): Promise<void> {
  const { cluster } = owner;
  const file = ['--filename', owner.write('release.yaml', yaml)];
  const spec = ['get', 'deployment/shop', '--output=jsonpath={.spec}'];
  const before = await cluster.kubectl(...spec);
  await cluster.kubectl('apply', ...file);
  const lines = (await cluster.kubectl('apply', ...file)).trim().split('\n');
  assert.deepEqual(
    lines.map((line) => line.split(' ')[1]),
    Array(4).fill('unchanged'),
  );
  const serverSide = (manager: string): Promise<string> =>
    cluster.kubectl('apply', '--server-side', `--field-manager=${manager}`, ...file);
  // This removes kubectl's last-applied annotation, which increases a Deployment's generation.
  await serverSide('first');
  const migrated = await generation(owner);
  for (const manager of ['first', 'second']) {
    await serverSide(manager);
    await cluster.kubectl('diff', '--server-side', `--field-manager=${manager}`, ...file);
  }
  assert.equal(await generation(owner), migrated);
  assert.equal(await cluster.kubectl(...spec), before);
}

/** @returns why the step is skipped */
export async function checkPostRenderer(fixture: KubernetesFixture): Promise<string | undefined> {
  if ((await run('helm', ['version']).catch(() => '')) === '') return 'helm is not installed';
  await inOtherNamespace(fixture, 'helm', async (owner) => {
    const { cluster, directory, dist } = owner;
    const { namespace } = cluster;
    await cluster.apply((await install(owner)).stdout);
    await owner.witan(['owner', 'create', '--name', 'owner', '--out', 'keys']);
    const kubernetes = await Kubernetes.version();
    const options = { all: true, owner: 'keys/owner.pub.pem', namespace, kubernetes };
    const workloads = [{ match: { name: 'shop' }, annotations: { 'witan.dev/logs': 'app' } }];
    owner.write('witan-config.yaml', JSON.stringify({ options, workloads }));
    const helm = await openHelm(directory, join(dist, 'bin/witan.js'));
    const release = ['upgrade', '--install', 'shop', CHART, '--namespace', namespace];
    // The chart generates a password, so the manifest exists only after the installation.
    await helm(release, [CONFIG]);
    await cluster.kubectl(
      'wait',
      '--for=jsonpath={.status.phase}=Running',
      'pod/witan-2',
      '--timeout=180s',
    );
    await approve(owner);
    await expectGreeting(owner, 'hello');
    await checkUpgrade(owner, helm, release);
    assert.match(await owner.ask(['verify', '--manifest', MANIFEST]), /^Verified/m);
    await checkReapply(owner, await helm(['get', 'manifest', 'shop', '--namespace', namespace]));
  });
  return undefined;
}
