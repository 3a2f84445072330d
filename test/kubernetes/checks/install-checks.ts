/** The Coordinators' objects under repeated applies, and as a chart under Helm. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { COORDINATORS, type Owner } from '@witan/suite';
import { askThroughForwarder } from './forwarder.ts';
import { inOtherNamespace, install } from '../other-namespace.ts';
import { KubernetesFixture } from '../fixture.ts';
import { scaleChart } from './upgrade.ts';
import { TALK } from '../workloads.ts';

const PLACEMENT = [
  '--toleration=example.com/tee=snp:NoSchedule',
  '--node-selector=kubernetes.io/os=linux',
  '--image-pull-secret=registry',
];

/** The generations of the objects, which increase when a spec changes. */
async function versions({ cluster }: Owner, file: string): Promise<string> {
  const columns = 'custom-columns=KIND:.kind,NAME:.metadata.name,VERSION:.metadata.generation';
  return await cluster.kubectl('get', '--filename', file, '--output', columns);
}

/** A second apply changes nothing, and server-side apply takes over without conflicts. */
export async function checkReapply(fixture: KubernetesFixture): Promise<void> {
  await inOtherNamespace(fixture, 'reapply', async (owner) => {
    const { cluster } = owner;
    const file = owner.write('witan.yaml', (await install(owner, ...PLACEMENT)).stdout);
    await cluster.kubectl('apply', '--filename', file);
    const before = await versions(owner, file);
    const lines = (await cluster.kubectl('apply', '--filename', file)).trim().split('\n');
    // kubectl resends the selector of every PodDisruptionBudget, and calls that `configured`.
    const changed = lines.filter((line) => !/ unchanged$|^poddisruptionbudget/.test(line));
    assert.deepEqual(changed, []);
    await cluster.kubectl('diff', '--filename', file);
    for (const manager of ['first', 'second']) {
      const flags = ['--server-side', `--field-manager=${manager}`];
      await cluster.kubectl('apply', ...flags, '--filename', file);
    }
    assert.equal(await versions(owner, file), before);
    await cluster.kubectl('diff', '--server-side', '--filename', file);
  });
}

async function helm(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)('helm', args)).stdout;
}

/** The chart of `helm create`, with a test hook and no runtime class, deploys as rendered. */
async function deployRenderedChart(owner: Owner): Promise<void> {
  const { namespace } = owner.cluster;
  const values = {
    image: { repository: 'localhost/witan/cli', tag: '0.5.0' },
    service: { port: 8080 },
    podSecurityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
  };
  await helm('create', owner.path('web'));
  const script = "require('http').createServer((_, response) => response.end()).listen(8080)";
  const command = `command: ${JSON.stringify(['/usr/local/bin/node', '-e', script])}`;
  const template = 'web/templates/deployment.yaml';
  owner.write(template, owner.read(template).replace(/^( +)imagePullPolicy/m, `$1${command}\n$&`));
  const valuesFile = owner.write('values.json', JSON.stringify(values));
  const rendered = await helm('template', 'web', owner.path('web'), '--values', valuesFile);
  const files = ['-f', TALK, '-f', owner.write('web.yaml', rendered), '--namespace', namespace];
  const options = ['--all', '--runtime-class', 'kata-simulated'];
  const { code, stderr } = await owner.tryWitan(['deploy', ...files, ...options]);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /Skipping Pod \S+web-test-connection.*Deployment \S+web \(ready\)/s);
}

/** Installs the chart, deploys the example, and scales the release. @returns why it is skipped */
export async function checkChart(fixture: KubernetesFixture): Promise<string | undefined> {
  if ((await helm('version').catch(() => '')) === '') return 'helm is not installed';
  await inOtherNamespace(fixture, 'chart', async (owner) => {
    const { cluster } = owner;
    const chart = owner.path('chart');
    const release = ['upgrade', '--install', 'witan', chart, '--namespace', cluster.namespace];
    await install(owner, '--helm', chart, ...PLACEMENT);
    await helm('lint', chart, '--namespace', cluster.namespace);
    await assert.rejects(helm(...release, '--set', 'replicas=1'), /replicas/);
    await assert.rejects(helm('template', chart), /generated for the namespace/);
    await helm(...release);
    await owner.witan(['deploy', '-f', TALK, '--namespace', cluster.namespace]);
    await askThroughForwarder(new KubernetesFixture(owner));
    await deployRenderedChart(owner);
    const generation = ['get', 'statefulset/witan', '--output=jsonpath={.metadata.generation}'];
    await helm(...release);
    assert.equal(await cluster.kubectl(...generation), '1');
    const hold = '--patch={"spec":{"updateStrategy":{"rollingUpdate":{"partition":3}}}}';
    await cluster.kubectl('patch', 'statefulset/witan', '--field-manager=witan', hold);
    await helm(...release, '--set', 'tolerations[0].key=other,tolerations[0].operator=Exists');
    await owner.witan(['scale', '3', '--no-apply']);
    const pod = await cluster.kubectl('get', 'pods', '--selector', COORDINATORS, '--output=yaml');
    assert.match(pod, /key: other/);
    await scaleChart(owner, chart, () => helm(...release, '--reuse-values'));
  });
  return undefined;
}
