/** The virtual machine of each pod: its size, its reference values, and whether the pod fits. */
import { isPeerPodClass, machineSizes, MIB, stockSizing } from '@witan/kubernetes';
import type { DeployedWorkload, Images, MachineSize, Report } from '@witan/kubernetes';
import { CliError } from '../errors.ts';
import { checkGuestTexts, redirectWarnings } from '../kata/guest-pull.ts';
import type { TomlTable } from '../kata/toml.ts';
import {
  guestOf,
  hasSmallRun,
  hasSystemd,
  notMeasured,
  valuesFor,
  type MeasuredGuest,
} from '../reference-values/guests.ts';
import type { Output } from '../output/printer.ts';
import {
  bareMetalValues,
  type ReferenceValuesFile,
  type WorkloadValues,
} from '../reference-values/reference-values-file.ts';
import { gpuFields } from './gpus.ts';

/** One pod's machine. */
export interface Machine extends MachineSize {
  /** Its vCPUs if Witan added no containers. */
  readonly applicationVcpus: number;
  /** The size under kubelets that ignore limits unless every container has one, if it differs. */
  readonly alternative: MachineSize | null;
  readonly values: readonly WorkloadValues[];
  readonly warnings: readonly string[];
}

/** A workload with its machine. */
export interface SizedWorkload extends DeployedWorkload {
  readonly machine: Machine;
}

/** The initializer's image, unpacked (docs/development/build-images.md). */
const INITIALIZER_IMAGE_MIB = 156;
/** Kata's GPU classes have this parameter. */
const CGROUP_V2 = /(?:^| )cgroup_no_v1=all(?: |$)/;

/**
 * Without measured guests, sizes are those of an unchanged Kata release.
 *
 * @param report receives the error of a workload, which is left out
 */
export function withMachines(
  workloads: readonly DeployedWorkload[],
  file: ReferenceValuesFile,
  images: Images | undefined,
  report: Report,
): readonly SizedWorkload[] {
  const machineOf = (workload: DeployedWorkload): Machine => {
    const { object, needs } = workload;
    const name = workload.runtimeClass;
    const pull = file.simulated ? undefined : checkGuestTexts(workload.guestTexts, object);
    if (file.simulated === undefined && isPeerPodClass(name)) return peerPodMachine(workload, file);
    const listed = bareMetalValues(file);
    if (listed.length === 0) throw notMeasured(object, 'runtime class kata-remote', name);
    const guest = file.guests && guestOf(file.guests, name, object);
    const [annotation] = needs.kernelAnnotations;
    if (guest !== undefined && annotation !== undefined) {
      throw notMeasured(object, 'kernel settings in a drop-in of the runtime class', annotation);
    }
    if (file.simulated === undefined && !hasSystemd(name, guest))
      refuseSystemdFeatures(workload, guest);
    const sizing = guest?.sizing ?? stockSizing(name);
    const [size, alternative = null] = machineSizes(sizing, needs.demand);
    const fields = guest && valuesFor(guest, needs.demand, object);
    const memoryMiB = Math.min(size.memoryMiB, alternative?.memoryMiB ?? Infinity);
    const values: readonly WorkloadValues[] = fields
      ? [{ tee: fields['tee'] === 'tdx' ? 'tdx' : 'snp', fields }]
      : listed;
    const isSmall = hasSmallRun(name, guest) && pull?.has('work_dir') !== true;
    if (file.simulated === undefined && guest && isInMemory(workload, pull))
      refuseOversized(workload, size.memoryMiB, images);
    // An open guest is reported as a missing protection.
    const needsBlock = guest?.launchRecord !== undefined && !workload.isMeshed;
    const gpus = gpuFields(workload, file.gpus, guest);
    return {
      ...size,
      alternative,
      applicationVcpus: machineSizes(sizing, needs.applicationDemand)[0].vcpus,
      values: values.map((one) => ({ ...one, fields: { ...one.fields, ...gpus } })),
      warnings:
        file.simulated === undefined
          ? [
              ...memoryWarnings(workload, memoryMiB, isSmall ? 1 / 5 : 1 / 2, images),
              ...(needsBlock ? redirectWarnings(object, pull) : []),
              ...(guest ? [] : launchWarnings(workload, listed)),
            ]
          : [],
    };
  };
  return workloads.flatMap((workload) => {
    try {
      return { ...workload, machine: machineOf(workload) };
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      report(error, workload.path);
      return [];
    }
  });
}

/** The size is a minimum: the adaptor chooses among its instance types. */
function peerPodMachine(
  { object, runtimeClass, needs }: DeployedWorkload,
  { peerPods: values }: ReferenceValuesFile,
): Machine {
  if (values === undefined) {
    const expected =
      'an installation with --azure-values; peer pods on AWS and GCP cannot be attested ' +
      '(docs/reference/azure-evidence.md)';
    throw notMeasured(object, expected, runtimeClass);
  }
  const sizing = { ...stockSizing(runtimeClass), rule: 'overhead' } as const;
  const [size] = machineSizes(sizing, needs.demand);
  const applicationVcpus = machineSizes(sizing, needs.applicationDemand)[0].vcpus;
  return { ...size, applicationVcpus, alternative: null, values, warnings: [] };
}

/**
 * Only systemd makes the guest's mounts shared, which an encrypted volume needs to reach the
 * application. The mesh's firewall needs cgroup v2, which the agent mounts only on request.
 */
