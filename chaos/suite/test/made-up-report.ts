/** A report of scenarios that nobody played, for tests of the page and for looking at it. */
import { SimRandom } from '@witan/simulator';
import type { Operation } from '../src/operation.ts';
import type {
  CheckResult,
  Comparison,
  FaultSpan,
  LeaderSpan,
  Phase,
  RunReport,
  Sample,
  ScenarioReport,
} from '../src/report/run-report.ts';

const SLOTS = ['slot-0', 'slot-1', 'slot-2'];
const EVERY_MS = 12_000;

const digest = (first: string): string => first.padEnd(64, '0');

/** Two updates of which the second builds on what the first had replaced already. */
export const HISTORY: readonly Operation[] = [
  {
    name: 'update',
    client: 'owner-1',
    slot: 'slot-0',
    asked: { previous: digest('a41f'), change: digest('51be'), withdrawn: [] },
    startedMs: 41_200,
    endedMs: 41_460,
    outcome: { kind: 'ok', answer: { transition: digest('c07e'), generation: 12 } },
  },
  {
    name: 'update',
    client: 'owner-2',
    slot: 'slot-2',
    asked: { previous: digest('a41f'), change: digest('8d03'), withdrawn: [] },
    startedMs: 41_350,
    endedMs: 43_900,
    outcome: { kind: 'unknown', code: 'CLIENT_DEADLINE' },
  },
  {
    name: 'readHistory',
    client: 'reader-1',
    slot: 'slot-1',
    asked: {},
    startedMs: 44_000,
    endedMs: 44_030,
    outcome: { kind: 'ok', answer: { transition: digest('a41f'), generation: 11 } },
  },
];

const CHECKS: readonly CheckResult[] = [
  {
    check: 'linearizable',
    claim: 'Updates and reads are as if they had happened one after the other.',
    holds: true,
    found: 'An order exists for all 8,231 calls.',
    history: [],
  },
  {
    check: 'full strength',
    claim: 'Every slot votes again within 5 s after a fault ended.',
    holds: true,
    found: 'The slowest of 14 took 2.1 s.',
    history: [],
  },
  {
    check: 'files',
    claim: 'No seed, share or private key is on a disk or in a log.',
    holds: null,
    found: 'This fixture keeps no core files.',
    history: [],
  },
];

/** One scenario of that length, whose leader fails every twelve seconds. */
export function madeUpScenario(
  seconds: number,
  changed: Partial<ScenarioReport> = {},
): ScenarioReport {
  const random = new SimRandom(changed.seed ?? 7, 1);
  const faults: FaultSpan[] = [];
  const leaders: LeaderSpan[] = [];
  const phases: Phase[] = [];
  for (let atMs = 0; atMs < seconds * 1_000; atMs += EVERY_MS) {
    const at = atMs / EVERY_MS;
    const startedMs = atMs + 5_000;
    const endedMs = startedMs + 1_500 + random.int(4_000);
    const wholeAfterMs = 900 + random.int(1_200);
    const slot = SLOTS[at % SLOTS.length] ?? '';
    const fault = at % 3 === 2 ? 'one-way partition' : 'kill';
    faults.push({ startedMs, endedMs, fault, slots: [slot], note: 'it led', wholeAfterMs });
    leaders.push({
      startedMs: atMs + 5_600,
      endedMs: atMs + EVERY_MS + 5_000,
      slot: SLOTS[(at + 1) % 3] ?? '',
      term: at + 2,
    });
    phases.push(
      phase('healthy', atMs, startedMs, null),
      phase(fault, startedMs, endedMs, wholeAfterMs),
    );
  }
  const samples = Array.from({ length: seconds }, (_, second): Sample => {
    const isFaulty = faults.some(({ startedMs }) => Math.floor(startedMs / 1_000) === second);
    const ok = isFaulty ? 30 : 380 + random.int(60);
    const medianMs = isFaulty ? 60 : 6 + random.int(3);
    return {
      atMs: second * 1_000,
      ok: isFaulty && second % 7 === 0 ? 0 : ok,
      refused: isFaulty ? 40 : 0,
      unknown: isFaulty ? 6 : 0,
      medianMs,
      p99Ms: isFaulty ? 700 + random.int(300) : 22 + random.int(20),
    };
  });
  return {
    scenario: 'leader-kills',
    purpose: 'The process that leads is killed again and again.',
    verdict: 'held',
    skipped: '',
    seed: 7,
    durationMs: seconds * 1_000,
    rounds: faults.length,
    operations: samples.reduce((sum, { ok, refused, unknown }) => sum + ok + refused + unknown, 0),
    checks: CHECKS,
    faults,
    leaders,
    samples,
    phases,
    replay: 'npm run chaos -- --scenario leader-kills --minutes 3 --seed 7 --on processes',
    ...changed,
  };
}

