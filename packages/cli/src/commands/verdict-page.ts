/** Renders the result of `witan verify` as a self-contained HTML report. */
import type { VerifyReport } from '@witan/client';
import type { Mesh, ValidatedManifest } from '@witan/manifest';
import { drawCallGraph, PAGE_STYLE, type Drawing } from '@witan/telemetry';
import { describeEnforcement, type Enforcement } from '../policies.ts';
import type { Documents } from '../protections/documents.ts';
import { callsOf, graphOf } from '../protections/mesh.ts';
import { qualificationOf, rowsOf, type Review } from '../protections/review.ts';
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
  /** Milliseconds since 1970. Default: now. */
  readonly nowMs?: number;
}

/** @returns HTML in which all data from the cluster is escaped */
export function verdictPage(
  report: VerifyReport,
  { manifest, documents = new Map(), nameOf, workloads, review, nowMs = Date.now() }: PageContext,
): string {
  const { ok, simulated, replicas, checks, recoveries } = report;
  const facts = [
    ['Cluster', report.clusterId ?? 'unknown'],
    ['Manifest', report.manifestDigest ?? 'unknown'],
    ['Generation', String(report.generation ?? 'unknown')],
    ['Epoch', String(report.epoch ?? 'unknown')],
    ['Newest transition', report.transitionHash ?? 'unknown'],
    ['Owners', (manifest?.owners ?? []).map(({ name }) => name).join(', ') || 'unknown'],
  ] as const;
  const parts = [
    section('Protections', ['', 'for', 'result'], review ? rowsOf(review) : []),
    meshSection(manifest?.mesh),
    section(
      'Checks',
      ['', 'check', 'result'],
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
  const qualification = review ? qualificationOf(review) : '';
  const verdict = ok ? `Verified${qualification}` : 'Not verified';
  const time = new Date(nowMs).toISOString();
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Witan: ${verdict}</title>
<style>${PAGE_STYLE}</style>
<main>
<h1${ok && qualification === '' ? '' : ' class="bad"'}>${verdict}</h1>
<p class="soft">${escaped(time)}, by witan ${escaped(VERSION)} on the reader’s own machine</p>
${simulated ? '<p class="bad">SIMULATED TEE: no hardware protects this cluster.</p>' : ''}
<h2>Deployment</h2>
<dl>${facts.map(factOf).join('')}</dl>
${parts.join('')}
</main>
</html>
`;
}

function meshSection(mesh: Mesh | undefined): string {
  const drawing = drawCallGraph(graphOf(mesh));
  const rows = callsOf(mesh).map(({ from, name, to }) => [from, name, to.join(', ')]);
  const graph = drawing === undefined ? '' : `<h2>Service mesh</h2>\n${svgOf(drawing)}\n`;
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
  const cells = (tag: string, row: readonly string[]): string =>
    `<tr>${row.map((cell) => `<${tag}>${escaped(cell)}</${tag}>`).join('')}</tr>`;
  const body = rows.map((row) => cells('td', row)).join('\n');
  return `<h2>${title}</h2>
<div class="scroll" tabindex="0"><table><thead>${cells('th', head)}</thead>
<tbody>${body}</tbody></table></div>
`;
}

function escaped(text: string): string {
  return text.replaceAll(/[&<>"']/g, (one) => `&#${one.charCodeAt(0)};`);
}
