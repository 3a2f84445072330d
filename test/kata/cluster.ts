/** The test's own Kubernetes cluster: one node with containerd 2 and Kata's runtime handlers. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kubernetes, run, until } from '@witan/suite';
import { Hypervisor } from './hypervisor.ts';
import { missingComponents, startSnapshotter } from './real/components.ts';
import { PAUSE_IMAGE, startRegistry, type Registry } from './registry.ts';
import { atMostOnce, NODE_ADDRESS, step, type Rig, type Workspace } from './rig.ts';
import { vmHandlers } from './vm/classes.ts';

/** A runtime handler of containerd. It gets a RuntimeClass of the same name. */
export interface Handler {
  readonly name: string;
  readonly shim: string;
  readonly configuration: string;
  /** The socket of a snapshotter of its own. */
  readonly snapshotter?: string;
}

/** Runs until the test ends. */
export interface Cluster {
  readonly hypervisor: Hypervisor;
  readonly registry: Registry;
}

/** The class whose pods run in native guests. */
export const NATIVE_CLASS = 'kata-qemu-snp';
/** The class whose pods also have the forwarder of cloud-api-adaptor. */
export const PEER_POD_CLASS = 'kata-remote';
/** The class with the real guest components and snapshotter, if Kata's directory has them. */
export const REAL_CLASS = 'kata-qemu-snp-real';
/** Long enough for a busy machine. */
export const WAIT_MS = 420_000;

function containerdConfiguration(
  cache: string,
  node: string,
  handlers: readonly Handler[],
): string {
  const cri = "plugins.'io.containerd.cri.v1";
  const ownSnapshotter = (name: string, socket: string): string => `snapshotter = "nydus"
[${cri}.images'.runtime_platforms.${name}]
snapshotter = "nydus"
[proxy_plugins.nydus]
type = "snapshot"
address = "${socket}"
`;
  // The annotations are those that kata-deploy configures.
  const runtimes = handlers.map(
    ({ name, shim, configuration, snapshotter }) => `[${cri}.runtime'.containerd.runtimes.${name}]
runtime_type = "io.containerd.${name}.v2"
runtime_path = "${shim}"
privileged_without_host_devices = true
pod_annotations = ["io.katacontainers.*"]
container_annotations = ["io.kubernetes.container.terminationMessage*"]
options = { ConfigPath = "${configuration}" }
${snapshotter === undefined ? '' : ownSnapshotter(name, snapshotter)}`,
  );
  return `version = 3
imports = []
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.nri.v1.nri"]
[${cri}.images']
pinned_images = { sandbox = "${PAUSE_IMAGE}" }
registry = { config_path = "${node}/hosts" }
use_local_image_pull = true
disable_snapshot_annotations = ${handlers.every((one) => one.snapshotter === undefined)}
[${cri}.runtime']
restrict_oom_score_adj = true
cni = { bin_dirs = ["${cache}/debian/usr/lib/cni"], conf_dir = "${node}/cni" }
${runtimes.join('')}`;
}

function kubeconfig(node: string): object {
  const cluster = {
    server: `https://${NODE_ADDRESS}:6443`,
    'certificate-authority': join(node, 'server.crt'),
  };
  return {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'node', cluster }],
    users: [{ name: 'admin', user: { token: 'admin' } }],
    contexts: [{ name: 'node', context: { cluster: 'node', user: 'admin' } }],
    'current-context': 'node',
  };
}

/** Starts the node, with runc and these handlers, and returns its registry. */
export async function startNode(
  workspace: Workspace,
  handlers: readonly Handler[],
): Promise<Registry> {
  const node = join(workspace.directory, 'node');
  mkdirSync(node);
  writeFileSync(
    join(node, 'containerd.toml'),
    containerdConfiguration(workspace.cache, node, handlers),
  );
  writeFileSync(join(node, 'kubeconfig'), JSON.stringify(kubeconfig(node)));
  process.env['KUBECONFIG'] = join(node, 'kubeconfig');
  await run(join(import.meta.dirname, 'node.sh'), [node, NODE_ADDRESS], { timeoutMs: WAIT_MS });
  const registry = await startRegistry(workspace);
  const kubernetes = new Kubernetes('default');
  const items = handlers.map(({ name }) => {
    return {
      apiVersion: 'node.k8s.io/v1',
      kind: 'RuntimeClass',
      metadata: { name },
      handler: name,
    };
  });
  if (items.length > 0)
    await kubernetes.apply(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const isReady = async (): Promise<true | undefined> =>
    /\bReady\b/.test(await kubernetes.kubectl('get', 'nodes')) || undefined;
  await until(`a ready node; see the logs in ${node}`, WAIT_MS, isReady, 1_000);
  return registry;
}

async function start(rig: Rig): Promise<Cluster> {
  const hypervisor = new Hypervisor(rig);
  const real = {
    name: REAL_CLASS,
    shim: rig.release.shim,
    configuration: hypervisor.realConfiguration,
  };
  const registry = await startNode(rig, [
    { name: NATIVE_CLASS, shim: rig.release.shim, configuration: hypervisor.configuration },
    { name: PEER_POD_CLASS, shim: rig.release.shim, configuration: hypervisor.configuration },
    ...(missingComponents(rig) ? [] : [{ ...real, snapshotter: startSnapshotter(rig) }]),
    ...vmHandlers(rig),
  ]);
  return { hypervisor, registry };
}

/** Starts the cluster when the first scenario needs it. */
export const clusterOf: (rig: Rig) => Promise<Cluster> = atMostOnce((rig) =>
  step('started Kubernetes', () => start(rig)),
);
