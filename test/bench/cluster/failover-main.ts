/** `npm run bench -- failover`: what clients notice when the leader fails, beside etcd. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { etcdVersion } from '../src/index.ts';
import { startEtcdSubject, startWitanSubject } from '../src/failover/subjects.ts';
import {
  measureFailovers,
  nowMs,
  type Failovers,
  type Fault,
  type Series,
  type Subject,
} from '../src/failover/series.ts';
import { figure, tellFigures, type Figure } from './measure.ts';

const OPTIONS = { clients: 6, etcdAttemptMs: 200, etcdRetryMs: 5 };

const USAGE = `Usage: npm run bench -- failover [--times N] [--minutes M]
                                 [--fault kill|pause] [--json]

Fails the leader of three Coordinators, and at the same time that of three etcd servers. Each
cluster has ${OPTIONS.clients} clients. The result of a failure is the slowest request of any
client, including its retries.

  --times N      number of failures (default: 100)
  --minutes M    stop after this time, even with fewer failures (default: 7.5)
  --fault kill   SIGKILL, which closes the leader's connections (default)
  --fault pause  SIGSTOP, which leaves them open and silent, as a power loss does

Example: npm run -s bench -- failover --fault pause --times 30
`;

const P99_TARGET_MS: Readonly<Record<Fault, number>> = { kill: 400, pause: 1_200 };
const RATIO_TARGET = 0.333;

async function measure(series: Series): Promise<readonly Figure[]> {
  const { times, fault } = series;
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const subjects: Subject[] = [];
  const run = (name: string, subject: Subject): Promise<Failovers> =>
    measureFailovers(subject, series, (round) => {
      if (round % 10 === 0) process.stderr.write(`${name}: ${round} of ${times}\n`);
    });
  try {
    const witan = await startWitanSubject(directory, OPTIONS);
    subjects.push(witan);
    const etcd = await startEtcdSubject(directory, OPTIONS);
    subjects.push(etcd);
    const [ours, theirs] = await Promise.all([run('Witan', witan), run('etcd', etcd)]);
    const ratio = p99(ours) / p99(theirs);
    return [
      figure('Witan: failures', '', 'higher', [ours.delaysMs.length], times),
      ...figuresOf('Witan', ours, P99_TARGET_MS[fault]),
      figure(`Witan: failed requests of ${ours.requests}`, '', 'lower', [ours.failedRequests], 0),
      figure('etcd: failures', '', 'higher', [theirs.delaysMs.length], times),
      ...figuresOf('etcd', theirs),
      figure(
        'p99, Witan / etcd',
        '',
        'lower',
        [ratio],
        fault === 'kill' ? RATIO_TARGET : undefined,
      ),
    ];
  } finally {
    for (const subject of subjects) await subject.close();
    await rm(directory, { recursive: true, force: true });
  }
}

/** By nearest rank: of 100 values, the second largest. */
function p99({ delaysMs }: Failovers): number {
  return delaysMs.toSorted((a, b) => a - b)[Math.ceil(0.99 * delaysMs.length) - 1] ?? Number.NaN;
}

function figuresOf(name: string, found: Failovers, targetMs?: number): readonly Figure[] {
  return [
    figure(`${name}: slowest request per failure`, 'ms', 'lower', found.delaysMs),
    figure(`${name}: p99 of these`, 'ms', 'lower', [p99(found)], targetMs),
    figure(`${name}: terms beyond one per failure`, '', 'lower', [found.extraTerms]),
  ];
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      times: { type: 'string', default: '100' },
      minutes: { type: 'string', default: '7.5' },
      fault: { type: 'string', default: 'kill' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const { fault } = values;
  const times = Number(values.times);
  const minutes = Number(values.minutes);
  if (
    !(Number.isInteger(times) && times > 0 && minutes > 0) ||
    (fault !== 'kill' && fault !== 'pause')
  ) {
    process.stderr.write(`--times and --minutes must be positive, --fault kill or pause\n${USAGE}`);
    return 2;
  }
  if (etcdVersion() === undefined) {
    process.stderr.write('error: etcd is not installed (Debian: etcd-server)\n');
    return 2;
  }
  const untilMs = nowMs() + minutes * 60_000;
  return tellFigures(await measure({ times, fault, untilMs }), values.json === true);
}

process.exitCode = await main();
