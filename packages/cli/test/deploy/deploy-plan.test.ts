/** The decisions of `witan deploy` about Jobs, Pods and rollouts, given objects in the cluster. */
import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import {
  INITDATA_ANNOTATION,
  POLICY_ENTRY,
  writeInitdata,
  type ValidatedManifest,
} from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { titleOf, type KubeObject } from '../../src/kubernetes/objects.ts';
import { planChanges } from '../../src/rollout/plan.ts';
import { previewOnServer, refuseOldPods } from '../../src/rollout/preflight.ts';
import { progressOf } from '../../src/rollout/progress.ts';
import { Steps } from '../../src/kubernetes/steps.ts';
import { waitForPods } from '../../src/rollout/wait.ts';
import type { KubectlResult } from '../../src/kubectl/kubectl.ts';
import { readersOf } from '../../src/rollout/other-users.ts';
import { surroundings } from '../support/surroundings.ts';

/** Answers `get` from a list, and a dry run with fixed errors. */
class FakeSteps extends Steps {
  objects: readonly KubeObject[] = [];
  errors: readonly string[] = [];

  readonly sent: object[] = [];

  override query(
    [verb, what = '']: readonly string[],
    sent: readonly object[] = [],
  ): Promise<KubectlResult> {
    this.sent.push(...sent);
    const items = this.objects.filter(({ kind }) => what.startsWith(kind.toLowerCase()));
    const errors = verb === 'get' ? [] : this.errors;
    const stdout = JSON.stringify({ items });
    return Promise.resolve({ ok: errors.length === 0, stdout, errors, warnings: [] });
  }
}

function clusterWith(...objects: readonly KubeObject[]): FakeSteps {
  const steps = new FakeSteps(surroundings({}).context, 0);
  steps.objects = objects;
  return steps;
}

function initdata(app: string, initializer: string): Uint8Array {
  const pod = {
    initContainers: [{ name: 'witan-initializer', image: initializer }],
    containers: [{ name: 'app', image: app }],
  };
  return writeInitdata({ [POLICY_ENTRY]: JSON.stringify({ pod }) });
}

const FIRST = initdata('v1', 'v1');
const NEW_WITAN = initdata('v1', 'v2');
const NEW_APP = initdata('v2', 'v1');
const digestOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
const condition = (type: string): object => ({ conditions: [{ type, status: 'True' }] });

function workload(kind: 'Job' | 'Pod', bytes: Uint8Array, status: object = {}): KubeObject {
  const annotations = { [INITDATA_ANNOTATION]: gzipSync(bytes).toString('base64') };
  const metadata = { name: 'once', namespace: 'shop' };
  if (kind === 'Pod')
    return { apiVersion: 'v1', kind, metadata: { ...metadata, annotations }, status };
  const spec = { template: { metadata: { annotations } } };
  return { apiVersion: 'batch/v1', kind, metadata, spec, status };
}

describe('an existing Job or Pod', () => {
  it.each([
    ['Job', 'completed', condition('Complete'), FIRST, 'applied'],
    ['Job', 'completed', condition('Complete'), NEW_WITAN, 'skipped'],
    ['Job', 'completed', condition('Complete'), NEW_APP, 'recreated'],
    ['Job', 'running', { ready: 1 }, NEW_WITAN, 'recreated'],
    ['Job', 'failed', condition('Failed'), FIRST, 'recreated'],
    ['Pod', 'ready', condition('Ready'), FIRST, 'applied'],
    ['Pod', 'ready', condition('Ready'), NEW_WITAN, 'recreated'],
    ['Pod', 'completed', { phase: 'Succeeded' }, NEW_WITAN, 'skipped'],
  ] as const)('%s, %s: case %#', async (kind, _state, status, next, outcome) => {
    const steps = clusterWith(workload(kind, FIRST, status));
    const wanted = [workload(kind, next)];
    expect(await planChanges(steps, wanted, true)).toEqual({
      apply: outcome === 'skipped' ? [] : wanted,
      recreate: outcome === 'recreated' ? wanted : [],
    });
    const { recreate } = await planChanges(steps, wanted, true, { isForHelm: true });
    expect(recreate).toEqual(outcome === 'applied' ? [] : wanted);
  });

  it('is never deleted without --recreate', async () => {
    const steps = clusterWith(workload('Job', FIRST));
    steps.errors = ['The Job "once" is invalid: spec.template: field is immutable'];
    await expect(planChanges(steps, [workload('Job', FIRST)], false)).rejects.toMatchObject({
      code: 'CLI_RECREATE_REQUIRED',
      fields: { objects: 'Job shop/once' },
    });
  });
});

