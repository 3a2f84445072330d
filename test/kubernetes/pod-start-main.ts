/**
 * `npm run test:pod-start`: checks and times the start of confidential pods on the cluster in
 * KUBECONFIG. It needs Kubernetes 1.29 or later, and the images of `npm run images` on every node.
 *
 *   npm run test:pod-start -- [--rounds N] [--load-images COMMAND]
 *
 * With `--rounds 0`, it runs only the checks.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { toYaml } from '@witan/kubernetes';
import { Kubernetes, Owner, runTemplate, until } from '@witan/suite';
import { interruptible } from './interruption.ts';

const IMAGE = 'localhost/witan/cli:0.5.0';
const NODE = '/usr/local/bin/node';
const ADDED_SECONDS_MAX = 2;
/** The kubelet polls containers at this interval, and starts one init container per poll. */
const POLL_MS = 1000;
const TIMEOUT_MS = 90_000;
const CONFIDENTIAL = { runtimeClassName: 'kata-qemu-snp' };
const SMALL = { requests: { cpu: '100m', memory: '128Mi' }, limits: { cpu: '1', memory: '128Mi' } };

/** Prints when its process started. */
const REPORT_START = 'console.log(performance.timeOrigin); setInterval(() => {}, 1e6)';
/** Fails unless the renewer has the certificate, and the first attempt to connect succeeds. */
const CONNECT = "fs.statSync('/witan/ready'); net.connect('/witan/workload-api.sock', () => ";
const REPORT_KEY = `${CONNECT}{
  const { mode, gid } = fs.statSync('/tls/key');
  console.log((mode & 0o777).toString(8), gid, fs.readFileSync('/tls/key', 'utf8'));
  process.exit(0);
})`;
/** Anonymous memory and the cgroup's peak, under either cgroup version. */
const REPORT_MEMORY = `
  const peak = ['memory.peak', 'memory/memory.max_usage_in_bytes']
    .map((name) => '/sys/fs/cgroup/' + name).find(fs.existsSync);
  console.log(Math.ceil(fs.readFileSync(peak, 'utf8') / 2 ** 20));`;

function container(name: string, script: string, more: object = {}): object {
  return { name, image: IMAGE, command: [NODE, '-e', script], ...more };
}

/** Without replicas, so that each start can be timed. */
function deployment(name: string, spec: object, more: object = {}, annotations = {}): object {
  const containers = [container('app', REPORT_START, more)];
  const template = {
    metadata: { labels: { app: name }, annotations },
    spec: { terminationGracePeriodSeconds: 1, containers, ...spec },
  };
  const selector = { matchLabels: { app: name } };
  const top = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name } };
  return { ...top, spec: { replicas: 0, selector, template } };
}

/** A Job whose sidecar needs the socket. Witan's containers get only their requested memory. */
function job(name: string, securityContext: object): object {
  const sidecar = container('proxy', `${CONNECT}net.createServer().listen(9000))`, {
    restartPolicy: 'Always',
    startupProbe: { tcpSocket: { port: 9000 }, periodSeconds: 1, failureThreshold: 60 },
  });
  const volumeMounts = [{ name: 'tls', mountPath: '/tls' }];
  const spec = {
    ...CONFIDENTIAL,
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: 1,
    securityContext,
    initContainers: [sidecar],
    containers: [container('app', REPORT_KEY, { volumeMounts, resources: SMALL })],
    volumes: [{ name: 'tls', secret: { secretName: 'tls', defaultMode: 0o400 } }],
  };
  const annotations = {
    'witan.dev/initializer-resources': 'memory=64Mi',
    'witan.dev/renewer-resources': 'memory=64Mi',
  };
  const template = { metadata: { annotations }, spec };
  const top = { apiVersion: 'batch/v1', kind: 'Job', metadata: { name } };
  return { ...top, spec: { backoffLimit: 0, template } };
}

/** As many init containers as Witan adds, which do no work: the cost of the kubelet alone. */
const IDLE_INIT_CONTAINERS = [
  container('sidecar', 'setInterval(() => {}, 1e6)', { restartPolicy: 'Always' }),
  container('init', '0'),
];

const TIMED = ['ordinary', 'confidential', 'limited', 'no-renewer', 'idle-init'] as const;
/** The mode, group and content that each Job must find. */
const JOBS = { 'fs-group': '440 2000 k', 'root-user': '400 0 k', 'one-user': '400 999 k' };
const OBJECTS = [
  { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'tls' }, data: { key: btoa('k') } },
  deployment('ordinary', {}),
  deployment('confidential', CONFIDENTIAL),
  deployment('limited', CONFIDENTIAL, { resources: SMALL }),
  deployment('no-renewer', CONFIDENTIAL, {}, { 'witan.dev/renewer': 'false' }),
  deployment('idle-init', { initContainers: IDLE_INIT_CONTAINERS }),
  job('fs-group', { fsGroup: 2000 }),
  job('root-user', { runAsUser: 0 }),
  job('one-user', { runAsNonRoot: true, runAsUser: 999, fsGroup: 999 }),
];

