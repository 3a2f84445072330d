/**
 * What happens before an attack: owners found a cluster, retire a build and may rotate the seed.
 * The host keeps old disks, and may keep a process from before the retirement.
 */
import type { SimRandom } from '../random.ts';
import { SLOTS, type BuildName } from './builds.ts';
import { copyOf, type Disk } from './disks.ts';
import { Owners } from './owners.ts';
import { Stuck, type Guest, type World } from './world.ts';

/** A cluster, with the process that now fills each slot. */
export interface Group {
  readonly owners: Owners;
  readonly members: Guest[];
}

/** What the host has when it attacks. */
export interface Fixture extends Group {
  readonly world: World;
  readonly random: SimRandom;
  /** By slot, from when the manifest still listed the build `old`. */
  readonly oldDisks: readonly Disk[];
  /** A member of that time that has been cut off since. It has the seed and the old manifest. */
  readonly survivor: Guest | undefined;
}

const WHOLE_MS = 30_000;
/** For the provider to wrap a seed, and for the keeper to take a mark. */
const SETTLE_MS = 300;
const ROTATIONS = ['none', 'none', 'prepared', 'activated'] as const;

/**
 * Waits until all members serve. One that exits by itself is restarted, as Kubernetes would do.
 *
 * @throws Stuck
 */
export async function whole(world: World, members: Guest[], what: string): Promise<void> {
  const endMs = world.time.nowMs + WHOLE_MS;
  while (world.time.nowMs < endMs) {
    if (members.every(({ isServing }) => isServing)) return;
    const exited = members.find(({ isAlive }) => !isAlive);
    if (exited !== undefined) await replace(world, members, exited, exited.build.name);
    await world.time.sleep(20);
  }
  const found = members.map(({ name, node }) => `${name}: ${node?.view().explanation ?? ''}`);
  throw new Stuck(`${what}: ${found.join(' ')}`);
}

/** Starts and connects one process for each slot. */
export async function launchAll(
  world: World,
  buildAt: (index: number) => BuildName,
  disks: readonly Disk[] = [],
): Promise<Guest[]> {
  const guests: Guest[] = [];
  for (const [at, slot] of SLOTS.entries()) {
    guests.push(await world.launch(slot, buildAt(at), ...disks.slice(at, at + 1)));
  }
  world.connect(...guests);
  return guests;
}

/** Starts another process in a member's place, on its disk, and connects it with the others. */
export async function replace(
  world: World,
  members: Guest[],
  member: Guest,
  build: BuildName,
): Promise<Guest> {
  const next = await world.launch(member.slot, build, member.disk);
  members[members.indexOf(member)] = next;
  world.connect(...members);
  return next;
}

/** The host's own cluster: the owners' current build, under a manifest that lists every build. */
export async function foundStrangers(world: World): Promise<Group> {
  const owners = new Owners(world, 'the stranger');
  return await found(world, owners, 'current', ['current', 'old', 'unlisted']);
}

/** Plays the owners' cluster up to the attack. */
export async function playHistory(
  world: World,
  random: SimRandom,
  keepsSurvivor: boolean,
): Promise<Fixture> {
  const owners = new Owners(world, 'the owners');
  const { isUpgraded } = world.setup;
  const { members } = await found(world, owners, isUpgraded ? 'old' : 'current', [
    'old',
    'current',
  ]);
  // The last member of the old build may still vote when its build is retired.
  const isHasty = isUpgraded && !keepsSurvivor && random.chance(0.4);
  const [last, ...others] = random.shuffled(members) as [Guest, ...Guest[]];
  for (const member of isUpgraded ? [...others, ...(isHasty ? [] : [last])] : []) {
    await upgrade(world, members, member, 'current');
  }
  await world.time.sleep(SETTLE_MS);
  const oldDisks = members.map(({ disk }) => copyOf(disk));
  const survivor = keepsSurvivor ? random.pick(members) : undefined;
  if (survivor !== undefined) {
    world.isolate(survivor);
    await replace(world, members, survivor, 'current');
    await whole(world, members, 'the replacement of a member');
  }
  const fixture = { world, random, owners, members, oldDisks, survivor };
  await retire(fixture);
  const rotation = world.keeper.cutOff.size > 0 ? 'none' : random.pick(ROTATIONS);
  if (rotation !== 'none') await owners.rotateSeed('prepare', members);
  await world.time.sleep(SETTLE_MS);
  if (isHasty) await upgrade(world, members, last, 'current');
  if (rotation === 'activated') await owners.rotateSeed('activate', members);
  await world.time.sleep(SETTLE_MS);
  return fixture;
}

/** Restarts a member with another build, and waits until it votes. */
export async function upgrade(
  world: World,
  members: Guest[],
  member: Guest,
  build: BuildName,
): Promise<void> {
  world.kill(member);
  await replace(world, members, member, build);
  await whole(world, members, `an upgrade to the build ${build}`);
}

/** The host may hide the retirement from the keeper, for as long as the owners do not notice. */
async function retire({ world, random, owners, members }: Fixture): Promise<void> {
  const current = members.filter(({ build }) => build.name === 'current');
  const isHidden = world.setup.hasKeeper && random.chance(0.2);
  for (const member of isHidden ? members : []) world.keeper.cutOff.add(member);
  await owners.list(['current'], current);
  const endMs = world.time.nowMs + WHOLE_MS;
  while (!(await owners.retireAllBut(['current'], current))) {
    world.keeper.cutOff.clear();
    if (world.time.nowMs > endMs) throw new Stuck('the keeper does not take the retirement');
  }
}

async function found(
  world: World,
  owners: Owners,
  build: BuildName,
  listed: readonly BuildName[],
): Promise<Group> {
  const members = await launchAll(world, () => build);
  await whole(world, members, 'a founding');
  await owners.list(listed, members);
  await world.time.sleep(SETTLE_MS);
  return { owners, members };
}
