/**
 * After an attack the host behaves, and the owners must get their cluster back. Without this, a
 * Coordinator that never sends a secret to anybody would pass.
 */
import { SLOTS } from './builds.ts';
import { copyOf } from './disks.ts';
import { launchAll, replace, upgrade, whole, type Fixture } from './history.ts';
import type { Guest } from './world.ts';

const MEET_MS = 1_000;
const RESUBMIT_MS = 1_500;

/** Ends every process, and gives each slot all journals that it wrote in the first epoch. */
async function restart(fixture: Fixture, build: 'current' | 'next'): Promise<Guest[]> {
  const { world, owners } = fixture;
  world.kill(...world.guests);
  const own = [...world.written.values()].filter(
    ({ cluster, epoch }) => cluster === owners.clusterId && epoch === 1,
  );
  const disks = SLOTS.map((slot) =>
    copyOf(...own.filter((journal) => journal.slot === slot).map(({ disk }) => disk)),
  );
  return await launchAll(world, () => build, disks);
}

/** Two owners hand in their shares, each at all replicas or, with a single build, at any one. */
async function handIn(fixture: Fixture, members: readonly Guest[], next?: ['next']): Promise<void> {
  const { world, owners, random } = fixture;
  const isOneBuild = new Set(members.map(({ build }) => build)).size === 1;
  await world.time.sleep(MEET_MS);
  const at = (): readonly Guest[] => random.shuffled(members).slice(isOneBuild ? -1 : 0);
  const turns = random.shuffled([0, 1, 2]).map((owner) => ({ owner, at: at() }));
  for (const { owner, at: where } of turns.slice(1)) await owners.handIn(owner, where, next);
  // `witan recover` submits again after this long if a replica lacks the share.
  await world.time.sleep(RESUBMIT_MS);
  if (members.some(({ isServing }) => isServing)) return;
  for (const { owner, at: where } of turns.slice(1)) await owners.handIn(owner, where, next);
}

/** Kills some members, and starts each again with the build that it had. */
async function lose({ world, random }: Fixture, members: Guest[], count: number): Promise<void> {
  await world.time.sleep(MEET_MS);
  const lost = random.shuffled(members).slice(0, count);
  world.kill(...lost);
  for (const member of lost) await replace(world, members, member, member.build.name);
}

/** Loses the majority or all members while two builds run, as during a rolling upgrade. */
async function loseDuringUpgrade(fixture: Fixture, members: Guest[]): Promise<void> {
  const { world, owners, random } = fixture;
  await owners.confirm(members);
  await owners.list(['current', 'next'], members);
  for (const member of random.shuffled(members).slice(random.between(1, 2))) {
    await upgrade(world, members, member, 'next');
  }
  await lose(fixture, members, random.between(2, 3));
  await world.time.sleep(MEET_MS);
  await handIn(fixture, members);
  await whole(world, members, 'a recovery during an upgrade');
}

/**
 * @returns the members that serve in the end, and how they got there
 * @throws Stuck
 */
export async function playEnding(
  fixture: Fixture,
): Promise<{ readonly members: readonly Guest[]; readonly steps: readonly string[] }> {
  const { world, owners, random } = fixture;
  // The keeper has taken an epoch that the attack opened, so the first one rightly stays shut.
  const isReopened = [...world.written.values()].some(
    ({ cluster, epoch }) => cluster === owners.clusterId && epoch > 1,
  );
  if (isReopened && world.setup.hasKeeper) return { members: [], steps: ['no recovery'] };
  const way = random.pick(['shares', 'new build', world.setup.hasProvider ? 'provider' : 'shares']);
  world.keeper.isCut = false;
  world.provider.way = way === 'provider' ? 'open' : 'cut';
  const members = await restart(fixture, way === 'new build' ? 'next' : 'current');
  if (way !== 'provider')
    await handIn(fixture, members, way === 'new build' ? ['next'] : undefined);
  await whole(world, members, `a recovery by ${way}`);
  await owners.look(members);
  const more = way === 'new build' ? 'none' : random.pick(['none', 'survivor', 'upgrade']);
  if (more === 'survivor') {
    await lose(fixture, members, 2);
    await whole(world, members, 'a recovery by a survivor');
  }
  if (more === 'upgrade') await loseDuringUpgrade(fixture, members);
  const steps = [`recovery by ${way}`, ...(more === 'none' ? [] : [`then ${more}`])];
  return { members, steps };
}
