/** The report as one page that needs nothing beside itself: no script, no font, no network. */
import { comparisonSection } from './comparison.ts';
import { scenarioFigures, verdictOf } from './figures.ts';
import { markup, NOTHING, type Markup } from './markup.ts';
import type { RunReport, ScenarioReport } from './run-report.ts';
import { anchorOf, badge, scenarioSection } from './scenario-section.ts';
import { STYLE } from './style.ts';
import { count, duration } from './words.ts';

/** @returns a document of HTML */
export function page(report: RunReport): string {
  const { verdict, details } = verdictOf(report);
  const body = markup`<header><p class="kicker">Witan under chaos</p>
<h1 class="${report.ok ? 'held' : 'broken'}">${verdict}</h1>
<p class="details">${details}</p>
${facts(report)}</header>
<main>${overview(report.scenarios)}
${comparisonSection(report.besideEtcd)}
${report.scenarios.map((scenario, at) => scenarioSection(scenario, at + 1))}</main>
<footer><p>All figures, with every second and every fault, are in <code>chaos.json</code>
beside this page. Times count from the beginning of a scenario.</p></footer>`;
  const document = markup`<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${verdict}</title>
<style>${STYLE}</style></head>
<body>${body}</body></html>
`;
  return document.text;
}

function facts(report: RunReport): Markup {
  const { scenarios, startedAt, commit, seed, stage, network, machine } = report;
  const lastedMs = scenarios.reduce((sum, { durationMs }) => sum + durationMs, 0);
  const operations = scenarios.reduce((sum, one) => sum + one.operations, 0);
  const played = [
    ['Played for', duration(lastedMs)],
    ['Calls', count(operations)],
  ] as const;
  const rows: readonly (readonly [string, string])[] = [
    ['Began', startedAt.replace('T', ' ').replace(/:\d\d(\.\d+)?Z$/, ' UTC')],
    ...(operations === 0 ? [] : played),
    ['Commit', commit],
    ['Seed', String(seed)],
    ['Runs on', stage],
    ['Network', network],
    ['Machine', machine],
  ];
  return markup`<dl class="run">${rows.map(
    ([name, value]) => markup`<div><dt>${name}</dt><dd>${value}</dd></div>`,
  )}</dl>`;
}

function overview(scenarios: readonly ScenarioReport[]): Markup {
  if (scenarios.length === 0) return NOTHING;
  const rows = scenarios.map((scenario, at) => {
    const wasPlayed = scenario.verdict !== 'skipped';
    const { perSecond, writeGapMs, wholeAfterMs } = scenarioFigures(scenario);
    const figures = [
      wasPlayed ? count(perSecond) : '',
      writeGapMs === null ? '' : duration(writeGapMs),
      wholeAfterMs === null ? '' : duration(wholeAfterMs),
    ];
    return markup`<tr><th scope="row"><a href="#${anchorOf(at + 1)}">${scenario.scenario}</a></th>\
<td>${badge(scenario.verdict)}</td><td class="purpose">${scenario.purpose}</td>\
${figures.map((figure) => markup`<td class="number">${figure}</td>`)}</tr>
`;
  });
  const heads = ['calls per second', 'no write for', 'fully recovered after'];
  return markup`<div class="wide" role="region" tabindex="0" aria-label="Scenarios"><table \
class="overview"><caption>Scenarios; of times, the longest is shown</caption><thead><tr>\
<th scope="col">scenario</th><th scope="col">verdict</th><th scope="col" class="purpose">what is \
done to the cluster</th>${heads.map((head) => markup`<th scope="col" class="number">${head}</th>`)}
</tr></thead><tbody>${rows}</tbody></table></div>`;
}
