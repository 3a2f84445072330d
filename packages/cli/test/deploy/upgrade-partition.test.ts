/** Replaces replicas under a model of the StatefulSet controller of Kubernetes 1.37. */
import { ClientError } from '@witan/client';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ClusterState } from '../../src/commands/upgrade/owners.ts';
import { holdPods } from '../../src/commands/upgrade/partition.ts';
import { replaceReplicas, type Replacement } from '../../src/commands/upgrade/replace.ts';
import { initdataOf, type KubeObject } from '../../src/kubernetes/objects.ts';
import type { Steps } from '../../src/kubernetes/steps.ts';

/** A revision is a build, optionally followed by `+` and a change that is not measured. */
interface Pod {
  readonly revision: string;
  age: number;
  votes: boolean;
  deletionTimestamp?: string;
}

const NAMED = { name: 'witan', namespace: 'default' };
const START_SECONDS = 3;
const BLOCKED = { code: 'CLI_UPGRADE_BLOCKED' };

function annotate(revision: string): object {
  const settings = JSON.stringify({ kind: 'Coordinator', build: revision.split('+')[0] });
  return { [INITDATA_ANNOTATION]: gzipSync(settings).toString('base64') };
}

/** One second passes whenever the command reads the StatefulSet. */
class Model {
  readonly pods: Pod[];
  readonly deleted: number[] = [];
  readonly deployment = { unconfirmed: false };
  template = 'old';
  observed = 'old';
  partition = 0;
  leader = 0;
  isStalled = false;
  /** Whether a pod is ready before the cluster lists it as a voter. */
  isReadyEarly = false;
  fewestVoters = Infinity;
  second = 0;
  onSecond: () => void = () => undefined;

