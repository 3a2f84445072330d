/**
 * `witan deploy`, `helm` and `upgrade` keep what `witan install` was told about Azure and CRI-O.
 * The Coordinators have the installed initdata and a simulated vTPM; the API server has no nodes.
 */
import { readFileSync } from 'node:fs';
import { gunzipSync, gzipSync } from 'node:zlib';
import { freePorts } from '@witan/devcluster';
import { rulesOf } from '@witan/kubernetes';
import { INITDATA_ANNOTATION, readInitdata } from '@witan/manifest';
import { simulatedAzureValues } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, assert, beforeAll, describe, expect, it, vi } from 'vitest';
import { FakeKubectl } from '../../../packages/cli/test/support/fake-kubectl.ts';
import { isInstalled } from '../../../packages/kubernetes/test/support/api-server.ts';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { HelmReleases, IMAGE } from '../../support/helm-releases.ts';

const absent = ['kube-apiserver', 'etcd', 'kubectl', 'helm'].filter((one) => !isInstalled(one));
const needed =
  process.env['WITAN_LONG_TESTS'] === '1'
    ? skipUnless(absent.length === 0, `not installed: ${absent.join(', ')}`)
    : skipUnless(false, 'run npm run test:azure');
const COORDINATOR = `--image=registry.example.com/coordinator@sha256:${'1'.repeat(64)}`;
const JOB = `apiVersion: batch/v1
kind: CronJob
metadata: { name: report }
spec:
  schedule: '@daily'
  jobTemplate:
    spec:
      template:
        spec:
          runtimeClassName: kata-remote
          restartPolicy: Never
          containers: [{ name: app, image: "${IMAGE}" }]
`;

interface Entry {
  readonly initData: string;
  readonly pcrs: Readonly<Record<string, readonly string[]>>;
}

