/**
 * Breaks an installation in one way at a time. The replicas are the client's attested test servers,
 * and Kubernetes is a `kubectl` that prints prepared objects.
 */
import { ClientError } from '@witan/client';
import {
  COORDINATOR,
  GetStatusResponse_Phase,
  makeHardware,
  TestCluster,
  type Faults,
} from '@witan/client/testing';
import { explainError } from '@witan/core';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { NO_SURROUNDINGS } from '../../src/diagnosis/applications.ts';
import { diagnose } from '../../src/diagnosis/diagnosis.ts';
import type { Finding } from '../../src/diagnosis/findings.ts';
import type { KubeObject } from '../../src/kubernetes/objects.ts';
import { ClusterDesk, DEAD } from '../support/cluster-desk.ts';
import { accept, clusterWith, kubectlWith, version } from '../support/pod-fixture.ts';

/** What differs from a healthy installation. */
interface State {
  readonly pods?: readonly object[];
  readonly deployments?: readonly object[];
  readonly events?: readonly object[];
  readonly log?: string;
  readonly status?: Partial<ReturnType<NonNullable<Faults['status']>>>;
  readonly deployment?: NonNullable<Faults['deployment']>;
  readonly endpoint?: () => Promise<string>;
  /** The user may list only the pods of the application's namespace. */
  readonly isRestricted?: true;
}

const test = new ClusterDesk();
const [retired, web] = [version('shop/web', 'v1'), version('shop/web', 'v2')];
const HOUR = 3_600;
const ago = (seconds: number): string => new Date(Date.now() - seconds * 1000).toISOString();

/** Without an age, it never becomes overdue while the test runs. */
function pod(status: object, age?: number, spec: object = {}): State {
  const base = web.pod('a') as KubeObject;
  const metadata = { ...base.metadata, uid: 'a', ...(age && { creationTimestamp: ago(age) }) };
  return {
    pods: [
      {
        ...base,
        metadata,
        spec: { ...base.spec, ...spec },
        status: { phase: 'Running', ...status },
      },
    ],
  };
}

const app = (state: object, more: object = {}) => ({
  containerStatuses: [{ name: 'app', state, ...more }],
});
const waits = (reason: string, message = '') => app({ waiting: { reason, message } });
const loops = (exitCode: number, reason: string, message = '') =>
  app(
    { waiting: { reason: 'CrashLoopBackOff' } },
    { lastState: { terminated: { exitCode, reason, message } } },
  );
const event = (
  reason: string,
  message: string,
  count = 3,
  involvedObject: object = { kind: 'Pod', uid: 'a' },
): State => ({
  events: [{ metadata: {}, involvedObject, reason, message, count }],
});
const unschedulable = (message: string, age?: number): State =>
  pod(
    {
      phase: 'Pending',
      conditions: [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message }],
    },
    age,
  );
const unready = (age?: number) => ({
  conditions: [{ type: 'Ready', status: 'False', ...(age && { lastTransitionTime: ago(age) }) }],
});
const logs = (error: ClientError, running: object = {}): State => ({
  ...pod({
    phase: 'Pending',
    initContainerStatuses: [{ name: 'witan-initializer', state: { running } }],
  }),
  log: `witan-initializer: ${explainError(error)}\nwitan-initializer: trying again in 2.0 seconds`,
});
const refusal = (remoteCode: string): State =>
  logs(new ClientError('CLIENT_REQUEST_REFUSED', { remoteCode }));

function controller(kind: string, replicas?: number, status: object = {}): State {
  const template = web.pod('a');
  const spec =
    kind === 'CronJob' ? { jobTemplate: { spec: { template } } } : { replicas, template };
  const metadata = { name: 'web', namespace: 'shop' };
  return { pods: [], deployments: [{ apiVersion: 'apps/v1', kind, metadata, spec, status }] };
}

function edited(): State {
  const { metadata } = web.pod('a') as KubeObject;
  const annotations = { [INITDATA_ANNOTATION]: 'edited' };
  return { pods: [web.pod('a', { metadata: { ...metadata, annotations } })] };
}

const empty = async () => (await test.fixture.start(COORDINATOR, new TestCluster())).address;
const CREATING = pod({ phase: 'Pending', ...waits('PodInitializing') });
const CRASHING = pod(loops(7, 'Error', 'cannot list PersistentVolumeClaims'));
const GUEST_PULL = loops(
  128,
  'StartError',
  '[CDH] [ERROR]: Image Pull error: error sending request',
);
const NO_QUORUM = { members: [], highWaterMarkConfirmed: false };
const COMPLETED = app({ terminated: { exitCode: 0 } });
const QUOTA = {
  conditions: [{ type: 'ReplicaFailure', status: 'True', message: 'exceeded quota' }],
};

