/** The options and the life cycle that `npm run release` and `npm run soak` share. */
import { execFileSync } from 'node:child_process';
import { join, resolve } from 'node:path';
import { Snapshot } from './inputs.ts';
import type { Run } from './run.ts';
import { ReleaseProblem } from './suite.ts';

export const OPTIONS = {
  status: { type: 'boolean', default: false },
  only: { type: 'string' },
  out: { type: 'string', default: 'tmp/release' },
  'load-images': { type: 'string' },
  'stop-node': { type: 'string' },
  'start-node': { type: 'string' },
  release: { type: 'string' },
  wrapper: { type: 'string' },
  help: { type: 'boolean', default: false },
} as const;

export const OPTIONS_USAGE = `  --status         show the results, and run nothing
  --only NAME,...  only these suites, or scenarios as SUITE:SCENARIO, from any tier
  --out DIR        keep results, logs and artifacts in DIR (default: tmp/release)
  --load-images COMMAND, --stop-node COMMAND, --start-node COMMAND, --release DIR
                   as for npm run test:kubernetes
  --wrapper COMMAND
                   as for npm run test:volumes`;

/** The full ID of HEAD, followed by `-dirty` if the working tree differs from it. */
export function readCommit(root: string): string {
  const git = (...args: readonly string[]): string =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trimEnd();
  const changes = git('status', '--porcelain', '--untracked-files=normal');
  return git('rev-parse', 'HEAD') + (changes === '' ? '' : '-dirty');
}

/** @returns the exit code of `main`, or that of an interruption or a `ReleaseProblem` */
export async function runCommand(
  name: string,
  out: string,
  main: (run: Run) => Promise<number>,
): Promise<number> {
  const root = join(import.meta.dirname, '../..');
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stop.abort());
  try {
    const checkout = { root, commit: readCommit(root), tree: new Snapshot(root) };
    const { signal } = stop;
    const code = await main({ ...checkout, directory: resolve(out), signal, print: console.log });
    if (!signal.aborted) return code;
    console.error('Interrupted. Run the same command again to resume.');
    return 130;
  } catch (error) {
    if (!(error instanceof ReleaseProblem)) throw error;
    console.error(`${name}: ${error.message}`);
    return 2;
  }
}
