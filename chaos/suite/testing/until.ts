import { setTimeout as sleep } from 'node:timers/promises';
import type { ReplicaStatus } from '@witan/client';
import type { ClusterFixture } from '../src/fixture/fixture.ts';

const WAIT_MS = 60_000;

/** Polls until the condition holds of what the replicas say. */
export async function untilStatuses(
  fixture: Pick<ClusterFixture, 'statuses'>,
  condition: (all: readonly ReplicaStatus[]) => boolean,
): Promise<readonly ReplicaStatus[]> {
  const untilMs = performance.now() + WAIT_MS;
  let all: readonly ReplicaStatus[] = [];
  while (performance.now() < untilMs) {
    all = await fixture.statuses();
    if (condition(all)) return all;
    await sleep(50);
  }
  const found = all.map(({ slot, phase, role, leader }) => `${slot} ${phase} ${role} ${leader}`);
  throw new Error(`the cluster did not get there: ${found.join(', ')}`);
}
