/** `npm run release`; see docs/development/release.md. */
import { join, resolve } from 'node:path';
import { parseCommandLine } from '../../test/support/command-line.ts';
import {
  attemptsOf,
  commitOf,
  describeSuite,
  hasPassed,
  ReleaseProblem,
  runSuites,
} from './run.ts';
import { suitesOf } from './suites.ts';

const USAGE = `Usage: npm run release -- [options]

Runs every test suite on the current commit, and builds the files to publish. It publishes nothing.
Run it again to resume: suites that have passed on this commit are not repeated.

  --status         list the suites with their results, and run nothing
  --only NAME,...  run only these suites
  --out DIR        keep results and artifacts in DIR/COMMIT (default: tmp/release)
  --load-images COMMAND, --stop-node COMMAND, --start-node COMMAND, --release DIR
                   as for npm run test:kubernetes
  --wrapper COMMAND
                   as for npm run test:volumes

Exit codes: 0 every suite has passed, 1 one has failed, was skipped or has not run,
2 invalid options or uncommitted changes, 130 interrupted.

Example: npm run release -- --only gates,artifacts
`;

const OPTIONS = {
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

const root = join(import.meta.dirname, '../..');
const stop = new AbortController();

async function main(): Promise<number> {
  const { values } = parseCommandLine({ options: OPTIONS }, USAGE);
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const commit = commitOf(root);
  const candidate = { root, commit, directory: resolve(values.out, commit) };
  const suites = suitesOf(values, join(candidate.directory, 'artifacts'));
  const names = suites.map(({ name }) => name);
  const wanted = values.only?.split(',') ?? names;
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw new ReleaseProblem(`there is no suite "${unknown}"; choose from ${names.join(', ')}`);
  }
  const selected = suites.filter(({ name }) => wanted.includes(name));
  if (!values.status) await runSuites(candidate, selected, stop.signal, console.log);
  const attempts = await attemptsOf(candidate);
  console.log(`\nResults in ${candidate.directory}:`);
  for (const suite of suites) console.log(`  ${describeSuite(suite, attempts)}`);
  const open = suites.filter((suite) => !hasPassed(suite, attempts)).length;
  const verdict = open === 0 ? 'Ready to release' : 'Not ready to release';
  console.log(`${verdict}: ${suites.length - open} of ${suites.length} suites have passed.`);
  return open === 0 ? 0 : 1;
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stop.abort());
process.exitCode = await main().catch((error: unknown) => {
  if (stop.signal.aborted) {
    console.error('Interrupted. Run the same command again to resume.');
    return 130;
  }
  if (!(error instanceof ReleaseProblem)) throw error;
  console.error(`release: ${error.message}`);
  return 2;
});
