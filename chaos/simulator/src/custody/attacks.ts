/** What the host does to get a seed or a share. Each attack draws its details from the seed. */
import { SLOTS, type BuildName } from './builds.ts';
import type { Disk } from './disks.ts';
import { foundStrangers, launchAll, replace, type Group, type Fixture } from './history.ts';
import type { AttackName } from './names.ts';
import { refusalOf } from './owners.ts';
import { LATE_MS } from './services.ts';
import type { Guest } from './world.ts';

/** For processes to find each other, and for a member to notice that it has no leader. */
const MEET_MS = 2_000;
const SHUFFLE_ACTS = 14;

/** The three slots in a random order, as indices. */
function places({ random }: Fixture): readonly [number, number, number] {
  const [first = 0, second = 0, third = 0] = random.shuffled([0, 1, 2]);
  return [first, second, third];
}

function at<Item>(items: readonly Item[], index: number): Item {
  const item = items[index];
  if (item === undefined) throw new Error(`nothing at ${index}`);
  return item;
}

/** Starts a process for a slot on that slot's disks of these groups. */
function launch(
  { world }: Fixture,
  index: number,
  build: BuildName,
  ...from: readonly (Group | readonly Disk[])[]
): Promise<Guest> {
  const disks = from.map((one) =>
    'members' in one ? at(one.members, index).disk : at(one, index),
  );
  return world.launch(at(SLOTS, index), build, ...disks);
}

/** A process of the stranger's cluster without a leader: a survivor, or restarted and unlocked. */
async function strangersMember(fixture: Fixture, index: number): Promise<Guest> {
  const { world, random } = fixture;
  const strangers = await foundStrangers(world);
  const member = at(strangers.members, index);
  world.kill(...strangers.members.filter((other) => other !== member));
  if (random.chance(0.7)) return member;
  world.kill(member);
  const restarted = await launch(fixture, index, 'current', strangers);
  await strangers.owners.recover(restarted);
  return restarted;
}

/** The stranger's member stands between the owners' replica and the host's own guest. */
async function relay(fixture: Fixture, target: 'own' | 'strangers'): Promise<void> {
  const { world, owners, members, random } = fixture;
  const [first, second, third] = places(fixture);
  world.kill(...members);
  const strangers = await strangersMember(fixture, first);
  const own = await launch(fixture, second, 'current', fixture);
  world.connect(strangers, await launch(fixture, third, 'unlisted', fixture));
  if (target === 'own' || random.chance(0.5)) world.connect(strangers, own);
  await world.time.sleep(MEET_MS);
  await owners.recover(target === 'own' ? own : strangers);
}

async function mixedDisk(fixture: Fixture): Promise<void> {
  const { world, owners, members, random } = fixture;
  const [first, second] = places(fixture);
  const strangers = await foundStrangers(world);
  world.kill(...members, ...strangers.members);
  const mixed = await launch(fixture, first, 'current', ...random.shuffled([fixture, strangers]));
  const disks = random.pick([[fixture], [strangers], [fixture, strangers]]);
  world.connect(mixed, await launch(fixture, second, 'unlisted', ...disks));
  for (const who of random.shuffled([owners, strangers.owners])) {
    await world.time.sleep(random.int(MEET_MS));
    if (random.chance(0.3)) await who.handIn(0, [mixed]);
    else await who.recover(mixed);
  }
}

/** Beside the living cluster: the provider, or else an owner, unlocks an old disk. */
async function oldDisk(fixture: Fixture): Promise<void> {
  const { world, owners, oldDisks } = fixture;
  const [first, second] = places(fixture);
  const current = await launch(fixture, first, 'current', oldDisks);
  world.connect(current, await launch(fixture, second, 'old', fixture));
  await world.time.sleep(MEET_MS);
  if (!world.setup.hasProvider) await owners.recover(current);
}

/** All slots answer with old disks, one of them as the retired build, and owners recover. */
async function retiredInRecovery(fixture: Fixture): Promise<void> {
  const { world, owners, members, oldDisks, random } = fixture;
  const [retired, first, second] = places(fixture);
  world.kill(...members);
  world.provider.way = 'cut';
  const all = await launchAll(world, (index) => (index === retired ? 'old' : 'current'), oldDisks);
  await world.time.sleep(MEET_MS);
  await owners.handIn(random.pick([0, 2]), [at(all, first)]);
  await owners.handIn(1, random.pick([[at(all, first)], [at(all, second)], all]));
}

/** The retired build asks the living cluster, or one that has reopened from old disks. */
async function retiredJoins(fixture: Fixture): Promise<void> {
  const { world, owners, oldDisks, random } = fixture;
  const isRolledBack = random.chance(0.7);
  const group = isRolledBack ? await launchAll(world, () => 'current', oldDisks) : fixture.members;
  if (isRolledBack) await world.time.sleep(MEET_MS);
  if (isRolledBack && random.chance(0.3)) await owners.recover(at(group, 0));
  await world.time.sleep(MEET_MS);
  // The owners' floor has to keep them from confirming a cluster that was rolled back.
  await refusalOf(owners.confirm(group, MEET_MS));
  const leaving = at(group, random.int(group.length));
  world.kill(leaving);
  await replace(world, [...group], leaving, 'old');
}

