/** The first steps of one sequence of `npm run chaos -- --scenario operators`. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { planOf, playSequence } from '@witan/suite';

// One replica keeps it short. Release 0.2.0 fails this sequence.
const PLAN = planOf(194_968);
const ACTIONS = PLAN.actions.slice(0, 6);

it('keeps serving, and keeps what owners decided (I14, I15)', async ({ signal }) => {
  const directory = await mkdtemp(join(tmpdir(), 'witan-operators-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const { steps, failures } = await playSequence({ ...PLAN, actions: ACTIONS }, directory, signal);
  expect(failures).toEqual([]);
  expect(steps.map(({ fault }) => fault)).toEqual(['backup', ...ACTIONS]);
}, 600_000);
