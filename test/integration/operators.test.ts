/** Short sequences of `npm run chaos -- --scenario operators`. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { planOf, playSequence } from '@witan/suite';

// One replica keeps it short. Release 0.2.0 fails this sequence.
const PLAN = planOf(194_968);
const ACTIONS = PLAN.actions.slice(0, 6);

async function play(plan: typeof PLAN, signal: AbortSignal): ReturnType<typeof playSequence> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-operators-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  return await playSequence(plan, directory, signal);
}

it('keeps serving, and keeps what owners decided (I14, I15)', async ({ signal }) => {
  const { steps, failures } = await play({ ...PLAN, actions: ACTIONS }, signal);
  expect(failures).toEqual([]);
  expect(steps.map(({ fault }) => fault)).toEqual(['backup', ...ACTIONS]);
}, 600_000);

it('restores on the machine of an owner whom install does not name', async ({ signal }) => {
  const { steps, failures } = await play({ ...PLAN, seed: 3, actions: ['restore'] }, signal);
  expect(failures).toEqual([]);
  expect(steps.at(-1)).toMatchObject({ fault: 'restore', note: 'bob' });
}, 600_000);
