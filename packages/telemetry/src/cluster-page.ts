/**
 * The cluster status page of `witan dashboard` and the metrics port. It has no external assets,
 * polls `state` every two seconds, and inserts the data as text, never as markup.
 */
import { createHash } from 'node:crypto';
import type { Drawing } from './call-graph.ts';
import { PAGE_STYLE } from './page-style.ts';

/** One row of a table, by the names of its columns. */
export type PageRow = Readonly<Record<string, string>>;

/** Data of the page. An absent table is hidden; an empty one is shown as empty. */
export interface PageState {
  readonly time: string;
  /** Empty while it is unknown. */
  readonly clusterId: string;
  readonly simulated: boolean;
  /** One sentence. */
  readonly verdict: string;
  readonly isHealthy: boolean;
  readonly findings: readonly string[];
  readonly replicas: readonly PageRow[];
  readonly facts: PageRow;
  /** The service mesh: its graph, and its calls and exceptions. */
  readonly graph?: Drawing;
  readonly mesh?: readonly PageRow[];
  readonly workloads?: readonly PageRow[];
  readonly refusals?: readonly PageRow[];
  readonly waiting?: readonly PageRow[];
  readonly history?: readonly PageRow[];
  readonly recoveries?: readonly PageRow[];
  readonly rotations?: readonly PageRow[];
  /** Why the state could not be confirmed; empty if it was. */
  readonly problem: string;
  /** Origin of the data, if a quorum has not confirmed it. */
  readonly source?: string;
}

const SCRIPT = `
const main = document.querySelector('main');
const SIMULATED = 'SIMULATED TEE: no hardware protects this cluster.';
const TABLES = [
  ['workloads', 'Workloads', 'The manifest lists no workload.'],
  ['refusals', 'Refused attestations', 'No replica has refused evidence since it started.'],
  ['mesh', 'Calls and exceptions in the mesh', 'Every connection is denied.'],
  ['waiting', 'Waiting for approvals', 'No change is pending.'],
  ['history', 'History', 'No manifest was set yet.'],
  ['rotations', 'Rotations', 'Nothing was rotated.'],
  ['recoveries', 'Full recoveries', 'The cluster never had to be recovered.'],
];
const make = (name, text, kind) => {
  const element = document.createElement(name);
  if (text !== undefined) element.textContent = text;
  if (kind) element.className = kind;
  return element;
};
const tableOf = (title, rows, none) => {
  const section = make('section');
  section.append(make('h2', title));
  if (rows.length === 0) { section.append(make('p', none, 'soft')); return section; }
  const names = [...new Set(rows.flatMap(Object.keys))]
    .filter((name) => rows.some((row) => row[name]));
  const table = make('table');
  const head = table.createTHead().insertRow();
  for (const name of names) {
    const cell = make('th', name);
    cell.scope = 'col';
    head.append(cell);
  }
  const body = table.createTBody();
  for (const row of rows) {
    const line = body.insertRow();
    for (const name of names) {
      const cell = make('td', row[name] ?? '', (row[name] ?? '').length > 40 ? 'long' : '');
      cell.title = row[name] ?? '';
      line.append(cell);
    }
  }
  const scroll = make('div', undefined, 'scroll');
  scroll.tabIndex = 0;
  scroll.append(table);
  section.append(scroll);
  return section;
};
const draw = ({ tag = 'svg', attributes, text = '', shapes = [] }) => {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(text, ...shapes.map(draw));
  return element;
};
const show = (state) => {
  const facts = make('dl');
  for (const [name, value] of Object.entries(state.facts)) {
    const one = make('div');
    one.append(make('dt', name), make('dd', value));
    facts.append(one);
  }
  const findings = make('ul');
  for (const finding of state.findings) findings.append(make('li', finding));
  main.replaceChildren(
    make('h1', state.verdict, state.isHealthy ? '' : 'bad'),
    make('p', (state.clusterId ? 'Cluster ' + state.clusterId.slice(0, 16) + ', ' : '') +
      state.time.slice(0, 19).replace('T', ' ') + ' UTC',
      'soft'),
    ...(state.simulated ? [make('p', SIMULATED, 'bad')] : []),
    ...(state.problem ? [make('p', state.problem, 'bad')] : []),
    ...(state.findings.length ? [findings] : []),
    tableOf('Replicas', state.replicas, 'No replica responds.'),
    ...(Object.keys(state.facts).length ? [make('h2', 'Active state'), facts] : []),
    ...(state.graph ? [make('h2', 'Service mesh'), draw(state.graph)] : []),
    ...TABLES.flatMap(([name, title, none]) =>
      state[name] ? [tableOf(title, state[name], none)] : []),
    ...(state.source ? [make('p', state.source, 'soft source')] : []),
  );
};
let shown = '';
const look = async () => {
  try {
    const answer = await fetch('state', { cache: 'no-store' });
    const text = await answer.text();
    if (text !== shown) show(JSON.parse(text));
    shown = text;
  } catch {
    main.replaceChildren(make('h1', 'The dashboard server is unreachable', 'bad'));
    shown = '';
  }
  setTimeout(look, 2000);
};
look();
`;

/** The whole page; it is the same for every cluster. */
export const CLUSTER_PAGE: string = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Witan</title>
<style>${PAGE_STYLE}</style>
<main aria-live="polite"><p class="soft">Querying the replicas…</p></main>
<noscript>This page needs JavaScript; witan status shows the same.</noscript>
<script>${SCRIPT}</script>
</html>
`;

/** Required response headers: browsers then run and load nothing but the page itself. */
export const PAGE_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy': [
    "default-src 'none'",
    "connect-src 'self'",
    `style-src ${sourceOf(PAGE_STYLE)}`,
    `script-src ${sourceOf(SCRIPT)}`,
    "frame-ancestors 'none'",
    "base-uri 'none'",
    "form-action 'none'",
  ].join('; '),
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-store',
};

/** The Content-Security-Policy hash source of an inline script or style. */
function sourceOf(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
}