function phase(
  name: string,
  startedMs: number,
  endedMs: number,
  wholeAfterMs: number | null,
): Phase {
  const isCalm = wholeAfterMs === null;
  return {
    name,
    startedMs,
    endedMs,
    okPerSecond: isCalm ? 402 : 211,
    refused: isCalm ? 0 : 40,
    unknown: isCalm ? 0 : 6,
    writeGapMs: isCalm ? 31 : 640,
    readGapMs: isCalm ? 12 : 410,
    wholeAfterMs,
  };
}

const COMPARISONS: readonly Comparison[] = [
  {
    schedule: 'leader killed',
    purpose: 'The leader is killed and started again, over and over.',
    skipped: '',
    systems: [
      {
        system: 'witan',
        writes: 81_201,
        gapsMs: [310, 420, 390, 512, 601, 330],
        medianMs: 405,
        p99Ms: 601,
        worstMs: 601,
      },
      {
        system: 'etcd',
        writes: 99_120,
        gapsMs: [1_100, 1_350, 1_240, 1_900, 1_010, 1_404],
        medianMs: 1_295,
        p99Ms: 1_900,
        worstMs: 1_900,
      },
    ],
  },
  {
    schedule: 'lossy link',
    purpose: 'A third of the packets between two members is lost.',
    skipped: 'needs network namespaces, which only root can make',
    systems: [],
  },
];

const BROKEN: CheckResult = {
  check: 'nothing lost',
  claim: 'What was acknowledged stays.',
  holds: false,
  found: 'Transition c07e was acknowledged at 41.5 s, and slot-1 answered without it at 44.0 s.',
  history: HISTORY,
};

/** A run with one of each verdict, and as many that held as asked for. */
export function madeUpReport(held = 2, seconds = 180): RunReport {
  const many = Array.from({ length: held }, (_, at) =>
    madeUpScenario(seconds, { scenario: `leader-kills-${at + 1}`, seed: at + 1 }),
  );
  const skipped = madeUpScenario(0, {
    scenario: 'clock-jumps',
    purpose: 'The wall clock of a replica jumps by hours, forwards and back.',
    verdict: 'skipped',
    skipped: 'libfaketime is not installed; on Debian: apt-get install libfaketime',
    checks: [],
  });
  const broken = madeUpScenario(60, {
    scenario: 'rolled-back-disk',
    purpose: 'A replica comes back on the disk that it had a minute ago.',
    verdict: 'broken',
    checks: [BROKEN, ...CHECKS],
    replay: 'npm run chaos -- --scenario rolled-back-disk --minutes 1 --seed 7 --on processes',
  });
  return {
    version: 1,
    ok: false,
    startedAt: '2026-11-02T09:14:05.120Z',
    commit: '4fc90f9',
    seed: 7,
    stage: 'processes',
    network: 'namespaces',
    machine: '2 cores, 24 GiB, Linux 6.1, Node v26.10.0',
    scenarios: [broken, ...many, skipped],
    besideEtcd: COMPARISONS,
  };
}
