/** How a run is shown while it goes on. */
import { stripVTControlCharacters } from 'node:util';
import { expect, it } from 'vitest';
import type { RunEvent } from '../src/report/events.ts';
import { createView, type Terminal } from '../src/report/view.ts';
import { madeUpScenario } from './made-up-report.ts';

const BEGINS: RunEvent = {
  kind: 'scenario-begins',
  scenario: 'leader-kills',
  purpose: 'The leader is killed.',
  lastsMs: 120_000,
  number: 2,
  of: 5,
};

function sample(ok: number): RunEvent {
  const figures = { atMs: 0, ok, refused: 3, unknown: 1, medianMs: 5, p99Ms: 9 };
  return { kind: 'sample', sample: figures };
}

function viewed(
  events: readonly (RunEvent | number)[],
  terminal: Partial<Terminal> = {},
  env: Readonly<Record<string, string>> = {},
): string {
  let text = '';
  let nowMs = 0;
  const write = (more: string): unknown => (text += more);
  const view = createView({ ...terminal, write }, env, () => nowMs);
  for (const event of events) {
    if (typeof event === 'number') nowMs += event;
    else view.onEvent(event);
  }
  view.close();
  return text;
}

const ESCAPE = '\u001B[';

/** What is left on a screen that is wide enough, after every movement of the cursor up. */
function screen(text: string): readonly string[] {
  const lines = [''];
  for (const [at, part] of text.split(ESCAPE).entries()) {
    const up = at === 0 ? null : /^(\d+)A/.exec(part);
    if (up !== null) lines.splice(lines.length - 1 - Number(up[1]), lines.length, '');
    const shown = stripVTControlCharacters(at === 0 ? part : ESCAPE + part).replaceAll('\r', '');
    const [first = '', ...others] = shown.split('\n');
    lines.push((lines.pop() ?? '') + first, ...others);
  }
  return lines.filter((line) => line !== '');
}

const KILL = { fault: 'kill', slots: ['slot-0'], note: '' };
const EVENTS: readonly (RunEvent | number)[] = [
  BEGINS,
  { kind: 'leader', atMs: 400, slot: 'slot-1', term: 3 },
  { kind: 'fault-injected', id: 1, atMs: 500, ...KILL },
  sample(200),
  sample(0),
  30_000,
  sample(0),
];
const ENDS: RunEvent = { kind: 'scenario-ends', report: madeUpScenario(60) };

it('says a plain line every half minute and one for each scenario', () => {
  const lines = viewed([...EVENTS, 29_999, sample(1), ENDS]).split('\n');
  expect(lines).toEqual([
    '  leader-kills: 1:30 left, kill slot-0, slot-1 leads, 0/s, nothing succeeds for 2 s, ' +
      '9 refused, 3 unanswered',
    expect.stringMatching(/^✓ held {3}leader-kills: 1 min, 5 faults, .* no write for 640 ms/),
    '',
  ]);
});

it('reports no write gap for a drill, which measures none', () => {
  const line = viewed([
    BEGINS,
    { kind: 'scenario-ends', report: { ...madeUpScenario(60), phases: [] } },
  ]);
  expect(line).toMatch(/✓ held .* calls\n$/);
});

it('stays in place on a terminal, and leaves one line for each scenario', () => {
  const terminal = { isTTY: true, columns: 100 };
  const text = viewed([...EVENTS, ENDS, BEGINS], terminal, { NO_COLOR: '1' });
  expect(screen(text)).toEqual([expect.stringMatching(/^✓ held {3}leader-kills/)]);
  expect(text).not.toContain(`${ESCAPE}34m`);
  expect(viewed([...EVENTS, ENDS], terminal)).toContain(`${ESCAPE}34m✓ held`);
});

it('fits a narrow terminal', () => {
  const text = viewed(EVENTS, { isTTY: true, columns: 40 }, { NO_COLOR: '1' });
  const lines = stripVTControlCharacters(text).replaceAll('\r', '').split('\n');
  expect(Math.max(...lines.map((line) => line.length))).toBeLessThan(40);
  expect(text).toContain('kill slot-0');
});

it('shows texts as text', () => {
  const broken: RunEvent = {
    kind: 'check',
    result: { check: 'lost\u001b[2J\n', claim: '', holds: false, found: '', history: [] },
  };
  const text = viewed([BEGINS, broken], { isTTY: true, columns: 100 });
  expect(text).toContain(String.raw`BROKEN: lost\u{1b}[2J\u{a}`);
});
