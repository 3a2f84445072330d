/** `witan deploy`: all steps against real attested servers, with a kubectl of the test's own. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { COORDINATOR, Fixture } from '@witan/client/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { useClusterDesk } from '../support/cluster-desk.ts';
import type { Said } from '../support/desk.ts';
import { FakeKubectl } from '../support/fake-kubectl.ts';
import { deployment } from '../support/generate-fixture.ts';

const SHOP = new URL('../../../../deploy/examples/shop.yaml', import.meta.url).pathname;
const APPLY = 'apply --server-side --force-conflicts';
const test = useClusterDesk();
let kubectl: FakeKubectl;

beforeEach(async () => {
  const { desk, hardware, fixture } = test;
  kubectl = await FakeKubectl.install(desk.path('bin'));
  await isRunBy(fixture);
  const { hostData: _hostData, ...workload } = hardware.referenceValues(COORDINATOR) as {
    readonly hostData: string;
  };
  await desk.write('values.json', {
    coordinators: [hardware.referenceValues(COORDINATOR)],
    workload,
    coordinatorEndpoints: ['witan.default.svc:7070'],
    simulated: { secretName: 'witan-simulated-tee', runtimeClassName: 'kata-simulated' },
  });
  await desk.write('witan-simulated-tee.json', { data: { 'root.pem': btoa('root') } });
  const digest = `sha256:${'12'.repeat(32)}`;
  const image = { name: 'localhost/witan/simulated-initializer', digest };
  await desk.write('images.json', { images: { 'simulated-initializer': image } });
});

/** The pods of the Coordinators are those of this cluster. */
async function isRunBy(
  { replicas }: Fixture,
  more?: Parameters<FakeKubectl['has']>[2],
): Promise<void> {
  const ports = replicas.map(({ address }, index) => [
    `witan-${index}`,
    Number(address.split(':').at(-1)),
  ]);
  await kubectl.has(Object.fromEntries(ports) as Readonly<Record<string, number>>, '', more);
}

interface Manifest {
  readonly owners: readonly { readonly name: string }[];
  readonly workloads: Readonly<Record<string, { readonly referenceValues: readonly unknown[] }>>;
}

async function active(): Promise<Manifest> {
  return JSON.parse(await test.desk.read('out', 'manifest-in-force.json')) as Manifest;
}

async function counted(): Promise<{ readonly owners: readonly string[]; storefront?: number }> {
  const { owners, workloads } = await active();
  const storefront = workloads['storefront']?.referenceValues.length ?? 0;
  return { owners: owners.map(({ name }) => name), storefront };
}

function deploy(...more: readonly string[]): Promise<Said> {
  const { desk } = test;
  const values = ['--reference-values', desk.path('values.json')];
  const shop = more.includes('-f') ? [] : ['-f', SHOP];
  const argv = ['deploy', ...shop, '--out', desk.path('out'), ...values, ...more];
  const env = { ...kubectl.env, WITAN_IMAGES: desk.path('images.json') };
  return desk.witan(argv, undefined, env);
}