it('applies the install hooks of a rendered chart, but not its test and delete hooks', async () => {
  const hooks = ['test', 'pre-delete', 'post-install,post-upgrade'].map((hook) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: hook, namespace: 'shop', annotations: { 'helm.sh/hook': hook } },
  }));
  const { apply } = await planChanges(clusterWith(), hooks, false);
  expect(apply.map(titleOf)).toEqual(['Pod shop/post-install,post-upgrade']);
});

it('finds the readers of a Secret although one kind cannot be listed', async () => {
  const template = { spec: { volumes: [{ name: 'a', secret: { secretName: 'db' } }] } };
  const steps = clusterWith({ ...workload('Job', FIRST), kind: 'Deployment', spec: { template } });
  const query = steps.query.bind(steps);
  steps.query = async (argv) => ({
    ...(await query(argv)),
    ok: !argv.join().includes('daemonsets'),
  });
  expect(await readersOf(steps, ['shop/db/key'])).toEqual(['Deployment shop/once']);
});

it('finishes an upgrade only when no running pod needs the dropped values', () => {
  const manifest = (name: string, ...documents: readonly Uint8Array[]): ValidatedManifest => {
    const referenceValues = documents.map((one) => ({ tee: 'snp', hostData: digestOf(one) }));
    const workloads = new Map([[name, { name, referenceValues }]]);
    return { coordinators: [], workloads } as unknown as ValidatedManifest;
  };
  const finish = (pod: KubeObject, name = 'web'): void => {
    refuseOldPods([pod], manifest('web', NEW_APP, FIRST), manifest(name, NEW_APP));
  };
  expect(() => finish(workload('Pod', FIRST))).toThrow(
    expect.objectContaining({ code: 'CLI_OLD_PODS_RUNNING' }) as Error,
  );
  finish(workload('Pod', NEW_APP));
  finish(workload('Pod', FIRST, { phase: 'Succeeded' }));
  finish(workload('Pod', FIRST), 'other');
});

it('does not overlook a stuck pod that an operator or a CronJob created', async () => {
  const waiting = { reason: 'ImagePullBackOff' };
  const status = { initContainerStatuses: [{ name: 'init', state: { waiting } }] };
  const digests = new Map([[digestOf(FIRST), 'shop']]);
  await waitForPods(clusterWith(workload('Pod', NEW_APP, status)), { objects: [], digests });
  const stuck = waitForPods(clusterWith(workload('Pod', FIRST, status)), { objects: [], digests });
  await expect(stuck).rejects.toMatchObject({
    fields: { found: 'Pod shop/once: container init is waiting: ImagePullBackOff' },
  });
});

