import type { ReplicaStatus } from '@witan/client';
import type { ClusterFixture } from '../src/fixture/fixture.ts';
import { until } from '../src/until.ts';

const WAIT_MS = 60_000;

/** Polls until the condition holds of what the replicas say. */
export async function untilStatuses(
  fixture: Pick<ClusterFixture, 'statuses'>,
  condition: (all: readonly ReplicaStatus[]) => boolean,
): Promise<readonly ReplicaStatus[]> {
  let all: readonly ReplicaStatus[] = [];
  const found = (): string =>
    all.map(({ slot, phase, role, leader }) => `${slot} ${phase} ${role} ${leader}`).join(', ');
  const isMet = async (): Promise<boolean> => condition((all = await fixture.statuses()));
  await until(() => `other statuses than ${found()}`, WAIT_MS, isMet, 50);
  return all;
}
