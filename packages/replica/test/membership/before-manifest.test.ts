/** Before the first manifest, only the founders of a cluster receive its seed (I12). */
import { expect, it } from 'vitest';
import { seededRandom } from '@witan/testkit';
import { World } from '../../testing/world.ts';

function started(count: number, seed = 1): World {
  const slots = Array.from({ length: count }, (_, at) => `witan-${at}`);
  const world = new World(slots, seed, { admitsBeforeManifest: false });
  for (const slot of slots) world.start(slot);
  return world;
}

/** Waits until all live replicas have founded one cluster. @returns its ID */
async function whole(world: World): Promise<string | undefined> {
  const idOf = () => world.leader()?.replica.cluster?.clusterId;
  const isWhole = (): boolean =>
    world
      .live()
      .every(({ replica: { cluster } }) => cluster?.founders && cluster.clusterId === idOf());
  expect(await world.scheduler.run(30_000, isWhole), world.events.slice(-20).join('\n')).toBe(true);
  expect(world.events.filter((line) => /admitted as|replaced by/.test(line))).toEqual([]);
  expect(world.fatal).toEqual([]);
  return idOf();
}

function restart(world: World, slot: string, holdsSealedState = false): void {
  world.kill(world.at(slot));
  world.start(slot, { holdsSealedState });
}

it.for([3, 5])('bootstraps %d replicas with a new seed after any restart', async (count) => {
  const world = started(count);
  const ids = new Set([await whole(world)]);
  for (const slot of world.slotNames) {
    restart(world, slot);
    ids.add(await whole(world));
  }
  expect(ids.size).toBe(count + 1);
});

it('ends with one cluster after restarts at random times', async () => {
  for (let seed = 1; seed <= 6; seed += 1) {
    const world = started(seed % 2 === 0 ? 3 : 5, seed);
    const random = seededRandom(seed);
    for (let turn = 0; turn < 4; turn += 1) {
      const [pause = 0, pick = 0] = random.bytes(2);
      await world.scheduler.run(Math.floor(pause ** 2 / 8));
      restart(world, `witan-${pick % world.slotNames.length}`);
    }
    expect(await whole(world)).toBeDefined();
  }
});

it('sends the genesis to a founder that missed it', async () => {
  const world = started(3);
  const late = world.at('witan-2');
  await world.scheduler.run(5_000, () => world.at('witan-0').replica.cluster !== undefined);
  late.paused = true;
  const id = await whole(world);
  await world.scheduler.run(3_000);
  expect(late.replica.cluster).toBeUndefined();
  late.paused = false;
  expect(await whole(world)).toBe(id);
});

it.for(['a clone', 'sealed state', 'a missing slot', 'a command on disk'])(
  'keeps the cluster with %s',
  async (reason) => {
    const world = started(5);
    const id = await whole(world);
    if (reason === 'a command on disk') await world.settled(world.write(world.requireLeader()));
    if (reason === 'a missing slot') world.kill(world.at('witan-3'));
    if (reason === 'a clone') world.start('witan-4').hidden = true;
    else restart(world, 'witan-4', reason === 'sealed state');
    await world.scheduler.run(15_000);
    expect(world.requireLeader().replica.cluster?.clusterId).toBe(id);
    expect(world.at('witan-4').replica.cluster).toBeUndefined();
  },
);

it('keeps a first command that races a restart, or else bootstraps again (I3)', async () => {
  const outcomes = new Set<boolean>();
  for (let delayMs = 800; delayMs <= 1_800; delayMs += 125) {
    const world = started(3);
    const id = await whole(world);
    const leader = world.requireLeader();
    restart(world, leader.slot === 'witan-2' ? 'witan-1' : 'witan-2');
    await world.scheduler.run(delayMs);
    const isWritten = await world.settled(world.write(leader)).then(Boolean, () => false);
    await world.scheduler.run(8_000);
    expect(world.requireLeader().replica.cluster?.clusterId === id).toBe(isWritten);
    outcomes.add(isWritten);
  }
  expect(outcomes.size).toBe(2);
});
