/** The charts run in the mesh with held Secrets, before and after their rules are tightened. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { Kubernetes, Owner } from '@witan/suite';
import { DIST } from '../kata/registry.ts';
import { step } from '../kata/rig.ts';
import { eventually, type Annotations } from './application.ts';
import { addVolumes, IN_GUEST, placeOf, Release, type Site } from './release.ts';

/** Running Coordinators, and how their pods are confined. */
export interface Installation {
  readonly owner: Owner;
  /** Whether `witan install --apply` has stored the cluster and the owner's key in a context. */
  readonly hasContext: boolean;
  /** Whether the pods get guest policies. */
  readonly hasPolicies: boolean;
  /** The paths that the scan leaves out. */
  readonly inGuest: readonly RegExp[];
}

type Witan = (...args: readonly string[]) => Promise<Record<'stdout' | 'stderr', string>>;

const NAMESPACE = 'charts';
/** Helm's dry run fails for an object whose definition the same release would install. */
const DRY_RUN = ['--dry-run', '--set=traefik.ingressRoute.healthcheck.enabled=false'];
const REPLACE_MS = 900_000;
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
    return { stdout, stderr };
  };
}

function exceptionsOf({ applications }: Site): readonly (readonly [string, Annotations])[] {
  return [...applications.values()].flatMap((one) => Object.entries(one.exceptions ?? {}));
}

/** A user does not have to guess an exception: without it, a warning names it and its workload. */
function assertAdvised(site: Site, warnings: string): void {
  for (const [workload, annotations] of exceptionsOf(site)) {
    const own = warnings.split('\n').filter((line) => line.includes(` ${workload}`));
    for (const [key, values] of Object.entries(annotations)) {
      for (const value of values.split(', ')) {
        assert.match(own.join('\n'), new RegExp(`"${key}: [^"]*${value}[^"]*"`));
      }
    }
  }
}

/** The only settings: traffic from outside the mesh, and to the Kubernetes API. No calls. */
function configurationOf(site: Site): string {
  const client = ['shop-client', { 'witan.dev/ingress': '8080/open' }] as const;
  const workloads = [client, ...exceptionsOf(site)].map(([name, annotations]) => {
    return { match: { name }, annotations };
  });
  return JSON.stringify({ workloads });
}

/** With simulated evidence, pods get a policy only if a file has their images' configurations. */
function policyOptions(
  { registry }: Site,
  { owner, hasPolicies }: Installation,
): readonly string[] {
  if (!hasPolicies) return [];
  const images = owner.write('images.json', JSON.stringify(registry.configurations));
  return ['--resolve-tags', `--image-configurations=${images}`];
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
  const { mesh } = JSON.parse((await witan('manifest')).stdout) as {
    readonly mesh: { readonly workloads: Record<string, { readonly applicationCalls?: string }> };
  };
  const rules = Object.values(mesh.workloads).map(({ applicationCalls }) => applicationCalls);
  assert.deepEqual([...new Set(rules)], ['listed']);
  await eventually(() => assert.rejects(client.json(UNUSED)));
  await eventually(async () => {
    const { denied } = JSON.parse((await witan('calls', 'list', '--json')).stdout) as {
      readonly denied: readonly { readonly target: string }[];
    };
    assert.ok(
      denied.some(({ target }) => target.startsWith('shop-client')),
      'the denial is listed',
    );
  });
  assert.deepEqual(await membersIn(cluster), before);
}

/** New pods have no connection from before the rules were tightened. */
async function replacePods(cluster: Kubernetes): Promise<void> {
  const running = '!batch.kubernetes.io/job-name';
  await cluster.kubectl('delete', 'pods', '--field-selector=status.phase=Succeeded');
  const names = (await cluster.pods(running)).map(({ metadata }) => metadata.name);
  await cluster.kubectl('delete', 'pods', ...names, '--wait=false', '--grace-period=15');
  await cluster.ready(running, names.length, REPLACE_MS);
}

/** The placeholders show that the scan has read the Secrets and the release in this run. */
function assertNoSecret(release: Release, inGuest: readonly RegExp[]): void {
  const findings = release.scan(inGuest, { placeholder: 'held-by-witan-' });
  assert.deepEqual(
    findings.filter(({ secret }) => secret !== 'placeholder'),
    [],
  );
  for (const place of release.secrets.size > 0 ? ['etcd plain', 'etcd gzip'] : []) {
    assert.ok(findings.map(placeOf).includes(place), `the scan finds a placeholder in: ${place}`);
  }
}

/** Installs the charts with `witan helm`, and checks them. */
export async function runInMesh(site: Site, installation: Installation): Promise<void> {
  const witan = commandLine(installation);
  const cluster = new Kubernetes(NAMESPACE);
  const release = new Release(site, cluster);
  const config = `--config=${installation.owner.write('witan.json', configurationOf(site))}`;
  const chart = ['helm', ...(await release.prepare()), ...policyOptions(site, installation)];
  const protect = ['--mesh', '--hold-secrets'];
  const install = async (...options: readonly string[]): Promise<void> =>
    assert.match((await witan(...chart, config, ...options)).stdout, /Verified/);
  const check = async (): Promise<void> => {
    await release.check();
    await step("the charts' own tests passed", () =>
      witan('helm', 'test', 'shop', `--namespace=${NAMESPACE}`, '--timeout=10m'),
    );
  };
  await step('a dry run named each exception', async () =>
    assertAdvised(site, (await witan(...chart, ...protect, ...DRY_RUN)).stderr),
  );
  await step('installed the charts with witan helm', () => install(...protect));
  await check();
  await step('an upgrade restarted no StatefulSet', async () => {
    const before = await membersIn(cluster);
    await install();
    assert.deepEqual(await membersIn(cluster), before);
  });
  await step('tightened the rules; another call was denied and reported', () =>
    tighten(witan, release),
  );
  await step('replaced all pods', () => replacePods(cluster));
  await check();
  await step('opened the rules again, and the denied call succeeded', async () => {
    const { client } = await release.shop();
    await witan('calls', 'open', '--application=shop');
    await eventually(() => client.json(UNUSED));
  });
  await step(`the scan found none of ${release.secrets.size} secrets`, () =>
    Promise.resolve(assertNoSecret(release, installation.inGuest)),
  );
}

/** The same under runc, with one simulated Coordinator. */
export async function runSimulated(site: Site): Promise<void> {
  const owner = new Owner(new Kubernetes('witan'), `${site.directory}/owner`, DIST);
  const installation = { owner, hasContext: true, hasPolicies: false, inGuest: IN_GUEST };
  await addVolumes(site, 1);
  const install = ['install', '--simulated', '--apply', '--replicas=1', '--namespace=witan'];
  await step('started a Coordinator', () => commandLine(installation)(...install));
  await runInMesh(site, installation);
}
