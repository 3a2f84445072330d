/** Steps that tests of backups and of old disks share. */
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { runInitializer, waitForStatuses, type DevCluster } from '@witan/devcluster';
import { until } from '@witan/suite/until';
import { runWitan, type DeploymentUnderTest } from './deployment.ts';

/** Waits until a slot's current process has opened its journal, and wrapped so many seeds. */
export async function waitForJournal(cluster: DevCluster, slot: string, seeds = 0): Promise<void> {
  await until(`the journal of ${slot}, with ${seeds} wrapped seeds`, 90_000, async () => {
    const log = await readFile(cluster.layout.log(slot), 'utf8');
    const own = log.slice(log.lastIndexOf('own evidence verified'));
    return own.split('"seed wrapped"').length > seeds && own.includes('"journal opened"');
  });
}

/** Commands and a pod for a deployment with recovery owners. */
export function recoverySteps(test: DeploymentUnderTest) {
  const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
  const key = (owner: string): string[] => [
    '--key',
    join(dirname(test.current.ownerKeyFile), `${owner}.key.pem`),
  ];

  /** Runs a command against all replicas. @param config the configuration directory */
  function witan(config: string, ...argv: readonly string[]): ReturnType<typeof runWitan> {
    const endpoints = test.current.cluster.endpoints.join(',');
    return runWitan(...argv, '--endpoint', endpoints, '--config-dir', path(config));
  }

  /** Starts a container of one long-lived pod, whose floor is in its output directory. */
  async function pod(name: string): Promise<{ code: number | null; files: string[] }> {
    const { cluster } = test.current;
    const output = path('pod');
    const initdata = await test.current.initdata('orders');
    const options = { name, initdata, endpoints: cluster.endpoints, output, args: ['--once'] };
    const { exit } = await runInitializer(cluster, options);
    const secrets = (await readdir(join(output, 'secrets'))).map((one) => join('secrets', one));
    const files = ['ca.pem', ...secrets].map((file) => readFile(join(output, file), 'hex'));
    return { code: exit.exitCode, files: await Promise.all(files) };
  }

  async function setManifestAgain(): Promise<void> {
    const { manifestFile, set } = test.current;
    await writeFile(manifestFile, `${await readFile(manifestFile, 'utf8')}\n`);
    await set(manifestFile);
  }

  async function phase(name: string): Promise<void> {
    await waitForStatuses(
      test.current.cluster,
      `all are ${name}`,
      (all) => all.length === 3 && all.every((status) => status.phase === name),
    );
  }

  return { path, key, witan, pod, setManifestAgain, phase };
}
