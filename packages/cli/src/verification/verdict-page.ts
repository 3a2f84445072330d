/** Renders the result of `witan verify` as a self-contained HTML report. */
import type { VerifyReport } from '@witan/client';
import type { Mesh, ValidatedManifest } from '@witan/manifest';
import {
  BADGE_COLUMNS,
  drawCallGraph,
  overviewNodes,
  PAGE_STYLE,
  SHORT_CELL_MAX,
  SIMULATED_BANNER,
  type Drawing,
  type PageNode,
} from '@witan/telemetry';
import { overviewOf, protectionRows } from '../diagnosis/overview.ts';
import type { Finding } from '../diagnosis/findings.ts';
import { describeEnforcement, type Enforcement } from './policies.ts';
import type { Documents } from '../protections/documents.ts';
import { callsOf, graphOf } from '../protections/mesh.ts';
import { qualificationOf, type Review } from '../protections/review.ts';
import { VERSION } from '../version.ts';
import { manifestTables } from './verdict-tables.ts';

/** Additional data shown with the report. */
export interface PageContext {
  /** The expected manifest, if known. */
  readonly manifest: ValidatedManifest | undefined;
  /** The initdata of its guests, as far as it was found. */
  readonly documents?: Documents;
  /** Name of an owner by fingerprint, where it is known. */
  readonly nameOf: (fingerprint: string) => string | undefined;
  readonly workloads: readonly Enforcement[];
  readonly review?: Review;
  /** What `witan doctor` reports about applications; absent if the cluster was not asked. */
  readonly findings?: readonly Finding[] | undefined;
  /** Milliseconds since 1970. Default: now. */
  readonly nowMs?: number;
}

