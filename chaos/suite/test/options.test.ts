/** What `npm run chaos` takes, and what it refuses. */
import { expect, it } from 'vitest';
import type { SuiteError } from '../src/errors.ts';
import { explainRefusal, parseOptions } from '../src/options.ts';

const KNOWN = ['leader-kills', 'cut-off'];
const parse = (...args: readonly string[]): ReturnType<typeof parseOptions> =>
  parseOptions(args, KNOWN, 4711);

it('plays everything for an hour from a seed of chance', () => {
  expect(parse()).toMatchObject({ scenarios: [], minutes: 60, seed: 4711, mode: 'play' });
  expect(parse('--short')).toMatchObject({ minutes: 5, isShort: true });
});

it('takes what a user chooses', () => {
  const text =
    '--scenario cut-off,leader-kills --minutes 0.5 --seed 7 --on processes --network proxies';
  expect(parse(...text.split(' '), '--out', 'x y', '--etcd', '--json')).toMatchObject({
    scenarios: ['cut-off', 'leader-kills'],
    minutes: 0.5,
    seed: 7,
    on: 'processes',
    network: 'proxies',
    out: 'x y',
    plays: { scenarios: true, besideEtcd: true },
    json: true,
  });
  expect(parse('--etcd')).toMatchObject({ minutes: 10, plays: { scenarios: false } });
  expect(parse('--list').mode).toBe('list');
  expect(parse('--list', '--help').mode).toBe('help');
});

it.each([
  [['--scenario', 'leader-kill'], 'leader-kill', 'leader-kills, cut-off'],
  [['--scenario', ''], 'nothing', 'leader-kills, cut-off'],
  [['--minutes', '0'], 'found 0', 'above 0'],
  [['--minutes', 'Infinity'], 'Infinity', 'above 0'],
  [['--minutes', 'ten'], 'ten', 'above 0'],
  [['--seed=-1'], '-1', 'whole number'],
  [['--seed', '1e3'], '1e3', 'whole number'],
  [['--on', 'moon'], 'moon', 'processes or kubernetes'],
  [['--network', 'wifi'], 'wifi', 'namespaces or proxies'],
  [['--on', 'kubernetes', '--network', 'proxies'], 'proxies', 'no --network'],
  [['--out', ''], 'nothing', 'a directory'],
  [['--sed', '7'], '--sed', '--seed'],
  [['--minutes'], '--minutes', '--help'],
  [['leader-kills'], 'leader-kills', '--scenario'],
])('refuses %j with result and expected, and an example', (args, found, expected) => {
  let refusal: unknown;
  try {
    parse(...args);
  } catch (error) {
    refusal = error;
  }
  expect(refusal).toMatchObject({ code: 'SUITE_ARGUMENT_INVALID' });
  const text = explainRefusal(refusal as SuiteError);
  expect(text).toContain(found);
  expect(text).toContain(expected);
  expect(text).toContain('Example: npm run chaos -- ');
});
