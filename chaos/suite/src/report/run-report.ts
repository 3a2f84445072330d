/** What a run found: the JSON that it writes, and all that the page shows. */
import type { Operation } from '../operation.ts';

/** Times are in milliseconds since the scenario began. */
export interface Span {
  readonly startedMs: number;
  readonly endedMs: number;
}

/** A fault while it lasted. */
export interface FaultSpan extends Span {
  /** For people: `kill`, `partition`, `disk full`. */
  readonly fault: string;
  /** The affected slots. */
  readonly slots: readonly string[];
  /** What a reader would want to know beside. */
  readonly note: string;
  /** From its end until every slot voted; null where another fault still lasted. */
  readonly wholeAfterMs: number | null;
}

/** Which slot led. */
export interface LeaderSpan extends Span {
  readonly slot: string;
  readonly term: number;
}

/** What clients heard in one second. */
export interface Sample {
  readonly atMs: number;
  readonly ok: number;
  readonly refused: number;
  readonly unknown: number;
  /** Of what succeeded, in milliseconds; null where nothing did. */
  readonly medianMs: number | null;
  readonly p99Ms: number | null;
}

/** Availability while something was going on. */
export interface Phase extends Span {
  readonly name: string;
  readonly okPerSecond: number;
  readonly refused: number;
  readonly unknown: number;
  /** Longest time in which no write succeeded. */
  readonly writeGapMs: number;
  /** Longest time in which no read succeeded. */
  readonly readGapMs: number;
  /** From the end of the fault until every slot votes; null where no fault ended. */
  readonly wholeAfterMs: number | null;
}

/** One claim that must hold, and whether it did. */
export interface CheckResult {
  readonly check: string;
  /** A full sentence. */
  readonly claim: string;
  /** Null where it could not be looked at; `found` says why. */
  readonly holds: boolean | null;
  readonly found: string;
  /** The fewest calls that show the fault, in their order. */
  readonly history: readonly Operation[];
}

/** What became of one scenario. */
export interface ScenarioReport {
  readonly scenario: string;
  readonly purpose: string;
  readonly verdict: 'held' | 'broken' | 'skipped';
  /** Why it was not played; empty where it was. */
  readonly skipped: string;
  readonly seed: number;
  readonly durationMs: number;
  readonly rounds: number;
  readonly operations: number;
  readonly checks: readonly CheckResult[];
  readonly faults: readonly FaultSpan[];
  readonly leaders: readonly LeaderSpan[];
  readonly samples: readonly Sample[];
  readonly phases: readonly Phase[];
  /** The command that plays exactly this again. */
  readonly replay: string;
}

/** How long one system's clients went without a successful write, fault by fault. */
export interface Downtime {
  readonly system: 'witan' | 'etcd';
  /** Writes that succeeded. */
  readonly writes: number;
  /** For each fault the longest time without a successful write, in their order. */
  readonly gapsMs: readonly number[];
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly worstMs: number;
}

/** One schedule of faults, played on Witan and on etcd with the same clients. */
export interface Comparison {
  readonly schedule: string;
  /** For people: what is done to both, in a sentence. */
  readonly purpose: string;
  /** Why it was not played; empty where it was. */
  readonly skipped: string;
  readonly systems: readonly Downtime[];
}

/** What became of a run. Version 1 of this format. */
export interface RunReport {
  readonly version: 1;
  readonly ok: boolean;
  readonly startedAt: string;
  readonly commit: string;
  readonly seed: number;
  readonly stage: string;
  readonly network: string;
  readonly machine: string;
  readonly scenarios: readonly ScenarioReport[];
  /** Where etcd was to be played beside. */
  readonly besideEtcd?: readonly Comparison[];
}
