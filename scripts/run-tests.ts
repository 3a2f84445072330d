/**
 * `npm test` and `npm run test:e2e`: run-tests.ts fast|e2e [PATH...] [vitest option...]
 *
 * Without paths, runs the named suite. With paths, runs every test file under them, whichever suite
 * it belongs to. Prints the skipped and failed tests and, last, `N passed, N failed`. Exits with
 * code 1 unless at least one test passed and none failed.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { parseCLI } from 'vitest/node';
import type { TestReport } from './test-counts-reporter.ts';
import { countOf, skipDetails, skipSummary } from './test-skips.ts';
import { SUITES } from './test-suites.ts';

const root = join(import.meta.dirname, '..');
const SKIP_LINES_MAX = 5;
const COMPILE_CACHE = join(root, 'node_modules/.cache/witan/compile-cache');

/** Makes paths relative to the root, as vitest expects its filters; options are unchanged. */
function vitestArguments(argv: readonly string[]): readonly string[] {
  return argv.map((argument) =>
    argument.startsWith('-') || !existsSync(argument) ? argument : relative(root, argument) || '.',
  );
}

function runVitest(argv: readonly string[]): TestReport {
  const directory = mkdtempSync(join(tmpdir(), 'witan-tests-'));
  const path = join(directory, 'report.json');
  const vitest = join(root, 'node_modules', 'vitest', 'vitest.mjs');
  const reporters = ['--reporter=default', '--reporter=./scripts/test-counts-reporter.ts'];
  const options = ['run', '--passWithNoTests', ...reporters];
  const { status } = spawnSync(process.execPath, [vitest, ...options, ...argv], {
    cwd: root,
    stdio: ['ignore', 'inherit', 'inherit'],
    // Tests start hundreds of processes from source. The cache saves each half of its startup time.
    env: { NODE_COMPILE_CACHE: COMPILE_CACHE, ...process.env, WITAN_TEST_COUNTS: path },
  });
  const report = existsSync(path)
    ? (JSON.parse(readFileSync(path, 'utf8')) as TestReport)
    : { passed: 0, failed: 0, failures: [], skips: [], durations: [] };
  rmSync(directory, { recursive: true, force: true });
  // A crash, or an error during shutdown, is a failure too.
  return status !== 0 && report.failed === 0 ? { ...report, failed: 1 } : report;
}

/** Writes a table of seconds for each file, slowest first. */
function writeDurations(name: string, { durations }: TestReport): void {
  const seconds = (ms: number): string => (ms / 1000).toFixed(1);
  const rows = durations
    .toSorted((a, b) => b.loadMs + b.runMs - (a.loadMs + a.runMs))
    .map(({ runMs, loadMs, project, file }) => [seconds(runMs), seconds(loadMs), project, file]);
  const lines = [['run_s', 'load_s', 'project', 'file'], ...rows].map((row) => row.join('\t'));
  const file = `tmp/test-durations-${name}.tsv`;
  mkdirSync(join(root, 'tmp'), { recursive: true });
  writeFileSync(join(root, file), `${lines.join('\n')}\n`);
  console.log(`durations: ${file}`);
}

/** A long list goes to a file, except in CI, where only the log remains. */
function printSkips(name: string, { skips }: TestReport): void {
  const details = skipDetails(skips);
  const file = `tmp/test-skips-${name}.txt`;
  writeFileSync(join(root, file), details.map((line) => `${line}\n`).join(''));
  const isListed = details.length <= SKIP_LINES_MAX || process.env['CI'] !== undefined;
  for (const line of isListed ? details : skipSummary(skips)) console.log(line);
  console.log(`${countOf(skips)} skipped${isListed ? '' : `; ${file} lists them`}`);
}

function main([name, ...argv]: readonly string[]): number {
  const suite = name === 'e2e' ? 'e2e' : 'fast';
  const { filter, options } = parseCLI(['vitest', 'run', ...argv], { allowUnknownOptions: true });
  const isWholeSuite = filter.length === 0 && options.project === undefined;
  const projects = isWholeSuite ? SUITES[suite].map((project) => `--project=${project}`) : [];
  const report = runVitest([...projects, ...vitestArguments(argv)]);
  const { passed, failed, failures } = report;
  const runName = isWholeSuite ? suite : 'selected';
  writeDurations(runName, report);
  if (isWholeSuite && suite === 'fast') console.log('`npm run test:e2e` runs the other tests');
  printSkips(runName, report);
  for (const failure of failures) console.log(`FAILED ${failure}`);
  if (passed + failed === 0) console.log('no test ran');
  console.log(`${passed} passed, ${failed} failed`);
  // `npm run release` judges the skips itself, and may select a file that has nothing else.
  const hasResult = passed > 0 || process.env['WITAN_TEST_RESULTS'] !== undefined;
  return hasResult && failed === 0 ? 0 : 1;
}

process.exitCode = main(process.argv.slice(2));
