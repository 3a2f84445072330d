/** The step `cluster`: everything that the API server knows before a pod starts. */
import { asMillis, type Toleration } from '@witan/kubernetes';
import { conditionOf, type KubeObject } from '../../../kubernetes/objects.ts';
import type { Node, Probes } from '../probes.ts';
import { Failure } from '../report.ts';

type Strings = Readonly<Record<string, string>>;
type Taint = Omit<Toleration, 'operator'>;

interface RuntimeClass extends KubeObject {
  readonly handler: string;
  readonly overhead?: { readonly podFixed?: Strings };
  readonly scheduling?: {
    readonly nodeSelector?: Strings;
    readonly tolerations?: readonly Partial<Toleration>[];
  };
}

type NodeObject = KubeObject & {
  readonly spec?: { readonly taints?: readonly Taint[] };
  readonly status?: {
    readonly allocatable?: Strings;
    readonly nodeInfo?: Strings;
    readonly runtimeHandlers?: readonly { readonly name?: string }[];
  };
};

interface StorageClass extends KubeObject {
  readonly provisioner: string;
  readonly reclaimPolicy?: string;
}

const COORDINATORS = 3;

/** @returns the nodes to test */
export async function checkNodes(probes: Probes): Promise<readonly Node[]> {
  const { steps, plan, report } = probes;
  const { runtimeClass: name } = plan.options;
  const classes = await steps.get<RuntimeClass>(undefined, ['runtimeclasses']);
  const runtimeClass = classes.find(({ metadata }) => metadata.name === name);
  if (runtimeClass === undefined) {
    const text = `there is no RuntimeClass ${name}; the cluster has: ${namesOf(classes)}`;
    throw new Failure(
      undefined,
      text,
      'install Kata with this class, or pass another --runtime-class',
    );
  }
  const chosen = choose(probes, runtimeClass, await steps.get<NodeObject>(undefined, ['nodes']));
  const nodes = chosen.map((node, index) => checkNode(probes, runtimeClass, node, index));
  if (nodes.length < COORDINATORS && plan.options.node === undefined)
    report.warn(undefined, `high availability needs ${COORDINATORS} nodes; found ${nodes.length}`);
  return nodes;
}

function choose(
  { plan, report }: Probes,
  { scheduling }: RuntimeClass,
  all: readonly NodeObject[],
): readonly NodeObject[] {
  const selector = Object.entries({ ...scheduling?.nodeSelector, ...plan.placement.nodeSelector });
  const tolerations = [...(scheduling?.tolerations ?? []), ...(plan.placement.tolerations ?? [])];
  const labels = selector.map((pair) => pair.join('=')).join(', ') || 'none';
  const { node: named } = plan.options;
  const chosen = all.filter((node) => {
    const { metadata, spec } = node;
    if (named?.includes(metadata.name) === false) return false;
    if (selector.some(([key, value]) => metadata.labels?.[key] !== value)) return false;
    if (conditionOf(node, 'Ready') === undefined)
      throw new Failure(
        metadata.name,
        'the node is not ready',
        'repair it, or name the others with --node',
      );
    const taint = spec?.taints?.find((one) => !isTolerated(one, tolerations));
    if (taint !== undefined)
      report.warn(metadata.name, `not tested: it has the taint ${taint.key}`);
    return taint === undefined;
  });
  const absent = named?.find((name) => !chosen.some(({ metadata }) => metadata.name === name));
  if (chosen.length > 0 && absent === undefined) return chosen;
  throw new Failure(
    absent,
    `no ${absent ? 'such ' : ''}node accepts the class’s pods; required labels: ${labels}`,
    'check that kata-deploy has labeled the nodes, and pass --toleration for their taints',
  );
}

function isTolerated(taint: Taint, tolerations: readonly Partial<Toleration>[]): boolean {
  const matches = ({ key, operator, value = '', effect }: Partial<Toleration>): boolean =>
    (!key || key === taint.key) &&
    (!effect || effect === taint.effect) &&
    (operator === 'Exists' || value === (taint.value ?? ''));
  return taint.effect === 'PreferNoSchedule' || tolerations.some(matches);
}

