/** Runs the shell blocks of the tutorial as they are printed. */
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { commandsInScript, parseProblem, shellBlocks } from '../repository/command-lines.ts';

const ROOT = join(import.meta.dirname, '../..');
/** In a checkout, `npx witan` runs this program. Calling it directly cannot reach a registry. */
const NPX = `npx() { [ "$1" = witan ] && shift && "$NODE" "$WITAN" "$@"; }`;
const WITAN = join(ROOT, 'packages/devcluster/bin/witan.mjs');

/** The sections that other tests run: the quickstart, test:kubernetes and the drills. */
const ELSEWHERE = ['Run the quickstart', 'Deploy to Kubernetes', 'Simulate a malicious host'];

it('works step by step, and prints the output and valid hints', async () => {
  const page = await readFile(join(ROOT, 'docs/getting-started.md'), 'utf8');
  const sections = page
    .split(/^## /m)
    .filter((one) => !ELSEWHERE.some((title) => one.startsWith(title)));
  const cwd = await mkdtemp(join(tmpdir(), 'witan-tutorial-'));
  await symlink(join(ROOT, 'deploy'), join(cwd, 'deploy'));
  const env = { PATH: process.env['PATH'], HOME: cwd, NODE: process.execPath, WITAN };
  const shell = async (script: string): Promise<string> => {
    const argv = ['-euc', `${NPX}\nexec 2>&1\n${script}`];
    return (await promisify(execFile)('bash', argv, { cwd, env })).stdout;
  };
  let output = '';
  try {
    for (const block of sections.flatMap(shellBlocks)) output += await shell(block);
  } finally {
    await shell('npx witan dev down').catch(() => undefined);
    await rm(cwd, { recursive: true, force: true });
  }
  expect(output).toContain(/^Verified.*/m.exec(page)?.[0]);
  expect(output).toMatch(/^witan-1 +\w+ +no /m);
  const hints = (output.match(/^Next: .*/gm) ?? []).flatMap(commandsInScript);
  expect(hints.length).toBeGreaterThan(1);
  for (const argv of hints) expect(await parseProblem(argv), argv.join(' ')).toBe('');
}, 240_000);
