/** The rule for a whole application, the reports of its calls, and the exact rules from them. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { MESH_PORTS } from '@witan/manifest';
import { until } from '../machine.ts';
import type { Pod } from '../pod.ts';
import { call, download, startEcho } from '../servers.ts';
import type { Plan, Scenario, MeshFixture, WorkloadPlan } from '../fixture.ts';
import { rewriting } from './changes.ts';

const [SHOP, BLOG] = ['shop', 'blog'].map((application) => ({ application, callsAny: true })) as [
  WorkloadPlan,
  WorkloadPlan,
];
const PLAN: Plan = {
  workloads: { front: SHOP, job: SHOP, store: SHOP, stranger: BLOG },
  services: {
    store: { ports: { 7000: 'store:7000' }, members: 1 },
    orders: { ports: { 80: 'store:7000', 81: 'store:7001' } },
  },
};
const EXCEPT = ['--except', 'front=store:7004'];
/** Replicas copy each other's reports every two seconds. An earlier kill can lose them. */
const COPIED_MS = 3000;
const PRIVATE_NAME = 'customer-4711.example.com';

interface CallList {
  readonly carried: readonly { readonly workload: string; readonly target: string }[];
  readonly denied: readonly { readonly workload: string; readonly target: string }[];
}

async function reaches(from: Pod, target: string, server: Pod): Promise<void> {
  assert.match(await from.run(call(target)), new RegExp(`^${server.name}\n`), target);
}

async function isRefused(from: Pod, target: string): Promise<void> {
  const { code, output } = await from.try(`timeout 20 bash -c '${download(target)}'`);
  assert.ok(code !== 0 && code !== 124 && !/^store-0$/m.test(output), `${target}: ${output}`);
}

async function failsWith(command: Promise<unknown>, output: string): Promise<void> {
  await assert.rejects(command, (error) => {
    assert.ok(inspect(error).includes(output), `expected ${output}, found ${inspect(error)}`);
    return true;
  });
}

async function reported(
  fixture: MeshFixture,
  list: keyof CallList,
  ...wanted: string[]
): Promise<void> {
  let found: readonly string[] = [];
  await until(
    () => `${wanted.join(', ')} among ${found.join(', ')}`,
    async () => {
      const calls = (await fixture.witan('calls', 'list')) as unknown as CallList;
      found = calls[list].map(({ workload, target }) => `${workload} ${target}`);
      return wanted.every((one) => found.includes(one));
    },
    1000,
  );
}

/** Restarts the replicas one after the other, so that none that received a report is left. */
async function restartReplicas(fixture: MeshFixture): Promise<void> {
  const { cluster } = fixture.deployment;
  for (const { slot } of cluster.slots) {
    await sleep(COPIED_MS);
    await cluster.killSlot(slot);
    await cluster.startSlot(slot);
    await fixture.leader();
  }
}

/** Every file of the Coordinators, including their logs. Pods have directories of their own. */
function assertNotStored({ directory }: MeshFixture, text: string): void {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  const having = files.filter((path) => readFileSync(path).includes(text));
  assert.ok(having.length > 0, 'the search finds the name in the log of the pod');
  assert.deepEqual(
    having.filter((path) => !path.startsWith(join(directory, 'pod-'))),
    [],
  );
}

export const CALLS: Readonly<Record<string, Scenario>> = {
  tighten: {
    summary: 'an application calls itself freely, and is then tightened to the calls that it made',
    run: async (fixture) => {
      await fixture.set(PLAN);
      const [front, store, stranger] = await Promise.all([
        fixture.pod('front'),
        fixture.pod('store-0'),
        fixture.pod('stranger'),
      ]);
      await Promise.all([7000, 7001, 7002, 7003, 7004].map((port) => startEcho(store, port)));
      await startEcho(store, 7005, '127.0.0.1');
      const used = ['orders:80', 'store-0.store:7002', `${store.ipv4}:7003`];
      for (const target of used) await reaches(front, target, store);
      const own = [7005, MESH_PORTS.status, MESH_PORTS.outbound, MESH_PORTS.evidence];
      for (const port of own) await isRefused(front, `${store.ipv4}:${port}`);
      await isRefused(stranger, `${store.ipv4}:7003`);
      await isRefused(stranger, 'orders:80');
      await startEcho(stranger, 7003);
      await isRefused(front, `${stranger.ipv4}:7003`);
      await front.try(`getent hosts ${PRIVATE_NAME}`);
      await reported(fixture, 'denied', `front ${PRIVATE_NAME}`, `stranger ${store.ipv4}:7003`);

      const tighten = ['calls', 'tighten', '--application', 'shop'];
      await failsWith(fixture.witan(...tighten), 'no pod has reported for job');
      const job = await fixture.pod('job');
      await reaches(job, 'orders:81', store);
      await job.stopSidecar('SIGTERM');
      await fixture.deletePod(job);
      await reported(fixture, 'carried', 'job orders.shop:81');
      await restartReplicas(fixture);

      const stale = fixture.witan(...tighten, '--expect', '0'.repeat(32));
      await failsWith(stale, 'CLI_CALLS_NOT_APPROVED');
      await reaches(front, `${store.ipv4}:7004`, store);
      await reported(fixture, 'carried', 'front store:7004');
      await changingRules([front, store], () => fixture.witan(...tighten, ...EXCEPT));
      for (const target of used) await reaches(front, target, store);
      await reaches(await fixture.pod('job'), 'orders:81', store);
      for (const target of ['orders:81', `${store.ipv4}:7004`]) await isRefused(front, target);
      await reported(fixture, 'denied', 'front orders.shop:81');
      await changingRules([front, store], () =>
        fixture.witan(...tighten, '--add-denied', ...EXCEPT),
      );
      await reaches(front, 'orders:81', store);
      await changingRules([front, store], () =>
        fixture.witan('calls', 'open', '--application', 'shop'),
      );
      await reaches(front, `${store.ipv4}:7004`, store);
      assertNotStored(fixture, PRIVATE_NAME);
    },
  },

  gossip: {
    summary: 'several workloads share a port of calls-pods, and no other can answer',
    run: async (fixture) => {
      const ring = { callsPods: ['reader:7946', 'writer:7946'] };
      await fixture.set({ workloads: { reader: ring, writer: ring, outsider: ring } });
      const pods = await Promise.all(
        ['reader', 'writer', 'outsider'].map((one) => fixture.pod(one)),
      );
      const [reader, writer, outsider] = pods as [Pod, Pod, Pod];
      await Promise.all(pods.map((pod) => startEcho(pod, 7946)));
      await reaches(reader, `${writer.ipv4}:7946`, writer);
      await reaches(writer, `${reader.ipv4}:7946`, reader);
      await isRefused(reader, `${outsider.ipv4}:7946`);
      await reader.logged('found outsider');
    },
  },
};

/** A proxy loads its rules just after it has written them. */
async function changingRules(pods: readonly Pod[], change: () => Promise<unknown>): Promise<void> {
  await rewriting(pods, 'mesh.json', change);
  await sleep(1000);
}
