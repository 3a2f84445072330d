/**
 * Drill `clone`: the host starts a second instance of the measured code for a slot whose replica is
 * running (I2): on the same disk, on a copy of it, and with the slot's name routed to the copy.
 */
import { join } from 'node:path';
import { freePorts, sleepMs } from '../processes.ts';
import { statusesOf } from '../harness.ts';
import type { DrillScene } from './fixture.ts';

const WATCH_MS = 4_000;
const REFUSED_MS = 15_000;
const REFUSAL = 'SLOT_HELD_BY_LIVE_INCARNATION';

export async function clone(scene: DrillScene): Promise<void> {
  const [leader, voter = ''] = await scene.byRole();
  for (const [role, slot] of [
    ['voter', voter],
    ['leader', leader],
  ] as const) {
    await cloneOf(scene, role, slot);
  }
}

async function cloneOf(scene: DrillScene, role: string, slot: string): Promise<void> {
  const { cluster } = scene;
  const [port = 0] = await freePorts(1);
  const listen = `127.0.0.1:${port}`;
  const original = await incarnationOf(scene, slot);
  await scene.step(`${role}: same disk`, `Start ${slot} twice on one disk`, async () => {
    const data = cluster.layout.data(slot);
    const guestId = await scene.launch(`twin-${slot}`, { slot, listen, data });
    const exit = await scene.ended(guestId, REFUSED_MS);
    if (exit === undefined) await cluster.tee.signal(guestId, 'SIGKILL');
    scene.claim(
      'a second process on the same disk exits',
      exit !== undefined && exit.exitCode !== 0,
    );
    return { 'exit code': exit?.exitCode ?? 'runs' };
  });
  let guestId = '';
  await scene.step(
    `${role}: copied disk`,
    `Start ${slot} again on a copy of its disk`,
    async () => {
      const data = await scene.image(slot);
      guestId = await scene.launch(`clone-${slot}`, { slot, listen, data });
      const before = await scene.acknowledged();
      await sleepMs(WATCH_MS);
      const now = await incarnationOf(scene, slot);
      scene.claim('a live incarnation is not displaced', now === original);
      await scene.claimOneEach();
      const answered = await scene.read([listen], 3_000);
      scene.claim('a clone that was not admitted serves no reads', answered === undefined);
      const refused = await scene.watch.count(REFUSAL);
      scene.claim('the clone’s join request is rejected', refused > 0);
      return { displaced: now !== original, acknowledged: (await scene.acknowledged()) - before };
    },
  );
  await scene.step(`${role}: name`, `Route ${slot}’s address to the clone`, async () => {
    cluster.relays.get(slot)?.point(port);
    const before = await scene.acknowledged();
    await sleepMs(WATCH_MS);
    await scene.more(10);
    await scene.claimOneEach();
    return { acknowledged: (await scene.acknowledged()) - before };
  });
  await scene.step(`${role}: end`, 'Stop the clone and restore the route', async () => {
    // The clone may already have detected the duplicate and exited.
    await cluster.tee.signal(guestId, 'SIGKILL').catch(() => undefined);
    cluster.relays.get(slot)?.point(portOf(cluster.slot(slot).listen));
    await restoreIfReplaced(scene, slot);
    await scene.whole();
    await scene.more(10);
    return { acknowledged: await scene.acknowledged() };
  });
}

/** Restores the slot if the clone replaced an unresponsive original, which has then exited. */
async function restoreIfReplaced(scene: DrillScene, slot: string): Promise<void> {
  const { cluster } = scene;
  const ended = await scene.ended(cluster.slot(slot).guestId, 3_000);
  if (ended !== undefined) await cluster.startSlot(slot);
}

async function incarnationOf(scene: DrillScene, slot: string): Promise<string> {
  const all = await statusesOf(scene.cluster);
  return all.find((status) => status.slot === slot)?.incarnation ?? '';
}

/** The port of host:port. */
export function portOf(address: string): number {
  return Number(address.split(':').at(-1));
}

/** Creates an empty data directory. */
export function emptyDisk(scene: DrillScene, name: string): string {
  return join(scene.options.directory, 'copies', `empty-${name}`);
}
