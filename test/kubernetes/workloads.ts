/** The example of the README, and a pod that asks for certificates all the time. */
import { join } from 'node:path';
import { deployWorkloads, installedValues, prepareCoordinators, type Plan } from '@witan/suite';
import type { Build } from './builds.ts';
import type { Stage } from './stage.ts';

const root = join(import.meta.dirname, '../..');
const WORKLOADS = [join(root, 'deploy/examples/talk.yaml')];
/** Long enough for every step that follows, in milliseconds. */
const LOAD_MS = 3_600_000;

/** An installation of one of several builds. */
export interface BuiltPlan extends Plan {
  readonly build: Build;
}

/** Writes what `kubectl apply` takes; only this test has a workload that runs the load. */
export async function prepare({ owner }: Stage, plan: Plan): Promise<string> {
  return await prepareCoordinators(owner, plan, 'load');
}

/** Sets the manifest and rolls out all workloads. */
export async function deploy({ owner }: Stage): Promise<void> {
  await deployWorkloads(owner, WORKLOADS, 'load', {
    // The two Services that generated pods use.
    endpoints: ['witan', 'witan-all'].map((name) => `${name}.${owner.cluster.namespace}.svc:7070`),
    coordinators: installedValues(owner).coordinators,
    workload: 'load',
    channel: 'fresh',
    concurrency: 1,
    durationMs: LOAD_MS,
    pauseMs: 100,
  });
}
