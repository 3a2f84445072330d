/**
 * `npm run bench -- floor`: what a floor keeper costs. Three clusters run side by side, without a
 * keeper, with one, and with writes that wait for it; each gets the same load in turn, so that
 * whatever else the machine does meets all of them.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { EtcdCluster, isEtcdInstalled } from '@witan/devcluster/servers';
import { startDeployment, type Deployment } from '../../../packages/devcluster/src/deployment.ts';
import { trustCluster } from '../../../packages/devcluster/src/drills/keeper.ts';
import { startLoad } from '../../../packages/devcluster/src/harness.ts';
import { describeFigures, figure, type Figure } from './measure.ts';

const USAGE = `Usage: npm run bench -- floor [--runs N] [--seconds N] [--json]

Certificates per second, and milliseconds for each at one client, without a floor keeper, with one,
and with "acknowledge": "kept". The keeper is an etcd of three members on this machine. Medians of
several runs in turn.

Example: npm run -s bench -- floor --runs 5 --json
`;

const WARM_UP_MS = 1_000;
const CLIENTS = 16;
const KINDS = ['none', 'replicated', 'kept'] as const;
type Kind = (typeof KINDS)[number];
const NAMES: Readonly<Record<Kind, string>> = {
  none: 'no keeper',
  replicated: 'with a keeper',
  kept: 'once it is kept',
};

async function start(directory: string, kind: Kind, etcd: EtcdCluster): Promise<Deployment> {
  const floorKeeper = { ...etcd.settings, acknowledge: kind };
  return await startDeployment(join(directory, kind), {
    ...(kind === 'none' ? {} : { floorKeeper }),
    // The keeper has to know the cluster before the first manifest is acknowledged.
    prepare: async (cluster) => {
      if (kind === 'none') return;
      await trustCluster(etcd, cluster);
    },
  });
}

/** Certificates per second at so many clients, behind a warm-up. */
async function rate(deployment: Deployment, clients: number, durationMs: number): Promise<number> {
  const load = await startLoad(deployment.cluster, await deployment.initdata('orders'), {
    workload: 'orders',
    channel: 'kept',
    concurrency: clients,
    durationMs: durationMs + WARM_UP_MS,
  });
  const times = (await load.finished()).map(({ acknowledgedMs }) => acknowledgedMs);
  const fromMs = Math.min(...times) + WARM_UP_MS;
  const counted = times.filter((timeMs) => timeMs >= fromMs);
  return (counted.length / (Math.max(...counted) - fromMs)) * 1000;
}

async function measure(runs: number, seconds: number): Promise<readonly Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const etcd = await EtcdCluster.start({ size: 3 });
  const deployments = new Map<Kind, Deployment>();
  const found = new Map<string, number[]>();
  try {
    for (const kind of KINDS) {
      process.stderr.write(`starting a cluster: ${NAMES[kind]}\n`);
      deployments.set(kind, await start(directory, kind, etcd));
    }
    for (let run = 1; run <= runs; run += 1) {
      for (const [kind, deployment] of deployments) {
        for (const clients of [1, CLIENTS]) {
          const perSecond = await rate(deployment, clients, seconds * 1000);
          const key = `${kind}/${clients}`;
          found.set(key, [...(found.get(key) ?? []), perSecond]);
        }
      }
      process.stderr.write(`run ${run} of ${runs} done\n`);
    }
  } finally {
    for (const { cluster } of deployments.values()) await cluster.shutdown();
    await etcd.stop();
    await rm(directory, { recursive: true, force: true });
  }
  return KINDS.flatMap((kind) => {
    const [one, many] = [found.get(`${kind}/1`) ?? [], found.get(`${kind}/${CLIENTS}`) ?? []];
    const latencies = one.map((perSecond) => 1000 / perSecond);
    return [
      figure(`one write, ${NAMES[kind]}`, 'ms', 'lower', latencies),
      figure(`${CLIENTS} clients, ${NAMES[kind]}`, '/s', 'higher', many),
    ];
  });
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      runs: { type: 'string' },
      seconds: { type: 'string' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const [runs, seconds] = [Number(values.runs ?? '5'), Number(values.seconds ?? '4')];
  if (!(Number.isInteger(runs) && runs > 0 && seconds > 0)) {
    process.stderr.write(`--runs and --seconds are numbers above 0\n${USAGE}`);
    return 2;
  }
  if (!isEtcdInstalled) {
    process.stderr.write('error: etcd and etcdctl are not installed; nothing was measured\n');
    return 2;
  }
  const figures = await measure(runs, seconds);
  process.stdout.write(
    values.json === true ? `${JSON.stringify({ figures })}\n` : describeFigures(figures),
  );
  return 0;
}

process.exitCode = await main();