/** @returns HTML in which all data from the cluster is escaped */
export function verdictPage(report: VerifyReport, context: PageContext): string {
  const { manifest, review, findings, nowMs = Date.now() } = context;
  const { ok, simulated, checks } = report;
  const facts = [
    ['Cluster', report.clusterId ?? 'unknown'],
    ['Manifest', report.manifestDigest ?? 'unknown'],
    ['Generation', String(report.generation ?? 'unknown')],
    ['Epoch', String(report.epoch ?? 'unknown')],
    ['Newest transition', report.transitionHash ?? 'unknown'],
    ['Owners', (manifest?.owners ?? []).map(({ name }) => name).join(', ') || 'unknown'],
  ] as const;
  const failures = checks.flatMap(({ kind, name, title, detail }): readonly Finding[] =>
    kind === 'failed'
      ? [
          {
            check: `check ${name}`,
            state: 'failed',
            found: `Expected: ${title}. ${detail}`,
            next: '',
          },
        ]
      : [],
  );
  const overview = overviewOf(manifest, [...failures, ...(findings ?? [])], review?.items ?? []);
  // A cluster that failed verification was not asked about its applications.
  const groups = overview.groups.filter(({ problems }) => problems.length > 0);
  const top = overviewNodes(findings === undefined ? { counts: [], groups } : overview);
  const qualification = review ? qualificationOf(review) : '';
  const { length: wrong } = (findings ?? []).filter(({ state }) => state !== 'ok');
  const problems = wrong === 0 ? '' : `; ${wrong} problem${wrong === 1 ? '' : 's'}`;
  const verdict = ok ? `Verified${qualification}${problems}` : 'Not verified';
  const time = new Date(nowMs).toISOString().slice(0, 19).replace('T', ' ');
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Witan: ${verdict}</title>
<style>${PAGE_STYLE}</style>
<main>
<p class="soft">Verification report · witan ${escaped(VERSION)} · ${escaped(time)} UTC</p>
<h1${verdict === 'Verified' ? '' : ' class="bad"'}>${verdict}</h1>
${simulated ? `<p class="banner bad">${SIMULATED_BANNER}</p>` : ''}
${top.map(htmlOf).join('\n')}
<h2>Deployment</h2>
<dl>${facts.map(factOf).join('')}</dl>
${sectionsOf(report, context).join('')}
</main>
</html>
`;
}

function sectionsOf(
  { replicas, checks, recoveries }: VerifyReport,
  { manifest, documents = new Map(), nameOf, workloads, review }: PageContext,
): readonly string[] {
  return [
    section(
      'Protections',
      ['severity', 'for', 'finding', 'fix'],
      protectionRows(review?.items ?? []).map(Object.values),
    ),
    meshSection(manifest?.mesh),
    section(
      'Checks',
      ['result', 'check', 'details'],
      checks.map(({ kind, name, title, detail }) => [kind, name, `${title}. ${detail}`]),
    ),
    section(
      'Replicas',
      ['replica', 'verdict', 'identity (SHA-256)', 'platform'],
      replicas.map(({ endpoint, kind, incarnation = '', platform, detail }) => [
        endpoint,
        kind,
        incarnation,
        kind === 'verified' ? (platform ?? '') : detail,
      ]),
    ),
    section('Workloads', ['workload', 'guest policy', 'names'], describeEnforcement(workloads)),
    ...(manifest ? manifestTables(manifest, documents) : []).map((table) => section(...table)),
    section(
      'Full recoveries',
      ['epoch', 'time', 'authorised by'],
      recoveries.map(({ epoch, timeMs, owners }) => [
        String(epoch),
        new Date(timeMs).toISOString(),
        owners.map((owner) => nameOf(owner) ?? owner).join(', '),
      ]),
    ),
  ];
}

function htmlOf(node: PageNode): string {
  if (typeof node === 'string') return escaped(node);
  const [tag, classes, ...children] = node;
  const attribute = classes === '' ? '' : ` class="${escaped(classes)}"`;
  return `<${tag}${attribute}>${children.map(htmlOf).join('')}</${tag}>`;
}

function meshSection(mesh: Mesh | undefined): string {
  const drawing = drawCallGraph(graphOf(mesh));
  const rows = callsOf(mesh).map(({ from, name, to }) => [from, name, to.join(', ')]);
  const graph =
    drawing === undefined
      ? ''
      : `<section class="graph"><h2>Service mesh</h2>\n` +
        `<div class="frame">${svgOf(drawing)}</div></section>\n`;
  return graph + section('Calls in the mesh', ['caller', 'name', 'served by'], rows);
}

function svgOf({ attributes, shapes }: Drawing): string {
  const element = (tag: string, of: Drawing['attributes'], content: string): string => {
    const pairs = Object.entries(of).map(([name, value]) => ` ${name}="${escaped(String(value))}"`);
    return `<${tag}${pairs.join('')}>${content}</${tag}>`;
  };
  const children = shapes.map((one) => element(one.tag, one.attributes, escaped(one.text ?? '')));
  return element('svg', attributes, children.join('\n'));
}

function factOf([name, value]: readonly [string, string]): string {
  return `<div><dt>${name}</dt><dd>${escaped(value)}</dd></div>`;
}

function section(
  title: string,
  head: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  if (rows.length === 0) return '';
  const cellOf = (text: string, at: number): string => {
    const label = head[at] ?? '';
    const content = htmlOf(BADGE_COLUMNS.includes(label) ? ['span', `badge ${text}`, text] : text);
    const size = text.length > SHORT_CELL_MAX ? '' : ' class="short"';
    return `<td data-label="${label}"${size}>${content}</td>`;
  };
  const body = rows.map((row) => `<tr>${row.map(cellOf).join('')}</tr>`).join('\n');
  return `<h2>${title}</h2>
<div class="frame"><table><thead><tr>${head.map((name) => `<th>${name}</th>`).join('')}</tr></thead>
<tbody>${body}</tbody></table></div>
`;
}

function escaped(text: string): string {
  return text.replaceAll(/[&<>"']/g, (one) => `&#${one.charCodeAt(0)};`);
}
