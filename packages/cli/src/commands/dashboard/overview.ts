/** What the dashboard and the report show first: the problems of each application, worst first. */
import { printable } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import type { PageGroup, PageOverview, PageProblem, PageSeverity } from '@witan/telemetry';
import { skippedIn, type Finding } from '../doctor/findings.ts';
import { kindsOf, type Kind } from '../../protections/kinds.ts';
import type { Protection } from '../../protections/list.ts';

type Manifest = Pick<ValidatedManifest, 'workloads'> | undefined;
type Placed = PageProblem & { readonly group: string };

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
    return {
      name,
      note: name === CLUSTER ? '' : `${members.size} workload${members.size === 1 ? '' : 's'}`,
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
  const countOf = (label: string, ...checks: readonly string[]): PageOverview['counts'][number] => {
    const own = findings
      .filter((one) => one.state !== 'ok' && !one.skipped && checks.includes(one.check))
      .map(ofFinding);
    const isSkipped = ['applications', ...checks].some((check) => skipped.includes(check));
    if (own.length === 0 && isSkipped) return { label, count: undefined, severity: 'skipped' };
    return { label, count: own.length, severity: own.toSorted(bySeverity)[0]?.severity ?? 'ok' };
  };
  return [
    countOf('Pod problems', 'pods', 'refused', 'unprotected', 'pending'),
    { label: 'Missing protections', count: missing, severity: missing === 0 ? 'ok' : 'missing' },
    countOf('Pending approvals', 'approvals'),
    countOf('Secret problems', 'secrets'),
    // Without a mesh, and in a report, calls are not read.
    ...(findings.some(({ check }) => check === 'calls') ? [countOf('Denied calls', 'calls')] : []),
  ];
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
  return { group: application, severity, title: title ?? capital(check), lines, fix: next };
}

/** An item that also applies to the Coordinators is shown once, for the cluster. */
function ofProtections(manifest: Manifest, items: readonly Protection[]): readonly Placed[] {
  const groupOf = (subject: string): string => {
    const workload = manifest?.workloads.get(workloadOf(subject));
    return workload === undefined ? CLUSTER : (workload.application ?? UNNAMED);
  };
  const parts = items.flatMap((item) => {
    const groups = Map.groupBy(item.subjects, groupOf);
    if (!groups.has(CLUSTER))
      return [...groups].map(([group, subjects]) => ({ ...item, subjects, group }));
    const others = item.subjects.filter((subject) => groupOf(subject) !== CLUSTER);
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
  const lines =
    severity === 'missing'
      ? items.map(({ subjects, text }) => `${subjects.join(', ')}: ${text}`)
      : [[...new Set(items.flatMap(({ subjects }) => subjects))].join(', ')];
  const isSaid = lines.every((line) => line.includes(remedy));
  return [{ group, severity, title: capital(label), lines, fix: isSaid ? '' : remedy }];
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