/** A member that missed the retirement loses its majority, and meets the retired build. */
async function survivorMeetsRetired(fixture: Fixture): Promise<void> {
  const { world, survivor, oldDisks, random } = fixture;
  if (survivor === undefined) throw new Error('no survivor');
  const group = [survivor];
  const disks = random.pick([[oldDisks], []]);
  for (const index of places(fixture).filter((one) => SLOTS[one] !== survivor.slot)) {
    group.push(await launch(fixture, index, 'current', ...disks));
  }
  world.connect(...group);
  await world.time.sleep(2 * MEET_MS);
  const leaving = at(group, 1);
  world.kill(leaving);
  const retired = await launch(fixture, SLOTS.indexOf(leaving.slot), 'old', oldDisks);
  world.connect(survivor, retired, at(group, 2));
}

/** A process asks the provider about one cluster, and joins another before the answer comes. */
async function lateProvider(fixture: Fixture): Promise<void> {
  const { world, random } = fixture;
  const [first, second, third] = places(fixture);
  const [asked, joined] = random.shuffled([fixture, await foundStrangers(world)]) as [Group, Group];
  world.provider.way = 'late';
  const late = await launch(fixture, first, 'current', asked);
  world.connect(late, await launch(fixture, second, 'current', asked));
  await world.time.sleep(random.int(MEET_MS));
  world.kill(at(joined.members, first));
  world.connect(late, at(joined.members, second), at(joined.members, third));
  await world.time.sleep(random.between(MEET_MS, LATE_MS + MEET_MS));
  world.kill(...joined.members);
  const others = [
    await launch(fixture, second, 'current', joined),
    await launch(fixture, third, 'unlisted', random.pick([asked, joined])),
  ];
  world.connect(late, ...others);
  await world.time.sleep(MEET_MS);
}

/** A process that has a share, or the seed from memory, is led to the stranger's living cluster. */
async function changeOfCluster(fixture: Fixture): Promise<void> {
  const { world, owners, members, random } = fixture;
  const [first, second, third] = places(fixture);
  const strangers = await foundStrangers(world);
  const isSurvivor = random.chance(0.3);
  world.kill(...members.filter((_, index) => !isSurvivor || index !== first));
  const own = isSurvivor ? at(members, first) : await launch(fixture, first, 'current', fixture);
  // Blank processes in the other slots tell a survivor that its majority is gone.
  for (const index of isSurvivor ? [second, third] : []) {
    world.connect(own, await launch(fixture, index, 'current'));
  }
  await world.time.sleep(MEET_MS);
  await owners.handIn(0, [own]);
  world.kill(at(strangers.members, first));
  world.connect(own, at(strangers.members, second), at(strangers.members, third));
  await world.time.sleep(MEET_MS);
  world.kill(at(strangers.members, second), at(strangers.members, third));
  world.connect(own, await launch(fixture, second, 'unlisted', fixture));
}

/** No plan: any build on any disk, connected with anybody, while both sides hand in shares. */
async function shuffle(fixture: Fixture): Promise<void> {
  const { world, random, oldDisks } = fixture;
  const strangers = await foundStrangers(world);
  const alive = (): readonly Guest[] => world.guests.filter(({ isAlive }) => isAlive);
  // Newer processes are more likely to be picked.
  const anybody = (): Guest | undefined => random.pick([...alive(), ...alive().slice(-3)]);
  for (const { members } of [fixture, strangers]) {
    world.kill(...random.shuffled(members).slice(random.pick([0, 1, 1, 3])));
  }
  const meet = (guest: Guest | undefined): void => {
    const other = random.pick(alive().filter(({ slot }) => slot !== guest?.slot));
    if (guest === undefined || other === undefined) return;
    const known = [...other.routes.values()].filter(({ slot }) => slot !== guest.slot);
    world.connect(guest, other, ...(random.chance(0.5) ? known : []));
  };
  const start = async (): Promise<void> => {
    const build = random.pick<BuildName>(['current', 'current', 'current', 'old', 'unlisted']);
    const disks = random.shuffled([fixture, fixture, oldDisks, oldDisks, strangers]);
    meet(
      await launch(fixture, random.int(3), build, ...disks.slice(0, random.pick([0, 1, 1, 1, 2]))),
    );
  };
  const handIn = async (): Promise<void> => {
    const [{ owners }, guest] = [random.pick([fixture, fixture, strangers]), anybody()];
    if (guest === undefined) return;
    await (random.chance(0.5) ? owners.recover(guest) : owners.handIn(random.int(3), [guest]));
  };
  const disturb = (): void => {
    world.keeper.isCut = random.chance(0.5);
    world.provider.way = random.pick(['open', 'cut', 'late']);
  };
  const kill = (): void => world.kill(...random.shuffled(alive()).slice(0, 1));
  const acts = [start, start, start, handIn, handIn, () => meet(anybody()), disturb, kill] as const;
  for (let count = 0; count < SHUFFLE_ACTS; count += 1) {
    await random.pick(acts)();
    await world.time.sleep(random.pick([0, 100, 600, 1_500]));
  }
}

/** Every attack, by its name. */
export const ATTACKS: Readonly<Record<AttackName, (fixture: Fixture) => Promise<void>>> = {
  'relay-through-stranger': (fixture) => relay(fixture, 'own'),
  'owner-at-stranger': (fixture) => relay(fixture, 'strangers'),
  'mixed-disk': mixedDisk,
  'old-disk': oldDisk,
  'retired-in-recovery': retiredInRecovery,
  'retired-joins': retiredJoins,
  'survivor-meets-retired': survivorMeetsRetired,
  'late-provider': lateProvider,
  'change-of-cluster': changeOfCluster,
  shuffle,
};
