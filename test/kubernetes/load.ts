/** What a workload that asks for certificates all the time saw: gaps and failures by phase. */
import type { LoadLine } from '../../packages/devcluster/src/guests/load.ts';
import { until, type Kubernetes } from '@witan/suite';

/** A stretch of time in which something was done to the cluster. Milliseconds since 1970. */
export interface Phase {
  readonly name: string;
  readonly startedMs: number;
  readonly endedMs: number;
}

/** What the load saw of one phase. */
export interface LoadResult {
  readonly name: string;
  readonly seconds: number;
  readonly issued: number;
  readonly failed: number;
  /** Longest time without a certificate, in milliseconds. */
  readonly gapMs: number;
  readonly errors: readonly string[];
}

/** Everything that the load has printed so far. */
export async function loadLines(
  cluster: Pick<Kubernetes, 'kubectl'>,
): Promise<readonly LoadLine[]> {
  const text = await cluster.kubectl('logs', 'load', '-c', 'load');
  const lines = text.split('\n').filter((line) => line.startsWith('{') && line.endsWith('}'));
  return lines.map((line) => JSON.parse(line) as LoadLine);
}

/**
 * Waits for a certificate after the phase, because a load that has stopped reports no failures.
 *
 * @throws SuiteError SUITE_STEP_LATE
 */
export async function measure(
  cluster: Pick<Kubernetes, 'kubectl'>,
  phase: Phase,
  timeoutMs: number = 60_000,
): Promise<LoadResult> {
  return await until(`a certificate for the load after "${phase.name}"`, timeoutMs, async () =>
    loadResultOf(await loadLines(cluster), phase),
  );
}

/** A request counts for the phase in which it was sent. Undefined until a certificate follows. */
function loadResultOf(lines: readonly LoadLine[], phase: Phase): LoadResult | undefined {
  const { name, startedMs, endedMs } = phase;
  const within = (ms: number): boolean => ms >= startedMs && ms <= endedMs;
  const failures = lines.filter((line) => line.kind === 'failed');
  const failed = failures.filter((line) => within(line.sentMs));
  const acknowledged = lines
    .filter((line) => line.kind === 'acknowledged')
    .map(({ acknowledgedMs }) => acknowledgedMs)
    .toSorted((left, right) => left - right);
  const inside = acknowledged.filter(within);
  // The last before and the first behind it count too: a gap may reach over an end of the phase.
  const before = acknowledged.findLast((ms) => ms < startedMs) ?? startedMs;
  const after = acknowledged.find((ms) => ms > endedMs);
  if (after === undefined) return undefined;
  const times = [before, ...inside, after];
  const gaps = times.slice(1).map((ms, index) => ms - (times[index] ?? ms));
  return {
    name,
    seconds: (endedMs - startedMs) / 1000,
    issued: inside.length,
    failed: failed.length,
    gapMs: Math.round(Math.max(0, ...gaps)),
    errors: [...new Set(failed.map(({ error }) => error.slice(0, 160)))].slice(0, 3),
  };
}

/** A table for people. */
export function describeSeen(phases: readonly LoadResult[]): string {
  const head = ['PHASE', 'SECONDS', 'CERTIFICATES', 'FAILED', 'LONGEST GAP'];
  const rows = phases.map(({ name, seconds, issued, failed, gapMs }) => [
    name,
    seconds.toFixed(1),
    String(issued),
    String(failed),
    `${(gapMs / 1000).toFixed(2)} s`,
  ]);
  const widths = head.map((title, column) =>
    Math.max(title.length, ...rows.map((row) => row[column]?.length ?? 0)),
  );
  const lines = [head, ...rows].map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
  const errors = phases.flatMap(({ name, errors: found }) => found.map((one) => `${name}: ${one}`));
  return [...lines, ...errors, ''].join('\n');
}
