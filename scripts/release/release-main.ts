/** `npm run release`; see docs/development/test-tiers.md and release.md. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseCommandLine } from '../../test/support/command-line.ts';
import { findStatus, isUnresolved, openFindings, readAttempts, type Status } from './attempts.ts';
import { OPTIONS, OPTIONS_USAGE, readCommit, runCommand } from './command.ts';
import { Snapshot } from './inputs.ts';
import type { Run } from './run.ts';
import { runRelease } from './schedule.ts';
import { countStates, describeSoak, describeSuite } from './status.ts';
import { filterScenarios, select, type Suite } from './suite.ts';
import { listSuites } from './suites.ts';

const USAGE = `Usage: npm run release -- [options]

Runs the release tier with fixed seeds, and builds the files to publish. It publishes nothing.
A scenario that has passed is repeated only when its inputs change.

${OPTIONS_USAGE}

Exit codes: 0 ready to release, 1 not ready, 2 invalid options or the images do not build,
130 interrupted.

Example: npm run release -- --only gates,e2e:packages/cli,kata-native:shop
`;

const { values } = parseCommandLine({ options: OPTIONS }, USAGE);

/** Judges the working tree as it is now, which may differ from the one that was tested. */
function report({ root, directory, print }: Run): number {
  const [tree, commit, attempts] = [new Snapshot(root), readCommit(root), readAttempts(directory)];
  const suites = listSuites(values, { root, directory, commit });
  const statuses = (suite: Suite): readonly Status[] =>
    suite.scenarios.map((scenario) => findStatus(tree, attempts, suite, scenario));
  // A scenario of the soak tier need not run. Once it has failed, it must pass.
  const tier = filterScenarios(
    suites,
    ({ name, tiers }, suite) =>
      tiers.includes('release') || isUnresolved(attempts, suite.name, name),
  );
  const isWholeTier = values.only === undefined;
  print(`Results in ${directory}:`);
  for (const suite of isWholeTier ? tier : select(suites, 'release', values.only)) {
    print(describeSuite(suite.name, statuses(suite), isWholeTier ? 3 : Infinity).join('\n'));
  }
  const findings = openFindings(suites, attempts).length;
  if (isWholeTier || findings > 0) print(describeSoak(suites, attempts).join('\n'));
  const required = tier.flatMap(statuses);
  const isReady = findings === 0 && required.every(({ state }) => state === 'passed');
  if (!values.status && !commit.endsWith('-dirty')) {
    const results = { commit, attempts: required.flatMap((status) => status.attempts) };
    mkdirSync(join(directory, commit), { recursive: true });
    writeFileSync(join(directory, commit, 'results.json'), JSON.stringify(results, null, 2));
  }
  const counts = countStates(required.map(({ state }) => state));
  const soak = findings === 0 ? '' : `; ${findings} failed in the soak tier`;
  print(`${isReady ? 'Ready' : 'Not ready'} to release: ${counts}${soak}.`);
  return isReady ? 0 : 1;
}

if (values.help) console.log(USAGE);
else {
  process.exitCode = await runCommand('release', values.out, async (run) => {
    const selected = select(listSuites(values, run), 'release', values.only);
    if (!values.status) await runRelease(run, selected);
    return report(run);
  });
}
