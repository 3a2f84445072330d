/** What a run is asked for, and what it tells while it goes on. */
import type { Timing } from '@witan/tee-sim';
import type { CheckResult, FaultSpan, LeaderSpan, Sample, ScenarioReport } from './run-report.ts';

/** What a user may ask of a run. */
export interface RunSettings {
  /** Names, in the order in which they are played; empty for all that the run's length allows. */
  readonly scenarios: readonly string[];
  /** For all scenarios together. */
  readonly minutes: number;
  readonly seed: number;
  /** Undefined lets the suite choose. */
  readonly on: 'processes' | 'kubernetes' | undefined;
  /** Undefined lets the suite choose. */
  readonly network: 'namespaces' | 'proxies' | undefined;
  /** Of the simulated hardware's reports. */
  readonly timing?: Timing;
  /** How nodes are handled, where pods are played. */
  readonly pods: {
    /** Command that puts the images of the file `{}` on all nodes. */
    readonly loadImages?: string;
    /** Commands that switch the node `{}` off and on. */
    readonly power?: { readonly stop: string; readonly start: string };
  };
  /** Whether only the scenarios of the short run are meant. */
  readonly isShort: boolean;
  /** Existing directory for what a reader may want beside the report, such as logs. */
  readonly directory: string;
  /** The suite ends what it started and gives what it has when this is aborted. */
  readonly signal: AbortSignal;
}

/** One thing that happened. Times count in milliseconds from the beginning of the scenario. */
export type RunEvent =
  | {
      readonly kind: 'scenario-begins';
      readonly scenario: string;
      readonly purpose: string;
      /** For how long its rounds are repeated. */
      readonly lastsMs: number;
      /** Its place in the run, from 1. */
      readonly number: number;
      readonly of: number;
    }
  /** `id` names one fault of the scenario until it is healed. */
  | ({ readonly kind: 'fault-injected'; readonly id: number; readonly atMs: number } & Pick<
      FaultSpan,
      'fault' | 'slots' | 'note'
    >)
  | { readonly kind: 'fault-heals'; readonly id: number; readonly atMs: number }
  | ({ readonly kind: 'leader'; readonly atMs: number } & Pick<LeaderSpan, 'slot' | 'term'>)
  /** Once a second while clients work. */
  | { readonly kind: 'sample'; readonly sample: Sample }
  | { readonly kind: 'check'; readonly result: CheckResult }
  | { readonly kind: 'scenario-ends'; readonly report: ScenarioReport };

/** Hears what happens. */
export type OnEvent = (event: RunEvent) => void;
