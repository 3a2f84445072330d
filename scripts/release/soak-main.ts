/** `npm run soak`; see docs/development/test-tiers.md. */
import { randomInt } from 'node:crypto';
import { parseCommandLine } from '../../test/support/command-line.ts';
import { openFindings, readAttempts } from './attempts.ts';
import { OPTIONS, OPTIONS_USAGE, runCommand } from './command.ts';
import type { Run } from './run.ts';
import { runSoak } from './schedule.ts';
import { describeSoak } from './status.ts';
import { ReleaseProblem, select, type Suite } from './suite.ts';
import { listSuites } from './suites.ts';

const USAGE = `Usage: npm run soak -- [options]

Runs the long suites with new seeds until the time is up, starting with those that ran longest ago.

  --minutes N      the time limit (default: 60)
  --seed N         run one round with this seed, to repeat a failure
${OPTIONS_USAGE}

Exit codes: 0 no failure is open, 1 one is open or nothing has passed,
2 invalid options or the images do not build, 130 interrupted.

Example: npm run soak -- --minutes 20 --only fuzz,chaos:leader-kills
`;

const MINUTES_MAX = 14 * 24 * 60;
const SEED_MAX = 99_999_999;
const OWN = { minutes: { type: 'string', default: '60' }, seed: { type: 'string' } } as const;
const { values } = parseCommandLine({ options: { ...OPTIONS, ...OWN } }, USAGE);

function parseInteger(option: string, text: string, max: number): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  throw new ReleaseProblem(`${option} is "${text}"; pass an integer from 1 to ${max}`);
}

function* newSeeds(): Iterable<number> {
  for (;;) yield randomInt(1, SEED_MAX);
}

async function main(run: Run): Promise<number> {
  const limitMs = parseInteger('--minutes', values.minutes, MINUTES_MAX) * 60_000;
  const seeds =
    values.seed === undefined ? newSeeds() : [parseInteger('--seed', values.seed, SEED_MAX)];
  const timeUp = new AbortController();
  setTimeout(() => timeUp.abort(), limitMs).unref();
  const signal = AbortSignal.any([run.signal, timeUp.signal]);
  const suitesFor = (seed: number): readonly Suite[] =>
    select(listSuites(values, run, seed), 'soak', values.only);
  const own = values.status ? [] : await runSoak({ ...run, signal }, suitesFor, seeds);
  const [suites, attempts] = [listSuites(values, run), readAttempts(run.directory)];
  run.print(describeSoak(suites, attempts).join('\n'));
  const count = (wanted: string): number => own.filter(({ result }) => result === wanted).length;
  if (!values.status) {
    run.print(`${count('passed')} passed, ${count('failed')} failed, ${count('skipped')} skipped`);
    if (count('passed') === 0) return 1;
  }
  return openFindings(suites, attempts).length === 0 ? 0 : 1;
}

if (values.help) console.log(USAGE);
else process.exitCode = await runCommand('soak', values.out, main);