describe('an installation on Azure with CRI-O', { ...needed, timeout: 400_000 }, () => {
  const test = useDeployment({ slotCount: 1 });
  const guests = new Map<number, string>();
  let host: HelmReleases;
  let kubectl: FakeKubectl;
  let addresses: readonly string[];
  let image: Entry;
  const read = (name: string): unknown => JSON.parse(readFileSync(host.path(name), 'utf8'));
  const newest = (): Entry => (read('values.json') as { coordinators: [Entry] }).coordinators[0];
  const values = (): string => `--reference-values=${host.path('values.json')}`;
  const workloadOptions = (): string[] =>
    host.imageOptions().filter((one) => one !== '--no-policy');

  async function witan(code: number, argv: readonly string[], env = {}): Promise<string> {
    const key = `--owner-key=${test.current.ownerKeyFile}`;
    const said = await host.witan([...argv, values(), key], env);
    expect(said.code, said.stderr).toBe(code);
    return said.stderr + said.stdout;
  }

  /** Starts or replaces each replica with the newest initdata, as Kubernetes would. */
  async function roll(): Promise<void> {
    const { cluster } = test.current;
    const { initData } = newest();
    const initdata = readFileSync(host.path(`coordinator-initdata/${initData}`));
    const peers = addresses.map((address, at) => `witan-${at}=${address}`).join();
    for (const [at, listen] of [...addresses.entries()].toReversed()) {
      const old = guests.get(at);
      if (old) await cluster.tee.signal(old, 'SIGTERM').then(() => cluster.tee.wait(old));
      const [data, log] = [host.path(`${initData}-${at}`), host.write(`${initData}-${at}.log`, '')];
      const launch = { slot: `witan-${at}`, listen, peers, data, log, initdata };
      const { guestId } = await cluster.launchReplica({ ...launch, hardware: { tee: 'az-snp' } });
      guests.set(at, guestId);
      const serves = (): boolean => readFileSync(log, 'utf8').includes('"phase":"serving"');
      if (old) await vi.waitUntil(serves, { timeout: 120_000, interval: 200 });
    }
    const annotations = { [INITDATA_ANNOTATION]: gzipSync(initdata).toString('base64') };
    const owner = { kind: 'StatefulSet', name: 'witan' };
    const pods = addresses.map((_, at) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: {
        name: `witan-${at}`,
        namespace: 'default',
        annotations,
        ownerReferences: [owner],
      },
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    }));
    const statefulSet = {
      apiVersion: 'apps/v1',
      kind: owner.kind,
      metadata: { name: owner.name, namespace: 'default' },
      spec: { replicas: 3, template: { metadata: { annotations } } },
      status: { updatedReplicas: 3, readyReplicas: 3 },
    };
    await kubectl.has({}, '', { live: [statefulSet, ...pods] });
  }

  function expectPeerPodOfCriO(name: string): void {
    const text = host.kubectl(`get cronjob/${name} -o=jsonpath={.spec.jobTemplate}`);
    expect(text).toContain('"runtimeClassName":"kata-remote"');
    const initdata = gunzipSync(Buffer.from(/H4sI[\w+/=]+/.exec(text)?.[0] ?? '', 'base64'));
    const { pod } = rulesOf(readInitdata(initdata).get('policy.rego') ?? '');
    expect(pod).toMatchObject({ peerPod: true, containerRuntime: 'cri-o' });
  }

  beforeAll(async () => {
    addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    host = new HelmReleases(() => ({ ...test.current, cluster: { endpoints: addresses } }));
    await host.start();
    // With a file of reference values, witan helm writes into the working directory.
    process.chdir(host.server.directory);
    host.kubectl('create serviceaccount default');
    const runtimeClass = { apiVersion: 'node.k8s.io/v1', kind: 'RuntimeClass', handler: 'kata' };
    host.kubectl('create -f -', { ...runtimeClass, metadata: { name: 'kata-remote' } });
    kubectl = await FakeKubectl.install(host.path('bin'));
    const { coordinators } = JSON.parse(
      readFileSync(test.current.cluster.layout.referenceValues, 'utf8'),
    ) as { coordinators: [object] };
    image = simulatedAzureValues(coordinators[0]) as unknown as Entry;
    const { stdout, stderr } = await runWitan(
      'install',
      '--tee=az-snp',
      `--azure-values=${host.write('azure.json', [image])}`,
      '--hardened-image',
      '--container-runtime=cri-o',
      `--owner=${test.current.ownerKeyFile.replace('.key.', '.pub.')}`,
      COORDINATOR,
      values(),
    );
    assert(stdout !== '', stderr);
    host.kubectl(`apply --dry-run=server --filename=${host.write('witan.yaml', stdout)}`);
    await roll();
  }, 240_000);
  afterAll(async () => {
    process.chdir(import.meta.dirname);
    await host.server.stop();
  });

  it('deploys files as peer pods', async () => {
    const files = [`--file=${host.write('job.yaml', JOB)}`, `--out=${host.path('out')}`];
    const owner = `--owner=${test.current.ownerKeyFile.replace('.key.', '.pub.')}`;
    const argv = ['deploy', '--application=reports', owner, ...files, ...workloadOptions()];
    expect(await witan(0, argv)).toMatch(/^Verified/m);
    expectPeerPodOfCriO('report');
  });

  it('upgrades to another pod VM image without losing the quorum (I14)', async () => {
    const pcrs = { ...image.pcrs, 4: ['ab'.repeat(32), ...(image.pcrs['4'] ?? [])] };
    const next = [`--azure-values=${host.write('next.json', [{ ...image, pcrs }])}`];
    const upgrade = ['upgrade', `--out=${host.path('work')}`, `--initdata=${host.path('out')}`];
    const change = [...upgrade, ...next, '--hardened-image', COORDINATOR, '--no-apply'];
    await witan(6, change, kubectl.env);
    const yaml = readFileSync(host.path('work/coordinators.yaml'), 'utf8');
    expect(yaml).toMatch(new RegExp(`"initData":"${newest().initData}".*kind: CronJob`, 's'));
    await roll();
    expect(await witan(0, upgrade, kubectl.env)).toMatch(/^Verified/m);
    expect(read('work/manifest.json')).toMatchObject({ coordinators: [{ pcrs }] });
    expect(read('values.json')).toMatchObject({
      installation: { containerRuntime: 'cri-o' },
      peerPods: { values: [{ pcrs }] },
    });
  });

  it('installs a chart as peer pods', async () => {
    const argv = ['helm', 'install', 'shop', host.path('chart'), ...workloadOptions()];
    expect(await witan(0, argv)).toMatch(/^Verified/m);
    expectPeerPodOfCriO('shop');
  });
});
