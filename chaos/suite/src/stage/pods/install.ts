/** From nothing to a verified deployment, with the commands of the manual. */
import { bundledMeasurement } from '@witan/tee-sim';
import { Kubernetes } from './kubernetes.ts';
import type { Owner } from './owner.ts';

/** Where `witan install` writes what to expect of Coordinators and workloads. */
export const REFERENCE_VALUES = 'witan-reference-values.json';
/** The manifest that `witan deploy` has set. */
export const MANIFEST = 'witan-deployment/made/manifest.json';

/** What `REFERENCE_VALUES` holds. */
export interface InstalledValues {
  readonly coordinators: readonly unknown[];
  readonly workload: readonly { readonly measurement: readonly string[] }[];
}

export function installedValues(owner: Owner): InstalledValues {
  return JSON.parse(owner.read(REFERENCE_VALUES)) as InstalledValues;
}

/**
 * Writes what `kubectl apply` takes, and the reference values beside it.
 *
 * @param program of the bundle, which workloads may run beside the initializer
 */
export async function prepareCoordinators(
  owner: Owner,
  replicas: number,
  program: string,
): Promise<string> {
  const { namespace } = owner.cluster;
  const version = ['--kubernetes', await Kubernetes.version()];
  const args = ['install', '--simulated', '--namespace', namespace, ...version];
  const yaml = await owner.witan([...args, '--replicas', String(replicas)]);
  const values = installedValues(owner);
  const measured = await bundledMeasurement(program, owner.dist);
  const workload = values.workload.map((entry) => ({
    ...entry,
    measurement: [...new Set([...entry.measurement, measured])],
  }));
  owner.write(REFERENCE_VALUES, `${JSON.stringify({ ...values, workload }, null, 2)}\n`);
  return yaml;
}

/**
 * Runs `witan deploy`: manifest, workloads and the proof that all is as the owner said.
 *
 * @param files of other workloads
 * @param program of the bundle, which gets a pod of its name
 * @param settings what the program is told
 */
export async function deployWorkloads(
  owner: Owner,
  files: readonly string[],
  program: string,
  settings: object,
): Promise<void> {
  const { cluster } = owner;
  const data = { 'settings.json': JSON.stringify(settings) };
  const map = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: program }, data };
  await cluster.apply(JSON.stringify(map));
  // A pod cannot be changed, only replaced.
  await cluster.kubectl('delete', 'pod', program, '--ignore-not-found');
  const client = owner.write(`${program}.yaml`, JSON.stringify(clientPod(program)));
  const named = [...files, client].flatMap((file) => ['-f', file]);
  const place = ['--namespace', cluster.namespace];
  await owner.witan(['deploy', ...named, '--owner', owner.name, ...place]);
  await cluster.started(program);
}

/** A workload that makes its own evidence, with the initializer beside it that every one has. */
function clientPod(program: string): object {
  const path = "metadata.annotations['io.katacontainers.config.hypervisor.cc_init_data']";
  const container = {
    name: program,
    image: 'localhost/witan/cli:0.3.0',
    command: [
      '/usr/local/bin/node',
      `/opt/witan/dist/simulated/${program}.js`,
      '/settings/settings.json',
    ],
    env: [
      { name: 'WITAN_SIM_KEYS', value: '/keys' },
      { name: 'WITAN_INITDATA', value: '/initdata/initdata' },
    ],
    volumeMounts: ['settings', 'keys', 'initdata'].map((name) => ({ name, mountPath: `/${name}` })),
  };
  const initdata = { items: [{ path: 'initdata', fieldRef: { fieldPath: path } }] };
  const volumes = [
    { name: 'settings', configMap: { name: program } },
    { name: 'keys', secret: { secretName: 'witan-simulated-tee' } },
    { name: 'initdata', downwardAPI: initdata },
  ];
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name: program,
      labels: { app: program },
      annotations: { 'witan.dev/secrets': 'greeting' },
    },
    spec: {
      runtimeClassName: 'kata-qemu-snp',
      restartPolicy: 'Never',
      containers: [container],
      volumes,
    },
  };
}
