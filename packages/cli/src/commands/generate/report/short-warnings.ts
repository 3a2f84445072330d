/** Shortens the warnings of a large deployment. JSON and `--verbose` have all of them. */

/** This many warnings are printed as they are. */
const WARNINGS_MAX = 6;

/** Warnings that repeat for many containers with the same remedy. No other is ever left out. */
const REPEATED: readonly RegExp[] = [
  /the host sees and can change the environment variables/,
  /the host sees the environment variables/,
  /are measured; if the chart generates them/,
  /sets runAsUser only/,
  /which may be a hash of a held Secret/,
  /are lost with a confidential pod/,
];

/** Keeps the first warning of each repeated kind, and names the objects of the others. */
export function shortWarnings(warnings: readonly string[]): readonly string[] {
  if (warnings.length <= WARNINGS_MAX) return warnings;
  const kinds = Map.groupBy(warnings, (text) => REPEATED.find((kind) => kind.test(text)) ?? text);
  return [...kinds.values()].map(([first = '', ...others]) => {
    if (others.length === 0) return first;
    const names = new Set(
      others.map((text) => /[A-Z]\w+ [\w-]+\/([\w.-]+)/.exec(text)?.[1] ?? 'others'),
    );
    return `${first} (${others.length} more of this kind for ${[...names].join(', ')})`;
  });
}
