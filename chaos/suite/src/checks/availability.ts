/** How much was served, second by second and while each fault lasted. */
import { percentile } from '@witan/bench';
import type { Operation } from '../operation.ts';
import type { FaultSpan, Phase, Sample, Span } from '../report/run-report.ts';

const SECOND_MS = 1_000;
/** Shorter times between faults say nothing. */
const HEALTHY_MS_MIN = 1_000;
const WRITES: readonly Operation['name'][] = ['issue', 'renew', 'update', 'approve', 'share'];

/** One sample for each second, from `startedMs` of `clockMs` on. */
export function samplesOf(operations: readonly Operation[], startedMs: number): readonly Sample[] {
  const seconds: Operation[][] = [];
  for (const operation of askedOfReplicas(operations)) {
    const second = Math.floor((operation.endedMs - startedMs) / SECOND_MS);
    while (seconds.length <= second) seconds.push([]);
    seconds[second]?.push(operation);
  }
  return seconds.map((ended, second): Sample => {
    const tookMs = ended
      .filter(({ outcome }) => outcome.kind === 'ok')
      .map((one) => one.endedMs - one.startedMs);
    const at = (part: number): number | null =>
      tookMs.length === 0 ? null : Math.round(percentile(tookMs, part) * 10) / 10;
    return {
      atMs: second * SECOND_MS,
      ok: tookMs.length,
      ...failuresOf(ended),
      medianMs: at(0.5),
      p99Ms: at(0.99),
    };
  });
}

/**
 * A phase for each fault, until every slot votes again, and one for each time without a fault.
 *
 * @param startedMs of `clockMs`, from which the faults' times count
 */
export function phasesOf(
  operations: readonly Operation[],
  faults: readonly FaultSpan[],
  startedMs: number,
): readonly Phase[] {
  const calls = askedOfReplicas(operations).map((one) => ({
    ...one,
    endedMs: one.endedMs - startedMs,
  }));
  const ok = calls.filter(({ outcome }) => outcome.kind === 'ok');
  const writes = ok.filter(({ name }) => WRITES.includes(name)).map(({ endedMs }) => endedMs);
  const reads = ok.filter(({ name }) => !WRITES.includes(name)).map(({ endedMs }) => endedMs);
  const phaseOf = (name: string, span: Span, wholeAfterMs: number | null): Phase => {
    const ended = between(calls, span);
    const served = ended.filter(({ outcome }) => outcome.kind === 'ok').length;
    const seconds = Math.max(1, span.endedMs - span.startedMs) / SECOND_MS;
    return {
      name,
      ...span,
      okPerSecond: Math.round((served / seconds) * 10) / 10,
      ...failuresOf(ended),
      writeGapMs: gapMs(writes, span),
      readGapMs: gapMs(reads, span),
      wholeAfterMs,
    };
  };
  const faulty = faults.map(({ fault, startedMs: fromMs, endedMs, wholeAfterMs }) => {
    const span = { startedMs: fromMs, endedMs: endedMs + (wholeAfterMs ?? 0) };
    return phaseOf(fault, span, wholeAfterMs);
  });
  const healthy = restOf(faulty, calls.at(-1)?.endedMs ?? 0);
  return [...faulty, ...healthy.map((span) => phaseOf('no fault', span, null))].toSorted(
    (a, b) => a.startedMs - b.startedMs,
  );
}

/** Workloads that talk need no Coordinator for it. */
function askedOfReplicas(operations: readonly Operation[]): readonly Operation[] {
  return operations.filter(({ name }) => name !== 'talk');
}

function failuresOf(ended: readonly Pick<Operation, 'outcome'>[]): {
  readonly refused: number;
  readonly unknown: number;
} {
  const count = (kind: string): number =>
    ended.filter(({ outcome }) => outcome.kind === kind).length;
  return { refused: count('refused'), unknown: count('unknown') };
}

/** First position in ascending times that is not before `atMs`. */
function positionOf(length: number, timeAt: (index: number) => number, atMs: number): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (timeAt(middle) < atMs) low = middle + 1;
    else high = middle;
  }
  return low;
}

function between<Call extends { readonly endedMs: number }>(
  calls: readonly Call[],
  { startedMs, endedMs }: Span,
): readonly Call[] {
  const timeAt = (index: number): number => calls[index]?.endedMs ?? 0;
  const from = positionOf(calls.length, timeAt, startedMs);
  return calls.slice(from, positionOf(calls.length, timeAt, endedMs));
}

/** The longest time without one that touches a span, also where it began before or went on. */
function gapMs(times: readonly number[], { startedMs, endedMs }: Span): number {
  const timeAt = (index: number): number => times[index] ?? 0;
  const from = positionOf(times.length, timeAt, startedMs);
  const to = positionOf(times.length, timeAt, endedMs);
  const around = [times[from - 1] ?? startedMs, ...times.slice(from, to), times[to] ?? endedMs];
  let longest = 0;
  for (let index = 1; index < around.length; index += 1) {
    longest = Math.max(longest, (around[index] ?? 0) - (around[index - 1] ?? 0));
  }
  return Math.round(longest);
}

/** What is left of the time until `endMs`. */
function restOf(spans: readonly Span[], endMs: number): readonly Span[] {
  const rest: Span[] = [];
  let free = 0;
  const end = { startedMs: endMs, endedMs: endMs };
  for (const span of [...spans.toSorted((a, b) => a.startedMs - b.startedMs), end]) {
    const isLong = span.startedMs - free >= HEALTHY_MS_MIN;
    if (isLong) rest.push({ startedMs: free, endedMs: span.startedMs });
    free = Math.max(free, span.endedMs);
  }
  return rest;
}
