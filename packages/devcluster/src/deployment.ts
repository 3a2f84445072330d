/** A development cluster with the example deployment set, made by the same commands as a user's. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { OwnerKeyType } from '@witan/keys';
import { REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';
import { upCluster, type DevCluster } from './cluster.ts';
import { LOAD_PROGRAM, waitForStatuses } from './harness.ts';
import type { SlotSettings } from './layout.ts';
import type { TeeChoice } from './reference-values.ts';
import { witanRunner, type RunCli } from './quickstart/witan.ts';
import { freePorts } from './servers/ports.ts';

/** A generous timeout, for heavily loaded machines. */
const WAIT_MS = 90_000;

/** A cluster that serves, with its owner's files. */
export interface Deployment {
  readonly cluster: DevCluster;
  readonly manifestFile: string;
  readonly ownerKeyFile: string;
  /** Options that every command against this cluster needs. */
  readonly options: readonly string[];
  /** The same options, for other endpoints. */
  readonly optionsAt: (...endpoints: readonly string[]) => readonly string[];
  readonly witan: RunCli;
  /** Sets a manifest as the owner. The default endpoints are those of `options`. */
  readonly set: (file: string, endpoints?: readonly string[]) => Promise<void>;
  /** @param made the output of another `witan generate` than the first */
  initdata(workload: string, made?: string): Promise<Uint8Array>;
}

/** Optional features of the cluster. */
export interface DeploymentSettings {
  readonly slotCount?: number;
  readonly relays?: boolean;
  readonly operators?: boolean;
  /** Opens the key broker of every slot on a free port. */
  readonly keyBroker?: boolean;
  readonly tee?: TeeChoice;
  readonly allowOverrides?: boolean;
  readonly coordinator?: ProgramSpec;
  readonly places?: readonly SlotSettings[];
  readonly sealing?: unknown;
  readonly floorKeeper?: unknown;
  /** Owners who only hold a recovery share, beside alice: name and type of key. */
  readonly recoveryOwners?: Readonly<Record<string, OwnerKeyType>>;
  readonly signal?: AbortSignal;
  /** Runs after the cluster has bootstrapped and before anything is generated. */
  readonly prepare?: (cluster: DevCluster) => Promise<void>;
}

/** Path of the example deployment. */
export const EXAMPLE: string = join(REPOSITORY_ROOT, 'deploy/examples/shop.yaml');

/** Starts a cluster in `directory`, which stops with this process, and sets the first manifest. */
export async function startDeployment(
  directory: string,
  settings: DeploymentSettings = {},
): Promise<Deployment> {
  const slotCount = settings.slotCount ?? 3;
  const cluster = await upCluster({
    directory: join(directory, 'cluster'),
    slotCount,
    exitWithParent: true,
    relays: settings.relays ?? false,
    operators: settings.operators ?? false,
    keyBrokerPorts: settings.keyBroker === true ? await freePorts(slotCount) : undefined,
    tee: settings.tee ?? 'snp',
    allowOverrides: settings.allowOverrides ?? false,
    extraPrograms: [LOAD_PROGRAM],
    sealing: settings.sealing,
    floorKeeper: settings.floorKeeper,
    ...(settings.places === undefined ? {} : { places: settings.places }),
    ...(settings.coordinator === undefined ? {} : { coordinator: settings.coordinator }),
    ...(settings.signal === undefined ? {} : { signal: settings.signal }),
  });
  await waitForStatuses(
    cluster,
    'a founded cluster',
    (all) => all.length === slotCount && all.every(({ leader }) => leader !== ''),
    WAIT_MS,
  );
  await settings.prepare?.(cluster);
  const witan = witanRunner(() => undefined);
  const made = join(directory, 'deployment');
  const ownerKeyFile = join(made, 'owner', 'alice.key.pem');
  const manifestFile = join(made, 'manifest.json');
  const config = ['--config-dir', join(directory, 'config')];
  const optionsAt: Deployment['optionsAt'] = (...at) => ['--endpoint', at.join(','), ...config];
  const { endpoints } = cluster;
  const set: Deployment['set'] = async (file, at = endpoints) => {
    await witan(['set', '--manifest', file, '--owner-key', ownerKeyFile, ...optionsAt(...at)]);
  };
  await writeManifest(witan, cluster, made, settings.recoveryOwners ?? {});
  await set(manifestFile);
  await waitForStatuses(
    cluster,
    'generation 1 everywhere',
    (all) => all.length === slotCount && all.every(({ generation }) => generation === 1),
    WAIT_MS,
  );
  return {
    cluster,
    manifestFile,
    ownerKeyFile,
    options: optionsAt(...endpoints),
    optionsAt,
    witan,
    set,
    initdata: async (workload, other = made) =>
      new Uint8Array(await readFile(join(other, 'initdata', `${workload}.toml`))),
  };
}

/** Owners' keys and the manifest, in `made`. */
async function writeManifest(
  witan: RunCli,
  cluster: DevCluster,
  made: string,
  recoveryOwners: Readonly<Record<string, OwnerKeyType>>,
): Promise<void> {
  const owners = join(made, 'owner');
  const holders = Object.entries(recoveryOwners);
  for (const [name, type] of [['alice', 'p256'] as const, ...holders]) {
    await witan(['owner', 'create', '--name', name, '--type', type, '--out', owners]);
  }
  const values = ['--reference-values', cluster.layout.referenceValues];
  const alice = ['--owner', join(owners, 'alice.pub.pem')];
  const others = holders.flatMap(([name]) => ['--recovery-owner', join(owners, `${name}.pub.pem`)]);
  await witan(['generate', '-f', EXAMPLE, '--out', made, ...values, ...alice, ...others]);
}
