/** The options of `npm run chaos`, and what is said to those who mistype them. */
import { parseArgs } from 'node:util';
import { TIMINGS } from '@witan/tee-sim';
import { SuiteError } from './errors.ts';
import type { RunSettings } from './report/events.ts';

/** For --help. */
export const USAGE = `Injects faults into a cluster under load, and checks the results.

Usage: npm run chaos -- [options]

  --scenario NAME,...   run only these scenarios (see --list)
  --minutes M           for all scenarios together (60; with --short 5, with --etcd alone 10);
                        if that is too short for all of them, a random sample runs
  --seed S              random seed, an integer (default: chosen at random and printed)
  --on WHERE            processes (default), or kubernetes: the cluster of KUBECONFIG
  --network HOW         namespaces (default where they can be made) or proxies; for processes
  --timing NAME         how long a report takes: instant (default), tdx, snp or snp-throttled;
                        for processes
  --load-images COMMAND with kubernetes: puts the images of the file {} on all nodes, such as
                        "kind load image-archive {}"; omit it if they are already loaded
  --stop-node COMMAND   with kubernetes: switches the node {} off, such as "docker stop {}"
  --start-node COMMAND  switches it on again; without both no node is stopped
  --short               only the scenarios of the short run
  --etcd                compare downtime with etcd under the same faults; alone, or after
                        the scenarios that --scenario or --short choose, and for as long
  --out DIR             where chaos.json and chaos.html are written (chaos-report)
  --json                print the report on standard output as JSON
  --planted [NAME...]   plant bugs in the Coordinator, and check that each is caught
  --list                list the scenarios and exit
  --help                print this, and end

Exit codes: 0 all scenarios passed, 1 one failed, 2 invalid options.

Example: npm run chaos -- --scenario leader-kills --minutes 5 --seed 7
`;

const LONG_MINUTES = 60;
const SHORT_MINUTES = 5;
const ETCD_MINUTES = 10;
/** A run of a week is a mistake. */
const MINUTES_MAX = 7 * 24 * 60;
/** One more than the largest. */
export const SEEDS: number = 2 ** 32;

/** What a user typed, checked. */
export interface Options extends Omit<RunSettings, 'directory' | 'signal'> {
  readonly out: string;
  /** Whether scenarios are played, and whether schedules beside etcd. */
  readonly plays: { readonly scenarios: boolean; readonly besideEtcd: boolean };
  readonly json: boolean;
  /** What is asked of the command; the first two play nothing. */
  readonly mode: 'help' | 'list' | 'play';
}

