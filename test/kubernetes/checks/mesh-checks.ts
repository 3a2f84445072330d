/**
 * Pods in the service mesh, beside two ordinary pods as a control. Every node captures its traffic
 * and searches it for the markers that the two groups send.
 */
import assert from 'node:assert/strict';
import { until, type Kubernetes, type Owner } from '@witan/suite';
import { captures, meshed, ordinary, REQUEST } from './mesh-objects.ts';
import { inOtherNamespace, install } from '../other-namespace.ts';
import type { KubernetesFixture } from '../fixture.ts';

const WAIT_MS = 120_000;
const ALL_CALLS = 'server:80, db:8080';

/** Makes HTTP requests from a pod. @returns the hostnames that answered, and error codes */
async function ask(cluster: Kubernetes, pod: string, url: string, count = 1): Promise<string[]> {
  const output = await cluster.runIn(pod, REQUEST, { args: [url, String(count)] });
  return [...new Set(output.trim().split('\n'))].toSorted();
}

async function deploy(owner: Owner, calls: string): Promise<void> {
  const list = { apiVersion: 'v1', kind: 'List', items: meshed(calls) };
  const file = owner.write('mesh.json', JSON.stringify(list));
  const argv = ['deploy', '-f', file, '--mesh', '--namespace', owner.cluster.namespace];
  const { code, stdout, stderr } = await owner.tryWitan(argv);
  assert.equal(code, 0, stderr + stdout);
}

/** Retries, because the cluster's DNS and the proxy's cache lag behind the pods. */
async function expectAnswers(what: string, answers: () => Promise<string[]>, wanted: RegExp) {
  let last = '';
  const matches = async (): Promise<true | undefined> => {
    last = (await answers()).join(' ');
    return wanted.test(last) ? true : undefined;
  };
  await until(what, WAIT_MS, matches).catch(() => assert.match(last, wanted, what));
  process.stdout.write(`  ${what}: ${last}\n`);
}

async function checkCalls(cluster: Kubernetes): Promise<void> {
  const from = (pod: string, url: string, count?: number) => () => ask(cluster, pod, url, count);
  const client = 'deployment/client';
  await expectAnswers('both replicas', from(client, 'http://server', 30), /^server\S+ server\S+$/);
  await expectAnswers('a member', from(client, 'http://db-1.db:8080', 5), /^db-1$/);
  const full = `http://db-0.db.${cluster.namespace}.svc.cluster.local:8080`;
  await expectAnswers('a full name', from(client, full, 5), /^db-0$/);
  await expectAnswers('localhost', from('db-0', 'http://localhost:8080'), /^db-0$/);
  await expectAnswers('no edge', from('db-0', 'http://server'), /^ENOTFOUND$/);
  const log = await cluster.kubectl('logs', 'db-0', '-c', 'witan-renewer');
  assert.match(log, /witan\.dev\/calls: server/);
  await expectAnswers('from outside', from('plain-client', 'http://server'), /^[A-Z_ ]+$/);
  await expectAnswers('ingress', from('plain-client', 'http://db-1.db:8081'), /^db-1$/);
  await expectAnswers('the control', from('plain-client', 'http://plain'), /^plain$/);
  await cluster.kubectl('wait', '--for=condition=Complete', 'job/once', '--timeout=120s');
}

/** The host points `server` at another workload that the client may call on the same port. */
async function checkRedirection(cluster: Kubernetes): Promise<void> {
  const select = (app: string): Promise<string> =>
    cluster.kubectl(
      'patch',
      'service/server-witan',
      '-p',
      `{"spec":{"selector":{"app":"${app}"}}}`,
    );
  const answers = async (): Promise<string[]> => {
    const found = await ask(cluster, 'deployment/client', 'http://server', 5);
    assert.doesNotMatch(found.join(), /db-/);
    return found;
  };
  await select('db');
  await expectAnswers('redirected by the host', answers, /^[A-Z_ ]+$/);
  await select('server');
  await expectAnswers('directed back', answers, /^server\S+( server\S+)?$/);
}

async function checkRemovedEdge(owner: Owner): Promise<void> {
  const { cluster } = owner;
  const uids = async () => (await cluster.pods('app=client')).map(({ metadata }) => metadata.uid);
  const before = await uids();
  await deploy(owner, 'server:80');
  const from = (url: string) => ask(cluster, 'deployment/client', url);
  assert.deepEqual(await from('http://db-1.db:8080'), ['ENOTFOUND']);
  assert.match((await from('http://server')).join(), /^server/);
  assert.deepEqual(await uids(), before);
  process.stdout.write('  a removed edge is closed, and no pod was replaced\n');
}

async function checkCaptures(cluster: Kubernetes): Promise<void> {
  const pods = await cluster.pods('app=capture');
  const logs = await Promise.all(
    pods.map(({ metadata }) => cluster.kubectl('logs', metadata.name)),
  );
  const count = (marker: string): number => logs.join('').split(marker).length - 1;
  const found = { mesh: count('found mesh'), plain: count('found plain') };
  process.stdout.write(`  packets with a marker: ${JSON.stringify(found)}\n`);
  assert.equal(count('listening'), pods.length);
  assert.equal(found.mesh, 0);
  assert.ok(found.plain > 0);
}

/** @throws Error if a call reaches the wrong pod, fails, or is readable on a node */
export async function checkMesh(fixture: KubernetesFixture): Promise<void> {
  await inOtherNamespace(fixture, 'mesh', async (owner) => {
    const { cluster } = owner;
    const label = 'pod-security.kubernetes.io/enforce=privileged';
    await cluster.kubectl('label', '--overwrite', 'namespace', cluster.namespace, label);
    await cluster.apply((await install(owner, '--replicas', '1')).stdout);
    const items = [captures(), ...ordinary()];
    await cluster.apply(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    await cluster.kubectl('rollout', 'status', 'daemonset/capture', '--timeout=120s');
    await deploy(owner, ALL_CALLS);
    await checkCalls(cluster);
    await checkRedirection(cluster);
    await checkRemovedEdge(owner);
    await checkCaptures(cluster);
  });
}
