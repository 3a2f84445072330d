/**
 * The list of protections for the terminal, ranked by harm. The short form still names every kind
 * of missing protection, and shows signers every missing protection, grant and exception that they
 * would add (I13).
 */
import { printable } from '@witan/core';
import { describeChangeSets, regrouped, type ChangeSet } from './changes.ts';
import { kindsOf, type Kind, type Severity } from './kinds.ts';
import type { Protection, Review } from './list.ts';
import { describeCalls, type MeshCall } from './mesh.ts';
import { COORDINATORS } from './subjects.ts';

/** The label of each severity. */
export const SIGNS: Readonly<Record<Severity, string>> = {
  missing: 'MISSING',
  exposed: 'EXPOSED',
  minor: 'host',
  ok: 'ok',
};

/** Lists up to these lengths are not shortened. */
const ITEMS_MAX = 16;
/** With more workloads than `OTHER_SUBJECTS_MAX`, whose table and calls share the screen. */
const CHART_ITEMS_MAX = 6;
const CHANGES_MAX = 12;
const CALLS_MAX = 6;
/** Subjects that are named for an item that is neither missing nor new. */
const SUBJECTS_MAX = 20;
/** Subjects that are named for the items that a short list leaves out, unless those are missing. */
const OTHER_SUBJECTS_MAX = 4;
/** Items that an owner's own setting adds. */
const DECISIONS: ReadonlySet<string> = new Set([
  'grants',
  'token-issuer',
  'renewal',
  'mesh-exception',
]);
/** Chooses the examples of an exposed kind. Every pod has `/secrets/kubernetes.io`. */
const SENSITIVE = /key|secret(?!s\/kubernetes)|token|passw|credential|\.pem/i;
const INDENT = ' '.repeat(11);

/** Everything, as with `--verbose`. */
export function describeReview(review: Review): string {
  const above = describeChangeSets(review.changes) + describeCalls(review.calls);
  const lines = kindsOf(review.items).flatMap((kind) => linesOf(kind, kind.items, subjectsOf));
  return `${above}Protections\n${textOf(lines)}${textOf(review.advice)}`;
}

/** What fits on a screen; of an update, what it changes. */
export function summarizeReview(review: Review): string {
  const { items, changes, advice } = review;
  const count = changes.reduce((sum, one) => sum + one.changes.length, 0);
  const above =
    describeChangeSets(count > CHANGES_MAX ? regrouped(changes.map(byContainer)) : changes) +
    summarizeCalls(review);
  const kinds = kindsOf(items);
  const max = workloadsIn(items).size > OTHER_SUBJECTS_MAX ? CHART_ITEMS_MAX : ITEMS_MAX;
  const shown = new Set(kinds.flatMap((kind) => chosenOf(kind, review, max)));
  const nameOf = shortSubjects(items);
  const lines = kinds.flatMap((kind) => {
    const own = kind.items.filter((item) => shown.has(item));
    // The owners were shown the fix when the item was new.
    const isKnown = review.proposal === 'update' && !kind.items.some(({ isNew }) => isNew);
    return own.length === 0 ? [] : linesOf(isKnown ? { ...kind, remedy: '' } : kind, own, nameOf);
  });
  const hidden = kinds.filter((kind) => !kind.items.some((item) => shown.has(item)));
  const rest = items.length - shown.size;
  const title = rest === 0 ? 'Protections' : `Protections (--verbose shows ${rest} more)`;
  return `${above}${title}\n${textOf([...lines, ...restOf(hidden, review)])}${textOf(advice)}`;
}

/** The items of a kind that the short form prints. */
function chosenOf({ severity, items }: Kind, review: Review, max: number): readonly Protection[] {
  const isAdded = ({ isNew }: Protection): boolean => isNew || review.proposal === 'first';
  const isCurrent = ({ isNew }: Protection): boolean => isNew || review.proposal !== 'update';
  const fits = review.items.filter(isCurrent).length <= max;
  const needed = items.filter((item) =>
    fits || item.id === 'log-readers'
      ? isCurrent(item)
      : isAdded(item) && (severity === 'missing' || DECISIONS.has(item.id)),
  );
  if (needed.length > 0) return needed;
  if (severity === 'missing') return items.slice(0, 1);
  if (severity !== 'exposed') return [];
  const current = items.filter(isCurrent);
  const sensitive = current.filter(({ text }) => SENSITIVE.test(text));
  return (sensitive.length > 0 ? sensitive : current).slice(0, 1);
}