  readonly steps = {
    timeoutMs: 30_000,
    // An aborted signal ends each pause at once.
    context: { signal: AbortSignal.abort(), printer: { note: () => undefined } },
    noteOnce: () => undefined,
    get: (_namespace: string, [what]: readonly string[]) => {
      const found = what === 'statefulset/witan' ? [this.#statefulSet()] : [];
      this.tick();
      return Promise.resolve(found);
    },
    pods: () => Promise.resolve(this.pods.map((pod, at) => this.#describe(pod, at))),
    query: (argv: readonly string[]) => {
      this.partition = Number(/"partition":(\d+)/.exec(argv.join())?.[1] ?? this.partition);
      return Promise.resolve({ ok: argv[0] === 'patch', stdout: '', errors: [] });
    },
  } as unknown as Steps;

  constructor(replicas: number) {
    this.pods = Array.from({ length: replicas }, () => ({ revision: 'old', age: 99, votes: true }));
  }

  get revisions(): string {
    return this.pods.map(({ revision }) => revision).join();
  }

  async apply(revision: string, replicas: number = this.pods.length): Promise<void> {
    await holdPods(this.steps, this.#statefulSet());
    this.template = revision;
    this.pods.splice(replicas);
    while (this.pods.length < replicas) this.restart(this.pods.length);
  }

  async replace(): Promise<void> {
    const target = {
      settings: { ...NAMED, replicas: this.pods.length, peers: [] },
      installation: { hostData: initdataOf(this.#statefulSet())?.digest },
    };
    const withCluster = (use: (state: ClusterState) => unknown): unknown => use(this.#cluster());
    await replaceReplicas({
      steps: this.steps,
      owners: { withCluster },
      target,
    } as unknown as Replacement);
  }

  restart(at: number): void {
    this.pods[at] = { revision: at < this.partition ? 'old' : this.template, age: 0, votes: false };
    if (at === this.leader) this.#elect();
  }

  tick(): void {
    vi.advanceTimersByTime(1_000);
    this.second += 1;
    this.observed = this.template;
    this.onSecond();
    for (const pod of this.pods) {
      pod.age += 1;
      const trustsLeader = pod.revision !== 'old' || this.pods[this.leader]?.revision === 'old';
      const starts = pod.revision !== 'broken' && pod.age >= START_SECONDS;
      pod.votes ||= starts && trustsLeader && !this.isStalled;
    }
    const outdated = this.pods
      .slice(this.partition)
      .filter((one) => one.revision !== this.template);
    const unready = this.pods.filter((pod) => !this.#isReady(pod));
    const doomed =
      unready.length === 0 ? outdated.slice(-1) : outdated.filter((pod) => unready.includes(pod));
    for (const at of doomed.map((pod) => this.pods.indexOf(pod))) {
      this.deleted.push(at);
      this.restart(at);
    }
    this.fewestVoters = Math.min(this.fewestVoters, this.pods.filter(({ votes }) => votes).length);
  }

  #elect(): void {
    this.leader = this.pods.findLastIndex(({ votes }, at) => votes && at !== this.leader);
  }

  #isReady({ votes }: Pod): boolean {
    return (votes || this.isReadyEarly) && !this.isStalled;
  }

  #cluster(): ClusterState {
    if (this.isStalled) throw new ClientError('CLIENT_NO_MANIFEST');
    const members = this.pods.map(({ votes }, at) => ({
      slot: `witan-${at}`,
      role: at === this.leader ? 'leader' : 'voter',
      reachable: votes,
    }));
    const client = { stepDown: () => this.#elect() };
    return { client, deployment: this.deployment, members: { members } } as unknown as ClusterState;
  }

  #statefulSet(): KubeObject {
    return {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: { ...NAMED, generation: this.observed === this.template ? 1 : 2 },
      spec: {
        replicas: this.pods.length,
        updateStrategy: { rollingUpdate: { partition: this.partition } },
        template: { metadata: { annotations: { ...annotate(this.template) } } },
      },
      status: { observedGeneration: 1, updateRevision: this.observed },
    };
  }

  #describe(pod: Pod, at: number): object {
    const metadata = {
      ...NAMED,
      name: `witan-${at}`,
      deletionTimestamp: pod.deletionTimestamp,
      labels: { 'controller-revision-hash': pod.revision },
      annotations: annotate(pod.revision),
      ownerReferences: [{ kind: 'StatefulSet', name: 'witan' }],
    };
    const conditions = [{ type: 'Ready', status: this.#isReady(pod) ? 'True' : 'False' }];
    return { apiVersion: 'v1', kind: 'Pod', metadata, status: { conditions } };
  }
}

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

it.each([
  [3, 3, 'new', [2, 1, 0]],
  [3, 3, 'old+toleration', [2, 1, 0]],
  [1, 3, 'new', [0]],
  [3, 7, 'new', [2, 1, 0]],
  [7, 5, 'new', [4, 3, 2, 1, 0]],
])(
  'goes from %i to %i replicas of %s, whenever the leader stalls (I14)',
  async (from, to, revision, deleted) => {
    for (let stall = 1; stall < 15; stall += 3) {
      const model = new Model(from);
      model.onSecond = () => (model.isStalled = model.second >= stall && model.second < stall + 3);
      await model.apply(revision, to);
      await model.replace();
      expect(model).toMatchObject({ deleted, partition: 0, fewestVoters: Math.min(from, to - 1) });
    }
  },
);

it.each([3, 5])('keeps the quorum of %i after a failure, and takes another build', async (to) => {
  const model = new Model(3);
  await model.apply('broken', to);
  await expect(model.replace()).rejects.toMatchObject(BLOCKED);
  model.isStalled = true;
  model.tick();
  model.isStalled = false;
  await model.apply('new');
  await model.replace();
  expect(model.revisions).not.toMatch(/old|broken/);
  expect(model.fewestVoters).toBe((to + 1) / 2);
});

it.each(['new', 'newer'])('continues with the build %s after any interruption', async (build) => {
  for (let end = 1; end < 14; end += 3) {
    const model = new Model(3);
    model.onSecond = () => {
      if (model.second === end) throw new Error('killed');
    };
    await model.apply('new');
    await expect(model.replace()).rejects.toThrow('killed');
    if (build !== 'new') await model.apply(build);
    await model.replace();
    expect(model).toMatchObject({ revisions: [build, build, build].join(), fewestVoters: 2 });
  }
});

it('protects a rollout that began without a partition', async () => {
  const model = new Model(3);
  model.template = 'broken';
  model.onSecond = () => (model.isStalled = model.second === 5);
  await expect(model.replace()).rejects.toMatchObject(BLOCKED);
  expect(model.revisions).toBe('old,old,broken');
});

it('waits for a voter, even if Kubernetes calls the pod ready', async () => {
  const model = new Model(3);
  model.isReadyEarly = true;
  await model.apply('broken');
  await expect(model.replace()).rejects.toMatchObject(BLOCKED);
  expect(model.revisions).toBe('old,old,broken');
});

it('lets an old replica that has restarted join before it stops the next one', async () => {
  const model = new Model(3);
  await model.apply('new');
  model.partition = 2;
  for (let second = 0; second <= START_SECONDS; second += 1) model.tick();
  model.restart(0);
  expect(model).toMatchObject({ revisions: 'old,old,new', leader: 2 });
  await model.replace();
  expect(model).toMatchObject({ revisions: 'new,new,new', fewestVoters: 2 });
});

it('holds all pods when somebody applies another template', async () => {
  const model = new Model(3);
  await model.apply('new');
  model.onSecond = () => (model.template = model.second < 4 ? 'new' : 'other');
  await expect(model.replace()).rejects.toThrow('now has the initdata');
  expect(model.partition).toBe(3);
});

it('does not give an evicted pod the build that has failed', async () => {
  const model = new Model(3);
  await model.apply('broken');
  const evicted = { revision: 'old', age: 99, votes: true, deletionTimestamp: 'now' };
  model.onSecond = () => {
    if (model.second === 8) model.pods[1] = evicted;
    if (model.second === 11) model.restart(1);
  };
  await expect(model.replace()).rejects.toMatchObject(BLOCKED);
  expect(model.revisions).toBe('old,old,broken');
});

it('never stops the only replica', async () => {
  const model = new Model(1);
  await model.apply('old+toleration');
  await expect(model.replace()).rejects.toThrow('a single replica');
  expect(model.deleted).toEqual([]);
});

it('stops no replica after a recovery that owners have not confirmed', async () => {
  const model = new Model(3);
  await model.apply('new');
  model.deployment.unconfirmed = true;
  await expect(model.replace()).rejects.toThrow('admits no other build');
  expect(model.deleted).toEqual([]);
});
