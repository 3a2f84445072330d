/** `npm run bench -- azure`: pods that start at once, at the pace of Azure's vTPM. */
import { createHash, generateKeyPairSync } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as yieldTurn } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { encodeEvidence } from '../../../packages/attestation/src/index.ts';
import { createClient, type Client } from '../../../packages/client/src/index.ts';
import {
  clientOf,
  coordinatorValues,
  startDeployment,
  type Deployment,
} from '../../../packages/devcluster/src/index.ts';
import {
  guestHardware,
  loadOrCreateHierarchy,
  providerOf,
  SimulatedHost,
} from '../../../packages/tee-sim/src/index.ts';
import { figure, tellFigures } from './measure.ts';

const USAGE = `Usage: npm run bench -- azure [--pods N] [--strangers N] [--json]

Starts N pods (default: 100) at once against three Coordinators. Each has its own simulated vTPM,
which takes 3.1 s for a call. Strangers (default: 0) keep opening connections without evidence.

Example: npm run -s bench -- azure --pods 100 --strangers 30
`;
const SERVED_MS_MAX = 60_000;

/** Functions that each do an initializer's work, with a vTPM of their own. */
async function podsOf(deployment: Deployment, count: number): Promise<(() => Promise<void>)[]> {
  const { cluster } = deployment;
  const { layout, endpoints, tee } = cluster;
  const host = new SimulatedHost(
    layout.tee,
    loadOrCreateHierarchy(layout.tee, (await tee.info()).product),
  );
  const coordinators = await coordinatorValues(cluster);
  const program = Buffer.from(await tee.measure('initializer'), 'hex');
  const configDigest = createHash('sha256')
    .update(await deployment.initdata('orders'))
    .digest();
  return Array.from({ length: count }, (_, index) => {
    const inputs = { program, configDigest, vcpus: 1, chip: `chip-${index}` };
    const provider = providerOf(guestHardware(host, inputs, { tee: 'az-snp' }, {}));
    const prove = async (reportData: Uint8Array, signal: AbortSignal): Promise<Uint8Array> =>
      encodeEvidence(await provider.collect(reportData, { signal }));
    return async () => {
      // An initializer first compares its initdata with PCR 8.
      await provider.collect(new Uint8Array(64));
      const client = createClient({
        endpoints: endpoints.slice(index % endpoints.length).slice(0, 1),
        coordinators,
        prover: { evidenceTypes: ['az-snp'], prove },
        timeoutMs: 120_000,
      });
      const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
      await client
        .issueCredentials({ privateKey, workload: 'orders' })
        .finally(() => client.close());
    };
  });
}

/** @returns the time until each pod had its certificate */
async function measure(
  deployment: Deployment,
  podCount: number,
  strangers: number,
): Promise<number[]> {
  const pods = await podsOf(deployment, podCount);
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
  const startMs = performance.now();
  try {
    return await Promise.all(pods.map((start) => start().then(() => performance.now() - startMs)));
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
