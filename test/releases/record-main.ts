/**
 * Records the upgrade fixture of a release: `node scripts/setup.mjs test/releases/record-main.ts
 * COMMIT`. Runs a simulated cluster with the release's own Coordinator and CLI, then archives all
 * that the cluster and its owners stored. The keys in the archive protect nothing.
 */
import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type * as DevCluster from '@witan/devcluster';
import { unpackRelease, type RecordedState } from '../support/release.ts';

/** Files that a restart does not need: logs, sockets, process IDs and the guests' scratch space. */
const EXCLUDED = ['*.log', '*.sock', 'lock*', 'cluster/cluster.json', 'cluster/tee/guests/*'];

const BACKUP = 'cluster.backup';

/** Sets a second manifest, rotates a secret, prepares a mesh CA and fetches a receipt. */
async function use(deployment: DevCluster.Deployment, directory: string): Promise<RecordedState> {
  const { manifestFile, ownerKeyFile, options } = deployment;
  const witan = (...argv: readonly string[]): Promise<unknown> =>
    deployment.witan([...argv, ...options]);
  const manifest = JSON.parse(await readFile(manifestFile, 'utf8')) as {
    readonly workloads: Readonly<Record<string, object>>;
  };
  const orders = { ...manifest.workloads['orders'], certificateLifetimeSeconds: 3600 };
  const workloads = { ...manifest.workloads, orders };
  await writeFile(manifestFile, JSON.stringify({ ...manifest, workloads }));
  const owner = ['--owner-key', ownerKeyFile];
  await witan('set', '--manifest', manifestFile, ...owner);
  await witan('rotate', 'secret', 'database', ...owner);
  await witan('rotate', 'mesh-ca', 'prepare', ...owner);
  await witan('verify', '--manifest', manifestFile);
  await witan('receipt', 'get', '--generation', '2', '--out', join(directory, 'receipt.json'));
  const { transitions } = (await witan('history')) as {
    readonly transitions: readonly { readonly transitionHash: string }[];
  };
  return {
    epoch: 1,
    transitions: transitions.map(({ transitionHash }) => transitionHash.slice(0, 16)),
    steps: [{ step: 'secret database', version: 2 }, { step: 'mesh-ca prepare' }],
  };
}

/** @returns the name of the backup, if the release can save one */
async function saveBackup(
  deployment: DevCluster.Deployment,
  directory: string,
): Promise<readonly string[]> {
  if (globSync('release/packages/cli/src/**/backup', { cwd: directory }).length === 0) return [];
  await deployment.witan(['backup', 'save', join(directory, BACKUP), ...deployment.options]);
  return [BACKUP];
}

async function record(commit: string, directory: string): Promise<void> {
  const root = join(directory, 'release');
  await unpackRelease(commit, root);
  const release = (await import(
    join(root, 'packages/devcluster/src/index.ts')
  )) as typeof DevCluster;
  const deployment = await release.startDeployment(directory, { recoveryOwners: { bob: 'p256' } });
  let state: RecordedState;
  let backups: readonly string[];
  try {
    state = await use(deployment, directory);
    backups = await saveBackup(deployment, directory);
  } finally {
    await deployment.cluster.shutdown();
  }
  await cp(join(directory, 'deployment/owner'), join(directory, 'owners'), { recursive: true });
  await cp(deployment.manifestFile, join(directory, 'made/next.json'));
  const fixture = join(import.meta.dirname, commit);
  const parts = ['cluster', 'config', 'made', 'owners', 'receipt.json', ...backups];
  const options = ['--numeric-owner', ...EXCLUDED.map((pattern) => `--exclude=${pattern}`)];
  execFileSync('tar', ['cJf', `${fixture}.tar.xz`, ...options, '-C', directory, ...parts]);
  await writeFile(
    `${fixture}.json`,
    `${JSON.stringify({ ...state, hasBackup: backups.length > 0 }, undefined, 2)}\n`,
  );
  console.log(`recorded ${fixture}.tar.xz`);
}

const [commit] = process.argv.slice(2);
if (commit === undefined || !/^[0-9a-f]{7,40}$/.test(commit)) {
  console.error('Usage: node scripts/setup.mjs test/releases/record-main.ts COMMIT');
  process.exitCode = 2;
} else {
  const directory = await mkdtemp(join(tmpdir(), 'witan-record-'));
  try {
    await record(commit, directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
