import { expect, it } from 'vitest';
import { playSteps } from '../play.ts';
import { checkRounds } from '../public-chart.ts';

it('runs and reports the steps after a failure', async () => {
  const results = playSteps(['mesh', 'node', 'two'], (name) => {
    if (name === 'mesh') throw new Error('no answer');
    return Promise.resolve(name === 'node' ? 'one node' : undefined);
  });
  const all: unknown[] = [];
  for await (const result of results) all.push(result);
  expect(all).toMatchObject([
    { name: 'mesh', result: 'failed' },
    { name: 'node', result: 'skipped', detail: 'one node' },
    { name: 'two', result: 'passed' },
  ]);
});

it.each([
  [['7 7', 'NOAUTH 7', '8 8'], 'no request fails'],
  [['7 7', '1 1', '2 2'], 'every write counts once'],
  [['7 7', '8 7', '9 7'], 'the replica follows'],
  [[], 'the replica follows'],
])("rejects the chart's rounds %j", (rounds, message) => {
  expect(() => checkRounds(rounds)).toThrow(message);
});
