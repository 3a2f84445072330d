/** Shortens the warnings of a large deployment. JSON and `--verbose` have all of them. */
import type { Review } from '../../protections/list.ts';

/** This many warnings are printed as they are. */
const WARNINGS_MAX = 6;

/** Warnings that the list of protections repeats with their remedy, by the id of its item. */
const LISTED: Readonly<Record<string, RegExp>> = {
  variables: /the host sees and can change the environment variables/,
  secrets: /the host sees the environment variables/,
  'lost-writes': /are lost with a confidential pod/,
};

/** Warnings that repeat for many containers with the same remedy. No other is ever left out. */
const REPEATED: readonly RegExp[] = [
  /are measured; if the chart generates them/,
  /sets runAsUser only/,
  /which may be a hash of a held Secret/,
  /names Services that it may not call/,
  ...Object.values(LISTED),
];

/** They follow from simulation, which has its own banner. An update does not repeat them. */
const SIMULATED = /gets runtimeClassName kata-simulated|has images with tags; real hardware/;

/** Keeps the first warning of each repeated kind, and names the objects of the others. */
export function shortWarnings(
  all: readonly string[],
  { items, proposal }: Review,
): readonly string[] {
  const isKnown =
    proposal === 'update' && !items.some(({ id, isNew }) => id === 'simulated' && isNew);
  const warnings = isKnown ? all.filter((text) => !SIMULATED.test(text)) : all;
  if (warnings.length <= WARNINGS_MAX) return warnings;
  const listed = [
    ...new Set(items.flatMap(({ id, level }) => (level !== 'ok' && LISTED[id]) || [])),
  ];
  const rest = warnings.filter((text) => !listed.some((kind) => kind.test(text)));
  const kinds = Map.groupBy(rest, (text) => REPEATED.find((kind) => kind.test(text)) ?? text);
  return [...kinds.values()].map(([first = '', ...others]) => {
    if (others.length === 0) return first;
    const names = new Set(
      others.map((text) => /(?:^workload |[A-Z]\w+ [\w-]+\/)([\w.-]+)/.exec(text)?.[1] ?? 'others'),
    );
    return `${first} (${others.length} more of this kind for ${[...names].join(', ')})`;
  });
}
