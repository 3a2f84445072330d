/** What the replicas' processes use, by the kernel's books, and which are left at the end. */
import { readdir, readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '@witan/bench';
import { clockMs } from '../operation.ts';
import type { CheckResult } from '../report/run-report.ts';
import type { Usage } from './final-state.ts';
import { Claim } from './claim.ts';

/** A process that runs for a slot, or for whatever else the suite started. */
export interface Watched {
  readonly slot: string;
  readonly pid: number;
}

const EVERY_MS = 1_000;
const PAGE_KIB = 4;
/** A process has its caches, and the connections of all clients, by then. */
const WARM_MS = 10_000;
const MEASURED = 5;
/** Growth of one process between its first warm seconds and its last ones. */
const GROWN_MIB_MAX = 192;
const GROWN_DESCRIPTORS_MAX = 64;

/** Notes once a second what processes use, until it is stopped. */
export class ProcessWatch {
  readonly usage: Usage[] = [];
  readonly #list: () => Promise<readonly Watched[]>;
  readonly #ended = new AbortController();
  readonly #watching: Promise<void>;
  /** Start times by pid, so that a number that is given again is another process. */
  readonly #seen = new Map<number, string>();

  constructor(list: () => Promise<readonly Watched[]>) {
    this.#list = list;
    this.#watching = this.#watch();
  }

  async stop(): Promise<readonly Usage[]> {
    this.#ended.abort();
    await this.#watching;
    return this.usage;
  }

  /** For the time when everything was told to end. */
  async checkLeft(): Promise<CheckResult> {
    const left: number[] = [];
    for (const [pid, begun] of this.#seen) {
      if ((await readProcess(pid))?.begun === begun) left.push(pid);
    }
    const claim = new Claim('processes', 'No process is left after the cluster stops.');
    if (left.length > 0) return claim.isBroken(`still running: ${left.join(', ')}`);
    return claim.holds(`${this.#seen.size} processes exited`);
  }

  async #watch(): Promise<void> {
    const { signal } = this.#ended;
    while (!signal.aborted) {
      for (const { slot, pid } of await this.#list().catch(() => [])) {
        const found = await readProcess(pid);
        if (found === undefined) continue;
        this.#seen.set(pid, found.begun);
        const { residentMiB, descriptors } = found;
        this.usage.push({ atMs: clockMs(), slot, pid, residentMiB, descriptors });
      }
      await sleep(EVERY_MS, undefined, { signal }).catch(() => undefined);
    }
  }
}

/** See proc(5). */
async function readProcess(
  pid: number,
): Promise<
  { readonly begun: string; readonly residentMiB: number; readonly descriptors: number } | undefined
> {
  try {
    const [status, memory, descriptors] = await Promise.all([
      readFile(`/proc/${pid}/stat`, 'utf8'),
      readFile(`/proc/${pid}/statm`, 'utf8'),
      readdir(`/proc/${pid}/fd`),
    ]);
    // The name of the program may hold spaces, and ends with the last bracket.
    const fields = status.slice(status.lastIndexOf(')') + 2).split(' ');
    if (fields[0] === 'Z') return undefined;
    const residentMiB = (Number(memory.split(' ')[1]) * PAGE_KIB) / 1024;
    return { begun: fields[19] ?? '', residentMiB, descriptors: descriptors.length };
  } catch {
    return undefined;
  }
}

const USAGE = new Claim(
  'resources',
  `No replica grows by more than ${GROWN_MIB_MAX} MiB or ${GROWN_DESCRIPTORS_MAX} descriptors.`,
);

/** Compares the last seconds of each process with the first ones in which it was warm. */
export function checkUsage(usage: readonly Usage[] | undefined): CheckResult {
  if (usage === undefined) return USAGE.isOpen('processes cannot be monitored on this target');
  const grown = [...Map.groupBy(usage, ({ pid }) => pid).values()].flatMap(growthOf);
  if (grown.length === 0) return USAGE.isOpen('no process ran long enough');
  const wrong = grown.find(
    ({ mib, descriptors }) => mib > GROWN_MIB_MAX || descriptors > GROWN_DESCRIPTORS_MAX,
  );
  if (wrong !== undefined) {
    const { slot, mib, descriptors } = wrong;
    return USAGE.isBroken(`${slot} grew by ${mib} MiB and ${descriptors} descriptors`);
  }
  const most = Math.max(...grown.map(({ mib }) => mib));
  const open = Math.max(...grown.map(({ descriptors }) => descriptors));
  return USAGE.holds(`at most ${most} MiB and ${open} descriptors, of ${grown.length} processes`);
}

function growthOf(
  all: readonly Usage[],
): readonly { readonly slot: string; readonly mib: number; readonly descriptors: number }[] {
  const [first] = all;
  const warm = all.filter(({ atMs }) => first !== undefined && atMs >= first.atMs + WARM_MS);
  if (first === undefined || warm.length < 2 * MEASURED) return [];
  const [before, after] = [warm.slice(0, MEASURED), warm.slice(-MEASURED)];
  const grownBy = (of: 'residentMiB' | 'descriptors'): number =>
    median(after.map((one) => one[of])) - median(before.map((one) => one[of]));
  return [
    {
      slot: first.slot,
      mib: Math.round(grownBy('residentMiB')),
      descriptors: grownBy('descriptors'),
    },
  ];
}
