/** Witan beside etcd: who is away longer, in words, in a picture and in figures. */
import { markup, NOTHING, type Markup } from './markup.ts';
import type { Downtime, Comparison } from './run-report.ts';
import { count, duration } from './words.ts';

/** From 1 ms to 100 s, logarithmic. */
const DECADES = 5;
const PERCENT = 100;

/** Who was away longer, in a sentence. */
export function comparedInWords({ schedule, skipped, systems }: Comparison): string {
  const [first, second] = systems.toSorted((a, b) => b.medianMs - a.medianMs);
  if (skipped !== '' || first === undefined || second === undefined) {
    return `${schedule}: not played. ${skipped}`.trim();
  }
  const tell = ({ medianMs, p99Ms, worstMs }: Downtime): string =>
    `${duration(medianMs)} (p99 ${duration(p99Ms)}, worst ${duration(worstMs)})`;
  const [away, other] = [nameOf(first), nameOf(second)];
  return `${schedule}: ${away} is away longer, ${tell(first)}; ${other} ${tell(second)}.`;
}

/** The part of the page; nothing where nothing was compared. */
export function comparisonSection(comparisons: readonly Comparison[] | undefined): Markup {
  if (comparisons === undefined || comparisons.length === 0) return NOTHING;
  return markup`<section id="beside-etcd"><h2>Beside etcd</h2>
<p>The same faults are injected into three Witan Coordinators and three etcd servers on this
machine, while the
same number of clients write at the same pace. Shown is the longest time without a successful write
at each fault. A write that etcd does not answer within half a second is given up and another one
begun; Witan's clients leave that to its library.</p>
${comparisons.map(one)}</section>
`;
}

function one(comparison: Comparison): Markup {
  const { purpose, skipped, systems } = comparison;
  if (skipped !== '') {
    return markup`<h3>${comparison.schedule}</h3><p>${purpose}</p><p>Not played: ${skipped}</p>`;
  }
  const rows = systems.map(
    (downtime) => markup`<tr><th scope="row">${nameOf(downtime)}</th>\
<td class="number">${downtime.gapsMs.length}</td><td class="number">${count(downtime.writes)}</td>\
<td class="number">${duration(downtime.medianMs)}</td>\
<td class="number">${duration(downtime.p99Ms)}</td>\
<td class="number">${duration(downtime.worstMs)}</td><td class="strip">${strip(downtime)}</td></tr>
`,
  );
  return markup`<h3>${comparison.schedule}</h3><p>${purpose}</p>
<div class="wide" role="region" tabindex="0" aria-label="${comparison.schedule}, both systems">
<table><thead><tr><th scope="col">system</th><th scope="col" class="number">faults</th>\
<th scope="col" class="number">writes</th><th scope="col" class="number">median</th>\
<th scope="col" class="number">p99</th><th scope="col" class="number">worst</th>\
<th scope="col" class="strip">each fault, 1 ms to 100 s</th></tr></thead>
<tbody>${rows}</tbody></table></div>
<p><strong>${comparedInWords(comparison)}</strong></p>`;
}

const nameOf = ({ system }: Downtime): string => (system === 'witan' ? 'Witan' : 'etcd');

function strip({ system, gapsMs }: Downtime): Markup {
  const across = (valueMs: number): string =>
    `${Math.round(Math.min(1, Math.log10(Math.max(1, valueMs)) / DECADES) * PERCENT * 10) / 10}%`;
  const rules = Array.from({ length: DECADES + 1 }, (_, at) => {
    const x = `${(at * PERCENT) / DECADES}%`;
    return markup`<line class="rule" x1="${x}" x2="${x}" y2="22"/>`;
  });
  const dots = gapsMs.map(
    (gapMs) => markup`<circle class="${system}" cx="${across(gapMs)}" cy="11" r="4"/>`,
  );
  return markup`<svg width="100%" height="22" aria-hidden="true">${rules}${dots}</svg>`;
}
