/** `witan doctor` explains refused and unprotected pods. */
import { expect, it } from 'vitest';
import { overviewOf } from '../../src/diagnosis/overview.ts';
import type { Finding } from '../../src/diagnosis/findings.ts';
import { originOf } from '../../src/diagnosis/origins.ts';
import { activePods, podFindings } from '../../src/diagnosis/pods.ts';
import type { KubeObject } from '../../src/kubernetes/objects.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import { accept, clusterWith, kubectlWith, version } from '../support/pod-fixture.ts';
import { parseStored } from '../../src/manifests/manifest-file.ts';

type Report = Readonly<Record<'findings', readonly Finding[]>>;

const saying = (text: string): unknown => expect.stringContaining(text);
const test = useClusterDesk();
const [one, two, three] = [1, 2, 3].map((at) => version('shop/nats', `v${at}`)) as [
  ReturnType<typeof version>,
  ReturnType<typeof version>,
  ReturnType<typeof version>,
];
const db = version('shop/db', 'v1');
const blog = version('blog/wordpress', 'v1');

async function doctor(answers: Parameters<typeof kubectlWith>[1], ...more: readonly string[]) {
  const manifest = ['--manifest', test.desk.path('manifest.json')];
  const argv = ['doctor', '--pods', ...manifest, ...test.endpoints(), ...more];
  return await test.desk.witan(argv, undefined, await kubectlWith(test, answers));
}

async function problems(answers: Parameters<typeof kubectlWith>[1]): Promise<readonly Finding[]> {
  const { findings } = JSON.parse((await doctor(answers, '--json')).stdout) as Report;
  const own = ['refused', 'unprotected', 'pending', 'admission', 'pods'];
  return findings.filter(({ check, state }) => own.includes(check) && state !== 'ok');
}

it('names the generation of a retired pod, and a pod without Witan, by application', async () => {
  for (const nats of [[one], [two, one], [three, two], [three]])
    await accept(test, ...nats, db, blog);
  const elsewhere = version('other/db', 'v1').plainPod('a');
  const finished = one.pod('z', { status: { phase: 'Succeeded' } });
  const pods = [two.pod('a'), two.pod('b'), three.pod('c'), db.plainPod('a'), blog.pod('a')];
  const { code, stdout } = await doctor(clusterWith(...pods, elsewhere, finished));
  expect(code).toBe(1);
  expect(stdout.slice(stdout.indexOf('Application')).split(/\n+ *|  +/)).toEqual([
    'Application blog: no problems',
    'Application shop',
    'failed',
    'refused',
    'pods nats-5d9c7-a, nats-5d9c7-b in shop: nats of generation 2, retired in generation 4',
    expect.stringMatching(/^Next: roll out the current version .* witan rollback shop --to 2$/),
    'failed',
    'unprotected',
    'pod db-5d9c7-a in shop: db runs without Witan, so the host can read its memory and traffic',
    expect.stringMatching(/^Next: install it again with witan helm upgrade or witan deploy/),
    '',
  ]);
});

it("lists ordinary pods in the applications' namespaces by owning kind", async () => {
  await accept(test, db);
  const pod = (namespace: string, name: string): object => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { namespace, name, ownerReferences: [{ kind: 'Cluster', name: 'pg' }] },
  });
  const cluster = clusterWith(
    db.pod('a'),
    pod('shop', 'pg-1'),
    pod('shop', 'pg-2'),
    pod('x', 'pg-3'),
  );
  const argv = [
    'verify',
    '--pods',
    '--manifest',
    test.desk.path('manifest.json'),
    ...test.endpoints(),
  ];
  const verified = await test.desk.witan(argv, undefined, await kubectlWith(test, cluster));
  for (const { stdout, stderr } of [verified, await doctor(cluster)]) {
    expect(stdout + stderr).toContain(
      'pods pg-1, pg-2 in shop, owned by kind Cluster: not confidential',
    );
    expect(stdout + stderr).not.toContain('pg-3');
  }
  expect(verified.code).toBe(0);
});

