/** What the dashboard and the report show first: the problems of each application, worst first. */
import { printable } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import type { PageGroup, PageOverview, PageProblem, PageSeverity } from '@witan/telemetry';
import { skippedIn, type Finding } from './findings.ts';
import { kindsOf, type Kind } from '../protections/kinds.ts';
import type { Protection } from '../protections/list.ts';
import { COORDINATORS } from '../protections/subjects.ts';

type Manifest = Pick<ValidatedManifest, 'workloads'> | undefined;
type Placed = PageProblem & { readonly group: string };

/** Facts for the heading of each application's card. */
export type Notes = ReadonlyMap<string | undefined, readonly string[]>;

/** No application's name has a capital. */
const CLUSTER = 'Cluster';
const UNNAMED = 'Workloads without an application';
const ORDER: readonly PageSeverity[] = [
  'failed',
  'refused',
  'missing',
  'warning',
  'exposed',
  'skipped',
  'ok',
];
const TITLES: Readonly<Record<string, string>> = {
  refused: 'Refused attestation',
  unprotected: 'Unprotected pod',
  pending: 'Pending pod',
  unready: 'Unhealthy pod',
  workloads: 'Missing pods',
  state: 'Lost state',
  reach: 'Unreachable replica',
  phase: 'State of a replica',
  'mesh-ca': 'Mesh CA',
  calls: 'Denied call',
  secrets: 'Secret without a value',
  approvals: 'Pending approval',
  admission: 'Admission policy',
};

/** @param items the list of protections */
export function overviewOf(
  manifest: Manifest,
  findings: readonly Finding[],
  items: readonly Protection[],
  notes: Notes = new Map(),
): PageOverview {
  const wrong = findings.filter(({ state }) => state !== 'ok');
  const problems = [...wrong.map(ofFinding), ...ofProtections(manifest, items)];
  const workloads = Map.groupBy(
    manifest?.workloads.values() ?? [],
    ({ application = UNNAMED }) => application,
  );
  const names = new Set([...workloads.keys(), ...problems.map(({ group }) => group)]);
  const missing = items.filter(({ level }) => level === 'missing');
  const groups = [...names].toSorted().map((name): PageGroup => {
    const own = problems.filter(({ group }) => group === name).toSorted(bySeverity);
    const members = new Set(workloads.get(name)?.map((one) => one.name));
    const lacking = missing.filter(({ subjects }) =>
      subjects.some((one) => members.has(workloadOf(one))),
    );
    const [severity, otherwise] = withoutProblems(lacking.length, skippedIn(findings));
    const size = `${members.size} workload${members.size === 1 ? '' : 's'}`;
    const facts = [...(notes.get(name === UNNAMED ? undefined : name) ?? []), size];
    return {
      name,
      note: name === CLUSTER ? '' : printable(facts.join(' · ')),
      severity: own[0]?.severity ?? severity,
      otherwise,
      problems: own.map(({ group: _group, lines, fix, ...rest }) => {
        return { ...rest, lines: lines.map((line) => printable(line)), fix: printable(fix) };
      }),
    };
  });
  return { counts: countsOf(findings, missing.length), groups: groups.toSorted(bySeverity) };
}

/** An application is not healthy if it lacks protections with the cluster, or was not checked. */
function withoutProblems(missing: number, skipped: readonly string[]): [PageSeverity, string] {
  if (missing > 0) return ['missing', `${missing} missing, see ${CLUSTER}`];
  if (skipped.length > 0) return ['skipped', `not checked: ${skipped.join(', ')}`];
  return ['ok', 'no problems'];
}

function countsOf(findings: readonly Finding[], missing: number): PageOverview['counts'] {
  const skipped = skippedIn(findings);
  const others = new Set(findings.filter(({ state }) => state !== 'ok'));
  const countOf = (label: string, ...checks: readonly string[]): PageOverview['counts'][number] => {
    const own = [...others].filter((one) => !one.skipped && checks.includes(one.check));
    for (const one of own) others.delete(one);
    const isSkipped = ['applications', ...checks].some((check) => skipped.includes(check));
    if (own.length === 0 && isSkipped) return { label, count: undefined, severity: 'skipped' };
    return tileOf(label, own);
  };
  return [
    countOf('Pod problems', 'pods', 'refused', 'unprotected', 'pending', 'unready', 'workloads'),
    { label: 'Missing protections', count: missing, severity: missing === 0 ? 'ok' : 'missing' },
    countOf('Pending approvals', 'approvals'),
    countOf('Secret problems', 'secrets'),
    // Without a mesh, and in a report, calls are not read.
    ...(findings.some(({ check }) => check === 'calls') ? [countOf('Denied calls', 'calls')] : []),
    tileOf('Other problems', [...others]),
  ];
}

