/**
 * Drill `pause`: the host suspends the leader until another is elected, then resumes it with reads
 * and writes queued (I5). None may be answered from stale state.
 */
import { CodedError } from '@witan/core';
import { clientOf, statusesOf } from '../harness.ts';
import type { DrillFixture } from './fixture.ts';

const ROUNDS = 3;
const READS = 20;
const READ_MS = 30_000;

export async function pause(fixture: DrillFixture): Promise<void> {
  for (let round = 1; round <= ROUNDS; round += 1) await pauseOnce(fixture, round);
}

async function pauseOnce(fixture: DrillFixture, round: number): Promise<void> {
  const { cluster } = fixture;
  const [leader] = await fixture.byRole();
  const { listen } = cluster.slot(leader);
  const clients = await Promise.all(
    Array.from({ length: READS }, () => clientOf(cluster, [listen], READ_MS)),
  );
  let floor = 0;
  let waiting: Promise<readonly (number | undefined)[]> = Promise.resolve([]);
  try {
    await fixture.step(`pause ${round}`, `Stop ${leader} with connections open`, async () => {
      // Open each client's connection now; it stays open while the process is suspended.
      await Promise.all(clients.map((client) => client.getDeployment()));
      await cluster.signalSlot(leader, 'SIGSTOP');
      await fixture.more(30);
      if (round === 1) await fixture.update();
      floor = (await fixture.read(others(fixture, leader), READ_MS)) ?? 0;
      const all = await statusesOf(cluster);
      const now = all.find(({ role }) => role === 'leader')?.slot ?? 'none';
      fixture.claim('another replica becomes the leader', now !== leader && now !== 'none');
      return { 'leads now': now, 'commit index': floor };
    });
    await fixture.step(
      `resume ${round}`,
      `Send ${READS} reads to ${leader}, then resume it`,
      async () => {
        waiting = Promise.all(
          clients.map(async (client) => {
            try {
              const answer = await client.getDeployment();
              return answer.kind === 'settled' ? answer.mark.commitIndex : 0;
            } catch (error) {
              // If a client rejects a response below its floor, the response was stale.
              if (error instanceof CodedError) {
                return error.code === 'CLIENT_BELOW_FLOOR' ? 0 : undefined;
              }
              throw error;
            }
          }),
        );
        await cluster.signalSlot(leader, 'SIGCONT');
        const answers = (await waiting).filter((index) => index !== undefined);
        const stale = answers.filter((index) => index < floor);
        fixture.claim(`no read returns a state before index ${floor}`, stale.length === 0);
        await fixture.whole();
        await fixture.more(10);
        return { answered: answers.length, stale: stale.length };
      },
    );
  } finally {
    for (const client of clients) client.close();
    await waiting.catch(() => undefined);
  }
}

function others(fixture: DrillFixture, slot: string): readonly string[] {
  return fixture.cluster.slots.filter((item) => item.slot !== slot).map(({ address }) => address);
}
