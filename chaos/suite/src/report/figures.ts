/** Figures that the terminal and the page both tell of a scenario. */
import type { Comparison, Phase, RunReport, ScenarioReport, Span } from './run-report.ts';
import { counted } from './words.ts';

/** All phases of one name together. */
export interface PhaseFigures {
  readonly name: string;
  readonly times: number;
  readonly okPerSecond: number;
  readonly refused: number;
  readonly unknown: number;
  readonly writeGapMs: number;
  readonly readGapMs: number;
  /** The longest; null where no fault ended. */
  readonly wholeAfterMs: number | null;
}

/** Phases by name, in the order in which they first came. */
export function phaseFigures(phases: readonly Phase[]): readonly PhaseFigures[] {
  const byName = Map.groupBy(phases, ({ name }) => name);
  return [...byName].map(([name, all]) => {
    const lastedMs = sum(all, ({ startedMs, endedMs }) => endedMs - startedMs);
    const ok = sum(all, (phase) => phase.okPerSecond * (phase.endedMs - phase.startedMs));
    return {
      name,
      times: all.length,
      okPerSecond: lastedMs === 0 ? 0 : ok / lastedMs,
      refused: sum(all, ({ refused }) => refused),
      unknown: sum(all, ({ unknown }) => unknown),
      writeGapMs: largest(all.map(({ writeGapMs }) => writeGapMs)) ?? 0,
      readGapMs: largest(all.map(({ readGapMs }) => readGapMs)) ?? 0,
      wholeAfterMs: largest(all.flatMap(({ wholeAfterMs }) => wholeAfterMs ?? [])),
    };
  });
}

/** What one line can say of a scenario. */
export interface ScenarioFigures {
  readonly perSecond: number;
  /** Null for a drill, which has no phases. */
  readonly writeGapMs: number | null;
  readonly wholeAfterMs: number | null;
}

/** What one line can say of a scenario. */
export function scenarioFigures(report: ScenarioReport): ScenarioFigures {
  const { phases, operations, durationMs } = report;
  return {
    perSecond: durationMs === 0 ? 0 : operations / (durationMs / 1_000),
    writeGapMs: largest(phases.map(({ writeGapMs }) => writeGapMs)),
    wholeAfterMs: largest(phases.flatMap(({ wholeAfterMs }) => wholeAfterMs ?? [])),
  };
}

/** Seconds in a row in which nothing succeeded. */
export function silences({ samples }: Pick<ScenarioReport, 'samples'>): readonly Span[] {
  const spans: { startedMs: number; endedMs: number }[] = [];
  samples.forEach(({ atMs, ok }, at) => {
    if (ok > 0) return;
    const endedMs = samples[at + 1]?.atMs ?? atMs + 1_000;
    const last = spans.at(-1);
    if (last?.endedMs === atMs) last.endedMs = endedMs;
    else spans.push({ startedMs: atMs, endedMs });
  });
  return spans;
}

/** The run in a few words, and what belongs to them. */
export function verdictOf({
  ok,
  scenarios,
  besideEtcd = [],
}: Pick<RunReport, 'ok' | 'scenarios' | 'besideEtcd'>): {
  readonly verdict: string;
  readonly details: string;
} {
  if (scenarios.length === 0 && besideEtcd.length > 0) {
    return { verdict: sooner(besideEtcd), details: '' };
  }
  const named = (verdict: ScenarioReport['verdict']): readonly string[] =>
    scenarios.filter((one) => one.verdict === verdict).map(({ scenario }) => scenario);
  const [held, broken, skipped] = [named('held'), named('broken'), named('skipped')];
  const played = held.length + broken.length;
  const details = [
    broken.length === 0 ? '' : `Broken: ${broken.join(', ')}.`,
    skipped.length === 0 ? '' : `Skipped: ${skipped.join(', ')}.`,
  ].filter((sentence) => sentence !== '');
  const all = played === 1 ? 'The scenario' : `All ${played} scenarios`;
  // An interrupted run has broken nothing, and proved less than it was to.
  const good = ok ? `${all} held` : `Not finished; ${counted(played, 'scenario')} passed so far`;
  const verdict = broken.length > 0 ? `${broken.length} of ${played} scenarios broke` : good;
  return { verdict: played === 0 ? 'No scenario ran' : verdict, details: details.join(' ') };
}

function sooner(comparisons: readonly Comparison[]): string {
  const played = comparisons.filter(({ systems }) => systems.length === 2);
  const won = played.filter(({ systems }) => {
    const [witan, etcd] = (['witan', 'etcd'] as const).map(
      (name) => systems.find(({ system }) => system === name)?.medianMs ?? Infinity,
    );
    return (witan ?? Infinity) < (etcd ?? Infinity);
  });
  if (played.length === 0) return 'Witan could not be compared with etcd';
  return `Witan recovered faster than etcd in ${won.length} of ${played.length} schedules`;
}

/** Without spreading, which a long list would not survive. */
function largest(values: readonly number[]): number | null {
  return values.reduce<number | null>((most, one) => Math.max(most ?? one, one), null);
}

function sum<Item>(items: readonly Item[], value: (item: Item) => number): number {
  return items.reduce((total, item) => total + value(item), 0);
}
