/** `witan deploy` with rejected objects, stuck pods, Jobs and bare Pods, through a scale-down. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { COORDINATORS, until, type Owner } from '@witan/suite';
import { findShare } from './life.ts';
import { inOtherNamespace, install } from '../other-namespace.ts';
import type { KubernetesFixture } from '../fixture.ts';

const IDLE = "process.on('SIGTERM', () => process.exit()); setInterval(() => {}, 1000)";
const SHOP = new URL('../../../deploy/examples/shop.yaml', import.meta.url);
const UPGRADE = ['--upgrade-from', 'witan-reference-values.json'];

/** A confidential pod that runs a Node script, and meets the Pod Security Standard `restricted`. */
export function podSpec(script: string, more: object = {}): object {
  const container = {
    name: 'app',
    image: 'localhost/witan/cli:0.5.0',
    command: ['/usr/local/bin/node', '-e', script],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
  };
  const seccompProfile = { type: 'RuntimeDefault' };
  return {
    runtimeClassName: 'kata-qemu-snp',
    securityContext: { runAsNonRoot: true, runAsUser: 65_532, seccompProfile },
    containers: [container],
    ...more,
  };
}

function deployment(name: string, more: object): object {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: podSpec(IDLE, more) };
  const spec = { selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name }, spec };
}

function job(script: string): object {
  const spec = { backoffLimit: 0, template: { spec: podSpec(script, { restartPolicy: 'Never' }) } };
  return { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'once' }, spec };
}

const POD = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'bare' }, spec: podSpec(IDLE) };

/** Runs `witan deploy`, and checks its exit code and its output. */
async function deploy(
  owner: Owner,
  items: readonly object[],
  [exitCode, expected]: readonly [number, RegExp],
  ...more: readonly string[]
): Promise<void> {
  const file = owner.write('app.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const argv = ['deploy', '-f', file, '--namespace', owner.cluster.namespace, ...more];
  const { code, stdout, stderr } = await owner.tryWitan(argv);
  const output = stderr + stdout;
  assert.equal(code, exitCode, output);
  assert.match(output, expected);
  assert.equal(/^Verified/m.test(output), exitCode === 0, output);
  const isRefused = /CLI_(DEPLOYMENT_REJECTED|RECREATE_REQUIRED|OLD_PODS_RUNNING)/.test(output);
  assert.equal(/^Protections/m.test(stderr) && !more.includes('--dry-run'), !isRefused, output);
}

async function checkFailures(owner: Owner): Promise<void> {
  const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'portless' }, spec: {} };
  const asRoot = deployment('root', { securityContext: {} });
  const rejected = [1, /portless.* is invalid.*violates PodSecurity/s] as const;
  await deploy(owner, [service, asRoot], rejected, '--dry-run');
  await deploy(owner, [service, asRoot], rejected);
  const stuck = deployment('stuck', { nodeSelector: { 'example.com/no': 'node' } });
  await deploy(owner, [job('process.exit(3)')], [1, /container app exited with code 3/]);
  await deploy(owner, [stuck], [1, /found=Pod stuck-.*FailedScheduling/], '--timeout', '15');
  await owner.cluster.kubectl('delete', 'deployment/stuck');
}

/** The dry run can validate these objects only after the first three have been applied. */
async function checkPrerequisites(owner: Owner): Promise<void> {
  const namespace = `${owner.cluster.namespace}-new`;
  const group = `${namespace}.example.com`;
  const schema = { openAPIV3Schema: { type: 'object' } };
  const definition = {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `widgets.${group}` },
    spec: {
      group,
      scope: 'Namespaced',
      names: { kind: 'Widget', plural: 'widgets' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  };
  const metadata = { name: 'own', namespace };
  const items = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    definition,
    { apiVersion: `${group}/v1`, kind: 'Widget', metadata },
    { ...POD, metadata, spec: podSpec(IDLE, { serviceAccountName: 'own' }) },
  ];
  const file = owner.write('new.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  try {
    const { code, stderr } = await owner.tryWitan(['deploy', '-f', file, '--dry-run']);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /has not checked Widget/);
    await assert.rejects(owner.cluster.kubectl('get', `namespace/${namespace}`));
    assert.match(await owner.witan(['deploy', '-f', file]), /^Verified/m);
  } finally {
    const objects = [`namespace/${namespace}`, `crd/widgets.${group}`];
    await owner.cluster.kubectl('delete', ...objects, '--ignore-not-found', '--wait=false');
  }
}

