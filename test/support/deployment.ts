/** A deployment for one test file: started once, stopped with it, its directory removed. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { demandDescribed } from '@witan/cli/testing';
import {
  clientOf,
  layoutOf,
  runWitan as runCli,
  startDeployment,
  type Acknowledged,
  type CommandResult,
  type Deployment,
  type DeploymentSettings,
  type DevCluster,
} from '@witan/devcluster';
import { placeCommonVendor } from '@witan/tee-sim/testing';

export interface DeploymentUnderTest {
  readonly current: Deployment;
  readonly directory: string;
}

/** `startDeployment`, on hardware of the common vendor. */
export async function deploy(
  directory: string,
  settings: DeploymentSettings = {},
): Promise<Deployment> {
  placeCommonVendor(layoutOf(join(directory, 'cluster')).tee);
  return await startDeployment(directory, settings);
}

/** Registers the hooks; `current` is there in tests. */
export function useDeployment(
  options: Omit<DeploymentSettings, 'prepare'> & {
    /** Runs once the cluster is founded, with a directory of the test's own. */
    readonly prepare?: (cluster: DevCluster, directory: string) => Promise<void>;
  } = {},
): DeploymentUnderTest {
  let deployment: Deployment | undefined;
  let directory = '';
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'witan-'));
    const { prepare, ...rest } = options;
    const where = directory;
    deployment = await deploy(directory, {
      ...rest,
      ...(prepare === undefined ? {} : { prepare: (cluster) => prepare(cluster, where) }),
    });
  });
  afterAll(async () => {
    await deployment?.cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  });
  return {
    get current() {
      if (deployment === undefined) throw new Error('the deployment was started');
      return deployment;
    },
    get directory() {
      return directory;
    },
  };
}

/** How many of these acknowledged certificates the cluster does not know (I3). */
export async function countLost(
  deployment: Deployment,
  acknowledged: readonly Acknowledged[],
): Promise<number> {
  const client = await clientOf(deployment.cluster);
  try {
    const identities = await client.getIdentities(acknowledged.map(({ serial }) => serial));
    const known = new Set(identities.map(({ serial }) => serial));
    return acknowledged.filter(({ serial }) => !known.has(serial)).length;
  } finally {
    client.close();
  }
}

/** Runs `witan` in this process, whatever its exit code. */
export async function runWitan(...argv: readonly string[]): Promise<CommandResult> {
  const result = await runCli(argv, {});
  demandDescribed(result.stdout);
  return result;
}

/** Sets the manifest again, with the Coordinators that the development cluster may start by now. */
export async function listCoordinators(
  deployment: Deployment,
  coordinators: readonly unknown[],
  endpoints: readonly string[] = deployment.cluster.endpoints,
): Promise<void> {
  const { manifestFile } = deployment;
  const document = JSON.parse(await readFile(manifestFile, 'utf8')) as object;
  await writeFile(manifestFile, JSON.stringify({ ...document, coordinators }, null, 2));
  await deployment.set(manifestFile, endpoints);
}
