/** `npm run bench -- failover`: what clients notice when the leader fails, beside etcd. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { etcdVersion } from '../src/index.ts';
import { startEtcdSubject, startWitanSubject } from './failover-subjects.ts';
import { CLIENTS, measureFailovers, type Failovers, type Fault, type Subject } from './failover.ts';
import { figure, percentile, tellFigures, type Figure } from './measure.ts';

const USAGE = `Usage: npm run bench -- failover [--times N] [--fault kill|pause] [--json]

Fails the leader of three Coordinators, and at the same time that of three etcd servers. Each
cluster has ${CLIENTS} clients. The result of a failure is the slowest request of any client,
including its retries. 100 failures take about 6 minutes.

  --times N      number of failures (default: 100)
  --fault kill   SIGKILL, which closes the leader's connections (default)
  --fault pause  SIGSTOP, which leaves them open and silent, as a power loss does

Example: npm run -s bench -- failover --fault pause --times 30
`;

const P99_TARGET_MS: Readonly<Record<Fault, number>> = { kill: 400, pause: 1_200 };
const RATIO_TARGET = 0.333;

async function measure(times: number, fault: Fault): Promise<readonly Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const subjects: Subject[] = [];
  const run = (name: string, subject: Subject): Promise<Failovers> =>
    measureFailovers(subject, { times, fault }, (round) => {
      if (round % 10 === 0) process.stderr.write(`${name}: ${round} of ${times}\n`);
    });
  try {
    const witan = await startWitanSubject(directory);
    subjects.push(witan);
    const etcd = await startEtcdSubject(directory);
    subjects.push(etcd);
    const [ours, theirs] = await Promise.all([run('Witan', witan), run('etcd', etcd)]);
    const ratio = p99(ours) / p99(theirs);
    return [
      ...figuresOf('Witan', ours, P99_TARGET_MS[fault]),
      figure(`Witan: failed requests of ${ours.requests}`, '', 'lower', [ours.failedRequests], 0),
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

function p99({ delaysMs }: Failovers): number {
  return percentile(delaysMs, 0.99);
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
  if (!(Number.isInteger(times) && times > 0) || (fault !== 'kill' && fault !== 'pause')) {
    process.stderr.write(`--times must be a positive integer, and --fault kill or pause\n${USAGE}`);
    return 2;
  }
  if (etcdVersion() === undefined) {
    process.stderr.write('error: etcd is not installed (Debian: etcd-server)\n');
    return 2;
  }
  return tellFigures(await measure(times, fault), values.json === true);
}

process.exitCode = await main();
