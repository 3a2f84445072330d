/** `npm run drill -- all`: runs every drill in sequence. Exits with code 1 if one fails. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';
import { drillIn } from './drill.ts';
import { describeReport, DRILL_NAMES, type DrillReport } from './report.ts';
import { runDrill } from './run.ts';
import { describe } from './fixture.ts';

/**
 * The control: a Coordinator with invariant I2 disabled, which regains its vote from disk. A
 * rollback drill that passed against it would prove nothing.
 */
const WITHOUT_I2: ProgramSpec = {
  name: 'coordinator-without-i2',
  entry: 'chaos/suite/src/planted/coordinator-main.ts',
  args: ['reuse-incarnation'],
  files: ['packages', 'chaos/suite/src/planted', 'package-lock.json'],
  root: REPOSITORY_ROOT,
};

const USAGE = `Usage: npm run drill -- all [--only NAME,…] [--json]

Plays a lying host on development clusters, each started for one drill:
${DRILL_NAMES.join(', ')}.
Last come the controls, which must fail: \`control\`, the rollback drill against a Coordinator
whose disk restores the right to vote, and \`control-keeper\`, split-recovery without its keeper.

Exit codes: 0 all drills passed, 1 a drill failed, 2 invalid options.

Example: npm run -s drill -- all --json
`;

const CONTROL_WHOLE_MS = 10_000;

/** Drills that have to fail: without invariant I2, and without the floor keeper. */
const CONTROLS = {
  control: {
    drill: 'rollback',
    settings: { coordinator: WITHOUT_I2, wholeMs: CONTROL_WHOLE_MS, short: true },
    title: 'rollback without I2',
    hasFailed: (report: DrillReport) => report.lost !== 0,
  },
  'control-keeper': {
    drill: 'split-recovery',
    settings: { floorKeeper: false },
    title: 'split-recovery without a floor keeper',
    hasFailed: (report: DrillReport) => report.secondHistory,
  },
} as const;
type Control = keyof typeof CONTROLS;
const CONTROL_NAMES = Object.keys(CONTROLS) as readonly Control[];

/** A drill that has to fail, in a directory of its own. */
async function runControl(control: Control, signal: AbortSignal): Promise<DrillReport> {
  const write = (text: string): void => {
    process.stderr.write(text);
  };
  const { drill, settings, title } = CONTROLS[control];
  write(`\n=== ${control}: ${title}, which must fail\n`);
  const directory = await mkdtemp(join(tmpdir(), 'witan-drill-'));
  try {
    const report = await runDrill(drill, { directory, write, signal, ...settings });
    write(describeReport(report));
    return report;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: { only: { type: 'string' }, json: { type: 'boolean' }, help: { type: 'boolean' } },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const wanted = values.only?.split(',') ?? [...DRILL_NAMES, ...CONTROL_NAMES];
  const names = DRILL_NAMES.filter((name) => wanted.includes(name));
  const controls = CONTROL_NAMES.filter((name) => wanted.includes(name));
  if (names.length + controls.length !== wanted.length) {
    process.stderr.write(`--only expects drill names\n${USAGE}`);
    return 2;
  }
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop.abort());
  const reports: DrillReport[] = [];
  const broken: string[] = [];
  for (const name of names) {
    const write = (text: string): void => {
      process.stderr.write(text);
    };
    write(`\n=== drill ${name}\n`);
    try {
      const report = await drillIn(undefined, name, write, stop.signal);
      reports.push(report);
      write(describeReport(report));
    } catch (error) {
      broken.push(`${name}: ${describe(error)}`);
      write(`drill ${name} could not be run: ${describe(error)}\n`);
    }
    if (stop.signal.aborted) break;
  }
  const failed: Partial<Record<Control, DrillReport>> = {};
  for (const name of controls) {
    if (stop.signal.aborted) break;
    try {
      const report = await runControl(name, stop.signal);
      failed[name] = report;
      if (report.ok || !CONTROLS[name].hasFailed(report))
        broken.push(`${name}: the control passed unexpectedly`);
    } catch (error) {
      broken.push(`${name}: ${describe(error)}`);
    }
  }
  const ok = broken.length === 0 && reports.length === names.length && reports.every((r) => r.ok);
  if (values.json === true) {
    const whole = { ok, simulated: true, drills: reports, broken };
    process.stdout.write(
      `${JSON.stringify({ ...whole, control: failed.control, controls: failed })}\n`,
    );
  } else {
    for (const report of reports) process.stdout.write(describeReport(report));
    for (const name of CONTROL_NAMES) {
      const report = failed[name];
      if (report === undefined) continue;
      const histories = report.secondHistory ? 'two histories' : 'one history';
      const found = `lost ${String(report.lost ?? 'unknown')}, ${histories}`;
      process.stdout.write(`\nControl: ${CONTROLS[name].title} fails: ${found}\n`);
    }
    process.stdout.write(`${ok ? 'All drills passed.' : 'SOME DRILLS FAILED.'}\n`);
  }
  return ok ? 0 : 1;
}

process.exitCode = await main();
