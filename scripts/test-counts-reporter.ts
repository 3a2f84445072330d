/**
 * A vitest reporter that writes counts, failed and skipped tests and durations as JSON to the file
 * that WITAN_TEST_COUNTS names. run-tests.ts prints them. If the run is terminated, the reporter
 * itself prints the failures so far and the files that are still running. For `npm run release`, it
 * also reports each file as a scenario.
 */
import { writeFileSync } from 'node:fs';
import { basename, relative } from 'node:path';
import type { Reporter, SerializedError, TestCase, TestModule, Vitest } from 'vitest/node';
import { reportScenario } from '../test/support/results.ts';
import { judgeSkips, type Skip } from './test-skips.ts';

/** Wall-clock time of one file: loading its modules, and running its hooks and tests. */
interface Duration {
  readonly file: string;
  readonly project: string;
  readonly loadMs: number;
  readonly runMs: number;
}

/** Outcome of one vitest run. A file that fails to load and an unhandled error are failures. */
export interface TestReport {
  readonly passed: number;
  readonly failed: number;
  /** One line for each failure: the file, the test and the start of the error. */
  readonly failures: readonly string[];
  readonly skips: readonly Skip[];
  readonly durations: readonly Duration[];
}

class TestCountsReporter implements Reporter {
  /** The files that have started, by ID. Collecting a file's tests replaces its module. */
  readonly #started = new Map<string, { readonly module: TestModule; readonly sinceMs: number }>();
  readonly #resultsFile = process.env['WITAN_TEST_RESULTS'];
  #vitest: Vitest | undefined;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
    // A test may start another test run, whose results are not these.
    delete process.env['WITAN_TEST_RESULTS'];
    // Vitest's own listener exits the process.
    process.prependOnceListener('SIGTERM', () => {
      for (const { module, sinceMs } of this.#started.values()) {
        const lines = [...failuresOf(module), ...interruptionOf(module, sinceMs)];
        for (const line of lines) console.log(`FAILED ${line}`);
      }
    });
  }

  onTestModuleQueued(module: TestModule): void {
    this.#started.set(module.id, { module, sinceMs: Date.now() });
  }

  onTestModuleCollected(module: TestModule): void {
    this.onTestModuleQueued(module);
  }

  onTestModuleEnd(module: TestModule): void {
    const [failure] = failuresOf(module);
    const { file: name, loadMs, runMs } = durationOf(module);
    const outcome =
      failure === undefined
        ? judgeSkips(skipsOf(module), process.env['WITAN_LONG_TESTS'] === '1')
        : ({ result: 'failed', detail: failure.slice(name.length + 2).trim() } as const);
    reportScenario({ name, ...outcome, seconds: (loadMs + runMs) / 1000 }, this.#resultsFile);
    // An interrupted run never ends, but its results are kept.
    this.#reportUnhandled(this.#vitest?.state.getUnhandledErrors() as SerializedError[], []);
  }

  /** An unhandled error fails the file that it names, or else all of `modules`. */
  #reportUnhandled(errors: readonly SerializedError[], modules: readonly TestModule[]): void {
    for (const error of errors) {
      const path = error['VITEST_TEST_PATH'];
      const detail = `unhandled error: ${summaryOf([error])}`;
      for (const file of typeof path === 'string' ? [path] : modules.map((one) => one.moduleId)) {
        const name = relative('.', file);
        reportScenario({ name, result: 'failed', detail, seconds: 0 }, this.#resultsFile);
      }
    }
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    this.#reportUnhandled(errors, modules);
    const unhandled = errors.map((error) => `unhandled error: ${summaryOf([error])}`);
    const failures = [...modules.flatMap(failuresOf), ...unhandled];
    const report: TestReport = {
      passed: modules.flatMap((module) => [...module.children.allTests('passed')]).length,
      failed: failures.length,
      failures,
      skips: modules.flatMap(skipsOf),
      durations: modules.map(durationOf),
    };
    const path = process.env['WITAN_TEST_COUNTS'];
    if (path !== undefined) writeFileSync(path, JSON.stringify(report));
  }
}

function failuresOf(module: TestModule): readonly string[] {
  const file = module.relativeModuleId;
  const tests = [...module.children.allTests('failed')];
  if (tests.length > 0 || module.state() !== 'failed') {
    return tests.map((test) => `${file} > ${test.fullName}: ${summaryOf(test.result().errors)}`);
  }
  // A hook or an import can fail without failing a test.
  const errors = [module, ...module.children.allSuites()].flatMap((one) => one.errors());
  return [`${file}: ${summaryOf(errors)}`];
}

function interruptionOf(module: TestModule, sinceMs: number): readonly string[] {
  if (!['queued', 'pending'].includes(module.state())) return [];
  const [test] = module.children.allTests('pending');
  const seconds = Math.round((Date.now() - sinceMs) / 1000);
  const place = test === undefined ? 'an import or a hook' : `"${test.fullName}"`;
  return [`${module.relativeModuleId}: interrupted after ${seconds} s in ${place}`];
}

function summaryOf([error]: readonly SerializedError[] = []): string {
  const [frame] = error?.stacks ?? [];
  const place = frame === undefined ? '' : ` (${basename(frame.file)}:${frame.line})`;
  return `${(error?.message ?? '').replaceAll(/\s+/g, ' ').slice(0, 400)}${place}`;
}

function skipsOf(module: TestModule): readonly Skip[] {
  const skips = new Map<string, Skip>();
  for (const test of module.children.allTests()) {
    if (['passed', 'failed'].includes(test.result().state)) continue;
    const suite = test.parent.type === 'suite' ? test.parent.fullName : test.name;
    const reason = reasonOf(test);
    const key = `${suite} ${reason}`;
    const count = (skips.get(key)?.count ?? 0) + 1;
    skips.set(key, { file: module.relativeModuleId, count, suite, reason });
  }
  return [...skips.values()];
}

/** The reason given to `context.skip` or to `skipUnless`. */
function reasonOf(test: TestCase): string {
  const result = test.result();
  const note = result.state === 'skipped' ? result.note : undefined;
  const { skipReason } = test.meta() as { readonly skipReason?: string };
  return note ?? skipReason ?? 'filtered out, or a hook failed';
}

function durationOf(module: TestModule): Duration {
  const { collectDuration: loadMs, duration: runMs } = module.diagnostic();
  return { file: module.relativeModuleId, project: module.project.name, loadMs, runMs };
}

// oxlint-disable-next-line import/no-default-export -- vitest loads a reporter by default export
export default TestCountsReporter;
