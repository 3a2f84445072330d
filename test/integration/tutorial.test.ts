/** Runs the shell blocks of the tutorial as they are printed. */
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { cachedEntry } from '@witan/tee-sim';
import { commandsInScript, parseProblem, shellBlocks } from '../repository/command-lines.ts';

const ROOT = join(import.meta.dirname, '../..');
/** In a checkout, `npx witan` runs this program. Calling it directly cannot reach a registry. */
const NPX = `npx() { [ "$1" = witan ] && shift && "$NODE" "$WITAN" "$@"; }`;
const WITAN = join(ROOT, 'packages/devcluster/src/main.ts');
/** The sections that other tests run: the quickstart, test:kubernetes and the drills. */
const ELSEWHERE = ['Run the quickstart', 'Deploy to Kubernetes', 'Simulate a malicious host'];

/** Runs the blocks in a temporary directory. @returns their output */
async function runBlocks(blocks: readonly string[]): Promise<string> {
  const cwd = await mkdtemp(join(tmpdir(), 'witan-tutorial-'));
  await symlink(join(ROOT, 'deploy'), join(cwd, 'deploy'));
  const env = {
    PATH: process.env['PATH'],
    HOME: cwd,
    NODE: process.execPath,
    NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(cwd, 'cache'),
    WITAN: await cachedEntry(WITAN),
    WITAN_TEST_BUNDLES: process.env['WITAN_TEST_BUNDLES'],
    WITAN_IMAGES: process.env['WITAN_IMAGES'],
  };
  const shell = async (script: string): Promise<string> => {
    const argv = ['-euc', `${NPX}\nexec 2>&1\n${script}`];
    return (await promisify(execFile)('bash', argv, { cwd, env })).stdout;
  };
  try {
    let output = '';
    for (const block of blocks) output += await shell(block);
    return output;
  } finally {
    await shell('npx witan dev down').catch(() => undefined);
    await rm(cwd, { recursive: true, force: true });
  }
}

it('runs the tutorial, and parses the hints that it prints', { timeout: 600_000 }, async () => {
  const page = await readFile(join(ROOT, 'docs/tutorial/getting-started.md'), 'utf8');
  const blocks = page
    .split(/^## /m)
    .filter((section) => !ELSEWHERE.some((title) => section.startsWith(title)))
    .flatMap(shellBlocks);
  const output = await runBlocks(blocks);
  const verdict = /^Verified.*/m;
  expect(output).toMatch(verdict);
  expect(verdict.exec(output)?.[0]).toBe(verdict.exec(page)?.[0]);
  expect(output).toMatch(/^witan-1 +\w+ +no /m);
  const hints = (output.match(/^Next: .*/gm) ?? []).flatMap(commandsInScript);
  expect(hints.length).toBeGreaterThan(1);
  for (const argv of hints) expect(parseProblem(argv), argv.join(' ')).toBe('');
});
