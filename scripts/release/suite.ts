/** What `npm run release` and `npm run soak` run, and how `--only` selects it. */
import type { Inputs } from './inputs.ts';

/** The release tier has fixed seeds, and the soak tier new ones. */
export type Tier = 'release' | 'soak';

/** The unit that has a result: a test file, a step, a scenario or a whole program. */
export interface Scenario {
  readonly name: string;
  readonly tiers: readonly Tier[];
  /** By default, every file is an input. */
  readonly inputs?: Inputs | undefined;
  /** Why it cannot run on this machine. */
  readonly missing?: string | undefined;
}

/** Scenarios that the same program runs. */
export interface Suite {
  readonly name: string;
  readonly scenarios: readonly Scenario[];
  readonly command: (scenarios: readonly string[]) => readonly string[];
  /** Further arguments, which describe the machine and are not inputs. */
  readonly siteArguments?: readonly string[];
  /** Inputs outside the working tree, such as other projects' programs. */
  readonly environment?: string;
  /** Whether one command runs several scenarios, and calls `reportScenario` for each. */
  readonly reports?: boolean;
  /** For a program with its own report: the reason for a skip, or an empty string. */
  readonly readSkip?: (scenario: string) => string;
  /** Whether it mostly waits for pods, so that another suite can use the CPU. */
  readonly waits?: boolean;
  readonly images?: 'builds' | 'needs';
}

/** The user must change something before the command can run. */
export class ReleaseProblem extends Error {}

/** Keeps the scenarios that `isKept` accepts, and the suites that then have any. */
export function filterScenarios(
  suites: readonly Suite[],
  isKept: (scenario: Scenario, suite: Suite) => boolean,
): readonly Suite[] {
  return suites
    .map((suite) => ({ ...suite, scenarios: suite.scenarios.filter((one) => isKept(one, suite)) }))
    .filter(({ scenarios }) => scenarios.length > 0);
}

/**
 * @param only a list of `SUITE`, `SUITE:SCENARIO` and `SUITE:DIRECTORY`. A suite stands for its
 *   scenarios of the tier, or for all if it has none there.
 * @throws ReleaseProblem if an item matches nothing
 */
export function select(suites: readonly Suite[], tier: Tier, only?: string): readonly Suite[] {
  const isInTier = ({ tiers }: Scenario): boolean => tiers.includes(tier);
  if (only === undefined) return filterScenarios(suites, isInTier);
  const unknown = (what: string, known: readonly { name: string }[]): ReleaseProblem =>
    new ReleaseProblem(`there is no ${what}; choose from ${listNames(known, 40)}`);
  const selected = only.split(',').flatMap((item) => {
    const [name, path] = item.replace(/\/$/, '').split(':');
    const all = suites.find((suite) => suite.name === name)?.scenarios;
    if (all === undefined) throw unknown(`suite "${name}"`, suites);
    if (path === undefined) return all.some(isInTier) ? all.filter(isInTier) : all;
    const matches = all.filter((one) => `${one.name}/`.startsWith(`${path}/`));
    if (matches.length === 0) throw unknown(`scenario "${path}" in ${name}`, all);
    return matches;
  });
  return filterScenarios(suites, (scenario) => selected.includes(scenario));
}

/** The first names, and the number of the others. */
export function listNames(items: readonly { readonly name: string }[], limit: number): string {
  const names = items.slice(0, limit).map(({ name }) => name);
  return names.join(', ') + (items.length > limit ? ` and ${items.length - limit} more` : '');
}
