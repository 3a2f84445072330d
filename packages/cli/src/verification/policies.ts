/** The guest policies behind a manifest, summarised for each workload. */
import { isWildcard } from '@witan/manifest';
import { fieldsOf } from '@witan/core';
import { configurationOf, type Documents, type Initdata } from '../protections/documents.ts';
import type { Guests } from '../protections/subjects.ts';

const NAMES_SHOWN = 4;

/** From the weakest to the strongest, with their words. */
const POLICIES = {
  none: 'NO ENFORCED POLICY: the host can run any program in it',
  unknown: 'UNKNOWN POLICY',
  outdated: 'OUTDATED POLICY',
  enforced: 'the guest enforces its policy',
} as const;

/** One workload, with what is known of the guests that the manifest accepts for it. */
export interface Enforcement {
  readonly workload: string;
  /** Names and addresses in its pods' certificates. */
  readonly names: readonly string[];
  /** `enforced` only with the current rules; `unknown` also where the initdata was not found. */
  readonly policy: keyof typeof POLICIES;
  /** What the host may change while the workload runs. */
  readonly changing: readonly string[];
  /** Volumes whose contents all of its guests check. */
  readonly pinned: readonly string[];
}

/** The policy that the weakest of a workload's accepted guests enforces. */
export function enforcementOf(
  manifest: Pick<Guests, 'workloads'>,
  documents: Documents,
): readonly Enforcement[] {
  return [...manifest.workloads.values()].map(
    ({ name, referenceValues, dnsNames, ipAddresses }) => {
      const found = referenceValues.map((values) => documents.get(configurationOf(values)));
      const policies = found.map(policyOf);
      const order = Object.keys(POLICIES);
      const [policy = 'unknown'] = policies.toSorted((a, b) => order.indexOf(a) - order.indexOf(b));
      const changing = found.flatMap((one) => one?.rules?.pod?.changing ?? []);
      const contents = found.map((one) => Object.keys(fieldsOf(one?.settings['contents'])));
      const pinned = contents.flat().filter((one) => contents.every((list) => list.includes(one)));
      const names = [...dnsNames, ...ipAddresses];
      return { workload: name, names, policy, changing: unique(changing), pinned: unique(pinned) };
    },
  );
}

function policyOf(document: Initdata | undefined): Enforcement['policy'] {
  if (document === undefined) return 'unknown';
  const state = document.rules?.state ?? 'none';
  return state === 'current' ? 'enforced' : state;
}

function unique(names: readonly string[]): readonly string[] {
  return [...new Set(names)].toSorted();
}

/** Lists the first few names, wildcards first because they cover many hosts. */
function describeNames(names: readonly string[]): string {
  const sorted = [...names.filter(isWildcard), ...names.filter((name) => !isWildcard(name))];
  const more = sorted.length - NAMES_SHOWN;
  return `${sorted.slice(0, NAMES_SHOWN).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** For people: name, policy and certificate names of each workload. */
export function describeEnforcement(list: readonly Enforcement[]): readonly (readonly string[])[] {
  return list.map(({ workload, names, policy, changing }) => {
    const more = changing.length === 0 ? '' : `; the host may change ${changing.join(', ')}`;
    return [`  ${workload}`, `${POLICIES[policy]}${more}`, describeNames(names)];
  });
}