const FAULTS: readonly (readonly [name: string, State, found: string, next: string])[] = [
  ['a crash loop', CRASHING, 'exited with code 7', 'kubectl logs --namespace shop web-5d9c7-a'],
  ['a crash loop under restricted RBAC', { ...CRASHING, isRestricted: true }, 'code 7', 'logs'],
  ['a crash loop without a quorum', { ...CRASHING, status: NO_QUORUM }, 'code 7', 'logs'],
  ['a program that keeps ending', pod(loops(0, 'Completed')), 'code 0', 'logs'],
  ['too little memory', pod(loops(137, 'OOMKilled')), 'OOMKilled', 'memory limit'],
  ['a failed pull on the node', pod(waits('ImagePullBackOff')), 'ImagePullBackOff', 'registry'],
  ['a failed pull in the guest', pod(GUEST_PULL), 'Image Pull error', 'registry'],
  ['a refused login', pod(loops(128, 'StartError', 'Get resource failed')), 'resource', 'broker'],
  ['a changed pod', pod(waits('RunContainerError', 'is blocked by policy')), 'policy', 'signed'],
  [
    'a missing Secret',
    pod(waits('CreateContainerConfigError', 'secret "db" not found')),
    '"db"',
    'create the missing',
  ],
  ['full nodes', unschedulable('Insufficient cpu', 25), 'Insufficient cpu', 'add or uncordon'],
  ['an unbound claim', unschedulable('unbound PersistentVolumeClaims', 25), 'unbound', 'Class'],
  ['a stuck volume', { ...CREATING, ...event('FailedMount', 'timed out') }, 'timed out', 'driver'],
  ['no VM', { ...CREATING, ...event('FailedCreatePodSandBox', 'no runtime') }, 'runtime', 'Kata'],
  [
    'a probe that has begun to fail',
    {
      ...pod({ ...unready(5), ...app({ running: { startedAt: ago(HOUR) } }) }),
      ...event('Unhealthy', 'statuscode: 503'),
    },
    '503',
    'kubectl describe pod',
  ],
  ['a start that never ends', pod(app({ running: {} }), HOUR), 'over 5 minutes', 'describe'],
  ['a lost node', { ...pod(unready()), ...event('NodeNotReady', '', 1) }, 'NodeNotReady', 'node'],
  ['an unlisted ordinal', refusal('ORDINAL_NOT_LISTED'), 'ordinal', 'set replicas'],
  [
    'a pod that cannot reach the Coordinators',
    logs(new ClientError('CLIENT_UNREACHABLE'), { startedAt: ago(20) }),
    'CLIENT_UNREACHABLE',
    'Services exist',
  ],
  ['a wrong command', pod(loops(128, 'StartError', 'exec: "/x": no file')), '/x', 'command or'],
  ['a secret without a value', refusal('SECRET_NOT_SET'), 'no value', 'witan secret set'],
  ['an old disk', refusal('VOLUME_DISK_STALE'), 'outdated copy', 'witan volume list'],
  ['a retired pod', { pods: [retired.pod('a')] }, 'retired', 'witan rollback shop --to 1'],
  ['a plain helm upgrade', { pods: [web.plainPod('a')] }, 'without Witan', 'witan helm upgrade'],
  ['edited initdata', edited(), 'initdata that cannot be read', 'witan deploy'],
  ['a quota', controller('Deployment', 2, QUOTA), 'exceeded quota', 'fix the quota'],
  [
    'Pod Security',
    {
      ...controller('StatefulSet', 1),
      ...event('FailedCreate', 'violates PodSecurity', 1, { kind: 'StatefulSet', name: 'web' }),
    },
    'PodSecurity',
    'policy',
  ],
  ['a dead replica', { endpoint: () => Promise.resolve(DEAD) }, 'nothing is listening', 'process'],
  ['no leader', { status: NO_QUORUM }, 'no leader', 'keep the others running'],
  [
    'a sealed cluster',
    { status: { ...NO_QUORUM, phase: GetStatusResponse_Phase.SEALED } },
    'no leader',
    'witan recover --share',
  ],
  ['a full volume', { status: { counters: { journal_waiting: 1n } } }, 'is full', 'do not restart'],
  [
    'the loss of all state',
    { ...logs(new ClientError('CLIENT_NO_MANIFEST')), endpoint: empty },
    'lost their state',
    'witan backup restore',
  ],
  [
    'an empty replica beside a dead one',
    { endpoint: async () => `${await empty()},${DEAD}` },
    'empty cluster',
    'may still have the state',
  ],
  [
    'an unsigned answer',
    { deployment: (answer) => Object.assign(answer, { highWaterMark: undefined }) },
    'CLIENT_MARK_INVALID',
    'do not trust',
  ],
];

