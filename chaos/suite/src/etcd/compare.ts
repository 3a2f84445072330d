/**
 * Witan beside etcd: both play the same schedules from the same seed, one after the other, because
 * they would take the processor from each other.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { etcdVersion, startEtcdSubject, startWitanSubject, type Subject } from '@witan/bench';
import { describeError } from '@witan/core';
import type { RunSettings } from '../report/events.ts';
import type { Downtime, Comparison } from '../report/run-report.ts';
import { counted, duration } from '../report/words.ts';
import { hasNamespaces } from '../fixture/processes/enter.ts';
import { namespaceNetwork } from '../fixture/processes/namespaces.ts';
import { playSchedule, type PlayOptions } from './play.ts';
import { SCHEDULES, type Schedule } from './schedules.ts';
import { CLIENTS, MEMBERS } from './target.ts';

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
  const etcdLog = join(settings.directory, 'etcd.log');
  const rounds = roundsOf(settings, schedules.length);
  const options = { seed, signal, rounds, schedules, note, etcdLog };
  const witan = await playAll(startWitanSubject, options);
  const etcd = await playAll(startEtcdSubject, options);
  return SCHEDULES.map((schedule, at): Comparison => {
    if (!canPlay(schedule)) return notPlayed(schedule, 'it needs network namespaces');
    const systems = [witan, etcd].flatMap(({ downtimes }) => downtimes[at] ?? []);
    if (systems.length < 2) return notPlayed(schedule, `${witan.failure} ${etcd.failure}`.trim());
    const { name, purpose } = schedule;
    return { schedule: name, purpose, skipped: '', systems };
  });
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
  start: typeof startEtcdSubject,
  options: PlayOptions & {
    readonly schedules: readonly Schedule[];
    readonly etcdLog: string;
    readonly note: (text: string) => void;
  },
): Promise<Played> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-beside-'));
  const downtimes: Downtime[] = [];
  const network = hasNamespaces() ? await namespaceNetwork(MEMBERS) : undefined;
  let subject: Subject | undefined;
  try {
    subject = await start(directory, {
      ...options,
      ...CLIENTS,
      ...(network && { places: network.places }),
    });
    for (const schedule of options.schedules) {
      const downtime = await playSchedule({ subject, network }, schedule, options);
      downtimes.push(downtime);
      const [times, middle] = [counted(options.rounds, 'time'), duration(downtime.medianMs)];
      options.note(`${schedule.name} ${times}: ${subject.system} is away for ${middle}`);
    }
    return { downtimes, failure: '' };
  } catch (error) {
    return { downtimes, failure: `${subject?.system ?? 'The start'}: ${describeError(error)}.` };
  } finally {
    await subject?.close();
    await network?.close();
    await rm(directory, { recursive: true, force: true });
  }
}
