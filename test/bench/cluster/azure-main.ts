/** `npm run bench -- azure`: pods that start at once, at the pace of Azure's vTPM. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as yieldTurn } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Client } from '../../../packages/client/src/index.ts';
import {
  clientOf,
  startDeployment,
  type Deployment,
} from '../../../packages/devcluster/src/index.ts';
import { startAll } from './many-pods.ts';
import { figure, tellFigures } from './measure.ts';
import { podTemplate } from './mesh/mesh-pods.ts';

const USAGE = `Usage: npm run bench -- azure [--pods N] [--strangers N] [--json]

Starts N pods (default: 100) at once against three Coordinators. Each has its own simulated vTPM,
which takes 3.1 s for a call. Strangers (default: 0) keep opening connections without evidence.

Example: npm run -s bench -- azure --pods 100 --strangers 30
`;
const SERVED_MS_MAX = 60_000;

/** @returns the time until each pod had its certificate */
async function measure(
  deployment: Deployment,
  podCount: number,
  strangers: number,
): Promise<number[]> {
  const template = await podTemplate(deployment, 'az-snp');
  const done = new AbortController();
  const pester = async (client: Client): Promise<void> => {
    while (!done.signal.aborted) {
      await client.getStatus();
      client.close();
      await yieldTurn();
    }
  };
  const noise = Array.from({ length: strangers }, async () =>
    pester(await clientOf(deployment.cluster)),
  );
  try {
    return await startAll(template, podCount);
  } finally {
    done.abort();
    await Promise.allSettled(noise);
  }
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      pods: { type: 'string', default: '100' },
      strangers: { type: 'string', default: '0' },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help || !/^[1-9]\d{0,3}$/.test(values.pods) || !/^\d{1,3}$/.test(values.strangers)) {
    (values.help ? process.stdout : process.stderr).write(USAGE);
    return values.help ? 0 : 2;
  }
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const deployment = await startDeployment(directory, { tee: 'azure' });
  try {
    const times = await measure(deployment, Number(values.pods), Number(values.strangers));
    const figures = [
      figure('a pod has its certificate', 'ms', 'lower', times),
      figure('all pods have theirs', 'ms', 'lower', [Math.max(...times)], SERVED_MS_MAX),
    ];
    return tellFigures(figures, values.json);
  } finally {
    await deployment.cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
}

process.exitCode = await main();
