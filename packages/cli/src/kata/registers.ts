/** The measurements of a Kata guest for each number of vCPUs. */
import {
  kernelImageDigest,
  snpLaunchDigests,
  tdxMrTd,
  tdxRtmr1,
  tdxRtmr2,
  type SnpLaunchDigest,
} from '@witan/attestation';
import { nodeCrypto } from '@witan/keys';
import type { KataGuest } from './release.ts';

/** The files that a guest boots. */
export type BootFiles = Pick<KataGuest, 'firmware' | 'kernel' | 'initrd'>;

/** The kernel command line of a guest with this many vCPUs. */
export type CommandLineOf = (vcpus: number) => string;

/** What the host decides of an SEV-SNP launch. */
export interface SnpHost {
  readonly vcpuSignatures: readonly number[];
  readonly guestFeatures: readonly bigint[];
}

/** 1, 2, … `most`. */
export function countsUpTo(most: number): readonly number[] {
  return Array.from({ length: most }, (_, index) => index + 1);
}

/** @throws AttestationError LAUNCH_PLAN_INVALID, LAUNCH_FIRMWARE_MALFORMED */
export function snpLaunches(
  { firmware, kernel, initrd }: BootFiles,
  lineOf: CommandLineOf,
  counts: readonly number[],
  host: SnpHost,
): readonly SnpLaunchDigest[] {
  return [...Map.groupBy(counts, (count) => lineOf(count))].flatMap(([commandLine, vcpuCounts]) => {
    const boot = { kernel, commandLine, ...(initrd && { initrd }) };
    return snpLaunchDigests({ firmware, boot, vmms: ['qemu'], vcpuCounts, ...host }, nodeCrypto);
  });
}

/** @throws AttestationError LAUNCH_FIRMWARE_MALFORMED, LAUNCH_KERNEL_MALFORMED */
export function tdxImage({ firmware, kernel }: BootFiles): {
  readonly mrTd: string;
  readonly rtmr1: string;
} {
  return {
    mrTd: tdxMrTd(firmware, nodeCrypto),
    rtmr1: tdxRtmr1(kernelImageDigest(kernel, nodeCrypto), nodeCrypto),
  };
}

/** The values of RTMR2 for a command line. */
export function rtmr2Values({ initrd }: BootFiles, line: string): readonly string[] {
  return rtmr2ValuesOf(initrd && nodeCrypto.hash('sha384', initrd), line);
}

/** With an initrd there are two: the firmware names it before or after the line. */
export function rtmr2ValuesOf(
  initrdDigest: Uint8Array | undefined,
  line: string,
): readonly string[] {
  const options =
    initrdDigest === undefined ? [line] : [`${line} initrd=initrd`, `initrd=initrd ${line}`];
  return options.map((one) => tdxRtmr2(one, initrdDigest, nodeCrypto));
}
