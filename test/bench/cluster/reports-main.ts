/** `npm run bench -- reports`: a cluster whose reports are as slow as on real hardware. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { assert } from '../../../packages/core/src/index.ts';
import {
  startDeployment,
  upCluster,
  waitForStatuses,
  waitUntilServing,
  type Deployment,
} from '../../../packages/devcluster/src/index.ts';
import { TIMING_VARIABLE, TIMINGS } from '../../../packages/tee-sim/src/index.ts';
import { podFactory, startAll } from './many-pods.ts';
import { figure, tellFigures, type Figure } from './measure.ts';
import { podTemplate } from './mesh/mesh-pods.ts';

const USAGE = `Usage: npm run bench -- reports [--timing NAME] [--pods N] [--json]

Bootstraps seven replicas. Then starts N pods (default: 500) at once against three, and kills their
leader five times. NAME is one of ${TIMINGS.join(', ')} (default: tdx).

Example: npm run -s bench -- reports --timing snp-throttled --pods 100
`;
const REPLICAS = 7;
const FAILOVERS = 5;
const BOOTSTRAP_MS_MAX = 30_000;
const SERVED_MS_MAX = 60_000;
const WAIT_MS = 180_000;
/** Lets a restarted replica connect to all members before the next failure. */
const SETTLE_MS = 5_000;

async function bootstrap(directory: string): Promise<Figure> {
  const cluster = await upCluster({ directory, slotCount: REPLICAS, exitWithParent: true });
  try {
    // Start again, so that making the simulated vendor's keys is not measured.
    for (const { slot } of cluster.slots) await cluster.killSlot(slot);
    const startMs = performance.now();
    for (const { slot } of cluster.slots) await cluster.startSlot(slot);
    await waitForStatuses(
      cluster,
      'a leader',
      (all) => all.filter(({ leader }) => leader !== '').length === REPLICAS,
      WAIT_MS,
    );
    const times = [performance.now() - startMs];
    return figure('seven replicas form a cluster', 'ms', 'lower', times, BOOTSTRAP_MS_MAX);
  } finally {
    await cluster.shutdown();
  }
}

async function failovers(deployment: Deployment): Promise<Figure[]> {
  const { cluster } = deployment;
  const connected: number[] = [];
  const reconnected: number[] = [];
  const createPod = podFactory(await podTemplate(deployment));
  for (let round = 0; round < FAILOVERS; round += 1) {
    await waitUntilServing(cluster, WAIT_MS);
    await sleep(SETTLE_MS);
    const leader = (await waitUntilServing(cluster, WAIT_MS))[0]?.leader;
    assert(leader !== undefined, 'a cluster that serves has a leader');
    const followers = cluster.endpoints.filter((_, at) => cluster.slots[at]?.slot !== leader);
    const staying = createPod({ endpoints: followers });
    const moving = createPod({ endpoints: followers });
    await Promise.all([staying.issue(), moving.issue()]);
    moving.client.close();
    const startMs = performance.now();
    await cluster.killSlot(leader);
    await Promise.all([
      staying.issue().then(() => connected.push(performance.now() - startMs)),
      moving.issue().then(() => reconnected.push(performance.now() - startMs)),
    ]);
    staying.client.close();
    moving.client.close();
    await cluster.startSlot(leader);
  }
  return [
    figure('failover, for a pod connected to a follower', 'ms', 'lower', connected),
    figure('failover, for a pod that must reconnect', 'ms', 'lower', reconnected),
  ];
}

async function serve(directory: string, podCount: number): Promise<Figure[]> {
  const deployment = await startDeployment(directory);
  try {
    const times = await startAll(await podTemplate(deployment), podCount);
    return [
      figure('all pods have a certificate', 'ms', 'lower', [Math.max(...times)], SERVED_MS_MAX),
      ...(await failovers(deployment)),
    ];
  } finally {
    await deployment.cluster.shutdown();
  }
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      timing: { type: 'string', default: 'tdx' },
      pods: { type: 'string', default: '500' },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  const timing = TIMINGS.find((one) => one === values.timing);
  if (values.help || timing === undefined || !/^[1-9]\d{0,3}$/.test(values.pods)) {
    (values.help ? process.stdout : process.stderr).write(USAGE);
    return values.help ? 0 : 2;
  }
  process.env[TIMING_VARIABLE] = timing;
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  try {
    const formed = await bootstrap(join(directory, 'seven'));
    return tellFigures([formed, ...(await serve(directory, Number(values.pods)))], values.json);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

process.exitCode = await main();