/** Names are the proposer's, and cannot forge a line. */
function linesOf(
  { severity, remedy, items }: Kind,
  shown: readonly Protection[],
  nameOf: (item: Protection) => string,
): readonly string[] {
  const lines = shown.map((item) =>
    printable(`${signOf(severity)}${nameOf(item)}: ${item.isNew ? '(new) ' : ''}${item.text}`),
  );
  const others = severity === 'ok' ? [] : items.filter((item) => !shown.includes(item));
  const subjects = [...new Set(others.flatMap((item) => item.subjects))];
  const who = someOf(subjects, severity === 'missing' ? Infinity : OTHER_SUBJECTS_MAX);
  const notes = [
    ...(others.length === 0 ? [] : [`${others.length} more of this kind for ${who}.`]),
    ...(shown.every(({ text }) => text.includes(remedy)) ? [] : [`Fix: ${remedy}.`]),
  ];
  return notes.length === 0 ? lines : [...lines, `${INDENT}${notes.join(' ')}`];
}

/** One line for each severity, which names the kinds that have no line of their own. */
function restOf(hidden: readonly Kind[], { proposal }: Review): readonly string[] {
  return [...Map.groupBy(hidden, ({ severity }) => severity)].map(([severity, kinds]) => {
    const labels = kinds.map(({ label, items }) =>
      items.some(({ isNew }) => isNew) ? `${label} (new)` : label,
    );
    const isUnchanged = kinds.every(({ items }) => items.every(({ isNew }) => !isNew));
    const usual = severity === 'ok' ? 'in place' : 'also';
    const lead = proposal === 'update' && isUnchanged ? 'unchanged' : usual;
    return `${signOf(severity)}${lead}: ${labels.join(', ')}`;
  });
}

function signOf(severity: Severity): string {
  return `  ${SIGNS[severity].padEnd(7)}  `;
}

function subjectsOf({ level, subjects, isNew }: Protection): string {
  return someOf(subjects, level === 'missing' || isNew ? Infinity : SUBJECTS_MAX);
}

function workloadsIn(items: readonly Protection[]): ReadonlySet<string> {
  const workloads = new Set(
    items.flatMap(({ subjects }) => subjects.map((one) => one.replace(/@.*/, ''))),
  );
  for (const other of [COORDINATORS, 'all pods']) workloads.delete(other);
  return workloads;
}

/** Abbreviates a list that has every workload. */
function shortSubjects(items: readonly Protection[]): (item: Protection) => string {
  const workloads = workloadsIn(items);
  return (item) => {
    const rest = item.subjects.filter((one) => !workloads.has(one));
    const hasAll = item.subjects.length - rest.length === workloads.size;
    if (!hasAll || workloads.size <= OTHER_SUBJECTS_MAX) return subjectsOf(item);
    return [...rest, `all ${workloads.size} workloads`].join(', ');
  };
}

function someOf(subjects: readonly string[], max: number): string {
  const more = subjects.length - max;
  return `${subjects.slice(0, max).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** An update shows only the calls that it changes. Many calls take one line for each caller. */
function summarizeCalls({ calls, proposal }: Review): string {
  const shown = calls.filter(({ change }) => proposal !== 'update' || change !== 'none');
  return describeCalls(shown.length > CALLS_MAX ? byCallee(byCaller(shown)) : shown);
}

/** Callers with the same calls share a line. */
function byCallee(calls: readonly MeshCall[]): readonly MeshCall[] {
  const groups = Map.groupBy(calls, (call) => JSON.stringify({ ...call, from: '' }));
  return [...groups.values()].flatMap((same) =>
    same.slice(0, 1).map((first) => ({ ...first, from: same.map(({ from }) => from).join(', ') })),
  );
}

/** Puts the image and the arguments of an added container on one line. */
function byContainer({ subjects, changes }: ChangeSet): ChangeSet {
  const groups = Map.groupBy(changes, ({ kind, path }, at) => {
    const [, container] = /^(containers\.[^.]+)\.(?:image|arguments)$/.exec(path) ?? [];
    return kind === 'added' ? (container ?? at) : at;
  });
  const joined = [...groups].flatMap(([path, same]) => {
    if (same.length === 1) return same;
    const value = same.toReversed().map((one) => one.value);
    return { kind: 'added', path: String(path), value: value.join(' ') } as const;
  });
  return { subjects, changes: joined };
}

function byCaller(calls: readonly MeshCall[]): readonly MeshCall[] {
  return [...Map.groupBy(calls, ({ change, from }) => `${change} ${from}`).values()].flatMap(
    ([first, ...others]) => {
      if (first === undefined || others.length === 0) return first ?? [];
      const same = [first, ...others];
      const name = same.map((one) => one.name).join(', ');
      return { from: first.from, change: first.change, name, to: same.map(serversOf) };
    },
  );
}

function serversOf({ to, ordinal }: MeshCall): string {
  return to.join(' or ') + (ordinal === undefined ? '' : ` (only ordinal ${ordinal})`);
}

function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}