function refuseSystemdFeatures(workload: DeployedWorkload, guest: MeasuredGuest | undefined): void {
  const hasCgroupV2 = guest === undefined || CGROUP_V2.test(guest.commandLine);
  const features = [
    ...(workload.isMeshed && !hasCgroupV2 ? ['the service mesh without cgroup_no_v1=all'] : []),
    ...(workload.encryptedVolumes.length > 0 ? ['encrypted volumes'] : []),
  ];
  if (features.length === 0) return;
  const found = `${features.join(' and ')} in ${workload.runtimeClass}`;
  const fields = { path: workload.object, expected: 'a guest with systemd', found };
  throw new CliError('CLI_GUEST_WITHOUT_SYSTEMD', { fields });
}

/** Reference values without measured guests do not say which launch they belong to. */
function launchWarnings(
  { object, runtimeClass, needs }: DeployedWorkload,
  values: readonly WorkloadValues[],
): readonly string[] {
  const tee = /-(snp|tdx)(?:-|$)/.exec(runtimeClass)?.[1];
  if (tee !== undefined && !values.some((one) => one.tee === tee)) {
    return [`${object} cannot attest on ${runtimeClass}: no reference value is for ${tee}`];
  }
  return needs.kernelAnnotations.map(
    (key) =>
      `${object} sets ${key}, which changes its launch measurement; check its reference values`,
  );
}

/** The kernel's page descriptors and bounce buffers take at least the rest. */
function usableOf(memoryMiB: number): number {
  return Math.max(0, memoryMiB * 0.98 - 64);
}

/** An owner's `work_dir` may be on any file system. */
function isInMemory({ hasImageDisk }: DeployedWorkload, pull: TomlTable | undefined): boolean {
  const directory = pull?.get('work_dir') ?? '/run/';
  return !hasImageDisk && typeof directory === 'string' && /^\/(run|dev\/shm)\//.test(directory);
}

/**
 * Stops only where the failure is certain. A LimitRange could supply a missing limit, images may
 * share layers, and none of Kata's guests has more than half of its memory for them.
 */
function refuseOversized(
  { object, images: references, needs }: DeployedWorkload,
  memoryMiB: number,
  images: Images | undefined,
): void {
  const largest = references.reduce((most, one) => Math.max(most, images?.get(one)?.bytes ?? 0), 0);
  const imageMiB = INITIALIZER_IMAGE_MIB + Math.floor(largest / MIB);
  const roomMiB = Math.floor(usableOf(memoryMiB) / 2);
  if (needs.demand.completeLimits.memoryBytes === 0 || imageMiB <= roomMiB) return;
  const expected = `room for at least ${imageMiB} MiB of images`;
  const found = `a virtual machine with ${memoryMiB} MiB, at most ${roomMiB} for images`;
  throw new CliError('CLI_GUEST_TOO_SMALL', { fields: { path: object, expected, found } });
}

/**
 * The guest unpacks images into a tmpfs with a share of its memory. Registries tell the
 * compressed size, so the sum is a lower bound, and the absence of a warning is no promise.
 */
function memoryWarnings(
  { object, images: references, needs }: DeployedWorkload,
  memoryMiB: number,
  share: number,
  images: Images | undefined,
): readonly string[] {
  const bytes = [...new Set(references)].reduce(
    (sum, one) => sum + (images?.get(one)?.bytes ?? 0),
    0,
  );
  const imageMiB = INITIALIZER_IMAGE_MIB + Math.floor(bytes / MIB);
  const volumeMiB = Math.floor(needs.volumeBytes / MIB);
  const has = `${object} gets a virtual machine with ${memoryMiB} MiB`;
  const step = needs.demand.limits.memoryBytes === 0 ? 'set a' : 'raise its';
  const advice = `${step} memory limit`;
  const usableMiB = usableOf(memoryMiB);
  const roomMiB = Math.floor(usableMiB * share);
  if (imageMiB > roomMiB) {
    const need = `its images need at least ${imageMiB} MiB`;
    return [`${has}, at most ${roomMiB} for images, and ${need}; ${advice}`];
  }
  if (imageMiB + volumeMiB <= usableMiB) return [];
  const load = `at least ${imageMiB} MiB of images and up to ${volumeMiB} MiB of memory volumes`;
  return [`${has}, which cannot hold ${load}; ${advice}`];
}

/** The member `machine` of a workload in JSON. */
export function machineToJson({
  vcpus,
  memoryMiB,
  applicationVcpus,
  alternative,
}: Machine): NonNullable<Output['Generate']['workloads']>[number]['machine'] {
  return { vcpus, memoryMiB, applicationVcpus, alternative: alternative && { ...alternative } };
}

/** For example `3 vCPUs (2 without Witan’s containers), 3264 MiB`. */
export function describeMachine(machine: Machine): string {
  const { vcpus, memoryMiB, applicationVcpus, alternative } = machine;
  const count = (number: number): string => `${number} vCPU${number === 1 ? '' : 's'}`;
  const own = applicationVcpus === vcpus ? '' : ` (${applicationVcpus} without Witan’s containers)`;
  const other = alternative && `; or ${count(alternative.vcpus)}, ${alternative.memoryMiB} MiB`;
  return `${count(vcpus)}${own}, ${memoryMiB} MiB${other ?? ''}`;
}
