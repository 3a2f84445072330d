/**
 * `npm run bench -- secrets`: the CPU time of a certificate with many imported secrets, compared
 * with none. Both clusters run at the same time, so other load on the machine affects both alike.
 */
import { createPrivateKey, randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { prepareSecrets } from '../../../packages/client/src/index.ts';
import { startDeployment, type Deployment } from '../../../packages/devcluster/src/deployment.ts';
import { clientOf, startLoad, statusesOf } from '../../../packages/devcluster/src/harness.ts';
import { sleepMs } from '../../../packages/devcluster/src/processes.ts';
import { signP256, spkiFingerprint, spkiOf } from '../../../packages/keys/src/index.ts';
import { SECRETS_PER_CHANGE_MAX } from '../../../packages/manifest/src/index.ts';
import { figure, tellFigures, type Figure } from './measure.ts';
import { cpuMsOf } from './process-figures.ts';

const USAGE = `Usage: npm run bench -- secrets [--count N] [--bytes N] [--seconds N] [--json]

Imports N secrets (default: 10000) of --bytes each (default: 256) into one of two clusters, grants
one of them, and compares the replicas' CPU time per certificate in five rounds of --seconds
(default: 10).

Example: npm run -s bench -- secrets --bytes 3300
`;

const ROUNDS = 5;
const RATIO_MAX = 1.1;

async function importMany(deployment: Deployment, count: number, bytes: number): Promise<void> {
  const { cluster, manifestFile, ownerKeyFile, options } = deployment;
  const key = createPrivateKey(await readFile(ownerKeyFile));
  const ownerFingerprint = spkiFingerprint(spkiOf(key));
  const client = await clientOf(cluster);
  try {
    await client.getDeployment();
    const empty = await client.listSecrets();
    for (let from = 0; from < count; from += SECRETS_PER_CHANGE_MAX) {
      const length = Math.min(SECRETS_PER_CHANGE_MAX, count - from);
      const names = Array.from({ length }, (_, at) => `secret-${from + at}`);
      const request = prepareSecrets(empty, new Map(names.map((one) => [one, randomBytes(bytes)])));
      const approvals = [{ ownerFingerprint, signature: signP256(key, request.signedBytes) }];
      await client.changeSecrets({ ...request, approvals });
    }
    const { secrets } = await client.listSecrets();
    if (secrets.length !== count) throw new Error(`the cluster lists ${secrets.length} secrets`);
  } finally {
    client.close();
  }
  const manifest = JSON.parse(await readFile(manifestFile, 'utf8')) as {
    workloads: Record<string, object>;
  };
  manifest.workloads['orders'] = { ...manifest.workloads['orders'], importedSecrets: ['secret-0'] };
  await writeFile(manifestFile, JSON.stringify(manifest));
  const signed = ['--manifest', manifestFile, '--owner-key', ownerKeyFile];
  await deployment.witan(['set', ...signed, ...options]);
}

/** Runs a load, and returns the CPU time per certificate of each round, and the elections. */
async function costs(deployment: Deployment, seconds: number) {
  const { cluster } = deployment;
  const term = async (): Promise<number> =>
    Math.max(...(await statusesOf(cluster)).map((status) => status.term));
  const firstTerm = await term();
  const load = await startLoad(cluster, await deployment.initdata('orders'), {
    workload: 'orders',
    channel: 'kept',
    concurrency: 8,
    durationMs: 3_600_000,
  });
  await load.reach(1);
  const samples: { readonly atMs: number; readonly cpuMs: number }[] = [];
  // The time before the first sample is the warm-up.
  for (let round = 0; round <= ROUNDS; round += 1) {
    await sleepMs(seconds * 1000);
    const cpu = await Promise.all(cluster.slots.map(({ pid }) => cpuMsOf(pid)));
    samples.push({ atMs: Date.now(), cpuMs: cpu.reduce((sum, one) => sum + one) });
  }
  const times = (await load.stop()).map(({ acknowledgedMs }) => acknowledgedMs);
  const rounds = samples.slice(1).map((end, at) => {
    const start = samples[at] ?? end;
    const count = times.filter((ms) => ms >= start.atMs && ms < end.atMs).length;
    return (end.cpuMs - start.cpuMs) / count;
  });
  return { rounds, certificates: times.length, elections: (await term()) - firstTerm };
}

async function measure(count: number, bytes: number, seconds: number): Promise<readonly Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const started: Deployment[] = [];
  const start = async (name: string): Promise<Deployment> => {
    const deployment = await startDeployment(await mkdtemp(join(directory, name)));
    started.push(deployment);
    return deployment;
  };
  try {
    const [plain, filled] = [await start('none'), await start('many')];
    await importMany(filled, count, bytes);
    const [none, many] = await Promise.all([costs(plain, seconds), costs(filled, seconds)]);
    const ratios = many.rounds.map((cost, at) => cost / (none.rounds[at] ?? Number.NaN));
    return [
      figure('CPU per certificate, no secrets', 'ms', 'lower', none.rounds),
      figure(`CPU per certificate, ${count} secrets`, 'ms', 'lower', many.rounds),
      figure('ratio', '', 'lower', ratios, RATIO_MAX),
      figure('certificates with secrets', '', 'higher', [many.certificates]),
      figure('elections with secrets', '', 'lower', [many.elections], 0),
    ];
  } finally {
    for (const { cluster } of started) await cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
}

const { values } = parseArgs({
  options: {
    count: { type: 'string', default: '10000' },
    bytes: { type: 'string', default: '256' },
    seconds: { type: 'string', default: '10' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
});
const [count = 0, bytes = 0, seconds = 0] = [values.count, values.bytes, values.seconds].map(
  Number,
);
if (values.help === true) process.stdout.write(USAGE);
else if ([count, bytes, seconds].every((one) => Number.isInteger(one) && one > 0)) {
  process.exitCode = tellFigures(await measure(count, bytes, seconds), values.json);
} else {
  process.stderr.write(`the options take positive integers\n${USAGE}`);
  process.exitCode = 2;
}