const OPTIONS = {
  scenario: { type: 'string' },
  minutes: { type: 'string' },
  seed: { type: 'string' },
  on: { type: 'string' },
  network: { type: 'string' },
  timing: { type: 'string' },
  'load-images': { type: 'string' },
  'stop-node': { type: 'string' },
  'start-node': { type: 'string' },
  short: { type: 'boolean', default: false },
  etcd: { type: 'boolean', default: false },
  out: { type: 'string', default: 'chaos-report' },
  json: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

/**
 * @param known names of all scenarios
 * @param newSeed where none is given
 * @throws SuiteError SUITE_ARGUMENT_INVALID with what was found, what was expected, and an example
 */
export function parseOptions(
  args: readonly string[],
  known: readonly string[],
  newSeed: number,
): Options {
  const values = valuesOf(args);
  const isEtcdAlone = values.etcd && !values.short && values.scenario === undefined;
  const minutes = values.short ? SHORT_MINUTES : isEtcdAlone ? ETCD_MINUTES : LONG_MINUTES;
  const on = choice('--on', values.on, ['processes', 'kubernetes']);
  const network = choice('--network', values.network, ['namespaces', 'proxies']);
  if (on === 'kubernetes' && network !== undefined) {
    const expected = 'no --network with --on kubernetes, whose network is its own';
    throw refused('--network', network, expected, '--on kubernetes');
  }
  const timing = choice('--timing', values.timing, TIMINGS);
  if (on === 'kubernetes' && timing !== undefined) {
    throw refused('--timing', timing, 'no --timing with --on kubernetes', '--timing tdx');
  }
  return {
    ...(timing && { timing }),
    scenarios: scenariosOf(values.scenario, known),
    minutes: minutesOf(values.minutes ?? String(minutes)),
    seed: seedOf(values.seed ?? String(newSeed)),
    on,
    network,
    pods: podsOf(values, on),
    isShort: values.short,
    out: values.out === '' ? fail('--out', '', 'a directory', '--out chaos-report') : values.out,
    plays: { scenarios: !isEtcdAlone, besideEtcd: values.etcd },
    json: values.json,
    mode: values.help ? 'help' : values.list ? 'list' : 'play',
  };
}

/** Commands for nodes, which only a cluster of pods has. */
function podsOf(values: Values, on: RunSettings['on']): RunSettings['pods'] {
  const { 'load-images': loadImages, 'stop-node': stop, 'start-node': start } = values;
  const [given] = (['load-images', 'stop-node', 'start-node'] as const).filter(
    (name) => values[name] !== undefined,
  );
  if (given !== undefined && on !== 'kubernetes') {
    const expected = '--on kubernetes with it';
    throw refused(`--${given}`, values[given] ?? '', expected, `--on kubernetes --${given} ...`);
  }
  if ((stop === undefined) !== (start === undefined)) {
    const example = '--stop-node "docker stop {}" --start-node "docker start {}"';
    const found = stop === undefined ? '--start-node alone' : '--stop-node alone';
    throw refused('--stop-node', found, 'both commands, or none', example);
  }
  return {
    ...(loadImages === undefined ? {} : { loadImages }),
    ...(stop === undefined || start === undefined ? {} : { power: { stop, start } }),
  };
}

/** What to tell a user about a refused option, in lines. */
export function explainRefusal({ fields }: SuiteError): string {
  const { option, found, expected, example } = fields;
  return `${String(option)}: found ${String(found)}, expected ${String(expected)}.
Example: npm run chaos -- ${String(example)}
`;
}

function valuesOf(args: readonly string[]): Values {
  try {
    return parseArgs({ args: [...args], options: OPTIONS }).values;
  } catch (cause) {
    // Node names the option in a text that nobody may take apart, so the first suspect is shown.
    const names = Object.keys(OPTIONS).map((name) => `--${name}`);
    const found = args.find((arg) => !names.includes(arg.split('=', 1)[0] ?? '')) ?? args.join(' ');
    const fields = {
      option: 'options',
      found,
      expected: `${names.join(', ')}, each as --help shows it`,
      example: '--short --seed 7',
    };
    const message = 'unknown option, or missing value';
    throw new SuiteError('SUITE_ARGUMENT_INVALID', message, { fields, cause });
  }
}

function scenariosOf(text: string | undefined, known: readonly string[]): readonly string[] {
  if (text === undefined) return [];
  const names = text.split(',').map((name) => name.trim());
  const unknown = names.find((name) => !known.includes(name));
  if (unknown === undefined) return [...new Set(names)];
  const example = `--scenario ${known[0] ?? 'NAME'}`;
  return fail('--scenario', unknown || 'nothing', `one of ${known.join(', ')}`, example);
}

function minutesOf(text: string): number {
  const minutes = text.trim() === '' ? Number.NaN : Number(text);
  if (minutes > 0 && minutes <= MINUTES_MAX) return minutes;
  const expected = `a number of minutes above 0 and up to ${MINUTES_MAX}`;
  return fail('--minutes', text, expected, '--minutes 10');
}

function seedOf(text: string): number {
  const seed = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  if (seed < SEEDS) return seed;
  return fail('--seed', text, `a whole number from 0 to ${SEEDS - 1}`, '--seed 7');
}

function choice<const Choice extends string>(
  option: string,
  text: string | undefined,
  choices: readonly Choice[],
): Choice | undefined {
  const chosen = choices.find((one) => one === text);
  if (chosen !== undefined || text === undefined) return chosen;
  return fail(option, text, choices.join(' or '), `${option} ${choices[0] ?? ''}`);
}

function fail(option: string, found: string, expected: string, example: string): never {
  throw refused(option, found, expected, example);
}

function refused(option: string, found: string, expected: string, example: string): SuiteError {
  const fields = { option, found: found === '' ? 'nothing' : found, expected, example };
  return new SuiteError('SUITE_ARGUMENT_INVALID', 'invalid option value', { fields });
}
