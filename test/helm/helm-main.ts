/** `npm run test:helm`: compares `witan helm` with Helm. See docs/development/helm-tests.md. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { exitWith, print } from '../kata/runner.ts';
import { buildAt, buildCheckout } from './builds.ts';
import { Comparison, Servers } from './comparison.ts';
import { Installation } from './installation.ts';
import { missingFor } from './programs.ts';
import { chartSequence, chartsIn } from './public-charts.ts';
import { ACTION_NAMES, CHART, seededSequence, type Sequence } from './sequences.ts';

const USAGE = `Usage: npm run test:helm -- [options]

  --seed N          the first seed (default: 1)
  --seeds N         the number of sequences (default: 10)
  --length N        actions between the first and the last one of a sequence (default: 8)
  --actions A,...   these actions instead of random ones, such as install,fail,rollback (repeatable)
  --charts DIR      install, change and roll back each chart in DIR instead
  --only NAME,...   only these charts
  --helm N,...      major versions of Helm (default: 3,4)
  --witan FILE      dist/bin/witan.js of another build (default: build this checkout)
  --keep-going      continue a sequence after a fault
  --verbose         show the output of witan helm

Example: npm run test:helm -- --helm 4 --seed 7 --seeds 1
`;

const OPTIONS = {
  seed: { type: 'string', default: '1' },
  seeds: { type: 'string', default: '10' },
  length: { type: 'string', default: '8' },
  actions: { type: 'string', multiple: true },
  charts: { type: 'string' },
  only: { type: 'string' },
  helm: { type: 'string', default: '3,4' },
  witan: { type: 'string' },
  'keep-going': { type: 'boolean', default: false },
  verbose: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

type Options = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

interface Run {
  readonly title: string;
  readonly major: number;
  readonly sequence: Sequence;
}

function positive(option: string, text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new Error(`${option} needs a positive number, but has "${text}"`);
}

function among<Name extends string>(known: readonly Name[], list: string): readonly Name[] {
  return list.split(',').map((name) => {
    const found = known.find((one) => one === name);
    if (found === undefined) throw new Error(`"${name}" is none of: ${known.join(', ')}`);
    return found;
  });
}

/** Releases have different names, because all sequences share the Coordinators. */
function runsOf(options: Options, major: number): readonly Run[] {
  const { charts, only, actions } = options;
  if (charts !== undefined) {
    const all = chartsIn(charts);
    if (all.length === 0) throw new Error(`${charts} has no directory with a Chart.yaml`);
    return (only === undefined ? all : among(all, only)).map((title, index) => {
      const sequence = chartSequence(`h${major}c${index}`, resolve(charts, title));
      return { title, major, sequence };
    });
  }
  const plans =
    actions?.map((list) => among(ACTION_NAMES, list)) ??
    Array.from({ length: positive('--seeds', options.seeds) }, () =>
      positive('--length', options.length),
    );
  return plans.map((plan, index) => {
    const seed = positive('--seed', options.seed) + index;
    return {
      title: `seed ${seed}`,
      major,
      sequence: seededSequence(`h${major}s${seed}`, seed, plan),
    };
  });
}

/** @returns whether no step had a fault */
async function play(
  comparison: Comparison,
  { steps }: Sequence,
  options: Options,
): Promise<boolean> {
  let hasPassed = true;
  for (const step of steps) {
    print(`  ${step.name}: ${(step.witan ?? step.helm).join(' ').replace(CHART, 'CHART')}`);
    const { faults, output, isStuck } = await comparison.run(step);
    const errors = faults.length > 0 ? output.match(/^(witan|Next|Error): .*/gm) : [];
    const lines = options.verbose ? output.trimEnd().split('\n') : errors;
    for (const line of lines ?? []) print(`    | ${line}`);
    for (const fault of faults) print(`    FAULT ${fault}`);
    hasPassed &&= faults.length === 0;
    if (isStuck) print('    Plain Helm cannot roll back, so the sequence ends here.');
    if (isStuck || (!hasPassed && !options['keep-going'])) break;
  }
  return hasPassed;
}

async function playAll(runs: readonly Run[], options: Options): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'witan-helm-'));
  const servers = new Servers();
  let installation: Installation | undefined;
  const stop = async (): Promise<void> => {
    await Promise.all([servers.stop(), installation?.cluster.shutdown()]);
    rmSync(directory, { recursive: true, force: true });
  };
  // A signal to the process group arrives twice, because the parent passes it on.
  let exit: Promise<void> | undefined;
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => void (exit ??= stop().finally(() => process.exit(1))));
  }
  try {
    const build = options.witan ? buildAt(options.witan) : await buildCheckout(directory);
    installation = await Installation.start(join(directory, 'cluster'), [build]);
    if (options.charts !== undefined) installation.useSimulatedPods();
    await servers.start();
    const failed = [];
    for (const { title, major, sequence } of runs) {
      print(`${title}, Helm ${major}`);
      const comparison = await Comparison.begin(servers, installation, major, sequence);
      if (!(await play(comparison, sequence, options))) failed.push(`${title}, Helm ${major}`);
    }
    for (const title of failed) print(`FAILED ${title}`);
    print(`${runs.length - failed.length} passed, ${failed.length} failed`);
    return failed.length === 0 ? 0 : 1;
  } finally {
    await stop();
  }
}

await exitWith('test:helm', async () => {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const majors = among(['3', '4'], values.helm).map(Number);
  const runs = majors.flatMap((major) => runsOf(values, major));
  const missing = missingFor(...majors);
  if (missing.length > 0) throw new Error(`this machine lacks ${missing.join(', ')}`);
  return await playAll(runs, values);
});
