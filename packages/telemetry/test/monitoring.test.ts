/** Alerts and dashboard ask for metrics that there are: a misspelt one never fires. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { exposedName, METRICS } from '@witan/telemetry';
import { describe, expect, it } from 'vitest';

const MONITORING = join(import.meta.dirname, '../../../deploy/monitoring');
const KNOWN = new Set(
  Object.entries(METRICS).map(
    ([name, row]) => exposedName(name, row) + (row.kind === 'histogram' ? '_bucket' : ''),
  ),
);

function unknownIn(text: string): readonly string[] {
  return [...text.matchAll(/\bwitan_\w+/g)]
    .map(([name]) => name)
    .filter((name) => !KNOWN.has(name));
}

describe.each(['alerts.yaml', 'dashboard.json'])('%s', (file) => {
  const text = readFileSync(join(MONITORING, file), 'utf8');

  it('names metrics of the table and no other', () => {
    expect(text.match(/\bwitan_\w+/g)?.length).toBeGreaterThan(5);
    expect(unknownIn(text)).toEqual([]);
  });

  it.each([
    ['a letter too many', 'witan_epoch', 'witan_epochs'],
    ['a counter without its suffix', 'witan_clones_refused_total', 'witan_clones_refused'],
    ['a gauge with it', 'witan_ready', 'witan_ready_total'],
  ])('would be found with %s', (_, right, wrong) => {
    const planted = text.replace(right, wrong);
    expect(planted).not.toBe(text);
    expect(unknownIn(planted)).toEqual([wrong]);
  });
});

it('all files of the directory are looked at, or name no metric', () => {
  const others = readdirSync(MONITORING).filter((file) => !/^(alerts|dashboard)\./.test(file));
  for (const file of others) {
    expect(readFileSync(join(MONITORING, file), 'utf8')).not.toMatch(/\bwitan_\w+/);
  }
});