describe('the final error about a scheduled pod', () => {
  const event = (reason: string, second: number, fieldPath?: string): KubeObject =>
    ({
      kind: 'Event',
      metadata: {},
      involvedObject: { kind: 'Pod', name: 'once', fieldPath },
      reason,
      message: `at ${second}`,
      lastTimestamp: `2026-01-01T00:00:0${second}Z`,
    }) as unknown as KubeObject;
  const events = [
    event('FailedScheduling', 1),
    event('FailedMount', 2),
    event('Unhealthy', 3, 'spec.containers{app}'),
    event('Failed', 4, 'spec.containers{app}'),
    event('BackOff', 5, 'spec.initContainers{init}'),
  ];
  const crashed = {
    state: { waiting: { reason: 'CrashLoopBackOff' } },
    lastState: { terminated: { exitCode: 2, reason: 'Error', message: 'starting\nno disk\n' } },
    restartCount: 1,
  };

  it.each([
    [crashed, 'container app exited with code 2: no disk'],
    [{ state: { running: {} } }, 'Unhealthy: at 3'],
    [{ state: { waiting: { reason: 'ErrImagePull' } } }, 'Failed: at 4'],
  ])('quotes no resolved event: case %#', async (container, found) => {
    const status = {
      ...condition('PodScheduled'),
      containerStatuses: [{ name: 'app', ...container }],
    };
    const pod = workload('Pod', FIRST, status);
    await expect(
      waitForPods(clusterWith(pod, ...events), { objects: [pod] }),
    ).rejects.toMatchObject({
      fields: { found: expect.stringContaining(found) as string },
    });
  });
});

describe('the server-side check of --dry-run', () => {
  const how = { namespace: [], mayRecreate: false };
  const object = (kind: string, name: string, namespace = 'shop', spec = {}): KubeObject => ({
    apiVersion: 'v1',
    kind,
    metadata: { name, namespace },
    spec,
  });

  it('leaves out only what depends on a missing prerequisite', async () => {
    const prerequisites = [object('Namespace', 'new'), object('ServiceAccount', 'robot')];
    const pod = object('Pod', 'web', 'shop', { serviceAccountName: 'robot' });
    const steps = clusterWith();
    const all = [...prerequisites, pod, object('Secret', 'key', 'new')];
    expect(await previewOnServer(steps, all, how)).toMatchObject({ isChecked: false });
    expect(steps.sent).toEqual([...prerequisites, object('Pod', 'web')]);
  });

  it.each([
    'The connection to the server was refused',
    'secrets "key" is forbidden: User "reader" cannot patch resource "secrets"',
  ])('is skipped after: %s', async (error) => {
    const steps = clusterWith();
    steps.errors = [error];
    expect(await previewOnServer(steps, [object('Secret', 'key')], how)).toMatchObject({
      isChecked: false,
    });
  });
});

it.each([
  [
    'Deployment',
    {},
    { observedGeneration: 1, updatedReplicas: 2, availableReplicas: 2 },
    'pending',
  ],
  ['Deployment', {}, { replicas: 3, updatedReplicas: 2, availableReplicas: 2 }, 'pending'],
  ['Deployment', {}, { replicas: 2, updatedReplicas: 2, availableReplicas: 1 }, 'pending'],
  ['Deployment', {}, { replicas: 2, updatedReplicas: 2, availableReplicas: 2 }, 'ready'],
  ['StatefulSet', { type: 'RollingUpdate' }, { updatedReplicas: 1, readyReplicas: 2 }, 'pending'],
  ['StatefulSet', { type: 'OnDelete' }, { readyReplicas: 2 }, 'ready'],
  ['StatefulSet', { type: 'OnDelete' }, { readyReplicas: 1 }, 'pending'],
  ['DaemonSet', {}, { desiredNumberScheduled: 3, updatedNumberScheduled: 3 }, 'pending'],
  ['ReplicaSet', {}, { readyReplicas: 2 }, 'pending'],
  ['ReplicaSet', {}, { availableReplicas: 2 }, 'ready'],
  ['Job', {}, { active: 1, ready: 0 }, 'pending'],
])('a %s with %j and %j is %s', (kind, updateStrategy, status, state) => {
  const object = {
    apiVersion: 'apps/v1',
    kind,
    metadata: { name: 'web', namespace: 'shop', generation: 2 },
    spec: { replicas: 2, updateStrategy },
    status: { observedGeneration: 2, ...status },
  };
  expect(progressOf(object).state).toBe(state);
});