function tileOf(label: string, findings: readonly Finding[]): PageOverview['counts'][number] {
  const [worst] = findings.map(ofFinding).toSorted(bySeverity);
  return { label, count: findings.length, severity: worst?.severity ?? 'ok' };
}

/** What follows from simulation, if everything is simulated. The banner stands for it. */
export function ofSimulation(
  manifest: Manifest,
  items: readonly Protection[],
): readonly Protection[] {
  const subjects = new Set(items.flatMap((item) => (item.id === 'simulated' ? item.subjects : [])));
  const all = [COORDINATORS, ...(manifest?.workloads.keys() ?? [])];
  if (!all.every((name) => subjects.has(name))) return [];
  return items.filter(
    ({ id, level, text }) =>
      level === 'missing' && (id === 'simulated' || /no (?:current )?guest policy/.test(text)),
  );
}

/** Splits each missing protection by application, unless it also applies to the Coordinators. */
export function byApplication(
  manifest: Manifest,
  items: readonly Protection[],
): readonly Protection[] {
  return items.flatMap((item) => {
    const groups = Map.groupBy(item.subjects, (subject) => groupOf(manifest, subject));
    if (item.level !== 'missing' || groups.has(CLUSTER)) return [item];
    return [...groups.values()].map((subjects) => ({ ...item, subjects }));
  });
}

function groupOf(manifest: Manifest, subject: string): string {
  const workload = manifest?.workloads.get(workloadOf(subject));
  return workload === undefined ? CLUSTER : (workload.application ?? UNNAMED);
}

function workloadOf(subject: string): string {
  return subject.replace(/@.*/, '');
}

function bySeverity(one: { severity: PageSeverity }, other: { severity: PageSeverity }): number {
  return ORDER.indexOf(one.severity) - ORDER.indexOf(other.severity);
}

function ofFinding(finding: Finding): Placed {
  const { check, state, found, next, skipped, application = CLUSTER } = finding;
  const known = check === 'refused' && state === 'failed' ? 'Refused pod' : TITLES[check];
  const title = skipped ? `Not checked: ${check}` : known;
  const lines = [found];
  const severity = check === 'refused' ? check : state;
  return {
    group: application,
    severity,
    title: title ?? capital(check),
    lines,
    fix: next,
    losesData: check === 'state',
  };
}

/** A missing protection gets exactly one row: the cluster's, unless it is of one application. */
function ofProtections(manifest: Manifest, items: readonly Protection[]): readonly Placed[] {
  const parts = items.flatMap((item) => {
    const groups = Map.groupBy(item.subjects, (subject) => groupOf(manifest, subject));
    if (!groups.has(CLUSTER) && (item.level !== 'missing' || groups.size === 1))
      return [...groups].map(([group, subjects]) => ({ ...item, subjects, group }));
    const others = item.subjects.filter((subject) => groupOf(manifest, subject) !== CLUSTER);
    const isAll =
      others.length > 1 &&
      others.every((one) => manifest?.workloads.has(one)) &&
      others.length === manifest?.workloads.size;
    const subjects = isAll ? [...(groups.get(CLUSTER) ?? []), 'all workloads'] : item.subjects;
    return [{ ...item, subjects, group: CLUSTER }];
  });
  return [...Map.groupBy(parts, ({ group }) => group)].flatMap(([group, own]) =>
    kindsOf(own).flatMap((kind) => ofKind(group, kind)),
  );
}

/** The table of protections has the details of what is exposed. */
function ofKind(group: string, { severity, label, remedy, items }: Kind): readonly Placed[] {
  if (severity !== 'missing' && severity !== 'exposed') return [];
  const rowOf = (lines: readonly string[], losesData = false): Placed => {
    const fix = lines.every((line) => line.includes(remedy)) ? '' : remedy;
    return { group, severity, title: capital(label), lines, fix, losesData };
  };
  const lineOf = ({ subjects, text }: Protection): string => `${subjects.join(', ')}: ${text}`;
  if (severity === 'missing')
    return items.map((item) => rowOf([lineOf(item)], item.id === 'lost-writes'));
  if (items[0]?.id === 'mesh-exception') return [rowOf(items.map(lineOf))];
  return [rowOf([[...new Set(items.flatMap(({ subjects }) => subjects))].join(', ')])];
}

/** Rows for the table of all protections, the most harmful first. A kind has one fix. */
export function protectionRows(items: readonly Protection[]): readonly Record<string, string>[] {
  return kindsOf(items).flatMap(({ severity, remedy, items: same }) =>
    same.map(({ subjects, text }, at) => ({
      severity,
      for: subjects.join(', '),
      finding: printable(text),
      fix: at > 0 || text.includes(remedy) ? '' : remedy,
    })),
  );
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
