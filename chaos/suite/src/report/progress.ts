/** What is known of a run while it goes on, and how a line tells it. */
import { printable } from '@witan/core';
import type { RunEvent } from './events.ts';
import { scenarioFigures } from './figures.ts';
import type { FaultSpan, Sample, ScenarioReport } from './run-report.ts';
import { clock, count, counted, duration } from './words.ts';

/** The scenario that is played. */
export interface Playing {
  readonly name: string;
  readonly purpose: string;
  readonly number: number;
  readonly of: number;
  readonly lastsMs: number;
  /** By the clock of the view. */
  readonly beganMs: number;
  readonly faults: ReadonlyMap<number, Pick<FaultSpan, 'fault' | 'slots'>>;
  readonly leader: string;
  readonly sample: Sample | undefined;
  /** Calls refused or not answered so far. */
  readonly refused: number;
  readonly unknown: number;
  /** Seconds in a row without a success, up to now. */
  readonly silentSeconds: number;
  readonly broken: readonly string[];
}

/** What is known after an event. Undefined between two scenarios. */
export function follow(
  playing: Playing | undefined,
  event: RunEvent,
  nowMs: number,
): Playing | undefined {
  if (event.kind === 'scenario-begins') return begun(event, nowMs);
  if (playing === undefined) return undefined;
  switch (event.kind) {
    case 'scenario-ends':
      return undefined;
    case 'fault-injected':
      return { ...playing, faults: new Map([...playing.faults, [event.id, event]]) };
    case 'fault-heals': {
      const rest = [...playing.faults].filter(([id]) => id !== event.id);
      return { ...playing, faults: new Map(rest) };
    }
    case 'leader':
      return { ...playing, leader: event.slot };
    case 'sample': {
      const { sample } = event;
      return {
        ...playing,
        sample,
        refused: playing.refused + sample.refused,
        unknown: playing.unknown + sample.unknown,
        silentSeconds: sample.ok === 0 ? playing.silentSeconds + 1 : 0,
      };
    }
    case 'check': {
      const { check, holds } = event.result;
      return holds === false ? { ...playing, broken: [...playing.broken, check] } : playing;
    }
  }
}

function begun(event: RunEvent & { readonly kind: 'scenario-begins' }, nowMs: number): Playing {
  const { scenario: name, purpose, number, of, lastsMs } = event;
  return {
    name,
    purpose,
    number,
    of,
    lastsMs,
    beganMs: nowMs,
    faults: new Map(),
    leader: '',
    sample: undefined,
    refused: 0,
    unknown: 0,
    silentSeconds: 0,
    broken: [],
  };
}

/** What goes on, in short pieces; the most important first. */
export function pieces(playing: Playing, nowMs: number): readonly string[] {
  const { sample, leader, refused, unknown, silentSeconds, broken } = playing;
  const leftMs = playing.beganMs + playing.lastsMs - nowMs;
  const faults = [...playing.faults.values()].map(({ fault, slots }) =>
    [fault, ...slots].join(' '),
  );
  return [
    leftMs > 0 ? `${clock(leftMs)} left` : 'last round and checks',
    ...broken.map((check) => `BROKEN: ${check}`),
    ...(faults.length === 0 ? [] : [faults.join(' + ')]),
    leader === '' ? 'no leader seen' : `${leader} leads`,
    ...(sample === undefined ? [] : [`${count(sample.ok)}/s`]),
    ...(silentSeconds === 0 ? [] : [`nothing succeeds for ${silentSeconds} s`]),
    `${count(refused)} refused`,
    `${count(unknown)} unanswered`,
  ].map((piece) => printable(piece));
}

/** What became of a scenario, in a line; for a broken one what was found, and how to replay it. */
export function ended(report: ScenarioReport): readonly string[] {
  const { scenario, verdict, skipped, durationMs, operations, faults, checks, replay } = report;
  if (verdict === 'skipped') return [printable(`- skipped ${scenario}: ${skipped}`)];
  const { writeGapMs, wholeAfterMs } = scenarioFigures(report);
  const figures = [
    duration(durationMs),
    counted(faults.length, 'fault'),
    counted(operations, 'call'),
    ...(writeGapMs === null ? [] : [`no write for ${duration(writeGapMs)}`]),
    ...(wholeAfterMs === null ? [] : [`whole after ${duration(wholeAfterMs)}`]),
  ];
  const sign = verdict === 'held' ? '✓ held   ' : '✗ BROKEN ';
  const findings = checks.flatMap(({ check, holds, found }) =>
    holds === false ? [`    ${check}: ${found}`] : [],
  );
  const again = verdict === 'broken' ? [`    Reproduce it: ${replay}`] : [];
  return [`${sign}${scenario}: ${figures.join(', ')}`, ...findings, ...again].map((line) =>
    printable(line),
  );
}
