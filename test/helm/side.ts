/** One side of the comparison: an API server whose releases plain Helm or `witan helm` manages. */
import { mkdtempSync, rmSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { abandonedIn } from './differences.ts';
import type { Installation } from './installation.ts';
import type { Kubernetes } from './kubernetes.ts';
import { isHook, titleOf, type KubeObject } from './objects.ts';
import { start, type Outcome, type Running } from './programs.ts';
import type { Step } from './sequences.ts';
import { fieldsOf, startPod, type Snapshot } from './snapshot.ts';

export interface Side {
  readonly kubernetes: Kubernetes;
  readonly namespace: string;
  /** The path of Helm. */
  readonly helm: string;
  /** Absent on the side of plain Helm. */
  readonly installation?: Installation;
}

/** A side after a step. */
export interface Observation extends Outcome {
  readonly objects: readonly KubeObject[];
  readonly snapshot: Snapshot;
}

/** Starts a command with new, empty working and configuration directories. */
export function startCommand(
  side: Side,
  argv: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Running {
  const { kubeconfig } = side.kubernetes;
  const lasting = dirname(kubeconfig);
  const cwd = mkdtempSync(join(lasting, 'machine-'));
  const { outcome, signal } = start([...argv, `--namespace=${side.namespace}`], {
    cwd,
    env: {
      PATH: [join(import.meta.dirname, 'bin'), process.env['PATH']].join(delimiter),
      HOME: cwd,
      TMPDIR: cwd,
      WITAN_CONFIG_HOME: join(cwd, 'config'),
      KUBECONFIG: kubeconfig,
      KUBECACHEDIR: join(lasting, 'kube-cache'),
      NODE_COMPILE_CACHE: join(lasting, 'compile-cache'),
      TEST_HELM: side.helm,
      WITAN_IMAGE_OFFLINE: 'true',
      ...env,
    },
  });
  return { signal, outcome: outcome.finally(() => rmSync(cwd, { recursive: true, force: true })) };
}

/** Runs a step, and then starts a new pod of each workload. A Job's pod starts with the Job. */
export async function perform(side: Side, step: Step): Promise<Observation> {
  const { kubernetes, namespace, installation } = side;
  const entries: (readonly [string, string])[] = [];
  const argv =
    installation === undefined || step.witan === undefined
      ? ['helm', ...step.helm]
      : installation.helmCommand(step.witan);
  const running = startCommand(side, argv, { TEST_KILL: step.kill });
  kubernetes.onJob = async (job) => {
    if (!isHook(job)) return 'Complete';
    entries.push(...(await startPod(job, await kubernetes.objects(namespace), installation)));
    const { hook = 'Complete' } = step;
    if (hook === 'Complete' || hook === 'Failed') return hook;
    running.signal(hook);
    return undefined;
  };
  const outcome = await running.outcome;
  const objects = await kubernetes.objects(namespace);
  const abandoned = abandonedIn(objects);
  for (const object of objects) {
    if (abandoned.has(object)) entries.push([`${titleOf(object)} kind`, object.kind]);
    else entries.push(...fieldsOf(object), ...(await startPod(object, objects, installation)));
  }
  return { ...outcome, objects, snapshot: new Map(entries) };
}
