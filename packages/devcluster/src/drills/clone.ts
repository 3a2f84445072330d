/**
 * Drill `clone`: the host starts a second instance of the measured code for a slot whose replica is
 * running (I2): on the same disk, on a copy of it, and with the slot's name routed to the copy.
 */
import { join } from 'node:path';
import { sleepMs } from '../processes.ts';
import { statusesOf } from '../harness.ts';
import { freePorts } from '../servers/ports.ts';
import type { DrillFixture } from './fixture.ts';

const WATCH_MS = 4_000;
const REFUSED_MS = 15_000;
const REFUSAL = 'SLOT_HELD_BY_LIVE_INCARNATION';

export async function clone(fixture: DrillFixture): Promise<void> {
  const [leader, voter = ''] = await fixture.byRole();
  for (const [role, slot] of [
    ['voter', voter],
    ['leader', leader],
  ] as const) {
    await cloneOf(fixture, role, slot);
  }
}

async function cloneOf(fixture: DrillFixture, role: string, slot: string): Promise<void> {
  const { cluster } = fixture;
  const [port = 0] = await freePorts(1);
  const listen = `127.0.0.1:${port}`;
  const original = await incarnationOf(fixture, slot);
  await fixture.step(`${role}: same disk`, `Start ${slot} twice on one disk`, async () => {
    const data = cluster.layout.data(slot);
    const guestId = await fixture.launch(`twin-${slot}`, { slot, listen, data });
    const exit = await fixture.ended(guestId, REFUSED_MS);
    if (exit === undefined) await cluster.tee.signal(guestId, 'SIGKILL');
    fixture.claim(
      'a second process on the same disk exits',
      exit !== undefined && exit.exitCode !== 0,
    );
    return { 'exit code': exit?.exitCode ?? 'runs' };
  });
  let guestId = '';
  await fixture.step(
    `${role}: copied disk`,
    `Start ${slot} again on a copy of its disk`,
    async () => {
      const data = await fixture.image(slot);
      guestId = await fixture.launch(`clone-${slot}`, { slot, listen, data });
      const before = await fixture.acknowledged();
      await sleepMs(WATCH_MS);
      const now = await incarnationOf(fixture, slot);
      fixture.claim('a live incarnation is not displaced', now === original);
      await fixture.claimOneEach();
      const answered = await fixture.read([listen], 3_000);
      fixture.claim('a clone that was not admitted serves no reads', answered === undefined);
      const refused = await fixture.watch.count(REFUSAL);
      fixture.claim('the clone’s join request is rejected', refused > 0);
      return { displaced: now !== original, acknowledged: (await fixture.acknowledged()) - before };
    },
  );
  await fixture.step(`${role}: name`, `Route ${slot}’s address to the clone`, async () => {
    cluster.relays.get(slot)?.point(port);
    const before = await fixture.acknowledged();
    await sleepMs(WATCH_MS);
    await fixture.more(10);
    await fixture.claimOneEach();
    return { acknowledged: (await fixture.acknowledged()) - before };
  });
  await fixture.step(`${role}: end`, 'Stop the clone and restore the route', async () => {
    // The clone may already have detected the duplicate and exited.
    await cluster.tee.signal(guestId, 'SIGKILL').catch(() => undefined);
    cluster.relays.get(slot)?.point(portOf(cluster.slot(slot).listen));
    await restoreIfReplaced(fixture, slot);
    await fixture.whole();
    await fixture.more(10);
    return { acknowledged: await fixture.acknowledged() };
  });
}

/** Restores the slot if the clone replaced an unresponsive original, which has then exited. */
async function restoreIfReplaced(fixture: DrillFixture, slot: string): Promise<void> {
  const { cluster } = fixture;
  const ended = await fixture.ended(cluster.slot(slot).guestId, 3_000);
  if (ended !== undefined) await cluster.startSlot(slot);
}

async function incarnationOf(fixture: DrillFixture, slot: string): Promise<string> {
  const all = await statusesOf(fixture.cluster);
  return all.find((status) => status.slot === slot)?.incarnation ?? '';
}

/** The port of host:port. */
export function portOf(address: string): number {
  return Number(address.split(':').at(-1));
}

/** Creates an empty data directory. */
export function emptyDisk(fixture: DrillFixture, name: string): string {
  return join(fixture.options.directory, 'copies', `empty-${name}`);
}
