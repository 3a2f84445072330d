/**
 * In-memory metrics of one process. Counters start at zero with every incarnation and are never
 * persisted. Gauges are read at scrape time, so they are never stale. High-cardinality data goes
 * to the log, not into labels.
 */
import { assert } from '@witan/core';
import {
  METRICS,
  type CounterName,
  type GaugeName,
  type HistogramName,
  type MetricName,
  type MetricRow,
} from './metric-table.ts';

const PREFIX = 'witan_';

/** Upper bounds of the histogram buckets, in seconds. */
const BUCKETS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, Infinity];

/** The sum of a series, and for a histogram the cumulative count of each bucket. */
interface Series {
  sum: number;
  readonly buckets: number[];
}

const rows: Readonly<Record<string, MetricRow>> = METRICS;

function rowOf(name: string): MetricRow | undefined {
  return Object.hasOwn(rows, name) ? rows[name] : undefined;
}

/** Current gauge values. A gauge without a value is omitted. */
export type GaugeValues = Readonly<Partial<Record<GaugeName, number>>>;

/** The metrics of the table; nothing else can be recorded. */
export class Metrics {
  /** By name, then by labels in exposition format. */
  readonly #series = new Map<string, Map<string, Series>>();
  readonly #gauges: (() => GaugeValues)[] = [];
  readonly #labelled = new Map<GaugeName, () => Iterable<readonly [string, number]>>();

  /** @param by a non-negative integer */
  count(name: CounterName, by: number = 1, labels: readonly string[] = []): void {
    assert(rowOf(name)?.kind === 'counter', 'a counted metric is a counter of the table');
    assert(Number.isSafeInteger(by) && by >= 0, 'a counter grows by a whole number');
    const series = this.#seriesOf(name, labels);
    series.sum = Math.min(series.sum + by, Number.MAX_SAFE_INTEGER);
  }

  /** Adds a duration to a histogram. */
  time(name: HistogramName, durationMs: number, labels: readonly string[] = []): void {
    const series = this.#seriesOf(name, labels);
    const seconds = Math.max(0, durationMs) / 1000;
    series.sum += seconds;
    for (const [index, bound] of BUCKETS.entries()) {
      series.buckets[index] = (series.buckets[index] ?? 0) + Number(seconds <= bound);
    }
  }

  #seriesOf(name: MetricName, values: readonly string[]): Series {
    const names = rowOf(name)?.labels ?? [];
    assert(values.length === names.length, 'a series has a value for each label');
    const pairs = names.map((label, at) => `${label}="${values[at]?.replaceAll(/\W/g, '_')}"`);
    const key = pairs.join(',');
    const all = this.#series.get(name) ?? new Map<string, Series>();
    const series = all.get(key) ?? { sum: 0, buckets: [] };
    this.#series.set(name, all.set(key, series));
    return series;
  }

  /** @param read synchronously returns finite, non-negative numbers; called for each snapshot */
  observe(read: () => GaugeValues): void {
    this.#gauges.push(read);
  }

  /** @param read returns the series of a gauge with one label; called for each exposition */
  observeEach(name: GaugeName, read: () => Iterable<readonly [string, number]>): void {
    this.#labelled.set(name, read);
  }

  /** The total of each counter, and the gauges that have a value now; in the table's order. */
  snapshot(): Readonly<Record<string, number>> {
    const gauges = this.#gauges.reduce<GaugeValues>((all, read) => ({ ...all, ...read() }), {});
    const values: Record<string, number> = {};
    for (const [name, { kind }] of Object.entries(rows)) {
      if (kind === 'counter') {
        const series = [...(this.#series.get(name)?.values() ?? [])];
        values[name] = series.reduce((total, { sum }) => total + sum, 0);
        continue;
      }
      const value = gauges[name as GaugeName];
      if (value === undefined) continue;
      assert(Number.isFinite(value) && value >= 0, 'a gauge is a finite number from 0');
      values[name] = value;
    }
    return values;
  }

  /** All metrics in the Prometheus text exposition format, version 0.0.4. */
  exposition(): string {
    const lines: string[] = [];
    const values = this.snapshot();
    for (const [name, read] of this.#labelled) {
      this.#series.delete(name);
      for (const [label, value] of read()) this.#seriesOf(name, [label]).sum = value;
    }
    for (const [name, row] of Object.entries(rows)) {
      const exposed = exposedName(name, row);
      const samples =
        row.labels === undefined && name in values
          ? [`${exposed} ${values[name]}`]
          : [...(this.#series.get(name) ?? [])].flatMap((one) => samplesOf(exposed, ...one));
      if (samples.length === 0) continue;
      lines.push(`# HELP ${exposed} ${row.help}`, `# TYPE ${exposed} ${row.kind}`, ...samples);
    }
    return `${lines.join('\n')}\n`;
  }
}

function samplesOf(name: string, labels: string, { sum, buckets }: Series): readonly string[] {
  const braced = labels === '' ? '' : `{${labels}}`;
  if (buckets.length === 0) return [`${name}${braced} ${sum}`];
  const counts = BUCKETS.map((bound, index) => {
    const le = `le="${bound === Infinity ? '+Inf' : bound}"`;
    return `${name}_bucket{${labels === '' ? le : `${labels},${le}`}} ${buckets[index]}`;
  });
  return [...counts, `${name}_sum${braced} ${sum}`, `${name}_count${braced} ${buckets.at(-1)}`];
}

/** Exposed name of a metric. */
export function exposedName(name: string, row: MetricRow): string {
  return `${PREFIX}${name}${row.kind === 'counter' ? '_total' : ''}`;
}
