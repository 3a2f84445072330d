/**
 * Computes launch digests: a guest's expected MEASUREMENT, from its launch parameters (AMD SEV-SNP
 * firmware ABI, SNP_LAUNCH_UPDATE and PAGE_INFO).
 *
 * An image has one digest for each combination of vCPU count, vCPU type, guest features and VMM.
 * The plan lists all of them explicitly, and the result is a set.
 */
import { fromHex, toHex, type Crypto } from '@witan/core';
import { AttestationError } from '../../errors.ts';
import {
  PAGE_TYPE,
  VMSA_GPA,
  ZERO_DIGEST,
  LaunchDigest,
  PAGE_BYTES,
} from '../launch-digest/running-digest.ts';
import {
  SECTION_TYPE,
  parseFirmware,
  type FirmwareImage,
  type FirmwareSection,
} from './firmware.ts';
import {
  bootDigests,
  kernelHashesPage,
  type BootDigests,
  type DirectBoot,
} from './kernel-hashes.ts';
import { BOOT_EIP, vmsaPage, type VmmKind } from '../launch-digest/vmsa.ts';

/** Everything on which launch digests depend. Each list holds the values that may occur. */
export interface SnpLaunchPlan {
  /** The whole firmware image, or with `firmwareDigest` at least its end. */
  readonly firmware: Uint8Array;
  /** Hex digest after the image's pages, for use when only the end of the image is available. */
  readonly firmwareDigest?: string;
  /** Direct kernel boot; absent when booting from a disk. */
  readonly boot?: DirectBoot;
  readonly vmms: readonly VmmKind[];
  /** Numbers of vCPUs, each from 1 to 512. */
  readonly vcpuCounts: readonly number[];
  /** CPUID signatures; see `cpuSignature`. */
  readonly vcpuSignatures: readonly number[];
  /** SEV_FEATURES: 0x1 for SEV-SNP alone. */
  readonly guestFeatures: readonly bigint[];
}

/** What a launch digest takes from a firmware image. */
export interface MeasuredFirmware extends Omit<FirmwareImage, 'bytes'> {
  /** Hex digest after the image's pages. */
  readonly digest: string;
}

/** A plan with digests in place of files. */
export interface SnpDigestPlan extends Omit<SnpLaunchPlan, 'firmware' | 'firmwareDigest' | 'boot'> {
  readonly firmware: MeasuredFirmware;
  readonly boot?: BootDigests;
}

/** One launch configuration and its digest. */
export interface SnpLaunchDigest {
  /** 48 bytes in lower-case hex. */
  readonly digest: string;
  readonly vmm: VmmKind;
  readonly vcpuCount: number;
  readonly vcpuSignature: number;
  readonly guestFeatures: bigint;
}

const FOUR_GIB = 0x1_0000_0000;
const VCPUS_MAX = 512;
/** vCPU pages of all combinations together, which bounds the work. */
const VCPU_PAGES_MAX = 100_000;

/**
 * Calculates the digests of all combinations of the plan's lists.
 *
 * @throws AttestationError LAUNCH_PLAN_INVALID or LAUNCH_FIRMWARE_MALFORMED
 */
export function snpLaunchDigests(plan: SnpLaunchPlan, crypto: Crypto): readonly SnpLaunchDigest[] {
  const { firmware: image, firmwareDigest, boot, ...lists } = plan;
  const firmware = measureFirmware(image, crypto, firmwareDigest);
  const files = boot && { boot: bootDigests(boot, crypto) };
  return snpLaunchDigestsOf({ ...lists, firmware, ...files }, crypto);
}

/**
 * @param digest of the image's pages, if `image` is only its end
 * @throws AttestationError LAUNCH_FIRMWARE_MALFORMED
 */
export function measureFirmware(
  image: Uint8Array,
  crypto: Crypto,
  digest?: string,
): MeasuredFirmware {
  const { sections, hashTableGpa, resetEip } = parseFirmware(image);
  return { digest: digest ?? snpFirmwareDigest(image, crypto), sections, hashTableGpa, resetEip };
}

/** As `snpLaunchDigests`, for someone who has the digests of the files and not the files. */
export function snpLaunchDigestsOf(
  plan: SnpDigestPlan,
  crypto: Crypto,
): readonly SnpLaunchDigest[] {
  checkPlan(plan);
  const { firmware, boot, vcpuCounts, vcpuSignatures, guestFeatures } = plan;
  const kinds = vcpuSignatures.flatMap((vcpuSignature) =>
    guestFeatures.map((features) => ({ vcpuSignature, guestFeatures: features })),
  );
  return plan.vmms.flatMap((vmm) => {
    const memory = extendSections(firmware, boot, vmm, crypto);
    return kinds.flatMap((kind) =>
      extendVcpus(memory, firmware, { vmm, ...kind }, vcpuCounts, crypto),
    );
  });
}

/** The digest after the pages of an image, which `SnpLaunchPlan.firmwareDigest` stands for. */
export function snpFirmwareDigest(firmware: Uint8Array, crypto: Crypto): string {
  return toHex(extendImage(parseFirmware(firmware), crypto));
}

/** The image lies right below 4 GiB. */
function extendImage({ bytes }: FirmwareImage, crypto: Crypto): Uint8Array {
  const start = FOUR_GIB - bytes.byteLength;
  const digest = new LaunchDigest(ZERO_DIGEST, crypto);
  for (let at = 0; at < bytes.byteLength; at += PAGE_BYTES) {
    digest.page(PAGE_TYPE.normal, BigInt(start + at), bytes.subarray(at, at + PAGE_BYTES));
  }
  return digest.value;
}

