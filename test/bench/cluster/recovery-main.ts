/**
 * `npm run bench -- recovery`: how long replicas take to come back, and what an idle one costs,
 * with real processes, fsync on, and attestation. Everything shares the machine's cores with the
 * other Coordinators and the simulated TEE.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startDeployment, type Deployment } from '../../../packages/devcluster/src/deployment.ts';
import {
  clientOf,
  runInitializer,
  waitForStatuses,
  waitUntilServing,
} from '../../../packages/devcluster/src/harness.ts';
import { sleepMs } from '../../../packages/devcluster/src/processes.ts';
import { measureLargeState, STATE_MIB_MAX } from './large-state.ts';
import { figure, tellFigures, type Figure } from './measure.ts';
import { logged, swapOf, type LogLine } from './logged.ts';

const USAGE = `Usage: npm run bench -- recovery [--auto-unseal] [--runs N] [--json]
       npm run bench -- recovery --state SIZE [--slots N] [--json]

Time from the start of a killed replica's successor to its vote, from the last share to an answer
after all replicas were lost at once, and the resident memory of idle replicas. Medians of several
runs; for figures to rely on at least 20. Exit code 1 if a target is missed.

With --auto-unseal the replicas use their processors' keys and all lose power: the time from the
last one's start until a new pod has its certificate.

With --state a cluster of that many slots (default 5) grows a state of that size (up to
${STATE_MIB_MAX} MiB) and goes through updates, a follower that comes back and one without its disk:
how long writes were interrupted, how many elections there were, and when all replicas voted again.

Examples: npm run -s bench -- recovery --runs 20 --json
          npm run -s bench -- recovery --state 100MiB --slots 5
`;

const RUNS_DEFAULT = '20';
const SLOTS_DEFAULT = '5';
const RESTART_MS_MAX = 2_000;
const OPEN_MS_MAX = 5_000;
const UNATTENDED_MS_MAX = 10_000;
const IDLE_MIB_MAX = 120;
/** Until what a start has left behind is collected. */
const IDLE_MS = 5_000;

interface Settings {
  readonly runs: number;
  readonly progress: (text: string) => void;
}

/** Kills a replica and starts its successor. @returns milliseconds from its start to its vote */
async function restart({ cluster }: Deployment, slot: string): Promise<number> {
  await cluster.killSlot(slot);
  const startedMs = Date.now();
  await cluster.startSlot(slot);
  const { swappedMs } = await swapOf(cluster, slot, startedMs);
  await waitUntilServing(cluster);
  return swappedMs - startedMs;
}

/**
 * Ends all replicas at once and starts them again; the owner hands in the share that is needed.
 *
 * @returns milliseconds from the share's acceptance to the first answer to a read
 */
async function reopen(deployment: Deployment, directory: string): Promise<number> {
  const { cluster, witan, ownerKeyFile, options } = deployment;
  await Promise.all(cluster.slots.map(({ slot }) => cluster.signalSlot(slot, 'SIGKILL')));
  await Promise.all(cluster.slots.map(({ guestId }) => cluster.tee.wait(guestId)));
  for (const { slot } of cluster.slots) await cluster.startSlot(slot);
  await waitForStatuses(cluster, 'all wait for owners, and know their disks', (all) => {
    const ready = all.filter(
      ({ phase, recovery }) => phase === 'sealed' && (recovery?.shares.threshold ?? 0) > 0,
    );
    return ready.length === cluster.slots.length;
  });
  const startedMs = Date.now();
  const share = join(directory, 'alice.share.jwe');
  const handedIn = witan(['recover', '--share', share, '--key', ownerKeyFile, ...options]);
  const { loggedMs } = await logged(cluster, SHARE_ACCEPTED, startedMs);
  await handedIn;
  const client = await clientOf(cluster);
  await client.getDeployment();
  const answeredMs = Date.now();
  client.close();
  await waitUntilServing(cluster);
  return answeredMs - loggedMs;
}

const SHARE_ACCEPTED = (line: LogLine): boolean => line.msg === 'recovery share accepted';

/** Resident memory of each Coordinator in MiB. */
async function residentMiB({ cluster }: Deployment): Promise<readonly number[]> {
  return await Promise.all(
    cluster.slots.map(async ({ pid }) => {
      const status = await readFile(`/proc/${pid}/status`, 'utf8');
      return Number(/^VmRSS:\s*(\d+) kB$/m.exec(status)?.[1]) / 1024;
    }),
  );
}