const HARMLESS: readonly (readonly [name: string, State, warning?: string])[] = [
  ['ready pods', {}],
  ['restricted RBAC', { isRestricted: true }],
  ['a finished Job', pod({ phase: 'Succeeded', ...COMPLETED }, HOUR)],
  [
    'a Job whose sidecar is stopping',
    pod({ ...unready(), ...COMPLETED }, HOUR, { restartPolicy: 'Never' }),
  ],
  ['a CronJob between runs', controller('CronJob')],
  ['no replicas', controller('Deployment', 0)],
  ['a replaced pod', { pods: [web.pod('a', { status: { phase: 'Failed' } }), web.pod('b')] }],
  ['an old event', event('FailedMount', 'timed out')],
  ['a pod that starts', CREATING, 'PodInitializing'],
  ['a mount that failed once', { ...CREATING, ...event('FailedMount', 'cache', 1) }, 'cache'],
  ['a new claim', unschedulable('unbound PersistentVolumeClaims'), 'unbound'],
  ['a slow start', { ...pod(app({ running: {} })), ...event('Unhealthy', 'probe') }, 'probe'],
  ['an election', logs(new ClientError('CLIENT_UNREACHABLE')), 'timed out'],
  ['a pod that is yet to be created', controller('Deployment', 1), '0 of 1 pods'],
  [
    'recent restarts',
    pod(
      app(
        { running: {} },
        {
          ready: true,
          restartCount: 4,
          lastState: { terminated: { exitCode: 1, startedAt: ago(1) } },
        },
      ),
    ),
    '4 restarts',
  ],
  ['a failed Job', pod({ phase: 'Failed', ...app({ terminated: { exitCode: 2 } }) }), 'code 2'],
  ['a manifest that is set ahead of its pods', { pods: [] }, 'no pod or controller of web'],
];

beforeAll(async () => {
  test.hardware = makeHardware();
  await test.open();
  await accept(test, retired);
  await accept(test, web);
  await test.desk.witan([
    'verify',
    '--manifest',
    test.desk.path('manifest.json'),
    ...test.endpoints(),
  ]);
}, 60_000);
afterAll(() => test.close());

async function doctor({ pods = [web.pod('a')], deployments = [], events = [], ...state }: State) {
  const [replica] = test.fixture.replicas;
  const members = [{ member: { slot: 'witan-0' }, voter: true, leader: true }];
  if (replica)
    replica.faults.status = (answer) =>
      Object.assign(answer, { members, slots: ['witan-0'] }, state.status);
  if (replica) replica.faults.deployment = state.deployment ?? ((answer) => answer);
  const answers = state.isRestricted
    ? { 'pods --namespace shop': pods }
    : { ...clusterWith(...pods), deployments, events };
  const endpoint = (await state.endpoint?.()) ?? replica?.address ?? '';
  const argv = ['doctor', '--pods', '--json', '--endpoint', endpoint];
  const { code, stdout } = await test.desk.witan(
    argv,
    undefined,
    await kubectlWith(test, answers, state.log),
  );
  return { code, stdout, ...(JSON.parse(stdout) as { readonly findings: readonly Finding[] }) };
}

const saying = (text: string): unknown => expect.stringContaining(text);

it.each(FAULTS)('fails on %s', async (_, state, found, next) => {
  const { code, findings, stdout } = await doctor(state);
  expect(findings).toContainEqual(
    expect.objectContaining({ state: 'failed', found: saying(found), next: saying(next) }),
  );
  expect(stdout).not.toMatch(/witan (?:set|volume accept)/);
  expect(code).toBe(1);
});

it.each(HARMLESS.map(([name, state, warning]) => ({ name, state, warning })))(
  'passes with $name',
  async ({ state, warning }) => {
    const { code, findings } = await doctor(state);
    expect(findings.filter(({ application }) => application === 'shop')).toMatchObject(
      warning === undefined ? [] : [{ state: 'warning', found: saying(warning) }],
    );
    expect(code).toBe(0);
  },
);

it.each([
  ['cannot pull', 3, GUEST_PULL, {}, 'Image Pull error', 'registry'],
  ['cannot be created', 3, undefined, QUOTA, 'exceeded quota', 'fix the quota'],
  ['are scaled to zero', 0, undefined, {}, 'scaled down to 0', 'kubectl scale statefulset'],
])('explains Coordinators that %s', async (_, replicas, ofPod, status, found, next) => {
  const labels = { 'app.kubernetes.io/name': 'witan', 'app.kubernetes.io/instance': 'witan' };
  const metadata = { namespace: 'witan', name: 'witan', labels };
  const controllers = [
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata, spec: { replicas }, status },
  ];
  const pods = ofPod ? [{ apiVersion: 'v1', kind: 'Pod', metadata, status: ofPod }] : [];
  const readPods = () => Promise.resolve({ pods, controllers, findings: [] });
  const findingsIn = async (namespace: string) =>
    (
      await diagnose(undefined, [], {
        ...NO_SURROUNDINGS,
        installation: { namespace, name: 'witan' },
        readPods,
      })
    ).findings;
  expect(await findingsIn('witan')).toMatchObject([
    { state: 'failed', found: saying(found), next: saying(next) },
  ]);
  expect(await findingsIn('staging')).toEqual([]);
});
