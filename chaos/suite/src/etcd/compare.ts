/**
 * Witan beside etcd: both play the same schedules from the same seed, one after the other, because
 * they would take the processor from each other.
 */
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { etcdVersion } from '@witan/bench';
import { describeError } from '@witan/core';
import type { RunSettings } from '../report/events.ts';
import type { Downtime, Comparison } from '../report/run-report.ts';
import { counted, duration } from '../report/words.ts';
import { hasNamespaces } from '../fixture/processes/enter.ts';
import { namespaceNetwork } from '../fixture/processes/namespaces.ts';
import type { Contender } from './contender.ts';
import { startEtcdContender } from './etcd.ts';
import { playSchedule, type Course } from './play.ts';
import { SCHEDULES, type Schedule } from './schedules.ts';
import { startWitanContender } from './witan.ts';

/** What one fault takes with everything around it, about. */
const ROUND_MS = 7_000;
const ROUNDS_MIN = 3;

type Settings = Pick<RunSettings, 'minutes' | 'seed' | 'signal' | 'directory'>;

/** Plays every schedule that this machine can play. */
export async function compareWithEtcd(
  settings: Settings,
  note: (text: string) => void,
): Promise<readonly Comparison[]> {
  if (etcdVersion() === undefined) {
    return SCHEDULES.map((one) => notPlayed(one, 'etcd is not installed (Debian: etcd-server)'));
  }
  const { seed, signal } = settings;
  const schedules = SCHEDULES.filter((one) => canPlay(one));
  const course = { seed, signal, rounds: roundsOf(settings, schedules.length), schedules, note };
  const log = await open(join(settings.directory, 'etcd.log'), 'w');
  const network = hasNamespaces() ? { makeNetwork: namespaceNetwork } : {};
  try {
    const witan = await playAll((directory) => startWitanContender(directory, signal), course);
    const etcd = await playAll(
      (directory) => startEtcdContender({ directory, log: log.fd, ...network }),
      course,
    );
    return SCHEDULES.map((schedule, at): Comparison => {
      if (!canPlay(schedule)) return notPlayed(schedule, 'it needs network namespaces');
      const systems = [witan, etcd].flatMap(({ downtimes }) => downtimes[at] ?? []);
      if (systems.length < 2) return notPlayed(schedule, `${witan.failure} ${etcd.failure}`.trim());
      const { name, purpose } = schedule;
      return { schedule: name, purpose, skipped: '', systems };
    });
  } finally {
    await log.close();
  }
}

function canPlay({ needsNetwork }: Schedule): boolean {
  return !needsNetwork || hasNamespaces();
}

function notPlayed({ name, purpose }: Schedule, skipped: string): Comparison {
  return { schedule: name, purpose, skipped, systems: [] };
}

/** Both systems share the time. */
function roundsOf({ minutes }: Settings, schedules: number): number {
  return Math.max(ROUNDS_MIN, Math.round((minutes * 60_000) / schedules / 2 / ROUND_MS));
}

/** How long a comparison takes, given that each schedule has a minimum number of rounds. */
export function comparisonMinutes(minutes: number): number {
  return Math.max(minutes, Math.ceil((2 * SCHEDULES.length * ROUNDS_MIN * ROUND_MS) / 60_000));
}

interface Played {
  /** As far as it came, in the order of the schedules. */
  readonly downtimes: readonly Downtime[];
  /** Why it came no further; empty where it did. */
  readonly failure: string;
}

/** Plays schedules on one system. One that does not come back is told of, and ends its part. */
async function playAll(
  start: (directory: string) => Promise<Contender>,
  course: Course & {
    readonly schedules: readonly Schedule[];
    readonly note: (text: string) => void;
  },
): Promise<Played> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-beside-'));
  const downtimes: Downtime[] = [];
  let contender: Contender | undefined;
  try {
    contender = await start(directory);
    for (const schedule of course.schedules) {
      const downtime = await playSchedule(contender, schedule, course);
      downtimes.push(downtime);
      const [times, middle] = [counted(course.rounds, 'time'), duration(downtime.medianMs)];
      course.note(`${schedule.name} ${times}: ${contender.system} is away for ${middle}`);
    }
    return { downtimes, failure: '' };
  } catch (error) {
    return { downtimes, failure: `${contender?.system ?? 'The start'}: ${describeError(error)}.` };
  } finally {
    await contender?.close();
    await rm(directory, { recursive: true, force: true });
  }
}
