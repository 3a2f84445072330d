/** Describes the results of both tiers. */
import { openFindings, type Attempt, type Status } from './attempts.ts';
import { listNames, select, type Suite } from './suite.ts';

const NAME_COLUMNS = 18;

/** Such as `3 passed, 1 stale`. */
export function countStates(states: readonly Status['state'][]): string {
  const groups = Map.groupBy(states.toSorted(), (state) => state);
  return [...groups].map(([state, { length }]) => `${length} ${state}`).join(', ');
}

function explain({ detail, log }: Attempt): string {
  return `${detail.split('\n')[0]?.slice(0, 200)}${log === '' ? '' : ` (${log})`}`;
}

/** An earlier failure with the same inputs stays visible, because it has a cause too. */
function remarks({ state, attempts }: Status): readonly string[] {
  const last = attempts.at(-1);
  if (last === undefined) return state === 'stale' ? [state] : [];
  if (state !== 'passed') return [`${state}: ${explain(last)}`];
  const failures = attempts.filter(({ result }) => result === 'failed');
  const earlier = failures.map((one) => `failed earlier: ${explain(one)}`);
  return last.detail === '' ? earlier : [...earlier, last.detail];
}

/** @param namesMax the number of scenarios to name for each remark */
export function describeSuite(
  name: string,
  statuses: readonly Status[],
  namesMax: number,
): readonly string[] {
  const all = statuses.flatMap((one) => remarks(one).map((remark) => ({ ...one, remark })));
  const lines = [...Map.groupBy(all, ({ remark }) => remark)]
    .filter(([remark, some]) => remark !== 'stale' || some.length < statuses.length)
    .map(([remark, some]) => `    ${listNames(some, namesMax)}: ${remark}`);
  const counts = countStates(statuses.map(({ state }) => state));
  return [`  ${name.padEnd(NAME_COLUMNS)} ${counts}`, ...lines];
}

/** The last results of each soak suite, and the command that repeats each open finding. */
export function describeSoak(suites: readonly Suite[], all: readonly Attempt[]): readonly string[] {
  const attempts = all.filter(({ seed, result }) => seed !== undefined && result !== 'interrupted');
  const notRun = select(suites, 'soak').filter(
    ({ name }) => !attempts.some(({ suite }) => suite === name),
  );
  const lines = select(suites, 'soak').flatMap(({ name, scenarios }) => {
    const own = attempts.filter(({ suite }) => suite === name);
    if (own.length === 0) return [];
    const last = scenarios.map((one) => own.findLast((attempt) => attempt.name === one.name));
    const counts = countStates(last.map((one) => one?.result ?? 'not run'));
    const skips = new Set(last.flatMap((one) => (one?.result === 'skipped' ? [explain(one)] : [])));
    return [
      `  ${name.padEnd(NAME_COLUMNS)} ${counts}, last on ${own.at(-1)?.commit.slice(0, 8)}`,
      ...[...skips].map((reason) => `    skipped: ${reason}`),
    ];
  });
  const findings = openFindings(suites, attempts).flatMap((one) => [
    `  FAILED ${one.suite}:${one.name}: ${explain(one)}`,
    `    Repeat it with npm run soak and --only ${one.suite}:${one.name} --seed ${one.seed}`,
  ]);
  const rest = notRun.length === 0 ? [] : [`  Not run: ${listNames(notRun, Infinity)}`];
  return ['Soak results:', ...lines, ...rest, ...findings];
}
