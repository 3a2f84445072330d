/** The page of a run: whole, safe whatever texts it is given, and equal to the JSON. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { phaseFigures } from '../src/report/figures.ts';
import { page } from '../src/report/page.ts';
import type { RunReport } from '../src/report/run-report.ts';
import { count, duration } from '../src/report/words.ts';
import { writeReport } from '../src/report/write-report.ts';
import { HISTORY, madeUpReport, madeUpScenario } from './made-up-report.ts';

const VOID = new Set(['meta', '!doctype']);
const HOSTILE = `"'><script>alert(1)</script><!--\u202e\u0000`;

/** Every element that is opened is closed in its turn. */
function expectWellFormed(document: string): void {
  const html = document.replace(/<style>.*?<\/style>/s, '');
  const open: string[] = [];
  for (const [tag, end, name = '', rest = ''] of html.matchAll(
    /<(\/?)([!a-z][a-z0-9]*)([^<>]*)>/g,
  )) {
    if (end === '/') expect(open.pop(), tag).toBe(name);
    else if (!VOID.has(name) && !rest.endsWith('/')) open.push(name);
  }
  expect(open).toEqual([]);
  expect(html.replaceAll(/<\/?[!a-z][^<>]*>/g, '')).not.toMatch(/[<>]/);
}

/** The same report with other texts, its numbers and verdicts kept. */
function withTexts<Value>(value: Value, change: (text: string) => string): Value {
  const kept = new Set(['verdict', 'kind', 'system', 'startedAt']);
  return JSON.parse(JSON.stringify(value), (name, one: unknown) =>
    typeof one === 'string' && !kept.has(name) ? change(one) : one,
  ) as Value;
}

it('says every verdict, and is well-formed', () => {
  const report = madeUpReport();
  const html = page(report);
  expectWellFormed(html);
  expect(html).toContain('<h1 class="broken">1 of 3 scenarios broke</h1>');
  expect(html).toContain('Broken: rolled-back-disk. Skipped: clock-jumps.');
  for (const { scenario, verdict, replay } of report.scenarios) {
    const section = html.split('<section').find((one) => one.includes(`<h2>${scenario} `)) ?? '';
    expect(section).toContain(`class="badge ${verdict}"`);
    expect(section.includes(replay)).toBe(verdict !== 'skipped');
  }
});

it('does not say that a run held which did not come to its end', () => {
  const report = { ...madeUpReport(), scenarios: [madeUpScenario(30)] };
  expect(page({ ...report, ok: true })).toContain('<h1 class="held">The scenario held</h1>');
  const heading = '<h1 class="broken">Not finished; 1 scenario passed so far</h1>';
  expect(page({ ...report, ok: false })).toContain(heading);
});

it('escapes every text', () => {
  const html = page(withTexts(madeUpReport(), (text) => text + HOSTILE));
  expectWellFormed(html);
  expect(html).not.toContain('<script');
  expect(html).not.toMatch(/\p{Cf}|\0/u);
  expect(html).toContain('&lt;script&gt;');
});

it('shows the failing history by the first digits of digests', () => {
  const html = page(madeUpReport());
  const history = html.split('<table class="history">')[1]?.split('</table>')[0] ?? '';
  expect(history.split('<tr>')).toHaveLength(2 + HISTORY.length);
  expect(history).toContain('previous <code>a41f0000…</code>');
  expect(history).not.toContain('withdrawn');
  expect(history).toContain('<strong>no answer</strong> CLIENT_DEADLINE');
});

it('needs nothing from elsewhere', () => {
  const html = page(madeUpReport());
  expect(html).not.toMatch(/(src|srcset|action)=|url\(|@import|https?:/);
  expect([...html.matchAll(/href="([^"]*)"/g)].every(([, to]) => to?.startsWith('#'))).toBe(true);
});

it('shows the figures of the JSON beside it', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'witan-chaos-page-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const report = madeUpReport();
  const files = await writeReport(directory, report);
  const read = JSON.parse(await readFile(files.json, 'utf8')) as RunReport;
  expect(read).toEqual(report);
  const html = await readFile(files.page, 'utf8');
  for (const { phases, operations, verdict } of read.scenarios) {
    if (verdict === 'skipped') continue;
    expect(html).toContain(`${count(operations)} calls`);
    for (const { name, writeGapMs, refused, times } of phaseFigures(phases)) {
      const row = html.split('<tr>').filter((one) => one.startsWith(`<th scope="row">${name}<`));
      const cells = [count(times), count(refused), duration(writeGapMs)];
      expect(row.some((one) => cells.every((cell) => one.includes(`>${cell}<`)))).toBe(true);
    }
  }
});

it('stays small for twenty scenarios of an hour each', () => {
  expect(page(madeUpReport(20, 3_600)).length).toBeLessThan(3_000_000);
});
