/** Three Coordinators from the built package, and the pods that ask them for certificates. */
import { mkdir, mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';
import type { DevCluster } from '../../../../packages/devcluster/src/cluster.ts';
import {
  startDeployment,
  type Deployment,
} from '../../../../packages/devcluster/src/deployment.ts';
import {
  LOAD_PROGRAM,
  readReferenceValues,
  waitForStatuses,
} from '../../../../packages/devcluster/src/harness.ts';
import { sleepMs } from '../../../../packages/devcluster/src/processes.ts';
import { bundle } from '../../../../scripts/build/bundle.ts';
import { PACKAGE_FILE, PROGRAMS_FILE, programsOf } from '../../../../scripts/build/programs.ts';
import type { PodTemplate } from '../many-pods.ts';
import type { PodLine, PodLoad, PodSettings } from './mesh-pods-guest.ts';

/** One process would be the bottleneck on more than one core. */
export const PROCESSES: number = 2;
const POLL_INTERVAL_MS = 100;
/** A wait fails if the pods print nothing for this long. */
const STALL_MS = 90_000;

/** Many pods in one process. */
export const PODS_PROGRAM: ProgramSpec = {
  ...LOAD_PROGRAM,
  name: 'pods',
  entry: 'test/bench/cluster/mesh/mesh-pods-guest.ts',
  files: [...LOAD_PROGRAM.files, 'packages/initializer/src', 'test/bench/cluster'],
};

/** The simulated vendor's RSA keys take seconds to make, so all clusters of a run share them. */
let vendorKeys: Buffer | undefined;

/** Runs `use` against a new cluster, and then removes the cluster. */
export async function withBuiltCluster<Value>(
  use: (deployment: Deployment) => Promise<Value>,
  program: ProgramSpec = PODS_PROGRAM,
  coordinator?: ProgramSpec,
): Promise<Value> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-pods-'));
  let deployment: Deployment | undefined;
  try {
    const keysFile = join(directory, 'cluster/tee/hierarchy.json');
    await mkdir(dirname(keysFile), { recursive: true, mode: 0o700 });
    if (vendorKeys !== undefined) await writeFile(keysFile, vendorKeys, { mode: 0o600 });
    deployment = await startDeployment(directory, {
      coordinator: coordinator ?? (await buildCoordinator(join(directory, 'dist'))),
      prepare: (cluster) => acceptProgram(cluster, program),
    });
    vendorKeys ??= await readFile(keysFile);
    return await use(deployment);
  } finally {
    await deployment?.cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
}

/** Bundles the sources as `npm run build` does, so that a stale `dist` is never measured. */
async function buildCoordinator(root: string): Promise<ProgramSpec> {
  await mkdir(root);
  const programs = programsOf(await bundle(REPOSITORY_ROOT, root));
  await writeFile(join(root, PROGRAMS_FILE), JSON.stringify(programs));
  await writeFile(join(root, PACKAGE_FILE), JSON.stringify({ type: 'module' }));
  const { entry = '', files = [] } = programs['simulated-coordinator'] ?? {};
  // Under this name it runs with Node's default heap settings, as in the image.
  const name = 'built-coordinator';
  return { name, root, entry, files: files.filter((file) => /\.js(on)?$/.test(file)) };
}

/** Adds a program to the workloads that the manifest will list. */
async function acceptProgram(cluster: DevCluster, program: ProgramSpec): Promise<void> {
  const values = await readReferenceValues(cluster);
  const measurement = await cluster.tee.measure(program);
  const workload = values.workload.map((entry) => ({
    ...entry,
    measurement: [...(entry['measurement'] as readonly string[]), measurement],
  }));
  await writeFile(cluster.layout.referenceValues, JSON.stringify({ ...values, workload }));
}

/** The highest Raft term of the replicas. */
export async function termOf({ cluster }: Deployment): Promise<number> {
  const statuses = await waitForStatuses(cluster, 'a status', (all) => all.length > 0);
  return Math.max(...statuses.map(({ term }) => term));
}

/** Running pods. */
export interface Pods {
  /** All output so far. */
  lines(): Promise<readonly PodLine[]>;
  /** Waits until `count` lines match. @returns the last of them */
  until(count: number, matches: (line: PodLine) => boolean, stallMs?: number): Promise<PodLine>;
  stop(): Promise<void>;
}

/** Pods of the example's workload `orders`, on 100 nodes. */
export async function podTemplate(
  deployment: Deployment,
  tee: PodTemplate['tee'] = 'snp',
  program: ProgramSpec | string = 'initializer',
): Promise<PodTemplate> {
  const { cluster } = deployment;
  return {
    endpoints: cluster.endpoints,
    initdata: Buffer.from(await deployment.initdata('orders')).toString(),
    directory: cluster.layout.tee,
    measurement: await cluster.tee.measure(program),
    tee,
    nodes: 100,
  };
}

let started = 0;

/** Starts the pods, divided among several processes. */
export async function startPods(
  deployment: Deployment,
  load: PodLoad,
  program: ProgramSpec = PODS_PROGRAM,
  endpoints: readonly string[] = deployment.cluster.endpoints,
): Promise<Pods> {
  const { tee, layout } = deployment.cluster;
  const initdata = await deployment.initdata('orders');
  const processes = Math.min(PROCESSES, Math.ceil(load.count));
  const base = join(layout.directory, `pods-${(started += 1)}`);
  const settings: PodSettings = {
    template: { ...(await podTemplate(deployment, 'snp', program)), endpoints, nodes: 1 },
    load: { ...load, count: load.count / processes },
  };
  await writeFile(`${base}.json`, JSON.stringify(settings));
  const output = await open(`${base}.out`, 'a+');
  const launch = { program, initdata, args: [`${base}.json`], chip: 'chip-pods' };
  const files = { stdoutPath: `${base}.out`, stderrPath: `${base}.out` };
  const guests = await Promise.all(
    Array.from({ length: processes }, () => tee.launch({ tee: 'snp', ...launch, ...files })),
  );
  const all: PodLine[] = [];
  let [rest, errors] = ['', ''];
  const lines = async (): Promise<readonly PodLine[]> => {
    const added = `${rest}${await output.readFile('utf8')}`.split('\n');
    rest = added.pop() ?? '';
    for (const line of added) {
      if (line.startsWith('{"')) all.push(JSON.parse(line) as PodLine);
      else errors += `${line}\n`;
    }
    if (errors.includes('Error')) throw new Error(`the pods failed: ${errors}`);
    return all;
  };
  return {
    lines,
    until: async (count, matches, stallMs = STALL_MS) => {
      const sinceMs = Date.now();
      for (;;) {
        const found = (await lines()).filter(matches);
        const last = found[count - 1];
        if (last !== undefined) return last;
        if (Date.now() - Math.max(sinceMs, found.at(-1)?.atMs ?? 0) > stallMs) {
          throw new Error(`the pods stalled at ${found.length} of ${count}\n${errors.slice(-500)}`);
        }
        await sleepMs(POLL_INTERVAL_MS);
      }
    },
    stop: async () => {
      for (const { guestId } of guests) await tee.signal(guestId, 'SIGTERM');
      for (const { guestId } of guests) await tee.wait(guestId);
      await output.close();
    },
  };
}
