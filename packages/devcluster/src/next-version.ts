/**
 * Simulates the image of an upgrade: a copy of the Coordinator's sources with a new version number,
 * which changes its measurement, and a new state version, which changes its sealing keys.
 */
import { cp, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PROGRAMS, REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';
import type { DevCluster } from './cluster.ts';
import { DevClusterError } from './errors.ts';
import { acceptedTees, configured, coordinatorValuesOf } from './reference-values.ts';

/** Inputs of an upgrade to another build. */
export interface Upgrade {
  readonly program: ProgramSpec;
  /** File with its measured configuration, which lets it join a cluster of the previous version. */
  readonly initdataFile: string;
  /** Reference values of the previous Coordinators, as in the manifest. */
  readonly before: readonly object[];
  /** Reference values of the new build. */
  readonly after: readonly object[];
}

/** The same for the next version. */
export interface NextVersion extends Upgrade {
  /** The state version that it announces to other members. */
  readonly stateVersion: number;
}

const VERSION_FILE = 'packages/coordinator/src/version.ts';
const COMMANDS_FILE = 'packages/state-machine/src/state/commands/commands.ts';
const ROTATE_FILE = 'packages/state-machine/src/state/commands/rotate.ts';
/** The version that `status` shows for the next version. */
export const NEXT_VERSION = '0.2.1-next';

/** Builds the next version below `directory`, and prepares the upgrade to it. */
export async function prepareNextVersion(
  cluster: DevCluster,
  directory: string,
): Promise<NextVersion> {
  const { program, stateVersion } = await copyOfCoordinator(directory);
  return { stateVersion, ...(await prepareUpgrade(cluster, directory, program)) };
}

/**
 * Measures a build and its configuration, which lets it into the cluster. Lists it beside the
 * present one in the reference values, so that pods whose configuration is made from them trust
 * either.
 *
 * @param directory where its measured configuration goes
 */
export async function prepareUpgrade(
  cluster: DevCluster,
  directory: string,
  program: ProgramSpec,
): Promise<Upgrade> {
  const { layout, teeChoice } = cluster;
  const tees = acceptedTees(teeChoice);
  const oldValues = await coordinatorValuesOf(cluster.tee, teeChoice, cluster.coordinator);
  const newValues = await coordinatorValuesOf(cluster.tee, teeChoice, program);
  const oldInitdata = await readFile(layout.initdata, 'utf8');
  const before = configured(oldValues, tees, oldInitdata);
  const document = JSON.parse(oldInitdata) as { readonly peers?: readonly object[] };
  const initdata = `${JSON.stringify({ ...document, peers: before }, null, 2)}\n`;
  const initdataFile = join(directory, 'coordinator-initdata.json');
  await writeFile(initdataFile, initdata, { mode: 0o600 });
  const after = configured(newValues, tees, initdata);
  const values = JSON.parse(await readFile(layout.referenceValues, 'utf8')) as object;
  const listed = JSON.stringify({ ...values, coordinators: [...before, ...after] }, null, 2);
  await writeFile(layout.referenceValues, `${listed}\n`);
  return { program, initdataFile, before, after };
}

/** Copies the measured directories and symlinks everything else. */
async function copyOfCoordinator(
  directory: string,
): Promise<Pick<NextVersion, 'program' | 'stateVersion'>> {
  const coordinator = PROGRAMS.find(({ name }) => name === 'coordinator');
  if (coordinator === undefined) {
    throw new DevClusterError('DEVCLUSTER_STEP_FAILED', 'no Coordinator is measured', {});
  }
  const root = join(directory, 'next');
  const own = join(root, 'node_modules', '@witan');
  await mkdir(own, { recursive: true });
  await cp(join(REPOSITORY_ROOT, 'packages'), join(root, 'packages'), {
    recursive: true,
    filter: (path) => !path.endsWith('/test') && !path.endsWith('/node_modules'),
  });
  for (const name of ['package.json', 'package-lock.json']) {
    await cp(join(REPOSITORY_ROOT, name), join(root, name));
  }
  const modules = join(REPOSITORY_ROOT, 'node_modules');
  for (const name of await readdir(modules)) {
    if (name !== '@witan') await symlink(join(modules, name), join(root, 'node_modules', name));
  }
  for (const name of await readdir(join(root, 'packages'))) {
    await symlink(`../../packages/${name}`, join(own, name));
  }
  await edit(join(root, VERSION_FILE), /VERSION = '[^']+'/, `VERSION = '${NEXT_VERSION}'`);
  const commands = join(root, COMMANDS_FILE);
  const now = /STATE_VERSION: number = (\d+)/.exec(await readFile(commands, 'utf8'))?.[1];
  const stateVersion = Number(now ?? '0') + 1;
  const version = String(stateVersion);
  await edit(commands, /STATE_VERSION: number = \d+/, `STATE_VERSION: number = ${version}`);
  const sealing = `$& if (step?.target === 'sealing') return ${version};`;
  await edit(join(root, ROTATE_FILE), /since: \(\{ step \}\) => \{/, sealing);
  return { program: { ...coordinator, root }, stateVersion };
}

async function edit(file: string, what: RegExp, by: string): Promise<void> {
  const source = await readFile(file, 'utf8');
  if (!what.test(source)) {
    const fields = { file, expected: what.source };
    const message = 'the next version was not made';
    throw new DevClusterError('DEVCLUSTER_STEP_FAILED', message, { fields });
  }
  await writeFile(file, source.replace(what, by));
}
