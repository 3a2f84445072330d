/**
 * The size of a pod's virtual machine. The kubelet adds up the limits of the pod's containers, and
 * Kata sizes the machine from that sum once: a confidential guest has no hotplug.
 */
import { asFields, field, invalid, optionalList, type Fields, type Located } from '../fields.ts';
import { mapIn } from './pods.ts';
import { asMillis } from './quantity.ts';

/** The settings of a Kata configuration that size a machine. */
export interface Sizing {
  /**
   * `add`: limits add to the defaults (the Go runtime; runtime-rs before 4.0). `overhead`: with any
   * limit, limits add to the overhead instead (runtime-rs). `fixed`: limits do not count.
   */
  readonly rule: 'add' | 'overhead' | 'fixed';
  readonly defaultVcpus: number;
  readonly defaultMemoryMiB: number;
  readonly overheadVcpus: number;
  readonly overheadMemoryMiB: number;
}

/** The limits of a whole pod; 0 is none. */
export interface PodLimits {
  readonly cpuMillis: number;
  readonly memoryBytes: number;
}

/** The size of a virtual machine. */
export interface MachineSize {
  readonly vcpus: number;
  readonly memoryMiB: number;
}

/** A pod's properties that size its machine. */
export interface PodDemand {
  /** The sum of the limits that are set. */
  readonly limits: PodLimits;
  /** The same for kubelets that pass no limit on unless every container has one. */
  readonly completeLimits: PodLimits;
  /** From Kata's annotations `default_vcpus` and `default_memory`. */
  readonly overrides: Partial<Pick<Sizing, 'defaultVcpus' | 'defaultMemoryMiB'>>;
}

/** Prefix of the annotations with which a pod changes Kata's hypervisor settings. */
export const HYPERVISOR_ANNOTATION = 'io.katacontainers.config.hypervisor.';
/** Bytes in a mebibyte. */
export const MIB: number = 1024 * 1024;

/** The sizing of a runtime class in an unchanged Kata 4 release. */
export function stockSizing(runtimeClass: string): Sizing {
  const defaults = { defaultVcpus: 1, defaultMemoryMiB: 2048 };
  return runtimeClass.includes('-runtime-rs')
    ? { rule: 'overhead', ...defaults, overheadVcpus: 0.4, overheadMemoryMiB: 128 }
    : { rule: 'add', ...defaults, overheadVcpus: 0, overheadMemoryMiB: 0 };
}

/** Kata's formula (pkg/oci/utils.go, cpu_mem/initial_size.rs), in its 32-bit arithmetic. */
export function machineSize(sizing: Sizing, limits: PodLimits): MachineSize {
  const cpus = sizing.rule === 'fixed' ? 0 : Math.fround(limits.cpuMillis / 1000);
  const memory = sizing.rule === 'fixed' ? 0 : Math.floor(limits.memoryBytes / MIB);
  const vcpusWith = (base: number): number =>
    Math.max(1, Math.ceil(Math.fround(Math.fround(base) + cpus)));
  if (sizing.rule === 'overhead' && (cpus > 0 || memory > 0)) {
    const memoryMiB = sizing.overheadMemoryMiB + memory + (memory % 2);
    return { vcpus: vcpusWith(sizing.overheadVcpus), memoryMiB };
  }
  return { vcpus: vcpusWith(sizing.defaultVcpus), memoryMiB: sizing.defaultMemoryMiB + memory };
}

/** Limits that give a machine of exactly this size, if there are any. */
export function limitsFor(
  sizing: Sizing,
  { vcpus, memoryMiB }: MachineSize,
): PodLimits | undefined {
  const above = (baseVcpus: number, baseMiB: number): PodLimits => ({
    cpuMillis: Math.max(0, vcpus - Math.ceil(baseVcpus)) * 1000,
    memoryBytes: Math.max(0, memoryMiB - baseMiB) * MIB,
  });
  return [
    above(sizing.defaultVcpus, sizing.defaultMemoryMiB),
    above(sizing.overheadVcpus, sizing.overheadMemoryMiB),
  ].find((limits) => {
    const size = machineSize(sizing, limits);
    return size.vcpus === vcpus && size.memoryMiB === memoryMiB;
  });
}

/** The sizes that a pod may get: one, or two where kubelets differ. The usual one is first. */
export function machineSizes(
  sizing: Sizing,
  { limits, completeLimits, overrides }: PodDemand,
): readonly [MachineSize, ...MachineSize[]] {
  const usual = machineSize({ ...sizing, ...overrides }, limits);
  const other = machineSize({ ...sizing, ...overrides }, completeLimits);
  const isSame = other.vcpus === usual.vcpus && other.memoryMiB === usual.memoryMiB;
  return isSame ? [usual] : [usual, other];
}

/** @throws KubernetesError for a limit or an annotation that is not a number */
export function podDemand(spec: Located<Fields>, annotations: Located<Fields>): PodDemand {
  const [cpu, memory] = [podLimit(spec, 'cpu'), podLimit(spec, 'memory')];
  const memoryBytes = Math.ceil(memory.millis / 1000);
  const vcpus = field(annotations, `${HYPERVISOR_ANNOTATION}default_vcpus`);
  const memoryMiB = field(annotations, `${HYPERVISOR_ANNOTATION}default_memory`);
  return {
    limits: { cpuMillis: cpu.millis, memoryBytes },
    completeLimits: {
      cpuMillis: cpu.isComplete ? cpu.millis : 0,
      memoryBytes: memory.isComplete ? memoryBytes : 0,
    },
    overrides: {
      ...(vcpus && { defaultVcpus: positive(vcpus, 'a number of vCPUs') }),
      ...(memoryMiB && { defaultMemoryMiB: mebibytes(memoryMiB) }),
    },
  };
}

function positive(located: Located, expected: string): number {
  const number = /^\d{1,9}(\.\d{1,9})?$/.test(String(located.value)) ? Number(located.value) : 0;
  if (number > 0) return number;
  throw invalid(located, `${expected} above 0`);
}

/** runtime-rs also takes a unit. */
function mebibytes(located: Located): number {
  const [, value = located.value, unit] = /^(\d+)([MG])iB?$/.exec(String(located.value)) ?? [];
  return positive({ ...located, value }, 'a number of MiB') * (unit === 'G' ? 1024 : 1);
}

/** The limit of a container or of a whole pod, in thousandths; 0 is none. */
export function limitOf(owner: Located<Fields>, resource: 'cpu' | 'memory'): number {
  const limit = field(mapIn(mapIn(owner, 'resources'), 'limits'), resource);
  return limit === undefined ? 0 : asMillis(limit);
}

/** The most that the containers may use at one time (Kubernetes, `resource.PodLimits`). */
function podLimit(
  spec: Located<Fields>,
  resource: 'cpu' | 'memory',
): { readonly millis: number; readonly isComplete: boolean } {
  const shared = limitOf(spec, resource);
  if (shared > 0) return { millis: shared, isComplete: true };
  const initContainers = optionalList(spec, 'initContainers').map(asFields);
  const containers = optionalList(spec, 'containers').map(asFields);
  let sidecars = 0;
  let peak = 0;
  for (const container of initContainers) {
    const together = sidecars + limitOf(container, resource);
    peak = Math.max(peak, together);
    if (container.value['restartPolicy'] === 'Always') sidecars = together;
  }
  const running = containers.reduce((sum, one) => sum + limitOf(one, resource), sidecars);
  return {
    millis: Math.max(peak, running),
    isComplete: [...initContainers, ...containers].every((one) => limitOf(one, resource) > 0),
  };
}