it('does not call an application healthy if it could not look at its pods', async () => {
  await accept(test, blog);
  const unchecked = 'Application blog: no problems found; not checked: pods';
  expect((await doctor({})).stdout).toContain(`${unchecked}, admission`);
  const { stdout } = await doctor({}, '--no-pods');
  expect(stdout).toMatch(/^skipped +pods +not compared/m);
  expect(stdout).toContain(unchecked);
  const { workloads } = parseStored(Buffer.from(await test.desk.read('manifest.json')));
  const json = JSON.parse((await doctor({}, '--no-pods', '--json')).stdout) as Report;
  const { counts, groups } = overviewOf({ workloads }, json.findings, []);
  expect(counts[0]).toEqual({ label: 'Pod problems', count: undefined, severity: 'skipped' });
  expect(groups.at(-1)).toMatchObject({ name: 'blog', otherwise: 'not checked: pods' });
});

it('advises the last generation of a retired pod, whose rules are the newest', async () => {
  for (const nats of [[one], [one], [two, one], [two]]) await accept(test, ...nats);
  expect(await problems(clusterWith(one.pod('a')))).toMatchObject([
    { found: saying('of generation 1, retired in generation 4'), next: saying('--to 2') },
  ]);
});

it('reports pending pods, and half an admission policy', async () => {
  await accept(test, one);
  const pending = (suffix: string, minutes: number): object => {
    const pod = one.pod(suffix, { status: { phase: 'Pending' } }) as KubeObject;
    const creationTimestamp = new Date(Date.now() - minutes * 60_000).toISOString();
    return { ...pod, metadata: { ...pod.metadata, creationTimestamp } };
  };
  const cluster = clusterWith(pending('a', 60), pending('b', 0));
  for (const half of cluster['validatingadmissionpolicies'] ?? []) {
    expect(await problems({ ...cluster, validatingadmissionpolicies: [half] })).toMatchObject([
      {
        state: 'failed',
        found: saying('nats-5d9c7-a in shop: nats: not ready for over 5 minutes'),
      },
      { state: 'warning', found: saying('nats-5d9c7-b') },
      { found: saying('no admission policy') },
    ]);
  }
});

it('explains a pod of a removed workload, an unknown one, and one of another cluster', async () => {
  const pinned = version('shop/cache', 'v1', {
    clusterId: 'c'.repeat(64),
    rootCertificatePem: 'root',
  });
  await accept(test, one, db);
  await accept(test, one, pinned);
  const found = await problems(clusterWith(db.pod('a'), two.pod('a'), pinned.pod('a')));
  expect(found.map((finding) => `${finding.application} ${finding.found}`)).toEqual([
    expect.stringMatching(/^shop .*: db of generation 1, removed in generation 2$/),
    expect.stringMatching(/^shop .*: initdata \w{12}, which no generation lists$/),
    expect.stringMatching(/^shop .*: cache accepts only cluster c{64}$/),
  ]);
});

it('explains a listed pod that its guest policy or its initializer stops', async () => {
  await accept(test, one, db);
  const message = '"CreateContainerRequest is blocked by policy: …"';
  const blocked = { name: 'app', state: { waiting: { reason: 'CreateContainerError', message } } };
  const crashing = {
    name: 'witan-initializer',
    state: { waiting: { reason: 'CrashLoopBackOff' } },
    lastState: { terminated: { exitCode: 3 } },
  };
  const pods = [
    one.pod('a', { status: { containerStatuses: [blocked] } }),
    db.pod('a', { status: { initContainerStatuses: [crashing] } }),
  ];
  expect(await problems(clusterWith(...pods))).toMatchObject([
    { found: expect.stringContaining('nats: the guest policy refuses container app') as string },
    { next: 'kubectl logs --namespace shop db-5d9c7-a --container witan-initializer' },
  ]);
  const pod = db.pod('a', { status: { initContainerStatuses: [crashing] } }) as {
    metadata: object;
  };
  const renamed = { ...pod, metadata: { ...pod.metadata, name: '--a; $(b)' } };
  expect(await problems(clusterWith(renamed))).toMatchObject([
    { next: "kubectl logs --namespace shop 'a; $(b)' --container witan-initializer" },
  ]);
});

