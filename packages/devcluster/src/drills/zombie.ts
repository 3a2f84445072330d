/**
 * Drill `zombie`: the host suspends a replica until it has been replaced and then resumes it. It
 * also starts a process on the retired replica's disk (I2, I4).
 */
import { freePorts } from '../servers/ports.ts';
import { emptyDisk } from './clone.ts';
import type { DrillFixture } from './fixture.ts';

const END_MS = 30_000;
/** The exit code of a replica that a later incarnation has replaced. */
const REPLACED = 4;

export async function zombie(fixture: DrillFixture): Promise<void> {
  const [leader, voter = ''] = await fixture.byRole();
  await zombieOf(fixture, 'voter', voter);
  await zombieOf(fixture, 'leader', leader);
}

async function zombieOf(fixture: DrillFixture, role: string, slot: string): Promise<void> {
  const { cluster } = fixture;
  const { guestId } = cluster.slot(slot);
  const retired = cluster.layout.data(slot);
  const [port = 0] = await freePorts(1);
  const dataDirectory = emptyDisk(fixture, `${slot}-${port}`);
  await fixture.step(`${role}: replace`, `Pause ${slot} and start its successor`, async () => {
    await cluster.signalSlot(slot, 'SIGSTOP');
    cluster.relays.get(slot)?.point(port);
    await cluster.startSlot(slot, { dataDirectory, listen: `127.0.0.1:${port}` });
    await fixture.whole();
    await fixture.more(20);
    return { acknowledged: await fixture.acknowledged() };
  });
  await fixture.step(`${role}: revive`, `Resume the old ${slot}`, async () => {
    await cluster.tee.signal(guestId, 'SIGCONT');
    const exit = await fixture.ended(guestId, END_MS);
    fixture.claim(`a replaced ${role} exits with code ${REPLACED}`, exit?.exitCode === REPLACED);
    if (exit === undefined) await cluster.tee.signal(guestId, 'SIGKILL');
    await fixture.claimOneEach();
    await fixture.more(10);
    return { 'exit code': exit?.exitCode ?? 'runs on' };
  });
  await fixture.step(
    `${role}: old disk`,
    `Start ${slot} on the replaced replica’s disk`,
    async () => {
      await cluster.killSlot(slot);
      await cluster.startSlot(slot, { dataDirectory: retired, listen: `127.0.0.1:${port}` });
      await fixture.whole();
      await fixture.claimOneEach();
      await fixture.more(10);
      return { acknowledged: await fixture.acknowledged() };
    },
  );
}
