/** Plays a company's calendar on a virtual clock. */
import { unixMillis } from '@witan/core';
import { hasStableCa, STATE_VERSION, usageOf, type Usage } from '@witan/state-machine';
import { SimRandom } from '../random.ts';
import { Company } from './company.ts';
import { Growth } from './growth.ts';
import { DAY_MS, Fault, START_MS, State, type Limits } from './state.ts';

/** The state version at the first manifest, and afterwards. */
export const CLUSTERS: Readonly<Record<'new' | 'upgraded' | '0.3.0', readonly [number, number]>> = {
  new: [STATE_VERSION, STATE_VERSION],
  upgraded: [4, STATE_VERSION],
  '0.3.0': [4, 4],
};

/** Upgrades, previews and the runs of all CronJobs are counted per day. */
export type Size = Readonly<
  Record<'days' | 'applications' | 'pods' | 'upgrades' | 'previews' | 'jobs', number>
>;

export interface LifetimeTask extends Size {
  readonly cluster: keyof typeof CLUSTERS;
  readonly limits?: Limits;
  readonly report?: (line: string) => void;
}

export interface LifetimeResult {
  readonly failure: string | undefined;
  readonly generations: number;
  readonly certificates: number;
  readonly peaks: readonly Usage[];
}

const MINUTES = 1440;
const MONTH = 30;
const YEAR = 12 * MONTH;
/** Half of the largest snapshot that replicas accept. */
const SNAPSHOT_BYTES_MAX = 256 * 2 ** 20;
/** Every second day from the start of a year, because finished Jobs block a step for a day. */
const YEARLY_STEPS = [
  'seed prepare',
  'seed activate',
  ...['root', 'mesh-ca'].flatMap((ca) => [`${ca} prepare`, `${ca} activate`, `${ca} retire`]),
  'seed retire',
];

/** The same task gives the same result. */
export function playLifetime(task: LifetimeTask): LifetimeResult {
  const [state, growth] = [new State(task.limits ?? {}), new Growth()];
  let failure: string | undefined;
  try {
    playCalendar(task, state, growth);
    // In the first month, applications are still collecting their ten revisions.
    if (task.days >= 2 * MONTH) growth.check();
  } catch (error) {
    if (!(error instanceof Fault)) throw error;
    const hours = Math.floor(((state.nowMs - START_MS) * 24) / DAY_MS);
    failure = `day ${Math.floor(hours / 24) + 1}, hour ${hours % 24}: ${error.message}`;
  }
  const { machine, certificates } = state;
  return { failure, generations: machine.generation, certificates, peaks: growth.peaks };
}

function playCalendar(task: LifetimeTask, state: State, growth: Growth): void {
  const [first, later] = CLUSTERS[task.cluster];
  state.useVersion(first);
  const company = new Company(state);
  state.useVersion(later);
  const random = new SimRandom(1, 0);
  const cronJobs = Math.ceil(task.applications / 10);
  const podsEach = Math.ceil(task.pods / task.applications);
  const upgrade = (at: number): void => company.upgrade(`app-${at}`, podsEach, at < cronJobs);
  for (let at = 0; at < task.applications; at += 1) upgrade(at);
  const daily = [
    [task.jobs, () => company.runCronJob(`app-${random.int(cronJobs)}`)],
    [task.upgrades, () => upgrade(random.int(task.applications))],
    [task.previews, () => company.preview()],
    [24, () => company.renewDue()],
    [2, () => company.rotate(`secret app-${random.int(task.applications)}`)],
  ] as const;
  for (let day = 1; day <= task.days; day += 1) {
    for (let minute = 0; minute < MINUTES; minute += 1) {
      state.nowMs = unixMillis(state.nowMs + DAY_MS / MINUTES);
      for (const [perDay, act] of daily) {
        const count =
          Math.floor(((minute + 1) * perDay) / MINUTES) - Math.floor((minute * perDay) / MINUTES);
        for (let done = 0; done < count; done += 1) act();
      }
    }
    maintain(task, company, day, hasStableCa(state.machine));
    for (const usage of usageOf(state.machine)) growth.record(day, usage);
    if (day === MONTH || day % 365 === 0 || day === task.days) {
      const used = state.restart();
      growth.record(day, { name: 'snapshot_bytes', used, limit: SNAPSHOT_BYTES_MAX });
      const counts = `${state.machine.generation} generations, ${state.certificates} certificates`;
      task.report?.(`day ${day}: ${counts}, a snapshot of ${(used / 2 ** 20).toFixed(1)} MiB`);
    }
  }
}

function maintain({ applications }: Size, company: Company, day: number, isStable: boolean): void {
  if (day % MONTH === 0) company.upgradeCoordinators();
  const step = YEARLY_STEPS[(day % YEAR) / 2 - 1];
  // Where each update has its own mesh CA, the next update would end this rotation.
  if (step === undefined || (step.startsWith('mesh-ca') && !isStable)) return;
  // Workloads also get a secret's previous version, which needs the previous seed.
  if (step === 'seed retire')
    for (let at = 0; at < applications; at += 1) company.rotate(`secret app-${at}`);
  company.rotate(step);
}
