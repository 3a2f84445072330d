import type { MembersAnswer } from '@witan/client';
import { expect, it } from 'vitest';
import { requireHealthy } from '../../src/commands/upgrade/checks.ts';

/** One letter for each slot: `v` votes, `u` is unreachable, `l` is a learner, `-` is vacant. */
function check(states: string): void {
  const all = states.split('').map((state, at) => ({ state, slot: `witan-${at}` }));
  const members = all
    .filter(({ state }) => state !== '-')
    .map(({ state, slot }) => ({
      slot,
      role: state === 'l' ? 'learner' : 'voter',
      reachable: state !== 'u',
    }));
  requireHealthy(
    { members } as unknown as MembersAnswer,
    all.map(({ slot }) => slot),
  );
}

it.each(['vvv', 'vvu', 'vvv--', 'vvvl-'])('starts a rolling update of %s', (states) => {
  expect(() => check(states)).not.toThrow();
});

it.each(['uvv', 'v-v', 'lvv', 'vvv-v', 'uvv--'])(
  'refuses %s, where a second replica would stop',
  (states) => {
    expect(() => check(states)).toThrow(expect.objectContaining({ code: 'CLI_UPGRADE_BLOCKED' }));
  },
);
