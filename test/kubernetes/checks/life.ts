/** What happens to a cluster in its life: pods and nodes go, versions and sizes change. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  COORDINATORS,
  drain,
  runTemplate,
  uncordon,
  type NodePower,
  type Owner,
  type Pod,
} from '@witan/suite';
import type { KubernetesFixture, WorkloadReport } from '../fixture.ts';

interface Members {
  readonly epoch: number;
  readonly members: readonly { readonly slot: string; readonly role: string }[];
}

/** Who the cluster consists of now. */
export async function members(fixture: KubernetesFixture): Promise<Members> {
  return JSON.parse(await fixture.owner.ask(['cluster', 'members', '--json'])) as Members;
}

async function leaderOf(fixture: KubernetesFixture): Promise<string> {
  const leader = (await members(fixture)).members.find(({ role }) => role === 'leader');
  if (leader === undefined) throw new Error('nobody leads');
  return leader.slot;
}

/** @throws Error when a new epoch has begun, which means that a majority was lost */
export async function demandEpoch(fixture: KubernetesFixture, expected: number): Promise<void> {
  const { epoch } = await members(fixture);
  if (epoch !== expected) throw new Error(`epoch ${expected} was expected, and ${epoch} found`);
}

/** Waits until all replicas are ready. */
export async function settle(fixture: KubernetesFixture, replicas: number): Promise<void> {
  await fixture.cluster.ready(COORDINATORS, replicas);
}

/** From the start of a pod's container until its replica votes; up to a second less than this. */
async function votedAfterMs(fixture: KubernetesFixture, name: string): Promise<number> {
  const pod = await fixture.cluster.json<Pod>('get', 'pod', name);
  const startedAt = pod.status.containerStatuses?.[0]?.state.running?.startedAt ?? '';
  const lines = (await fixture.cluster.kubectl('logs', name)).split('\n');
  const line = lines.find((one) => one.includes('"phase":"serving"')) ?? '{}';
  const { time = '' } = JSON.parse(line) as { readonly time?: string };
  return Date.parse(time) - Date.parse(startedAt);
}

/** Deletes the leader's pod, again and again. */
export async function deleteLeaders(fixture: KubernetesFixture, times: number): Promise<void> {
  const voted: number[] = [];
  for (let turn = 1; turn <= times; turn += 1) {
    const leader = await leaderOf(fixture);
    await fixture.during(`leader deleted (${turn} of ${times})`, async () => {
      await fixture.cluster.kubectl('delete', 'pod', leader);
      await settle(fixture, 3);
    });
    voted.push(await votedAfterMs(fixture, leader));
  }
  const seconds = (Math.max(...voted) / 1000).toFixed(1);
  process.stdout.write(`from a container's start to its vote: at most ${seconds} s\n`);
  await demandEpoch(fixture, 1);
}

/** Deletes two pods in one command: one waits for the other's successor. */
export async function deleteTwo(fixture: KubernetesFixture): Promise<void> {
  await fixture.during('two pods deleted at once', async () => {
    await fixture.cluster.kubectl('delete', 'pod', 'witan-0', 'witan-1');
    await settle(fixture, 3);
  });
  await demandEpoch(fixture, 1);
}

/** Evicts everything from the leader's node. */
export async function drainNode(fixture: KubernetesFixture): Promise<void> {
  const leader = await leaderOf(fixture);
  const node = await fixture.cluster.nodeOf(leader);
  try {
    await fixture.during('node drained', () => drain(node));
  } finally {
    await uncordon(node);
  }
  await settle(fixture, 3);
  await spreadAgain(fixture);
  await demandEpoch(fixture, 1);
}

/** While a node was away two replicas may have come to share another; nothing parts them again. */
async function spreadAgain(fixture: KubernetesFixture): Promise<void> {
  const pods = await fixture.cluster.pods(COORDINATORS);
  const nodes = pods.map(({ spec }) => spec.nodeName);
  const second = pods.find(({ spec }, index) => nodes.indexOf(spec.nodeName) !== index);
  if (second === undefined) return;
  await fixture.during('one of two on a node deleted', async () => {
    await fixture.cluster.kubectl('delete', 'pod', second.metadata.name);
    await settle(fixture, 3);
  });
}

/** The leader's node. If the load runs there too, deleting the pod first moves the leadership. */
async function leaderNodeWithoutLoad(fixture: KubernetesFixture): Promise<string> {
  const loadNode = await fixture.cluster.nodeOf('load');
  for (let attempt = 1; attempt <= 3; attempt += 1) {
    const leader = await leaderOf(fixture);
    const node = await fixture.cluster.nodeOf(leader);
    if (node !== loadNode) return node;
    await fixture.cluster.kubectl('delete', 'pod', leader);
    await settle(fixture, 3);
  }
  throw new Error(`the leader stays on ${loadNode}, which also runs the load`);
}

/** Powers off the leader's node repeatedly. */
export async function loseNodes(
  fixture: KubernetesFixture,
  power: NodePower,
  times: number,
): Promise<void> {
  for (let turn = 1; turn <= times; turn += 1) {
    const node = await leaderNodeWithoutLoad(fixture);
    try {
      await fixture.during(`leader's node off for 30 s (${turn} of ${times})`, async () => {
        await runTemplate(power.stop, node);
        await sleep(30_000);
      });
    } finally {
      await runTemplate(power.start, node);
    }
    await settle(fixture, 3);
  }
  await demandEpoch(fixture, 1);
}

/** Kills every Coordinator at once. An owner's share brings the same cluster back (I8). */
export async function loseEverything(fixture: KubernetesFixture): Promise<void> {
  const before = await heldByWorkloads(fixture);
  const { epoch } = await members(fixture);
  const share = await findShare(fixture.owner);
  const killAndRecover = async (): Promise<void> => {
    const args = ['--force', '--grace-period=0'];
    await fixture.cluster.kubectl('delete', 'pods', '-l', COORDINATORS, ...args);
    await fixture.owner.ask([
      'recover',
      '--share',
      share,
      '--key',
      fixture.owner.keyFile,
      '--wait',
      '120',
    ]);
    await settle(fixture, 3);
  };
  await fixture.during('all pods killed, one share', killAndRecover, true);
  await demandEpoch(fixture, epoch + 1);
  await demandHeld(fixture, before);
}

/** What each workload said of its root certificate and secret. */
type WorkloadReports = Readonly<Record<'server' | 'client', WorkloadReport>>;

export async function heldByWorkloads(fixture: KubernetesFixture): Promise<WorkloadReports> {
  return { server: await fixture.told('server'), client: await fixture.told('client') };
}

/** @throws Error when new pods of the workloads get another root certificate or secret (I8) */
export async function demandHeld(
  fixture: KubernetesFixture,
  before: WorkloadReports,
): Promise<void> {
  await fixture.cluster.kubectl('rollout', 'restart', 'deployment/server', 'deployment/client');
  for (const name of ['server', 'client'] as const) {
    await fixture.cluster.kubectl('rollout', 'status', `deployment/${name}`, '--timeout=180s');
    const after = await fixture.told(name);
    const { root, secret } = before[name];
    if (after.root !== root || after.secret !== secret) {
      throw new Error(`${name} holds another root certificate or secret after the recovery`);
    }
  }
}

/** The share that setting the manifest has written, encrypted to its owner. */
export async function findShare(owner: Owner): Promise<string> {
  const directory = owner.path('config/shares');
  const files = await readdir(directory, { recursive: true });
  const share = files.find((name) => name.endsWith('owner.share.jwe'));
  if (share === undefined) throw new Error('setting the manifest has written no share');
  return join(directory, share);
}
