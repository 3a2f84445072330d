/**
 * The cluster status page of `witan dashboard` and the metrics port. It has no external assets,
 * polls `state` every two seconds, and inserts the data as text, never as markup.
 */
import { createHash } from 'node:crypto';
import type { Drawing } from './call-graph.ts';
import type { PageNode } from './page-overview.ts';
import { PAGE_STYLE, SIMULATED_BANNER } from './page-style.ts';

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
  /** The problems by application. They include the findings. */
  readonly overview?: readonly PageNode[];
  readonly protections?: readonly PageRow[];
  readonly secrets?: readonly PageRow[];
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

/** Columns whose cells are shown as coloured labels. */
export const BADGE_COLUMNS: readonly string[] = ['severity', 'result', 'verdict'];
/** Longer cells may break within a word. */
export const SHORT_CELL_MAX: number = 24;

const SCRIPT = `
const main = document.querySelector('main');
const TABLES = [
  ['workloads', 'Workloads', 'The manifest lists no workload.'],
  ['refusals', 'Refused attestations', 'No replica has refused evidence since it started.'],
  ['waiting', 'Waiting for approvals', 'No change is pending.'],
  ['secrets', 'Imported secrets', 'No secret is imported.'],
  ['mesh', 'Calls and exceptions in the mesh', 'Every connection is denied.'],
  ['protections', 'Protections', ''],
  ['history', 'History', 'No manifest was set yet.'],
  ['rotations', 'Rotations', 'Nothing was rotated.'],
  ['recoveries', 'Full recoveries', 'The cluster never had to be recovered.'],
];
const make = (tag, classes, ...children) => {
  const element = document.createElement(tag);
  element.className = classes;
  element.append(...children.map((child) => (Array.isArray(child) ? make(...child) : child)));
  return element;
};
const cellOf = (name, value = '') => {
  const text = value.replace(/^([0-9-]{10})T([0-9:]{8})[.0-9]*Z$/, '$1 $2 UTC');
  const isBadge = ${JSON.stringify(BADGE_COLUMNS)}.includes(name);
  const content = isBadge ? ['span', 'badge ' + text, text] : text;
  const cell = make('td', text.length > ${SHORT_CELL_MAX} ? '' : 'short', content);
  cell.dataset.label = name;
  return cell;
};
const tableOf = (title, rows, none) => {
  if (rows.length === 0) return make('section', '', ['h2', '', title], ['p', 'soft', none]);
  const names = [...new Set(rows.flatMap(Object.keys))]
    .filter((name) => rows.some((row) => row[name]));
  const head = ['thead', '', ['tr', '', ...names.map((name) => ['th', '', name])]];
  const lines = rows.map((row) => ['tr', '', ...names.map((name) => cellOf(name, row[name]))]);
  const table = ['table', '', head, ['tbody', '', ...lines]];
  return make('section', '', ['h2', '', title], ['div', 'frame', table]);
};
const draw = ({ tag = 'svg', attributes, text = '', shapes = [] }) => {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(text, ...shapes.map(draw));
  return element;
};
const show = (state) => {
  const facts = Object.entries(state.facts)
    .map(([name, value]) => ['div', '', ['dt', '', name], ['dd', '', value]]);
  const cluster = state.clusterId ? ' · cluster ' + state.clusterId.slice(0, 16) : '';
  const banners = [state.simulated && ${JSON.stringify(SIMULATED_BANNER)}, state.problem];
  const graph = state.graph && ['div', 'frame', draw(state.graph)];
  const { childNodes } = make('div', '',
    ['p', 'soft', 'Witan' + cluster + ' · ' + state.time.slice(0, 19).replace('T', ' ') + ' UTC'],
    ['h1', state.isHealthy ? '' : 'bad', state.verdict],
    ...banners.filter(Boolean).map((text) => ['p', 'banner bad', text]),
    ...(state.overview ?? []),
    tableOf('Replicas', state.replicas, 'No replica responds.'),
    ...(facts.length ? [['h2', '', 'Active state'], ['dl', '', ...facts]] : []),
    ...(graph ? [['section', 'graph', ['h2', '', 'Service mesh'], graph]] : []),
    ...TABLES.flatMap(([name, title, none]) =>
      state[name] ? [tableOf(title, state[name], none)] : []),
    ...(state.source ? [['p', 'soft source', state.source]] : []),
  );
  main.replaceChildren(...childNodes);
};
const look = async () => {
  try {
    const answer = await fetch('state', { cache: 'no-store' });
    const text = await answer.text();
    // Drawing the page again would clear a selection, such as a command that is being copied.
    const state = JSON.parse(text);
    if (getSelection().isCollapsed || state.verdict !== main.querySelector('h1')?.textContent) {
      show(state);
    }
  } catch {
    main.replaceChildren(make('h1', 'bad', 'The dashboard server is unreachable'));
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
