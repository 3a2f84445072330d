import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FIELDS, METRICS, Metrics, exposedName, type CounterName } from '@witan/telemetry';
import { describe, expect, it } from 'vitest';

describe('metrics', () => {
  it('start at zero for counters and absent for gauges', () => {
    const snapshot = new Metrics().snapshot();
    expect(snapshot['journal_syncs']).toBe(0);
    expect('term' in snapshot).toBe(false);
  });

  it('add up counters', () => {
    const metrics = new Metrics();
    metrics.count('journal_bytes', 10);
    metrics.count('journal_bytes', 5);
    expect(metrics.snapshot()).toMatchObject({ journal_bytes: 15 });
  });

  it('read gauges anew each time, and leave out those without a value', () => {
    const metrics = new Metrics();
    let leads = true;
    metrics.observe(() => ({ term: 3 }));
    metrics.observe(() => (leads ? { leader: 1, members_reachable: 3 } : { leader: 0 }));
    expect(metrics.snapshot()).toMatchObject({ term: 3, leader: 1, members_reachable: 3 });
    leads = false;
    expect(metrics.snapshot()).toMatchObject({ term: 3, leader: 0 });
    expect('members_reachable' in metrics.snapshot()).toBe(false);
  });

  it.each([-1, Number.NaN, Number.POSITIVE_INFINITY])('refuse %d as a gauge', (term) => {
    const metrics = new Metrics();
    metrics.observe(() => ({ term }));
    expect(() => metrics.snapshot()).toThrow('invariant violated');
  });

  it('stay within whole numbers however much is counted', () => {
    const metrics = new Metrics();
    metrics.count('journal_bytes', Number.MAX_SAFE_INTEGER);
    metrics.count('journal_bytes', Number.MAX_SAFE_INTEGER);
    expect(metrics.snapshot()['journal_bytes']).toBe(Number.MAX_SAFE_INTEGER);
  });

  it.each(['term', 'no_such_metric', 'toString', '__proto__'])('refuse to count %s', (name) => {
    expect(() => {
      new Metrics().count(name as CounterName);
    }).toThrow('invariant violated');
  });

  it.each([-1, 0.5, Number.NaN])('refuse to grow by %d', (by) => {
    expect(() => {
      new Metrics().count('journal_syncs', by);
    }).toThrow('invariant violated');
  });

  it('are exposed as Prometheus text', () => {
    const metrics = new Metrics();
    metrics.count('journal_syncs', 2);
    metrics.observe(() => ({ term: 7, event_loop_delay_seconds: 0.0125 }));
    const text = metrics.exposition();
    expect(text).toContain(
      '# TYPE witan_journal_syncs_total counter\nwitan_journal_syncs_total 2\n',
    );
    expect(text).toContain('# TYPE witan_term gauge\nwitan_term 7\n');
    expect(text).toContain('\nwitan_event_loop_delay_seconds 0.0125\n');
    for (const line of text.trimEnd().split('\n')) {
      expect(line).toMatch(/^(# (HELP|TYPE) witan_[a-z_]+ .+|witan_[a-z_]+ [\d.]+)$/);
    }
  });
});

describe('metrics with labels', () => {
  it('have a series for each combination, and a total in the snapshot', () => {
    const metrics = new Metrics();
    metrics.count('refusals', 2, ['request', 'CONFLICT']);
    metrics.count('refusals', 1, ['handshake', 'A"\n}']);
    expect(metrics.snapshot()['refusals']).toBe(3);
    expect(metrics.exposition()).toContain(
      'witan_refusals_total{stage="request",reason="CONFLICT"} 2\n' +
        'witan_refusals_total{stage="handshake",reason="A___"} 1\n#',
    );
    expect(() => metrics.count('refusals')).toThrow('invariant violated');
  });

  it('count durations in cumulative buckets', () => {
    const metrics = new Metrics();
    for (const ms of [5, 250, 60_000]) metrics.time('request_duration_seconds', ms, ['GetStatus']);
    metrics.time('journal_sync_duration_seconds', 2);
    const lines = metrics.exposition().split('\n');
    const name = 'witan_request_duration_seconds';
    expect(lines).toEqual(
      expect.arrayContaining([
        `${name}_bucket{method="GetStatus",le="0.0025"} 0`,
        `${name}_bucket{method="GetStatus",le="0.005"} 1`,
        `${name}_bucket{method="GetStatus",le="10"} 2`,
        `${name}_bucket{method="GetStatus",le="+Inf"} 3`,
        `${name}_sum{method="GetStatus"} 60.255`,
        `${name}_count{method="GetStatus"} 3`,
        'witan_journal_sync_duration_seconds_bucket{le="0.0025"} 1',
        'witan_journal_sync_duration_seconds_count 1',
      ]),
    );
    expect(metrics.snapshot()).not.toHaveProperty('request_duration_seconds');
  });
});

describe('docs/reference/telemetry.md', () => {
  const path = join(import.meta.dirname, '../../../docs/reference/telemetry.md');
  const sections = readFileSync(path, 'utf8').split(/^## /m);
  const rowsOf = (heading: string): readonly string[] =>
    (sections.find((section) => section.startsWith(`${heading}\n`)) ?? '')
      .split('\n')
      .filter((line) => line.startsWith('| `'))
      .map((line) => line.split('|').map((cell) => cell.trim().replaceAll('`', '')))
      .map((cells) => cells.slice(1, -1).join(' | '));

  it('lists every metric and no other', () => {
    const metrics = Object.entries(METRICS).map(
      ([name, row]) => `${exposedName(name, row)} | ${row.kind} | ${row.help}`,
    );
    expect(rowsOf('Metrics')).toEqual(metrics);
  });

  it('lists every log field and no other', () => {
    const fields = Object.entries(FIELDS).map(([name, meaning]) => `${name} | ${meaning}`);
    expect(rowsOf('Log fields')).toEqual(fields);
  });
});
