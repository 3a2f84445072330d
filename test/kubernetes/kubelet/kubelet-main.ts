/** `npm run test:kubelet`: checks guest policies against a real kubelet and containerd. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { describeError } from '@witan/core';
import * as kubernetes from '@witan/kubernetes';
import { readReachable } from '@witan/oci';
import { readInitdata } from '@witan/manifest';
import { Kubernetes } from '@witan/suite';
import { readPolicyRego } from '../../../packages/kubernetes/src/policy/rego.ts';
import { SETTINGS } from '../../../packages/kubernetes/test/support/deployments.ts';
import { openInBoth } from '../../../packages/kubernetes/testing/both-engines.ts';
import { IMAGES, INITIALIZER_IMAGE, writeImages, writeRecorder } from './node-files.ts';
import { requestsOf, type OciSpec, type Recording } from './replay.ts';
import { NAMESPACE, RUNTIME_CLASS, SHARED_OBJECTS, workloadOf } from './workloads.ts';
import { parseCommandLine } from '../../support/command-line.ts';

const USAGE = `Usage: npm run test:kubelet -- STEP DIR [options]

  prepare DIR --runc PATH --busybox PATH
      Writes DIR/images.tar and DIR/recording-runc. Then start a cluster (1.29 or later) of one
      node on this machine, load the images, and add the RuntimeClass ${RUNTIME_CLASS} with a
      containerd handler that runs recording-runc and has privileged_without_host_devices.
  record DIR [--first SEED] [--count N]
      Generates N workloads (default 300), runs them on the cluster in KUBECONFIG, and keeps what
      runc was given in DIR/pods.
  check DIR
      Replays the recordings against the policies of this checkout; needs no cluster.
`;

const BATCH_SIZE = 50;
const STALL_MS = 30_000;
const POLL_INTERVAL_MS = 5000;

interface ListedPod {
  readonly metadata: { name: string; uid: string; labels: Record<string, string> };
  readonly spec: Recording['spec'];
  readonly status: { readonly conditions?: readonly { type: string; status: string }[] };
}

/** Runs `generate` on the workload of a seed. */
async function generated(seed: number): Promise<kubernetes.TransformedDeployment> {
  const sources = kubernetes.readSources([
    { name: 'workload', text: JSON.stringify(workloadOf(seed)) },
    { name: 'shared', text: SHARED_OBJECTS.map((one) => kubernetes.toYaml(one)).join('---\n') },
  ]);
  const read = kubernetes.knownImages(JSON.stringify(IMAGES), 'images');
  const { images } = await readReachable(kubernetes.imagesOfDeployment(sources), read);
  return kubernetes.transformDeployment(sources, {
    ...SETTINGS,
    images,
    initializerImage: INITIALIZER_IMAGE,
    namespace: NAMESPACE,
    simulated: { secretName: 'witan-simulated' },
    kubernetesMinor: seed % 4 === 0 ? 28 : 34,
  });
}

/** @returns the number of pods that did not start */
async function recordBatch(cluster: Kubernetes, directory: string, seeds: readonly number[]) {
  const texts: string[] = [];
  for (const seed of seeds) {
    await generated(seed).then(
      ({ files }) => texts.push(files[0]?.text ?? ''),
      (error: unknown) => console.log(`${seed}: generate refuses: ${describeError(error)}`),
    );
  }
  const input = texts.map((text) => `---\n${text}\n`).join('');
  const create = ['create', '--namespace', NAMESPACE, '-f', '-', '-o', 'name'];
  const { stderr } = spawnSync('kubectl', create, { input, encoding: 'utf8' });
  for (const line of stderr.split('\n')) if (line && !line.startsWith('Warning')) console.log(line);
  const pods = await readyPods(cluster, `seed in (${seeds.join(',')})`, texts.length);
  savePods(directory, pods);
  const kinds = 'deployments,statefulsets,daemonsets,replicasets,rc,cronjobs,jobs,pods';
  await cluster.kubectl('delete', kinds, '--all', '--wait=false');
  return texts.length - pods.length;
}

/** Waits until all pods are ready or the node makes no more progress. */
async function readyPods(
  cluster: Kubernetes,
  selector: string,
  count: number,
): Promise<readonly ListedPod[]> {
  let ready: readonly ListedPod[] = [];
  let deadlineMs = Date.now() + 4 * STALL_MS;
  while (ready.length < count && Date.now() < deadlineMs) {
    await setTimeout(POLL_INTERVAL_MS);
    const { items } = await cluster.json<{ items: ListedPod[] }>('get', 'pods', '-l', selector);
    const now = items.filter(({ status }) =>
      status.conditions?.some((one) => one.type === 'Ready' && one.status === 'True'),
    );
    if (now.length > ready.length) deadlineMs = Date.now() + STALL_MS;
    ready = now;
  }
  if (ready.length < count) console.log(await cluster.kubectl('events', '--types=Warning'));
  return ready;
}