function extendSections(
  { digest: image, sections, hashTableGpa }: MeasuredFirmware,
  boot: BootDigests | undefined,
  vmm: VmmKind,
  crypto: Crypto,
): Uint8Array {
  const isCpuid = ({ type }: FirmwareSection): boolean => type === SECTION_TYPE.cpuid;
  const digest = new LaunchDigest(fromHex(image), crypto);
  const hashes =
    boot === undefined || hashTableGpa === undefined
      ? undefined
      : kernelHashesPage(boot, hashTableGpa, crypto);
  const takesHashes = sections.some(({ type }) => type === SECTION_TYPE.kernelHashes);
  if (boot !== undefined && (hashes === undefined || !takesHashes)) {
    // The firmware would boot any kernel: its digest says nothing about this one.
    throw new AttestationError('LAUNCH_PLAN_INVALID', {
      expected: 'a firmware that checks kernel hashes',
    });
  }
  // EC2 adds the CPUID page last.
  const ordered =
    vmm === 'ec2'
      ? [...sections.filter((section) => !isCpuid(section)), ...sections.filter(isCpuid)]
      : sections;
  for (const section of ordered) extendSection(digest, section, hashes, vmm);
  return digest.value;
}

function extendSection(
  digest: LaunchDigest,
  { gpa, byteLength, type }: FirmwareSection,
  hashes: Uint8Array | undefined,
  vmm: VmmKind,
): void {
  switch (type) {
    case SECTION_TYPE.secMemory: {
      digest.range(vmm === 'gce' ? PAGE_TYPE.unmeasured : PAGE_TYPE.zero, gpa, byteLength);
      return;
    }
    case SECTION_TYPE.svsmCallingArea: {
      digest.range(PAGE_TYPE.zero, gpa, byteLength);
      return;
    }
    case SECTION_TYPE.secrets:
    case SECTION_TYPE.cpuid: {
      const pageType = type === SECTION_TYPE.secrets ? PAGE_TYPE.secrets : PAGE_TYPE.cpuid;
      digest.page(pageType, BigInt(gpa));
      return;
    }
    case SECTION_TYPE.kernelHashes: {
      if (hashes === undefined) digest.range(PAGE_TYPE.zero, gpa, byteLength);
      else digest.page(PAGE_TYPE.normal, BigInt(gpa), hashes);
      return;
    }
    default:
      throw new AttestationError('LAUNCH_FIRMWARE_MALFORMED', {
        expected: 'a known type of section',
        found: type,
      });
  }
}

/** The digests of all counts, each built on the one of fewer vCPUs. */
function extendVcpus(
  memory: Uint8Array,
  { resetEip }: MeasuredFirmware,
  kind: Omit<SnpLaunchDigest, 'digest' | 'vcpuCount'>,
  counts: readonly number[],
  crypto: Crypto,
): readonly SnpLaunchDigest[] {
  const most = Math.max(...counts);
  if (most > 1 && resetEip === undefined) {
    throw new AttestationError('LAUNCH_FIRMWARE_MALFORMED', { expected: 'an SEV-ES reset block' });
  }
  const digest = new LaunchDigest(memory, crypto);
  const boot = crypto.hash('sha384', vmsaPage({ ...kind, eip: BOOT_EIP }));
  const other = crypto.hash('sha384', vmsaPage({ ...kind, eip: resetEip ?? 0 }));
  const after: string[] = [];
  for (let vcpu = 0; vcpu < most; vcpu += 1) {
    digest.hashed(PAGE_TYPE.vmsa, VMSA_GPA, vcpu === 0 ? boot : other);
    after.push(toHex(digest.value));
  }
  return counts.map((vcpuCount) => ({ digest: after[vcpuCount - 1] ?? '', ...kind, vcpuCount }));
}

function checkPlan(plan: SnpDigestPlan): void {
  const { firmware, vcpuCounts, vcpuSignatures, guestFeatures, vmms } = plan;
  const demand = (good: boolean, expected: string): void => {
    if (!good) throw new AttestationError('LAUNCH_PLAN_INVALID', { expected });
  };
  const whole = (value: number, min: number, max: number): boolean =>
    Number.isInteger(value) && value >= min && value <= max;
  demand(/^[0-9a-f]{96}$/.test(firmware.digest), 'a firmware digest of 48 bytes in lower-case hex');
  demand(
    [vcpuCounts, vcpuSignatures, guestFeatures, vmms].every(({ length }) => length > 0),
    'at least one value in each list',
  );
  demand(
    vcpuCounts.every((count) => whole(count, 1, VCPUS_MAX)),
    `1 to ${VCPUS_MAX} vCPUs`,
  );
  demand(
    vcpuSignatures.every((signature) => whole(signature, 0, 0xffff_ffff)),
    'CPUID signatures of 32 bits',
  );
  demand(
    guestFeatures.every((features) => features >= 0n && features < 1n << 64n),
    'SEV_FEATURES of 64 bits',
  );
  const combinations = vmms.length * vcpuSignatures.length * guestFeatures.length;
  demand(
    combinations * Math.max(...vcpuCounts) <= VCPU_PAGES_MAX && vcpuCounts.length <= VCPUS_MAX,
    `at most ${VCPU_PAGES_MAX} vCPU pages`,
  );
}
