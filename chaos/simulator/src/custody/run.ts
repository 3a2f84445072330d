/** One run: the owners' history, one attack, and the owners' recovery. */
import { CodedError, describeError } from '@witan/core';
import { SimRandom } from '../random.ts';
import { ATTACKS } from './attacks.ts';
import { playEnding } from './endings.ts';
import { playHistory, type Fixture } from './history.ts';
import { ATTACK_NAMES, type AttackName, type CustodyResult, type CustodyTask } from './names.ts';
import { Stuck, World, type Guest } from './world.ts';

/** For the consequences of an attack's last step. */
const SETTLE_MS = 3_000;
const SHUFFLE_SHARE = 0.25;

/** Plays one seed. The same task gives the same result. */
export async function playCustody(task: CustodyTask): Promise<CustodyResult> {
  const { seed } = task;
  const random = new SimRandom(seed, 0);
  const drawn = random.pick(ATTACK_NAMES);
  const isShuffle = random.chance(SHUFFLE_SHARE);
  const attack = task.attack ?? (isShuffle ? 'shuffle' : drawn);
  const setup = {
    hasProvider: random.chance(0.5) || attack === 'late-provider',
    hasKeeper: random.chance(0.5),
    isUpgraded: random.chance(0.3),
  };
  const trace: string[] = [];
  const world = new World(seed, setup, (line) => task.trace === true && trace.push(line));
  const steps = [
    ...(setup.hasProvider ? ['provider'] : []),
    ...(setup.hasKeeper ? ['keeper'] : []),
    ...(setup.isUpgraded ? ['upgraded'] : []),
  ];
  const failures: string[] = [];
  const onCrash = (error: unknown): void => void world.crashes.push(textOf(error));
  process.on('unhandledRejection', onCrash);
  try {
    await world.time.play(story(world, random, attack, { steps, failures }));
  } catch (error) {
    if (error instanceof Stuck || error instanceof CodedError) {
      failures.push(`OWNERS_STUCK ${error instanceof Stuck ? error.message : textOf(error)}`);
    } else onCrash(error);
  } finally {
    process.off('unhandledRejection', onCrash);
    world.kill(...world.guests);
  }
  return {
    seed,
    attack,
    setup: steps,
    failures: [
      ...world.holders.violations.map(({ code, text }) => `${code} (I12) ${text}`),
      ...world.crashes.map((text) => `CRASH (I10) ${text}`),
      ...failures,
    ],
    processes: world.guests.length,
    holders: world.holders.count,
    simulatedMs: Math.round(world.time.nowMs),
    trace,
  };
}

async function story(
  world: World,
  random: SimRandom,
  attack: AttackName,
  { steps, failures }: { readonly steps: string[]; readonly failures: string[] },
): Promise<void> {
  const keepsSurvivor =
    attack === 'survivor-meets-retired' || (attack === 'shuffle' && random.chance(0.5));
  const fixture = await playHistory(world, random, keepsSurvivor);
  failures.push(...unseen(fixture, fixture.members));
  world.say('host', `begins the attack ${attack}`);
  world.keeper.isCut = random.chance(0.5);
  await ATTACKS[attack](fixture);
  await world.time.sleep(SETTLE_MS);
  const alive = world.guests.filter(({ isAlive }) => isAlive);
  await Promise.all(alive.map((guest) => fixture.owners.importSecret(guest)));
  world.say('host', 'ends the attack');
  const ending = await playEnding(fixture);
  steps.push(...ending.steps);
  failures.push(...unseen(fixture, ending.members));
  for (const member of ending.members.slice(0, 1)) {
    const value = await fixture.owners.importSecret(member);
    if (value === undefined || world.holders.holdersOf(value)?.has(member) === true) continue;
    failures.push(`CHECKER_BLIND ${member.name} took an imported value, and was not seen to`);
  }
}

/** Checks the checker: it must have seen the seed that the shares open in every member. */
function unseen({ world, owners }: Fixture, members: readonly Guest[]): readonly string[] {
  const holders = world.holders.holdersOf(owners.seed);
  return members
    .filter((member) => holders?.has(member) !== true)
    .map(({ name }) => `CHECKER_BLIND ${name} serves, and was not seen to hold the seed`);
}

/** For a failure's line. */
export function textOf(error: unknown): string {
  if (error instanceof CodedError) return describeError(error);
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
