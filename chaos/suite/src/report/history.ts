/** The shortest failing history as a table: who asked what, when, and what they heard. */
import type { Operation } from '../operation.ts';
import { markup, NOTHING, type Markup } from './markup.ts';
import { count, duration } from './words.ts';

/** The JSON has the rest. */
const ROWS_MAX = 200;
const PERCENT = 100;

/** Shows calls in their order, each with a bar that tells which others it overlapped. */
export function historyTable(history: readonly Operation[]): Markup {
  if (history.length === 0) return NOTHING;
  const fromMs = history.reduce((least, { startedMs }) => Math.min(least, startedMs), Infinity);
  const untilMs = history.reduce((most, { endedMs }) => Math.max(most, endedMs), fromMs + 1);
  const row = (call: Operation): Markup => {
    const at = (timeMs: number): number =>
      Math.round(((timeMs - fromMs) / (untilMs - fromMs)) * PERCENT * 10) / 10;
    const left = at(call.startedMs);
    const wide = Math.max(1, at(call.endedMs) - left);
    return markup`<tr><td class="number">${duration(call.startedMs - fromMs)}</td>\
<td class="number">${duration(call.endedMs - call.startedMs)}</td>\
<td>${call.client}</td><td>${call.slot === '' ? 'any' : call.slot}</td>\
<td>${call.name}${fields(call.asked)}</td><td>${outcomeOf(call)}</td>\
<td class="span"><svg width="100%" height="12" aria-hidden="true">\
<rect class="${call.outcome.kind}" x="${Math.min(left, PERCENT - wide)}%" width="${wide}%" \
height="12" rx="2"/></svg></td></tr>
`;
  };
  const left = history.length - ROWS_MAX;
  return markup`<div class="wide" role="region" tabindex="0" aria-label="Shortest failing history">
<table class="history"><caption>Minimal failing history</caption>
<thead><tr><th scope="col" class="number">began</th>\
<th scope="col" class="number">took</th><th scope="col">client</th>\
<th scope="col">asked</th><th scope="col">call</th><th scope="col">heard</th>\
<th scope="col" class="span">overlap</th></tr></thead>
<tbody>${history.slice(0, ROWS_MAX).map(row)}</tbody></table></div>
${left > 0 ? markup`<p>${count(left)} further calls are in chaos.json.</p>` : NOTHING}`;
}

function outcomeOf({ outcome }: Operation): Markup {
  if (outcome.kind === 'ok') return markup`ok${fields(outcome.answer)}`;
  const heard = outcome.kind === 'refused' ? 'refused' : 'no answer';
  return markup`<strong>${heard}</strong> ${outcome.code} ${outcome.detail ?? ''}`;
}

function fields(value: object): readonly Markup[] {
  return Object.entries(value).flatMap(([name, one]: readonly [string, unknown]) => {
    if (Array.isArray(one) && one.length === 0) return [];
    const text = typeof one === 'string' ? one : JSON.stringify(one);
    return [markup` <span class="field">${name} <code>${shortened(text)}</code></span>`];
  });
}

/** Digests and serial numbers by their first digits, which tell them apart; the JSON has them. */
function shortened(text: string): string {
  return text.replaceAll(/[0-9a-f]{16,}/g, (digits) => `${digits.slice(0, 8)}…`);
}
