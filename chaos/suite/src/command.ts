/** `npm run chaos`: plays what is asked for, shows how it goes, and writes the report. */
import { randomInt } from 'node:crypto';
import { access, constants, mkdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import { CodedError, describeError, printable } from '@witan/core';
import { SuiteError } from './errors.ts';
import { comparisonMinutes } from './etcd/compare.ts';
import { explainRefusal, parseOptions, SEEDS, USAGE, type Options } from './options.ts';
import { planRun } from './plan.ts';
import { comparedInWords } from './report/comparison.ts';
import type { OnEvent, RunSettings } from './report/events.ts';
import { verdictOf } from './report/figures.ts';
import type { Comparison, RunReport } from './report/run-report.ts';
import { runFacts } from './report/run-facts.ts';
import { createView, type Terminal } from './report/view.ts';
import { writeReport } from './report/write-report.ts';
import type { Scenario } from './scenario.ts';
import { hasNamespaces } from './fixture/processes/enter.ts';

/** What can be played. */
export interface Playable {
  readonly scenarios: readonly Pick<Scenario, 'name' | 'purpose' | 'isShort'>[];
  readonly play: (settings: RunSettings, onEvent: OnEvent) => Promise<RunReport>;
  /** Plays schedules on Witan and on etcd. */
  readonly compare: (
    settings: RunSettings,
    note: (text: string) => void,
  ) => Promise<readonly Comparison[]>;
}

/** Where the command talks, and who may interrupt it. */
export interface CommandIo {
  readonly stdout: (text: string) => unknown;
  readonly stderr: Terminal;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
}

const HELD = 0;
const BROKEN = 1;
const REFUSED = 2;
/** As shells tell of a program that SIGINT has ended. */
const INTERRUPTED = 130;

/** @returns the exit code */
export async function runCommand(
  args: readonly string[],
  playable: Playable,
  io: CommandIo,
): Promise<number> {
  try {
    return await run(args, playable, io);
  } catch (error) {
    // Anything else is a fault of this program, which its stack helps to find.
    if (!(error instanceof CodedError)) throw error;
    const isRefused = error instanceof SuiteError && error.code === 'SUITE_ARGUMENT_INVALID';
    const text = isRefused ? explainRefusal(error) : `${describeError(error)}\n`;
    io.stderr.write(printable(text, '\n'));
    return isRefused ? REFUSED : BROKEN;
  }
}

async function run(args: readonly string[], playable: Playable, io: CommandIo): Promise<number> {
  const { stdout, stderr, signal } = io;
  const names = playable.scenarios.map(({ name }) => name);
  const options = parseOptions(args, names, randomInt(SEEDS));
  if (options.mode === 'help') stdout(USAGE);
  if (options.mode === 'list') stdout(listed(playable.scenarios));
  if (options.mode !== 'play') return HELD;
  const directory = await reportDirectory(options.out);
  const report = await played({ ...options, directory, signal }, options, playable, io);
  const files = await writeReport(directory, report);
  stderr.write(`${told(report)}The report: ${printable(files.page)}\n`);
  if (options.json) stdout(`${JSON.stringify(report)}\n`);
  if (signal.aborted) return INTERRUPTED;
  return report.ok ? HELD : BROKEN;
}

/** Made before anything is played, so that nothing is played in vain. */
async function reportDirectory(out: string): Promise<string> {
  const directory = resolve(out);
  try {
    await mkdir(directory, { recursive: true });
    await access(directory, constants.W_OK);
    return directory;
  } catch (cause) {
    const expected = 'a writable directory';
    const fields = { option: '--out', found: out, expected, example: '--out chaos-report' };
    const message = 'the report cannot be written there';
    throw new SuiteError('SUITE_ARGUMENT_INVALID', message, { fields, cause });
  }
}

async function played(
  settings: RunSettings,
  { plays }: Pick<Options, 'plays'>,
  { scenarios, play, compare }: Playable,
  { stderr, env, signal }: CommandIo,
): Promise<RunReport> {
  const { seed, minutes } = settings;
  if (plays.scenarios) stderr.write(`${planRun(scenarios, settings).announcement}\n`);
  if (plays.besideEtcd) {
    stderr.write(`Seed ${seed}, beside etcd for about ${comparisonMinutes(minutes)} min\n`);
  }
  const network = hasNamespaces() ? 'namespaces' : 'loopback';
  const place = { stage: 'processes', network };
  const nothing: RunReport = { ...runFacts(seed), ok: true, ...place, scenarios: [] };
  const view = createView(stderr, env);
  const report = await (
    plays.scenarios ? play(settings, view.onEvent) : Promise.resolve(nothing)
  ).finally(() => {
    view.close();
  });
  if (!plays.besideEtcd || signal.aborted) return report;
  const besideEtcd = await compare(settings, (text) => stderr.write(`${printable(text)}\n`));
  return { ...report, besideEtcd };
}

function listed(scenarios: Playable['scenarios']): string {
  const wide = Math.max(...scenarios.map(({ name }) => name.length));
  const lines = scenarios.map(
    ({ name, purpose, isShort }) =>
      `${name.padEnd(wide)}  ${purpose}${isShort ? ' Part of the short run.' : ''}\n`,
  );
  return lines.join('');
}

/** The end of a run, for people. */
function told(report: RunReport): string {
  const { verdict, details } = verdictOf(report);
  const lines = [
    `${verdict}. ${details}`.trim(),
    ...(report.besideEtcd ?? []).map(comparedInWords),
  ];
  return lines.map((line) => `${printable(line)}\n`).join('');
}