async function checkJobs(cluster: Kubernetes): Promise<void> {
  for (const [name, expected] of Object.entries(JOBS)) {
    await cluster.kubectl('wait', '--for=condition=Complete', `job/${name}`, '--timeout=60s');
    assert.equal((await cluster.kubectl('logs', `job/${name}`, '-c', 'app')).trim(), expected);
    const path = 'jsonpath={.items[*].status.initContainerStatuses[*].restartCount}';
    const restarts = await cluster.kubectl('get', 'pods', '-l', `job-name=${name}`, '-o', path);
    assert.equal(restarts, '0 0 0');
  }
  console.log('ok: Jobs complete, find the socket at once, and get their file modes');
}

async function checkSecondApply({ cluster, directory }: Owner): Promise<void> {
  const file = ['-f', join(directory, 'witan-deployment/made/app.yaml')];
  // Server-side, as `witan deploy` applies. It exits with code 1 on a difference or a conflict.
  await cluster.kubectl('diff', '--server-side', ...file);
  console.log('ok: a second apply changes nothing, and has no conflicts');
}

/** Seconds from scaling up to the start of the application's process. */
async function timeStart(cluster: Kubernetes, name: string, then?: () => Promise<void>) {
  const object = `deployment/${name}`;
  await cluster.kubectl('scale', object, '--replicas=1');
  const scaledMs = Date.now();
  await cluster.kubectl('rollout', 'status', object, '--timeout=90s');
  const startedMs = await until(`the log of ${name}`, TIMEOUT_MS, async () => {
    return Number(await cluster.kubectl('logs', object, '-c', 'app')) || undefined;
  });
  await then?.();
  await cluster.kubectl('scale', object, '--replicas=0');
  await cluster.kubectl('delete', 'pods', '-l', `app=${name}`);
  return (startedMs - scaledMs) / 1000;
}

async function measure(cluster: Kubernetes, rounds: number): Promise<void> {
  const times = new Map(TIMED.map((name) => [name, [] as number[]]));
  const reportMemory = async (): Promise<void> => {
    const target = ['deployment/limited', '-c', 'witan-renewer'];
    const peak = await cluster.kubectl('exec', ...target, '--', NODE, '-e', REPORT_MEMORY);
    console.log(`peak memory of the renewer: ${peak.trim()} MiB`);
  };
  for (let round = 0; round < rounds; round += 1) {
    for (const [name, list] of times) {
      const then = round === 0 && name === 'limited' ? reportMemory : undefined;
      // The last pod disappeared at a poll. Spread the starts evenly over the interval.
      await sleep((POLL_MS * round) / rounds);
      list.push(await timeStart(cluster, name, then));
    }
  }
  const medians: number[] = [];
  for (const [name, list] of times) {
    const sorted = list.toSorted((left, right) => left - right).map((time) => time.toFixed(2));
    console.log(`${name}: median ${sorted[sorted.length >> 1]} s of ${sorted.join(' ')}`);
    medians.push(Number(sorted[sorted.length >> 1]));
  }
  const [ordinary = NaN, confidential = NaN] = medians;
  const added = confidential - ordinary;
  const verdict = added <= ADDED_SECONDS_MAX ? 'met' : 'MISSED';
  console.log(`Witan adds ${added.toFixed(2)} s; target: ${ADDED_SECONDS_MAX} s, ${verdict}`);
  if (verdict !== 'met') process.exitCode = 1;
}

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '9' }, 'load-images': { type: 'string' } },
});
const cluster = new Kubernetes('witan-pod-start');
const directory = mkdtempSync(join(tmpdir(), 'witan-pod-start-'));
const owner = new Owner(cluster, directory, join(import.meta.dirname, '../../dist'));
const load = values['load-images'];
if (load !== undefined) await runTemplate(load, join(owner.dist, 'witan-images.tar'));
await cluster.create();
try {
  await interruptible(cluster, async () => {
    const place = ['--namespace', cluster.namespace, '--kubernetes', await Kubernetes.version()];
    await cluster.apply(await owner.witan(['install', '--simulated', '--replicas', '1', ...place]));
    const yaml = OBJECTS.map((object) => toYaml(object)).join('---\n');
    await owner.witan(['deploy', '-f', owner.write('app.yaml', yaml), ...place]);
    await checkJobs(cluster);
    await checkSecondApply(owner);
    if (values.rounds !== '0') await measure(cluster, Number(values.rounds));
  });
} catch (error) {
  console.error(await cluster.kubectl('get', 'pods'));
  const logs = ['logs', '-l', 'job-name', '--all-containers', '--prefix', '--ignore-errors'];
  console.error(await cluster.kubectl(...logs));
  throw error;
} finally {
  await cluster.remove(false);
  rmSync(directory, { recursive: true, force: true });
}