async function measure({ runs, progress }: Settings): Promise<readonly Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const deployment = await startDeployment(directory);
  const [restarts, openings, idle]: [number[], number[], number[]] = [[], [], []];
  try {
    const { slots } = deployment.cluster;
    for (let run = 0; run < runs; run += 1) {
      const slot = slots[run % slots.length]?.slot ?? '';
      const tookMs = await restart(deployment, slot);
      restarts.push(tookMs);
      progress(`run ${run + 1} of ${runs}: ${slot} votes after ${tookMs} ms\n`);
      if ((run + 1) % slots.length !== 0) continue;
      await sleepMs(IDLE_MS);
      const resident = await residentMiB(deployment);
      idle.push(...resident);
      progress(`idle: ${resident.map((mib) => mib.toFixed(0)).join(', ')} MiB\n`);
    }
    const { witan, options } = deployment;
    await witan(['share', 'get', '--all', '--out', directory, ...options]);
    for (let run = 0; run < runs; run += 1) {
      const tookMs = await reopen(deployment, directory);
      openings.push(tookMs);
      progress(`run ${run + 1} of ${runs}: the cluster answers ${tookMs} ms after the share\n`);
    }
  } finally {
    await deployment.cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
  return [
    figure('restarted process to voter', 'ms', 'lower', restarts, RESTART_MS_MAX),
    figure('total loss, from the last share to an answer', 'ms', 'lower', openings, OPEN_MS_MAX),
    figure('idle replica, resident', 'MiB', 'lower', idle, IDLE_MIB_MAX),
  ];
}

async function measureUnattended({ runs, progress }: Settings): Promise<readonly Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const deployment = await startDeployment(directory, { sealing: { provider: 'snp-derived-key' } });
  const { cluster } = deployment;
  const pod = { initdata: await deployment.initdata('orders'), endpoints: cluster.endpoints };
  const times: number[] = [];
  try {
    let startedMs = 0;
    for (let run = 1; run <= runs; run += 1) {
      await logged(cluster, ({ msg }) => msg === 'seed wrapped', startedMs);
      await waitUntilServing(cluster);
      await Promise.all(cluster.slots.map(({ slot }) => cluster.killSlot(slot)));
      for (const { slot } of cluster.slots) {
        startedMs = Date.now();
        await cluster.startSlot(slot);
      }
      const name = `pod-${run}`;
      const { exit, log } = await runInitializer(cluster, {
        ...pod,
        name,
        output: join(directory, name),
      });
      if (exit.exitCode !== 0) throw new Error(`the pod got no certificate: ${log}`);
      times.push(Date.now() - startedMs);
      progress(`run ${run} of ${runs}: a certificate after ${times.at(-1)} ms\n`);
    }
  } finally {
    await cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
  const name = 'power cut, from the last start to a certificate';
  return [figure(name, 'ms', 'lower', times, UNATTENDED_MS_MAX)];
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      runs: { type: 'string' },
      'auto-unseal': { type: 'boolean' },
      state: { type: 'string' },
      slots: { type: 'string' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const runs = Number(values.runs ?? RUNS_DEFAULT);
  if (!Number.isInteger(runs) || runs < 3) {
    process.stderr.write(`--runs is a number from 3 on\n${USAGE}`);
    return 2;
  }
  const progress = (text: string): boolean => process.stderr.write(text);
  const stateMiB = Number((values.state ?? '0').replace(/MiB$/, ''));
  const slotCount = Number(values.slots ?? SLOTS_DEFAULT);
  if (!(stateMiB >= 0 && stateMiB <= STATE_MIB_MAX) || ![3, 5, 7].includes(slotCount)) {
    process.stderr.write(
      `--state is a size up to ${STATE_MIB_MAX}MiB, --slots 3, 5 or 7\n${USAGE}`,
    );
    return 2;
  }
  const figures =
    stateMiB > 0
      ? await measureLargeState({ stateMiB, slotCount, progress })
      : await (values['auto-unseal'] === true ? measureUnattended : measure)({ runs, progress });
  return tellFigures(figures, values.json);
}

process.exitCode = await main();
