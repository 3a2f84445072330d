/**
 * `npm run bench -- workloads`: what manifests of many workloads cost a cluster of three. An
 * election begins when a follower has heard nothing of its leader for 400 ms, so no replica may be
 * busy for as long.
 */
import { mkdtemp, rm, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startDeployment, type Deployment } from '../../../packages/devcluster/src/deployment.ts';
import { statusesOf, waitForStatuses } from '../../../packages/devcluster/src/harness.ts';
import { withWorkloads } from '../../../packages/devcluster/src/many-workloads.ts';
import { sleepMs } from '../../../packages/devcluster/src/processes.ts';
import { figure, tellFigures, type Figure } from './measure.ts';

const USAGE = `Usage: npm run bench -- workloads [--count N] [--runs N] [--json]

Sets manifests of N workloads (default: 1000) one after the other: how long each takes,
for how long a replica does nothing else, and how many elections there are. Begins after a pause of
two minutes.

Example: npm run -s bench -- workloads --count 10000 --runs 5
`;

/** Until the founding counts no longer in the longest delay of a replica's loop: two windows. */
const WINDOWS_MS = 121_000;
/** For up to 1,000 workloads, and for more. */
const BLOCKED_MS_MAX = { few: 100, many: 200 };

interface Settings {
  readonly count: number;
  readonly runs: number;
  readonly progress: (text: string) => void;
}

/** What one update cost. */
interface Update {
  readonly commandMs: number;
  readonly blockedMs: number;
  readonly elections: number;
  readonly residentMiB: number;
}

async function metric({ cluster }: Deployment, name: string): Promise<number> {
  const values = cluster.slots.map(async ({ operators = '' }) => {
    const metrics = await (await fetch(`http://${operators}/metrics`)).text();
    return Number(new RegExp(`^${name} (.+)$`, 'm').exec(metrics)?.[1]);
  });
  return Math.max(...(await Promise.all(values)));
}

async function termOf({ cluster }: Deployment): Promise<number> {
  return Math.max(...(await statusesOf(cluster)).map(({ term }) => term));
}

async function update(deployment: Deployment, file: string, generation: number): Promise<Update> {
  const { cluster, ownerKeyFile, options, witan } = deployment;
  const term = await termOf(deployment);
  const fromMs = performance.now();
  const how = ['--manifest', file, '--owner-key', ownerKeyFile, '--timeout', '120'];
  await witan(['set', ...how, ...options]);
  const commandMs = performance.now() - fromMs;
  await waitForStatuses(cluster, `generation ${generation}`, (all) =>
    all.every((status) => status.generation === generation),
  );
  return {
    commandMs,
    blockedMs: (await metric(deployment, 'witan_event_loop_delay_seconds')) * 1000,
    elections: (await termOf(deployment)) - term,
    residentMiB: (await metric(deployment, 'witan_resident_memory_bytes')) / 1024 ** 2,
  };
}

async function measure({ count, runs, progress }: Settings): Promise<readonly Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const deployment = await startDeployment(directory, { operators: true });
  const updates: Update[] = [];
  try {
    const manifest = withWorkloads(await readFile(deployment.manifestFile, 'utf8'), count);
    const file = join(directory, 'many.json');
    progress('two minutes until the founding is out of the figures\n');
    await sleepMs(WINDOWS_MS);
    for (let run = 1; run <= runs; run += 1) {
      const changed = { ...manifest.workloads['bulk-0'], certificateLifetimeSeconds: 3_600 + run };
      const workloads = { ...manifest.workloads, 'bulk-0': changed };
      await writeFile(file, JSON.stringify({ ...manifest, workloads }));
      const made = await update(deployment, file, run + 1);
      updates.push(made);
      const { commandMs, blockedMs, elections } = made;
      progress(
        `${run} of ${runs}: ${commandMs.toFixed(0)} ms, a replica busy for ` +
          `${blockedMs.toFixed(0)} ms, ${elections} elections\n`,
      );
    }
  } finally {
    await deployment.cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
  const all = (value: (update: Update) => number): readonly number[] => updates.map(value);
  return [
    figure(
      'witan set, until it is in force',
      'ms',
      'lower',
      all(({ commandMs }) => commandMs),
    ),
    figure(
      'longest time that a replica does nothing else',
      'ms',
      'lower',
      [Math.max(...all(({ blockedMs }) => blockedMs))],
      count > 1000 ? BLOCKED_MS_MAX.many : BLOCKED_MS_MAX.few,
    ),
    figure(
      'elections',
      '',
      'lower',
      [all(({ elections }) => elections).reduce((a, b) => a + b)],
      0,
    ),
    figure(
      'memory of a replica',
      'MiB',
      'lower',
      all(({ residentMiB }) => residentMiB),
    ),
  ];
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      count: { type: 'string' },
      runs: { type: 'string' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const count = Number(values.count ?? '1000');
  const runs = Number(values.runs ?? '3');
  if (!(Number.isInteger(count) && count >= 10 && Number.isInteger(runs) && runs > 0)) {
    process.stderr.write(`--count is a number from 10 on, and --runs one above 0\n${USAGE}`);
    return 2;
  }
  const figures = await measure({ count, runs, progress: (text) => process.stderr.write(text) });
  return tellFigures(figures, values.json);
}

process.exitCode = await main();
