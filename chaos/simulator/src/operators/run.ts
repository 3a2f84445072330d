/** One run: a cluster is founded, and a seeded sequence of operator actions follows. */
import { CodedError } from '@witan/core';
import { textOf } from '../custody/run.ts';
import { Stuck, World } from '../custody/world.ts';
import { SimRandom } from '../random.ts';
import { setManifest } from './operator.ts';
import { Fixture } from './fixture.ts';
import { STEPS } from './steps.ts';
import type { OperatorsResult, OperatorsTask } from './task.ts';

const SETUP = { hasProvider: false, hasKeeper: false, isUpgraded: false };

/** Plays one seed. The same task gives the same result. */
export async function playOperators(task: OperatorsTask): Promise<OperatorsResult> {
  const { seed } = task;
  const [trace, steps, failures]: [string[], string[], string[]] = [[], [], []];
  const world = new World(seed, SETUP, (line) => task.trace === true && trace.push(line));
  const onCrash = (error: unknown): void => void world.crashes.push(textOf(error));
  process.on('unhandledRejection', onCrash);
  try {
    await world.time.play(story(new Fixture(world, new SimRandom(seed, 0)), task.steps, steps));
  } catch (error) {
    if (error instanceof Stuck) failures.push(error.message);
    else if (error instanceof CodedError) failures.push(`I14: a call fails: ${textOf(error)}`);
    else onCrash(error);
  } finally {
    process.off('unhandledRejection', onCrash);
    world.kill(...world.guests);
  }
  failures.push(...world.crashes.map((text) => `I10: ${text}`));
  return { seed, steps, failures, trace };
}

async function story(fixture: Fixture, count: number, played: string[]): Promise<void> {
  const { world, random, site, model, operators } = fixture;
  for (const slot of fixture.slots) await site.start(slot);
  if (!(await fixture.serves())) throw new Stuck('no cluster is founded');
  await operators[0].use(fixture.members, (one) => setManifest(one, model, model.state.manifest));
  // Each seed leaves out some of the steps, so that the others follow each other more often.
  const pool = STEPS.filter(([name]) => random.chance(0.7) || name === 'manifest');
  while (played.length < count) {
    const [name, step] = random.pick(pool) ?? [];
    world.say('step', `${played.length + 1}, ${name}`);
    try {
      await step?.(fixture, random.pick(operators));
      await fixture.check();
    } finally {
      played.push(`${name}: ${fixture.notes.splice(0).join('; ')}`);
    }
  }
}
