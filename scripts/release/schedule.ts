/** The order in which each tier runs its suites. A failure does not stop the others. */
import { findStatus, readAttempts, type Attempt } from './attempts.ts';
import { buildImages, needsImages, runSuite, type Run } from './run.ts';
import { filterScenarios, type Scenario, type Suite } from './suite.ts';

/**
 * Runs what has not passed with its current inputs. After one build of the images, the suites that
 * wait for pods run one at a time, and so do the others beside them.
 */
export async function runRelease(run: Run, suites: readonly Suite[]): Promise<void> {
  const attempts = readAttempts(run.directory);
  const due = filterScenarios(
    suites,
    (scenario, suite) => findStatus(run.tree, attempts, suite, scenario).state !== 'passed',
  );
  const builder = due.find(({ images }) => images === 'builds');
  const [build] = builder === undefined ? [] : await runSuite(run, builder);
  if (build?.result !== 'passed' && due.some(needsImages)) await buildImages(run);
  const others = due.filter((suite) => suite !== builder);
  await Promise.all(
    [...Map.groupBy(others, ({ waits }) => waits === true).values()].map(async (lane) => {
      for (const suite of lane) await runSuite(run, suite);
    }),
  );
}

/**
 * Starts with the suite that ran longest ago, and continues one that was interrupted, so that
 * short runs cover everything in turn.
 */
function rotate(suites: readonly Suite[], all: readonly Attempt[]): readonly Suite[] {
  const attempts = all.filter(({ seed }) => seed !== undefined);
  const lastRun = ({ name }: Suite): number => attempts.findLastIndex((one) => one.suite === name);
  return suites
    .toSorted((a, b) => lastRun(a) - lastRun(b))
    .map((suite) => {
      const own = attempts.filter((one) => one.suite === suite.name);
      const lastEnd = ({ name }: Scenario): number =>
        own.findLastIndex((one) => one.name === name && one.result !== 'interrupted');
      const oldestFirst = suite.scenarios.toSorted((a, b) => lastEnd(a) - lastEnd(b));
      // A program that runs several scenarios chooses their order itself.
      const unfinished = suite.scenarios.filter(
        ({ name }) => own.findLast((one) => one.name === name)?.result === 'interrupted',
      );
      const scenarios = suite.reports && unfinished.length > 0 ? unfinished : oldestFirst;
      return { ...suite, scenarios };
    });
}

/**
 * Runs one round for each seed, until the run is aborted. It does not repeat a scenario that has
 * failed or was skipped.
 *
 * @returns the attempts of this run
 */
export async function runSoak(
  run: Run,
  suitesFor: (seed: number) => readonly Suite[],
  seeds: Iterable<number>,
): Promise<readonly Attempt[]> {
  const attempts: Attempt[] = [];
  let images: Promise<void> | undefined;
  for (const seed of seeds) {
    const dropped = attempts.filter(({ result }) => result === 'failed' || result === 'skipped');
    const suites = filterScenarios(
      suitesFor(seed),
      ({ name }, suite) => !dropped.some((one) => one.suite === suite.name && one.name === name),
    );
    if (suites.length === 0) break;
    run.print(`Seed ${seed}`);
    for (const suite of rotate(suites, readAttempts(run.directory))) {
      if (needsImages(suite)) await (images ??= buildImages(run));
      attempts.push(...(await runSuite(run, suite, seed)));
      if (run.signal.aborted) return attempts;
    }
  }
  return attempts;
}
