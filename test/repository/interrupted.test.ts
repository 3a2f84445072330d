/** What a test run reports to a release, and prints when CI ends it at its timeout. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readLines } from '../../scripts/release/attempts.ts';
import type { ScenarioResult } from '../support/results.ts';

const ROOT = join(import.meta.dirname, '../..');
/** Blocks the worker, as a synchronous child process does, so that no test timeout fires. */
const HANGING = `
  it('fails', () => expect(1).toBe(2));
  it('hangs', async () => {
    await new Promise((resolve) => setTimeout(resolve, 500));
    process.kill(process.ppid, 'SIGTERM');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5000);
  });`;

async function runTests(files: Readonly<Record<string, string>>) {
  const directory = mkdtempSync(join(tmpdir(), 'witan-interrupted-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(directory, `${name}.test.js`), text);
  }
  const reporter = `--reporter=${join(ROOT, 'scripts/test-counts-reporter.ts')}`;
  const command = [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--globals', reporter];
  const env = { PATH: process.env['PATH'], WITAN_TEST_RESULTS: join(directory, 'results') };
  const vitest = spawn(process.execPath, command, { cwd: directory, env });
  let output = '';
  vitest.stdout.on('data', (chunk) => (output += String(chunk)));
  await once(vitest, 'close');
  return { output, results: readLines<ScenarioResult>(env.WITAN_TEST_RESULTS) };
}

it('reports each file, and fails the one that an unhandled error comes from', async () => {
  const { results } = await runTests({
    good: `it('a', () => expect(process.env.WITAN_TEST_RESULTS).toBeUndefined());`,
    broken: `import './absent.js';`,
    skipping: `it('a', () => {}); it.skip('b', () => {});`,
    unhandled: `it('a', () => new Promise((end) => {
      Promise.reject(new Error('lost'));
      setTimeout(end, 10);
    }));`,
  });
  expect(Object.fromEntries(results.map(({ name, result }) => [name, result]))).toEqual({
    'good.test.js': 'passed',
    'broken.test.js': 'failed',
    'skipping.test.js': 'skipped',
    'unhandled.test.js': 'failed',
  });
});

it('names the tests that have failed and those that are still running', async () => {
  const { output } = await runTests({ one: HANGING });
  expect(output).toMatch(/^FAILED one.test.js > fails: expected 1 to be 2/m);
  expect(output).toMatch(/^FAILED one.test.js: interrupted after \d+ s in "hangs"$/m);
});