it('warns of what it may not read, and of a workload that is exempt from the policy', async () => {
  await accept(test, one, blog);
  const annotations = { 'witan.dev/allow-unprotected': 'true' };
  const metadata = { name: 'nats', namespace: 'shop', annotations };
  const spec = { template: one.pod('a') };
  const found = await problems({
    'pods --namespace shop': [one.pod('a')],
    validatingadmissionpolicies: [],
    deployments: [{ apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec }],
  });
  expect(found.map((finding) => finding.found)).toEqual([
    expect.stringContaining('only the pods in shop were compared'),
    expect.stringContaining('no admission policy'),
    'Deployment shop/nats is exempt from the admission policy',
  ]);
  expect(await problems(clusterWith(one.pod('a'), blog.pod('a')))).toEqual([]);
});

it('explains recent refusals without Kubernetes, unless the pod is accepted by now', async () => {
  await accept(test, one);
  await accept(test, two);
  const refusal = (initdataDigest: string, more: object = {}) => ({
    role: 'workload',
    initdataDigest,
    checks: ['SNP_HOST_DATA'],
    count: 2n,
    lastMs: BigInt(Date.now()),
    ...more,
  });
  const refusedAttestations = [
    refusal(one.hostData),
    refusal(two.hostData),
    refusal(three.hostData, { lastMs: BigInt(Date.now() - 3_600_000) }),
    refusal(two.hostData, { workload: 'nats', checks: ['SNP_TCB_BELOW_MINIMUM'] }),
  ];
  const [first] = test.fixture.replicas;
  if (first) first.faults.status = (answer) => ({ ...answer, refusedAttestations });
  const found = await problems(clusterWith());
  expect(found.toSorted((a, b) => a.next.localeCompare(b.next))).toMatchObject([
    { state: 'warning', found: expect.stringContaining('retired in generation 2') as string },
    { application: 'shop', next: expect.stringContaining("update the host's firmware") as string },
  ]);
});

it('ignores the pods of another installation, and knows what the history lacks', async () => {
  await accept(test, one);
  const active = parseStored(Buffer.from(await test.desk.read('manifest.json')));
  const manifests = { generation: 70, history: [active], proposed: new Map() };
  const stateIn = (namespace: string): unknown => {
    const endpoints = [`witan-0.witan-peers.${namespace}.svc:7070`];
    const expected = { clusterId: '', endpoints, active, manifests, documents: new Map() };
    return podFindings(activePods([blog.pod('a') as KubeObject]), expected)[0]?.state;
  };
  expect([stateIn('witan'), stateIn('staging')]).toEqual(['failed', 'ok']);
  expect(originOf(manifests, blog.hostData).reason).toContain('no generation since 70 lists');
  const waiting = { ...manifests, history: [], proposed: new Map([['ab', active]]) };
  expect(originOf(waiting, one.hostData).next).toContain('witan approve --proposal ab');
});

it('names a member of a StatefulSet that was scaled beyond the manifest', async () => {
  await accept(test, db);
  const active = parseStored(Buffer.from(await test.desk.read('manifest.json')));
  const manifests = { generation: 1, history: [active], proposed: new Map() };
  const objects = [db.pod('0'), db.pod('1', { status: { phase: 'Pending' } })] as KubeObject[];
  const pods = activePods(objects).map(({ object, initdata }) => ({
    object,
    initdata: initdata && { ...initdata, settings: { ordinals: true } },
  }));
  const expected = { clusterId: '', endpoints: [], active, manifests, documents: new Map() };
  expect(podFindings(pods, expected)).toMatchObject([
    {
      state: 'failed',
      found: 'pod db-5d9c7-1 in shop: the manifest lists only the ordinals 0 to 0 of db',
    },
  ]);
});
