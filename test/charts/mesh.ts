/** The charts run in the mesh with held Secrets, before and after their rules are tightened. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { Kubernetes, Owner } from '@witan/suite';
import { DIST } from '../kata/registry.ts';
import { step } from '../kata/rig.ts';
import { eventually } from './application.ts';
import { addVolumes, IN_GUEST, Release, type Site } from './release.ts';

/** Running Coordinators, and how their pods are confined. */
export interface Installation {
  readonly owner: Owner;
  /** Whether `witan install --apply` has stored the cluster and the owner's key in a context. */
  readonly hasContext: boolean;
  /** The paths that the scan leaves out. */
  readonly inGuest: readonly RegExp[];
}

type Witan = (...args: readonly string[]) => Promise<string>;

const NAMESPACE = 'charts';
/** No check calls the client's own Service from inside. */
const UNUSED = 'http://shop-client:8080/UNSET';

/** Runs `witan`, and keeps its output in witan.log. */
function commandLine({ owner, hasContext }: Installation): Witan {
  return async (...args) => {
    const key = args[0] === 'calls' ? [`--owner-key=${owner.keyFile}`] : [];
    const access = hasContext ? [] : [`--endpoint=${owner.endpoint}`, ...key];
    const { code, stdout, stderr } = await owner.tryWitan([...args, ...access]);
    appendFileSync(owner.path('witan.log'), `$ witan ${args.join(' ')}\n${stderr}${stdout}\n`);
    assert.equal(code, 0, `witan ${args.slice(0, 2).join(' ')}: ${stderr.slice(-2_000)}`);
    return stdout;
  };
}

/** The only settings: traffic from outside the mesh, and to the Kubernetes API. No calls. */
function configurationOf({ applications }: Site): string {
  const exceptions = [...applications.values()].flatMap((one) =>
    Object.entries(one.exceptions ?? {}),
  );
  const client = ['shop-client', { 'witan.dev/ingress': '8080/open' }] as const;
  const workloads = [client, ...exceptions].map(([name, annotations]) => {
    return { match: { name }, annotations };
  });
  return JSON.stringify({ workloads });
}

/** The UIDs of the pods of StatefulSets, which have nothing to change in an upgrade. */
async function membersIn(cluster: Kubernetes): Promise<readonly string[]> {
  const pods = await cluster.pods('statefulset.kubernetes.io/pod-name');
  return pods.map(({ metadata }) => `${metadata.name} ${metadata.uid}`);
}

async function tighten(witan: Witan, release: Release): Promise<void> {
  const { client, cluster } = await release.shop();
  const before = await membersIn(cluster);
  await witan('calls', 'tighten', '--application=shop');
  const { mesh } = JSON.parse(await witan('manifest')) as {
    readonly mesh: { readonly workloads: Record<string, { readonly applicationCalls?: string }> };
  };
  const rules = Object.values(mesh.workloads).map(({ applicationCalls }) => applicationCalls);
  assert.deepEqual([...new Set(rules)], ['listed']);
  await eventually(() => assert.rejects(client.json(UNUSED)));
  await eventually(async () => {
    const { denied } = JSON.parse(await witan('calls', 'list', '--json')) as {
      readonly denied: readonly { readonly target: string }[];
    };
    assert.ok(
      denied.some(({ target }) => target.startsWith('shop-client')),
      'the denial is listed',
    );
  });
  assert.deepEqual(await membersIn(cluster), before);
}

/** Installs the charts with `witan helm`, and checks them. */
export async function runInMesh(site: Site, installation: Installation): Promise<void> {
  const witan = commandLine(installation);
  const cluster = new Kubernetes(NAMESPACE);
  const release = new Release(site, cluster);
  const config = installation.owner.write('witan.json', configurationOf(site));
  const install = ['helm', ...(await release.prepare()), `--config=${config}`];
  const test = (): Promise<unknown> =>
    step("the charts' own tests passed", () =>
      witan('helm', 'test', 'shop', `--namespace=${NAMESPACE}`, '--timeout=10m'),
    );
  await step('installed the charts with witan helm', async () => {
    assert.match(await witan(...install, '--mesh', '--hold-secrets'), /Verified/);
  });
  await release.check();
  await test();
  await step('an upgrade restarted no StatefulSet', async () => {
    const before = await membersIn(cluster);
    assert.match(await witan(...install), /Verified/);
    assert.deepEqual(await membersIn(cluster), before);
  });
  await step('tightened the rules; another call was denied and reported', () =>
    tighten(witan, release),
  );
  await release.check();
  await test();
  await step('opened the rules again, and the denied call succeeded', async () => {
    const { client } = await release.shop();
    await witan('calls', 'open', '--application=shop');
    await eventually(() => client.json(UNUSED));
  });
  await step(`the scan found none of ${release.secrets.size} secrets`, () => {
    assert.deepEqual(release.scan(installation.inGuest), []);
    return Promise.resolve();
  });
}

/** The same under runc, with one simulated Coordinator. */
export async function runSimulated(site: Site): Promise<void> {
  const owner = new Owner(new Kubernetes('witan'), `${site.directory}/owner`, DIST);
  const installation = { owner, hasContext: true, inGuest: IN_GUEST };
  await addVolumes(site, 1);
  const install = ['install', '--simulated', '--apply', '--replicas=1', '--namespace=witan'];
  await step('started a Coordinator', () => commandLine(installation)(...install));
  await runInMesh(site, installation);
}
