/** One scenario on the page: its verdict, what was found, when, and how to play it again. */
import { phaseFigures, scenarioFigures } from './figures.ts';
import { historyTable } from './history.ts';
import { markup, NOTHING, type Markup } from './markup.ts';
import type { CheckResult, FaultSpan, Phase, ScenarioReport } from './run-report.ts';
import { timeline } from './timeline.ts';
import { clock, count, counted, duration } from './words.ts';

/** The JSON has the rest. */
const FAULTS_MAX = 200;

/** A word with a sign, so that colour is not all that tells. */
export function badge(verdict: ScenarioReport['verdict']): Markup {
  const sign = { held: '✓', broken: '✗', skipped: '–' }[verdict];
  return markup`<span class="badge ${verdict}"><span aria-hidden="true">${sign}</span> \
${verdict}</span>`;
}

/** Where the page tells of a scenario. */
export const anchorOf = (number: number): string => `scenario-${number}`;

/** @param number its place in the run, from 1 */
export function scenarioSection(report: ScenarioReport, number: number): Markup {
  const { scenario, purpose, verdict } = report;
  const heading = markup`<h2>${scenario} ${badge(verdict)}</h2><p>${purpose}</p>`;
  return markup`<section class="scenario" id="${anchorOf(number)}">${heading}
${verdict === 'skipped' ? markup`<p>Not played: ${report.skipped}</p>` : played(report)}
</section>
`;
}

function played(report: ScenarioReport): Markup {
  const { checks, operations, rounds, seed, durationMs } = report;
  const perSecond = count(scenarioFigures(report).perSecond);
  const broken = checks.filter(({ holds }) => holds === false);
  return markup`<p class="facts">${counted(rounds, 'round')} in ${duration(durationMs)}, \
${counted(operations, 'call')} (${perSecond} a second), seed ${seed}.</p>
${broken.map(brokenCheck)}
<p>Reproduce it:</p><pre class="replay"><code>${report.replay}</code></pre>
${timeline(report)}
${phaseTable(report.phases)}
${checkTable(checks)}
${faultList(report.faults)}`;
}

function brokenCheck({ check, claim, found, history }: CheckResult): Markup {
  return markup`<div class="finding"><h3>${check} does not hold</h3>
<dl><dt>Must hold</dt><dd>${claim}</dd><dt>Found</dt><dd class="found">${found}</dd></dl>
${historyTable(history)}</div>
`;
}

function phaseTable(phases: readonly Phase[]): Markup {
  if (phases.length === 0) return NOTHING;
  const rows = phaseFigures(phases).map((phase) => {
    const whole = phase.wholeAfterMs === null ? '' : duration(phase.wholeAfterMs);
    return markup`<tr><th scope="row">${phase.name}</th><td class="number">${phase.times}</td>\
<td class="number">${count(phase.okPerSecond)}</td><td class="number">${count(phase.refused)}</td>\
<td class="number">${count(phase.unknown)}</td>\
<td class="number">${duration(phase.writeGapMs)}</td>\
<td class="number">${duration(phase.readGapMs)}</td><td class="number">${whole}</td></tr>
`;
  });
  const heads = ['times', 'successes per second', 'refused', 'no answer'];
  const longest = ['no write for', 'no read for', 'fully recovered after'];
  return markup`<div class="wide" role="region" tabindex="0" aria-label="Phases"><table>\
<caption>Phases; of times, the longest is shown</caption>
<thead><tr><th scope="col">phase</th>${[...heads, ...longest].map(
    (head) => markup`<th scope="col" class="number">${head}</th>`,
  )}</tr></thead><tbody>${rows}</tbody></table></div>
`;
}

function checkTable(checks: readonly CheckResult[]): Markup {
  const verdicts = { true: '✓ holds', false: '✗ broken', null: '– not seen' };
  const rows = checks.map(
    ({ check, claim, holds, found }) => markup`<tr><th scope="row">${check}</th>\
<td class="holds ${String(holds)}">${verdicts[`${holds}`]}</td><td>${claim}</td>\
<td class="found">${found}</td></tr>
`,
  );
  return markup`<div class="wide" role="region" tabindex="0" aria-label="Checks"><table \
class="checks"><caption>Checks</caption><thead><tr><th scope="col">check</th>\
<th scope="col">verdict</th><th scope="col">what must hold</th><th scope="col">found</th></tr>\
</thead><tbody>${rows}</tbody></table></div>
`;
}

function faultList(faults: readonly FaultSpan[]): Markup {
  if (faults.length === 0) return NOTHING;
  const rows = faults.slice(0, FAULTS_MAX).map(
    ({ startedMs, endedMs, fault, slots, note, wholeAfterMs }) => markup`<tr>\
<td class="number">${clock(startedMs)}</td><td class="number">${duration(endedMs - startedMs)}</td>\
<td class="number">${wholeAfterMs === null ? '' : duration(wholeAfterMs)}</td>\
<td>${fault}</td><td>${slots.join(', ')}</td><td>${note}</td></tr>
`,
  );
  const left = faults.length - FAULTS_MAX;
  return markup`<details><summary>${counted(faults.length, 'fault')}, in order</summary>
<div class="wide" role="region" tabindex="0" aria-label="Faults"><table><thead><tr>\
<th scope="col" class="number">at</th><th scope="col" class="number">lasted</th>\
<th scope="col" class="number">whole again after</th>\
<th scope="col">fault</th><th scope="col">slots</th><th scope="col">note</th></tr></thead>
<tbody>${rows}</tbody></table></div>\
${left > 0 ? markup`<p>${count(left)} further faults are in chaos.json.</p>` : NOTHING}</details>
`;
}