function savePods(directory: string, pods: readonly ListedPod[]): void {
  const files = readdirSync(join(directory, 'requests'));
  const read = (file: string): unknown =>
    JSON.parse(readFileSync(join(directory, 'requests', file), 'utf8'));
  const created = files
    .filter((file) => file.endsWith('.create'))
    .map((file) => ({ id: file.replace('.create', ''), config: read(file) as OciSpec }));
  for (const { metadata, spec } of pods) {
    const containers = created
      .filter(
        ({ config }) => config.annotations['io.kubernetes.cri.sandbox-name'] === metadata.name,
      )
      .map(({ id, config }) => {
        const name = config.annotations['io.kubernetes.cri.container-name'] ?? 'SANDBOX';
        const execs = files.filter((file) => file.startsWith(`${id}.exec.`)).map(read);
        return [name, { config, execs }] as const;
      });
    const recording = { name: metadata.name, spec, containers: Object.fromEntries(containers) };
    const file = join(directory, 'pods', `${metadata.labels['seed']}.json`);
    writeFileSync(file, JSON.stringify(recording));
  }
}

async function record(directory: string, first: number, count: number): Promise<number> {
  const cluster = new Kubernetes(NAMESPACE);
  let missing = 0;
  await cluster.create();
  try {
    await cluster.apply(JSON.stringify({ apiVersion: 'v1', kind: 'List', items: SHARED_OBJECTS }));
    const seeds = Array.from({ length: count }, (_, index) => first + index);
    for (let at = 0; at < count; at += BATCH_SIZE) {
      missing += await recordBatch(cluster, directory, seeds.slice(at, at + BATCH_SIZE));
      console.log(`${Math.min(count, at + BATCH_SIZE)} of ${count}; ${missing} did not start`);
    }
  } finally {
    await cluster.remove(false);
  }
  return missing === 0 ? 0 : 1;
}

async function check(directory: string): Promise<number> {
  const counts = { pods: 0, containers: 0, execs: 0, refusedAfterWarning: 0, refused: 0 };
  for (const file of readdirSync(join(directory, 'pods'))) {
    const recording = JSON.parse(readFileSync(join(directory, 'pods', file), 'utf8')) as Recording;
    const made = await generated(Number.parseInt(file, 10)).catch((error: unknown) => {
      if (!(error instanceof kubernetes.KubernetesError)) throw error;
      console.log(`${file}: generate now refuses: ${describeError(error)}`);
    });
    if (made === undefined) continue;
    const [workload] = made.workloads;
    const rego = readInitdata(workload?.initdata ?? new Uint8Array()).get('policy.rego');
    const policy = readPolicyRego(rego ?? '')?.pod;
    if (policy === undefined) throw new Error(`${file} has no policy`);
    const engine = openInBoth(policy);
    // Later requests depend on earlier ones, so only the first refusal counts.
    const refused = requestsOf(recording).find(
      ({ kind, request }) => !engine.allows(kind, request),
    );
    const containers = Object.values(recording.containers);
    counts.pods += 1;
    counts.containers += containers.length;
    counts.execs += containers.flatMap(({ execs }) => execs).length;
    if (refused === undefined) continue;
    const isWarned = workload?.warnings.some((one) => one.includes('optional Secret key')) === true;
    counts[isWarned ? 'refusedAfterWarning' : 'refused'] += 1;
    const { kind, request, about } = refused;
    console.log(`${file}: ${kind} ${about}: ${engine.refusedBy(kind, request).join(', ')}`);
    writeFileSync(join(directory, `refused-${file}`), JSON.stringify({ policy, ...refused }));
  }
  console.log(counts);
  return counts.pods > 0 && counts.refused === 0 ? 0 : 1;
}

async function main(): Promise<number> {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseCommandLine(
    {
      options: { runc: text, busybox: text, first: text, count: text, help: { type: 'boolean' } },
      allowPositionals: true,
    },
    USAGE,
  );
  const { runc, busybox, first = '0', count = '300' } = values;
  const [step, given] = positionals;
  const directory = given && resolve(given);
  if (directory && step === 'check') return await check(directory);
  if (directory && step === 'record') return await record(directory, Number(first), Number(count));
  if (directory && step === 'prepare' && runc !== undefined && busybox !== undefined) {
    for (const name of ['requests', 'pods']) mkdirSync(join(directory, name), { recursive: true });
    await writeRecorder(directory, resolve(runc));
    await writeImages(directory, busybox);
    return 0;
  }
  process.stdout.write(USAGE);
  return values.help === true ? 0 : 2;
}

process.exitCode = await main();
