/** The example of the README, and a pod that asks for certificates all the time. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { deployWorkloads } from '@witan/suite';
import type { KubernetesFixture } from './fixture.ts';

/** Two workloads that call each other. */
export const TALK: string = join(import.meta.dirname, '../../deploy/examples/talk.yaml');
/** Long enough for any step, in milliseconds. */
const LOAD_MS = 3_600_000;

/** Sets the manifest and rolls out all workloads. */
export async function deploy({ owner }: KubernetesFixture): Promise<void> {
  const keys = 'witan-deployment/keys';
  if (!existsSync(owner.keyFile))
    await owner.witan(['owner', 'create', '--name', owner.name, '--out', keys]);
  await deployWorkloads(owner, [TALK], 'load', {
    // The two Services that generated pods use.
    endpoints: ['witan', 'witan-all'].map((name) => `${name}.${owner.cluster.namespace}.svc:7070`),
    coordinators: [],
    approvers: { keys: [owner.read(`${keys}/${owner.name}.pub.pem`)], threshold: 1 },
    workload: 'load',
    channel: 'fresh',
    concurrency: 1,
    durationMs: LOAD_MS,
    pauseMs: 100,
  });
}