function checkNode(
  { plan, report }: Probes,
  { handler, overhead }: RuntimeClass,
  node: NodeObject,
  index: number,
): Node {
  const { name } = node.metadata;
  const { allocatable = {}, nodeInfo = {}, runtimeHandlers = [] } = node.status ?? {};
  const { containerRuntimeVersion: runtime = 'unknown', kubeletVersion, kernelVersion } = nodeInfo;
  if (!/^cri-o:|^containerd:\/\/v?(?:[2-9]|\d\d)/.test(runtime))
    throw new Failure(
      name,
      `the container runtime is ${runtime}`,
      'install containerd 2.0 or later',
    );
  // Older kubelets report no handlers.
  if (runtimeHandlers.length > 0 && !runtimeHandlers.some((one) => one.name === handler)) {
    const fix = 'read the log of kata-deploy on this node, and restart the container runtime';
    throw new Failure(name, `the container runtime has no handler ${handler}`, fix);
  }
  const { cpuMillis, memoryBytes } = plan.sizes[0].limits;
  const own: Readonly<Record<string, number>> = { cpu: cpuMillis, memory: memoryBytes * 1000 };
  for (const [path, extra] of Object.entries({ cpu: '0', memory: '0', ...overhead?.podFixed })) {
    const value = allocatable[path] ?? '0';
    if (asMillis({ path, value }) >= (own[path] ?? 0) + asMillis({ path, value: extra })) continue;
    throw new Failure(
      name,
      `${value} of ${path} is too little for a Coordinator and the class’s overhead of ${extra}`,
      path in own
        ? 'use a larger node'
        : 'enable the TEE in the firmware and kernel, so that the node offers this resource',
    );
  }
  report.pass(name, `${runtime}, kubelet ${kubeletVersion}, Linux ${kernelVersion}`);
  return { name, index, containerRuntime: runtime.startsWith('cri-o') ? 'cri-o' : 'containerd' };
}

/** @returns the StorageClass for the test claims; undefined with `--no-volume` */
export async function checkStorage({ steps, plan, report }: Probes): Promise<string | undefined> {
  const { storageClass: wanted, volume, useUpVolumes } = plan.options;
  if (!volume) return undefined;
  const classes = await steps.get<StorageClass>(undefined, ['storageclasses']);
  const found = classes.find(({ metadata: { name, annotations } }) =>
    wanted === undefined
      ? annotations?.['storageclass.kubernetes.io/is-default-class'] === 'true'
      : name === wanted,
  );
  if (found === undefined) {
    const missing = wanted === undefined ? 'default StorageClass' : `StorageClass ${wanted}`;
    const fix = 'pass a --storage-class that provides volumeMode: Block, or --no-volume';
    throw new Failure(
      undefined,
      `there is no ${missing}; the cluster has: ${namesOf(classes)}`,
      fix,
    );
  }
  const { name } = found.metadata;
  const risk = useUpVolumes === true ? undefined : await riskOf(steps, found);
  if (risk !== undefined) {
    const fix = 'pass --no-volume, or --use-up-volumes if you can spare one volume for each node';
    throw new Failure(undefined, `a test claim of the StorageClass ${name} would ${risk}`, fix);
  }
  report.pass(undefined, `StorageClass ${name} (${found.provisioner})`);
  return name;
}

/** A claim prefers an existing volume, and deleting the claim can then delete its data (I16). */
async function riskOf(
  steps: Probes['steps'],
  { metadata, provisioner, reclaimPolicy }: StorageClass,
): Promise<string | undefined> {
  if (provisioner === 'kubernetes.io/no-provisioner') return 'take an existing volume';
  const volumes = await steps.get<KubeObject & { readonly spec: Strings }>(undefined, [
    'persistentvolumes',
  ]);
  const free = volumes.filter(
    ({ spec }) =>
      spec['storageClassName'] === metadata.name &&
      spec['volumeMode'] === 'Block' &&
      !('claimRef' in spec),
  );
  if (free.length > 0) return `take an existing volume: ${namesOf(free)}`;
  return reclaimPolicy === 'Retain' ? 'leave its volume behind' : undefined;
}

function namesOf(objects: readonly KubeObject[]): string {
  return objects.map(({ metadata }) => metadata.name).join(', ') || 'none';
}