describe('deploy', () => {
  it('ends with a verified deployment, and can be repeated', { timeout: 120_000 }, async () => {
    const said = await deploy('--verbose');
    expect(said.stderr).not.toContain('witan:');
    expect(said.code).toBe(0);
    const steps = said.stderr.split('\n').filter((line) => /^(?:\$ |Generation )/.test(line));
    expect(steps.map((line) => line.split(' --')[0])).toEqual([
      // The namespace, then the dry runs of the objects and of their pods.
      '$ kubectl apply',
      '$ kubectl apply',
      '$ kubectl create',
      'Generation 1 is active.',
      '$ kubectl apply',
    ]);
    expect(said.stdout).toMatch(/^Checks$[^]*^Verified/m);
    // The oldest kubelet has native sidecars.
    expect(await test.desk.read('out/made/shop.yaml')).toContain('restartPolicy: Always');
    const key = test.desk.path('out/keys/owner.key.pem');
    expect((await stat(key)).mode & 0o777).toBe(0o600);
    expect(said.stdout).toContain(`Keep ${key}`);
    expect(said.stderr).toMatch(/^Recovery share of owner: .*owner\.share\.jwe$/m);

    // kubectl refuses objects of another namespace than one that it is given.
    const { lines } = await kubectl.calls();
    const applied = lines.findLast((line) => line.startsWith('apply'));
    expect(applied).toBe(`${APPLY} --filename ${test.desk.path('out/made/shop.yaml')}`);

    const before = await readFile(key, 'utf8');
    expect(await deploy()).toMatchObject({ code: 0 });
    expect(await readFile(key, 'utf8')).toBe(before);
    expect(test.fixture.cluster.manifests).toHaveLength(1);
  });

  it('reports no success while the previous guest image is accepted', async () => {
    const { desk } = test;
    const argv = ['--application', 'shop', '--json'];
    expect(await deploy(...argv)).toMatchObject({ code: 0 });
    const values = JSON.parse(await desk.read('values.json')) as { readonly workload: object };
    const workload = { ...values.workload, measurement: ['ab'.repeat(48)] };
    await desk.write('values.json', { ...values, workload });

    const waiting = await deploy(...argv);
    const error = { code: 'CLI_PREVIOUS_VALUES_ACCEPTED' };
    expect([waiting.code, JSON.parse(waiting.stdout)]).toMatchObject([6, { ok: false, error }]);
    const done = await deploy(...argv, '--upgrade-done');
    // Generation 3 has made the revision current, with both guest images.
    expect([done.code, JSON.parse(done.stdout)]).toMatchObject([0, { generation: 4, oldPods: [] }]);
    expect(await counted()).toMatchObject({ storefront: 1 });
  }, 180_000);

  it('builds on what other owners changed, and forgets old pods when told', async () => {
    const { desk } = test;
    const shop = await readFile(SHOP, 'utf8');
    const file = await desk.write('shop.yaml', shop);
    expect(await deploy('-f', file)).toMatchObject({ code: 0 });
    await desk.witan(['owner', 'create', '--name', 'bob', '--out', desk.directory]);
    const bob = { name: 'bob', publicKey: await desk.read('bob.pub.pem'), roles: ['update'] };
    const { owners, ...rest } = await active();
    const changed = await desk.write('changed.json', { ...rest, owners: [...owners, bob] });
    const key = ['--owner-key', desk.path('out/keys/owner.key.pem')];
    const set = await desk.witan(['set', '--manifest', changed, ...key, ...test.endpoints()]);
    expect(set).toMatchObject({ code: 0 });
    const keyText = bob.publicKey.split('\n').slice(1, -2).join('\n');
    expect(set.stderr).toContain(`${JSON.stringify(keyText.slice(-12)).slice(1, -1)}"`);

    await desk.write('shop.yaml', shop.replace('args: [', 'args: [--new, '));
    const said = await deploy('-f', file);
    expect(said).toMatchObject({ code: 0 });
    const output = said.stderr + said.stdout;
    expect(output.trimEnd().split('\n').length, output).toBeLessThanOrEqual(30);
    // Signers see the changes before the manifest is active, and so before anything is applied.
    const [before] = /^[^]*?\nGeneration \d+ is active/.exec(said.stderr) ?? [''];
    const kept =
      'former reference values still count, until --upgrade-done: workload storefront (1)';
    expect(before).toContain(kept);
    expect(before).toMatch(
      /added workloads\.storefront\.referenceValues.*"hostData":"[0-9a-f]{12}…/,
    );
    expect(await counted()).toEqual({ owners: ['owner', 'bob'], storefront: 2 });
    expect(await deploy('-f', file, '--upgrade-done')).toMatchObject({ code: 0 });
    expect(await counted()).toEqual({ owners: ['owner', 'bob'], storefront: 1 });
  }, 120_000);

  it('retires the old pods of an application, and keeps another application', async () => {
    const shop = await readFile(SHOP, 'utf8');
    const deployAs = async (name: string, text: string): Promise<void> => {
      const file = await test.desk.write(`${name}.yaml`, text);
      const { code, stderr } = await deploy('-f', file, '--application', name);
      expect(code, stderr).toBe(0);
      expect(stderr).not.toContain('--upgrade-done');
    };
    await deployAs('shop', shop);
    await deployAs('blog', deployment('blog'));
    await deployAs('shop', shop.replace('args: [', 'args: [--new, '));
    const versions = test.fixture.cluster.manifests.map(({ workloads }) =>
      ['storefront', 'blog'].map((name) => workloads.get(name)?.referenceValues.length).join(),
    );
    expect(versions).toEqual(['1,', '1,1', '2,1', '1,1']);
  }, 120_000);

  it('takes every option of generate', async () => {
    const optionsOf = async (command: string): Promise<readonly string[]> =>
      (await test.desk.witan([command, '--help-all'])).stdout.match(
        /(?<=^ {2}(-\w, )?)--[\w-]+/gm,
      ) ?? [];
    const onlyForFiles = ['--check', '--manifest-dir'];
    const wanted = (await optionsOf('generate')).filter((one) => !onlyForFiles.includes(one));
    expect(wanted).toEqual(expect.arrayContaining(['--no-policy', '--strict', '--file']));
    expect(await optionsOf('deploy')).toEqual(expect.arrayContaining([...wanted]));
  });

  it('passes options on to generate, and takes further owners', async () => {
    const { desk } = test;
    await desk.witan(['owner', 'create', '--name', 'bob', '--out', desk.directory]);
    const bob = ['--owner', desk.path('bob.pub.pem'), '--owner-key', desk.path('bob.key.pem')];
    const more = ['--threshold', '2', '--no-policy', '--config-dir', desk.path('elsewhere')];
    const said = await deploy('--owner', 'alice', ...bob, ...more);
    expect(said).toMatchObject({ code: 0 });
    expect(await desk.read('out/made/initdata/storefront.toml')).not.toContain('agent_policy');
    expect(await active()).toMatchObject({
      owners: [{ name: 'alice' }, { name: 'bob' }],
      updateThreshold: 2,
    });
    expect(await readdir(desk.path('elsewhere'))).not.toEqual([]);
  }, 120_000);

  it('takes the namespace and the Kubernetes version from --config', async () => {
    const config = await test.desk.write('witan.json', {
      options: { namespace: 'team', kubernetes: '1.28' },
    });
    const { code, stderr } = await deploy('--dry-run', '--verbose', '--config', config);
    expect(code, stderr).toBe(0);
    expect(stderr).toContain('--namespace team');
  });

  it('writes and applies nothing in a dry run', async () => {
    const said = await deploy('--dry-run', '--verbose', '--json');
    expect(JSON.parse(said.stdout)).toMatchObject({
      kind: 'Deploy',
      ok: true,
      dryRun: true,
      serverChecked: false,
    });
    await expect(stat(test.desk.path('out'))).rejects.toMatchObject({ code: 'ENOENT' });
    expect(said.stderr).toContain('Namespace shop does not exist yet');
    expect(said.stderr).not.toMatch(/^\$ kubectl (?!.*--dry-run=server)/m);
    await isRunBy(test.fixture, { refuses: { 'apply .*--dry-run': 'The Service "a" is invalid' } });
    expect((await deploy('--dry-run')).stderr).toContain('CLI_DEPLOYMENT_REJECTED');
    expect(test.fixture.cluster.manifests).toHaveLength(0);
  });

  it('goes to a cluster that was founded since only when told', async () => {
    expect(await deploy()).toMatchObject({ code: 0 });
    const next = new Fixture(test.hardware);
    try {
      for (const _replica of test.fixture.replicas) await next.start();
      await isRunBy(next);
      const refused = await deploy();
      expect(refused.code).not.toBe(0);
      expect(refused.stderr).toContain('--cluster new');
      expect(await deploy('--cluster', 'new')).toMatchObject({ code: 0 });
      expect(next.cluster.manifests).toHaveLength(1);
      expect(await test.desk.read('out/keys/owner.key.pem')).toContain(next.cluster.clusterId);
      // A machine with a copy of the directory does not go back to the replaced cluster (I12).
      await isRunBy(test.fixture);
      const elsewhere = await deploy('--config-dir', test.desk.path('other'));
      expect(elsewhere.stderr).toContain('CLIENT_OTHER_CLUSTER');
    } finally {
      await next.close();
    }
  }, 120_000);

  it('reports the cause if the Coordinators never become ready', async () => {
    const metadata = { name: 'witan', namespace: 'default' };
    const live = [{ kind: 'StatefulSet', metadata, spec: { replicas: 3 } }];
    await kubectl.has({ 'witan-0': 0 }, '', { live });
    const said = await deploy('--timeout', '1');
    expect(said.code).toBe(1);
    expect(said.stderr).toContain('StatefulSet default/witan (0 of 3 pods are updated)');
    expect(said.stderr).toMatch(/witan: CLIENT_UNREACHABLE.*pod is not running/);
  });

  it('reports every object that Kubernetes rejects, before the manifest changes', async () => {
    const invalid = `The Job "once" is invalid: ${'x'.repeat(5_000)}: field is immutable`;
    const patch = 'error when applying patch:\n{"data":{"password":"c2VjcmV0"}}\nto:';
    const podSecurity = 'pods "orders-dry-run" is forbidden: violates PodSecurity "restricted"';
    const quota = 'pods "receipts-dry-run" is forbidden: exceeded quota';
    const refuses = {
      'apply .*--dry-run': `${invalid}\n${patch}\nThe Service "orders" is invalid`,
      'create --dry-run': `${podSecurity}\n${quota}`,
    };
    await isRunBy(test.fixture, { refuses });
    const said = await deploy();
    expect(said.code).toBe(1);
    expect(said.stderr).toMatch(
      /immutable\nThe Service.*\n.*PodSecurity.*\n.*CLI_DEPLOYMENT_REJECTED/,
    );
    expect(said.stderr).not.toContain('c2VjcmV0');
    expect(test.fixture.cluster.manifests).toHaveLength(0);
  });

  it('shows the event that explains a stuck pod, even an ordinary one', async () => {
    const owner = { kind: 'ReplicaSet', name: 'catalogue-5d8f' };
    const event = (name: string, message: string): object => ({
      kind: 'Event',
      metadata: { namespace: 'shop' },
      involvedObject: { kind: 'ReplicaSet', name },
      reason: 'FailedCreate',
      message,
    });
    const metadata = { name: 'catalogue', namespace: 'shop' };
    const live = [
      { kind: 'Deployment', metadata, spec: { replicas: 1 } },
      event(owner.name, 'exceeded quota'),
      event('catalogue-next-77aa', 'unrelated'),
    ];
    await isRunBy(test.fixture, { live });
    const said = await deploy('--timeout', '3');
    expect(said.code).toBe(1);
    expect(said.stderr).toContain('witan: CLI_STEP_FAILED');
    expect(said.stderr).toContain('found=ReplicaSet catalogue-5d8f: FailedCreate: exceeded quota');
    expect(said.stdout + said.stderr).not.toMatch(/Verified|unrelated/);
  }, 60_000);

  it('ends at a step that fails, with its exit code, and applies nothing (I16)', async () => {
    const said = await deploy('--verbose', '--timeout', '1', '--endpoint', '127.0.0.1:1');
    expect(said.code).toBe(1);
    expect(said.stderr).toContain('witan: CLIENT_UNREACHABLE');
    expect(said.stderr).toContain('CLI_STEP_FAILED');
    expect(said.stderr).toContain('command=witan set');
    expect(said.stderr).not.toContain(`$ kubectl ${APPLY} --filename /`);
  });
});