/** The example passes Pod Security, and then waits for images that do not exist. */
async function checkExample(owner: Owner): Promise<void> {
  const { namespace } = owner.cluster;
  const text = await readFile(SHOP, 'utf8');
  // The first document is the example's own namespace.
  const shop = text
    .slice(text.indexOf('---'))
    .replaceAll('namespace: shop', `namespace: ${namespace}`)
    .replaceAll('registry.example.com', 'localhost');
  const file = owner.write('shop.yaml', shop);
  const { code, stderr } = await owner.tryWitan(['deploy', '-f', file, '--timeout', '15']);
  assert.equal(code, 1, stderr);
  assert.match(stderr, /^Pod catalogue-\S+: Failed: /m);
  assert.doesNotMatch(stderr, /PodSecurity/);
  await owner.cluster.kubectl('delete', '--filename', file, '--wait=false');
}

/** Follows the hints of `install` from 3 replicas to 1, with a completed Job and a bare Pod. */
async function checkScaleDown(owner: Owner): Promise<void> {
  const { cluster } = owner;
  const items = [job(''), POD];
  const uidOf = (object: string): Promise<string> =>
    cluster.kubectl('get', object, '--output=jsonpath={.metadata.uid}');
  await deploy(owner, items, [1, /CLI_RECREATE_REQUIRED.*Job \S+once/]);
  await deploy(owner, items, [0, /Pod \S+bare \(ready\)/], '--recreate');
  await cluster.kubectl('wait', '--for=condition=Complete', 'job/once');
  const before = { job: await uidOf('job/once'), pod: await uidOf('pod/bare') };
  const { stdout: yaml, stderr } = await install(owner, '--replicas', '1', ...UPGRADE);
  assert.match(stderr, /witan deploy .*witan cluster scale 1 .*kubectl apply .*witan recover /s);
  await deploy(owner, items, [0, /Next: witan cluster scale 1 /]);
  assert.equal(await uidOf('pod/bare'), before.pod, 'new Coordinators replace no pod');
  // This option changes the initdata of every pod.
  const refusing = '--refuse-retired';
  await deploy(owner, items, [1, /CLI_RECREATE_REQUIRED.*=Pod \S+bare\)/], refusing);
  await deploy(owner, items, [0, /Skipping Job/], refusing, '--recreate');
  assert.equal(await uidOf('job/once'), before.job);
  assert.notEqual(await uidOf('pod/bare'), before.pod);
  const values = owner.read('witan-reference-values.json');
  await owner.witan(['install', '--upgrade-done']);
  const done = ['--upgrade-done', '--recreate'];
  await deploy(owner, items, [1, /CLI_OLD_PODS_RUNNING.*witan-0/], ...done);
  owner.write('witan-reference-values.json', values);
  await owner.ask(['cluster', 'scale', '1', '--owner-key', owner.keyFile]);
  const first = await uidOf('pod/witan-0');
  await cluster.apply(yaml);
  await cluster.kubectl('wait', '--for=delete', 'pod/witan-1', 'pod/witan-2', '--timeout=120s');
  await until('the replacement of witan-0', 120_000, async () => {
    const [pod] = await cluster.pods(COORDINATORS);
    return pod?.metadata.uid !== first && pod?.status.phase === 'Running' ? true : undefined;
  });
  const share = await findShare(owner);
  await owner.ask(['recover', '--share', share, '--key', owner.keyFile, '--wait', '60']);
  await deploy(owner, items, [0, /Skipping Job/]);
}

/** @throws Error if `deploy` reports anything but the state of the cluster */
export async function checkDeploy(fixture: KubernetesFixture): Promise<void> {
  await inOtherNamespace(fixture, 'deploy', async (owner) => {
    await owner.cluster.apply((await install(owner)).stdout);
    await checkFailures(owner);
    await checkPrerequisites(owner);
    await checkExample(owner);
    await checkScaleDown(owner);
  });
}
