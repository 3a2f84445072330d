/** What a test run prints when CI ends it at its timeout. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');
/** Blocks the worker, as a synchronous child process does, so that no test timeout fires. */
const HANGING = `
  it('fails', () => expect(1).toBe(2));
  it('hangs', async () => {
    await new Promise((resolve) => setTimeout(resolve, 500));
    process.kill(process.ppid, 'SIGTERM');
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5000);
  });`;

it('names the tests that have failed and those that are still running', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'witan-interrupted-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  writeFileSync(join(directory, 'one.test.js'), HANGING);
  const reporter = `--reporter=${join(ROOT, 'scripts/test-counts-reporter.ts')}`;
  const command = [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--globals', reporter];
  const env = { PATH: process.env['PATH'] };
  const vitest = spawn(process.execPath, command, { cwd: directory, env });
  let output = '';
  vitest.stdout.on('data', (chunk) => (output += String(chunk)));
  await once(vitest, 'close');
  expect(output).toMatch(/^FAILED one.test.js > fails: expected 1 to be 2/m);
  expect(output).toMatch(/^FAILED one.test.js: interrupted after \d+ s in "hangs"$/m);
});
