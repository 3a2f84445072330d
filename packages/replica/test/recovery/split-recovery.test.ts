/**
 * Two groups of replicas that a host keeps apart, each with copies of all disks and with the seed
 * from a sealing provider. Without a floor keeper both go on; with one, a single group does (I6).
 */
import { expect, it } from 'vitest';
import { RecoveryWorld, TestKeeper, THREE } from '../../testing/recovery-world.ts';

/** A cluster that has lost every process, and its twin. */
async function split(keeper?: TestKeeper): Promise<readonly [RecoveryWorld, RecoveryWorld]> {
  const world = new RecoveryWorld(THREE, 1, keeper);
  await world.found();
  await world.update();
  const cluster = world.leader()?.replica.cluster;
  if (cluster !== undefined) await keeper?.claim(cluster);
  world.killAll();
  world.provider = 'right';
  return [world, world.twin(2)];
}

function revive(world: RecoveryWorld): void {
  for (const slot of THREE) world.revive(slot);
}

const isLed = (world: RecoveryWorld) => (): boolean => world.leader() !== undefined;
const isHeld = ({ replica }: { readonly replica: RecoveryWorld['nodes'][number]['replica'] }) =>
  replica.cluster?.isHeld === true;

it('gives two histories where there is no keeper: the control', async () => {
  const openings = [];
  for (const world of await split()) {
    revive(world);
    await world.until(isLed(world), 60_000);
    expect(await world.update()).toMatchObject({ epoch: 2, generation: 3 });
    openings.push(world.leader()?.replica.cluster?.recoveryHash);
  }
  expect(new Set(openings).size).toBe(2);
});

it('lets one group have the epoch, and the other one answer nobody', async () => {
  const keeper = new TestKeeper();
  const [world, twin] = await split(keeper);
  // Both open before either has claimed the epoch.
  keeper.isAway = false;
  const claims = keeper.claim.bind(keeper);
  let isOpen = false;
  keeper.claim = (cluster) => (isOpen ? claims(cluster) : Promise.reject(new Error('not yet')));
  for (const group of [world, twin]) {
    revive(group);
    await group.until(isLed(group), 60_000);
    expect(group.live().every(isHeld)).toBe(true);
    await expect(group.update()).rejects.toMatchObject({ code: 'REPLICA_BUSY' });
  }
  isOpen = true;
  await world.until(() => !world.live().some(isHeld), 60_000);
  await world.update();
  await twin.scheduler.run(20_000);
  expect(twin.live().every(isHeld)).toBe(true);
  await expect(twin.update()).rejects.toMatchObject({ code: 'REPLICA_BUSY' });
});

it('answers no read before the epoch is claimed, at no replica (I5)', async () => {
  const keeper = new TestKeeper();
  const [world] = await split(keeper);
  const claim = keeper.claim.bind(keeper);
  keeper.claim = () => Promise.reject(new Error('not yet'));
  revive(world);
  await world.until(isLed(world), 60_000);
  for (const { replica } of world.live()) {
    const read = replica.cluster?.engine.readBarrier({ timeoutMs: 2_000 });
    await expect(world.settled(Promise.resolve(read))).rejects.toMatchObject({
      code: 'REPLICA_NO_LEADER',
    });
  }
  keeper.claim = claim;
  for (const { replica } of world.live()) {
    const read = replica.cluster?.engine.readBarrier({ timeoutMs: 20_000 });
    expect(await world.settled(Promise.resolve(read))).toBeGreaterThan(0);
  }
});

it('has another leader claim the epoch where the first one dies before', async () => {
  const keeper = new TestKeeper();
  const [world] = await split(keeper);
  const claim = keeper.claim.bind(keeper);
  const asked = new Set<string>();
  keeper.claim = (cluster) => {
    asked.add(cluster.leader()?.slot ?? '');
    return asked.size > 1 ? claim(cluster) : Promise.reject(new Error('not yet'));
  };
  revive(world);
  await world.until(() => asked.size === 1, 60_000);
  const [first = ''] = asked;
  world.restart(first);
  await world.until(() => world.epochs().join() === '2,2,2', 60_000);
  expect(await world.update()).toMatchObject({ epoch: 2 });
});

it('opens nothing from disks below the mark, or while the keeper is away or empty', async () => {
  const keeper = new TestKeeper();
  const world = new RecoveryWorld(THREE, 1, keeper);
  await world.found();
  const old = world.twin(2);
  const floor = await world.update();
  const cluster = world.leader()?.replica.cluster;
  if (cluster !== undefined) await keeper.claim(cluster);
  world.killAll();
  old.provider = 'right';
  revive(old);
  const obstacle = () => old.at('witan-0').replica.recoveryProgress()?.obstacle;
  await old.scheduler.run(20_000);
  expect(old.epochs()).toEqual([]);
  expect(obstacle()).toMatchObject({ code: 'BELOW_KEPT_MARK', kept: { mark: floor } });
  keeper.isAway = true;
  await old.scheduler.run(20_000);
  expect(obstacle()).toEqual({ code: 'KEEPER_UNREACHABLE', reason: 'away' });
  keeper.isAway = false;
  keeper.kept = undefined;
  await old.scheduler.run(20_000);
  expect(obstacle()).toEqual({ code: 'KEEPER_EMPTY' });
  expect(old.epochs()).toEqual([]);
});
