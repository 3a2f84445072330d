/**
 * A launch record holds the inputs of a guest's measurements: the kernel command line, and digests
 * in place of the boot files. Whoever recomputes a measurement from it knows which command line
 * that measurement stands for, without trusting the record's source.
 */
import { measureFirmware, snpLaunchDigestsOf, tdxMrTd } from '@witan/attestation';
import type { MeasuredFirmware } from '@witan/attestation';
import { fromHex, inKeyOrder, JsonField, toHex, utf8, type JsonFields } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { withVcpus } from './recorded-line.ts';
import { countsUpTo, rtmr2ValuesOf, tdxImage, type SnpHost } from './registers.ts';
import type { KataGuest } from './release.ts';
import { invalidValues } from '../errors.ts';

/** The member `kind` of a record. */
export const LAUNCH_RECORD = 'LaunchRecord';

/** Digests are in lower-case hex. */
export type LaunchRecord = {
  readonly kind: typeof LAUNCH_RECORD;
  /** With one vCPU. */
  readonly commandLine: string;
  readonly maxVcpus: number;
  /** SHA-256 on SEV-SNP, SHA-384 on TDX; absent without an initrd. */
  readonly initrd?: string;
} & (SnpInputs | TdxInputs);

interface SnpInputs {
  readonly tee: 'snp';
  readonly firmware: MeasuredFirmware;
  /** SHA-256. */
  readonly kernel: string;
  readonly vcpuSignatures: readonly number[];
  /** SEV_FEATURES. */
  readonly guestFeatures: readonly string[];
}

interface TdxInputs {
  readonly tee: 'tdx';
  /** For both orders in which hosts measure the firmware's pages. */
  readonly mrTd: readonly string[];
  readonly rtmr1: string;
}

const UINT32_MAX = 0xffff_ffff;
/** These bound the work of recomputing, and lie well above what firmware and hosts have. */
const SECTIONS_MAX = 32;
const SECTION_BYTES_MAX: number = 16 * 1024 * 1024;
const CHOICES_MAX = 8;
const VCPUS_MAX = 512;

/** The record of a guest whose files are at hand. */
export function recordOf(
  guest: KataGuest,
  commandLine: string,
  maxVcpus: number,
  host: SnpHost,
): LaunchRecord {
  const { tee, firmware, kernel, initrd } = guest;
  const hash = (file: Uint8Array): string =>
    toHex(nodeCrypto.hash(tee === 'snp' ? 'sha256' : 'sha384', file));
  const files = initrd && { initrd: hash(initrd) };
  const common = { kind: LAUNCH_RECORD, commandLine, maxVcpus, ...files } as const;
  if (tee === 'tdx') {
    const { mrTd, rtmr1 } = tdxImage(guest);
    return { ...common, tee, mrTd: [mrTd, tdxMrTd(firmware, nodeCrypto, 'section')], rtmr1 };
  }
  return {
    ...common,
    tee,
    firmware: measureFirmware(firmware, nodeCrypto),
    kernel: hash(kernel),
    vcpuSignatures: host.vcpuSignatures,
    guestFeatures: host.guestFeatures.map((features) => features.toString(16)),
  };
}

/** The record as a file. */
export function recordBytes(record: LaunchRecord): Uint8Array {
  return utf8(`${JSON.stringify(record, inKeyOrder, 2)}\n`);
}

/** Identifies the firmware, kernel, images and command line together. */
export function recordDigest(record: LaunchRecord): string {
  return toHex(nodeCrypto.hash('sha256', recordBytes(record)));
}

/**
 * The launch digests of SEV-SNP, or the values of RTMR2, for every number of vCPUs.
 *
 * @throws AttestationError if the firmware does not verify the command line
 */
export function measurementsOf(record: LaunchRecord): readonly string[] {
  const lines = Map.groupBy(countsUpTo(record.maxVcpus), (count) =>
    withVcpus(record.commandLine, count),
  );
  if (record.tee === 'tdx') {
    const initrd = record.initrd === undefined ? undefined : fromHex(record.initrd);
    return [...lines.keys()].flatMap((line) => rtmr2ValuesOf(initrd, line));
  }
  const { firmware, kernel, vcpuSignatures } = record;
  const initrd = record.initrd ?? toHex(nodeCrypto.hash('sha256', new Uint8Array()));
  const guestFeatures = record.guestFeatures.map((features) => BigInt(`0x${features}`));
  const plan = { firmware, vmms: ['qemu'], vcpuSignatures, guestFeatures } as const;
  return [...lines].flatMap(([commandLine, vcpuCounts]) => {
    const boot = { kernel, initrd, commandLine };
    return snpLaunchDigestsOf({ ...plan, boot, vcpuCounts }, nodeCrypto).map((one) => one.digest);
  });
}

/** @throws CliError CLI_REFERENCE_VALUES_INVALID */
export function parseRecord(value: unknown, at: string): LaunchRecord {
  const fields = new JsonField(value, at, ({ path, expected, found }) =>
    invalidValues(path, expected, typeof found),
  ).object();
  matching(fields.field('kind'), new RegExp(`^${LAUNCH_RECORD}$`));
  const isSnp = matching(fields.field('tee'), /^(?:snp|tdx)$/) === 'snp';
  const initrd = fields.optional('initrd');
  const common = {
    kind: LAUNCH_RECORD,
    commandLine: matching(fields.field('commandLine'), /^[ -~]{1,2047}$/),
    maxVcpus: fields.field('maxVcpus').integer(1, VCPUS_MAX),
    ...(initrd && { initrd: digestIn(initrd, isSnp ? 32 : 48) }),
  } as const;
  if (isSnp) return { ...common, ...snpInputsIn(fields) };
  const mrTd = fields
    .field('mrTd')
    .list(1, 2)
    .map((one) => digestIn(one, 48));
  return { ...common, tee: 'tdx', mrTd, rtmr1: digestIn(fields.field('rtmr1'), 48) };
}

function snpInputsIn(fields: JsonFields): SnpInputs {
  const uint32 = (field: JsonField): number => field.integer(0, UINT32_MAX);
  const firmware = fields.field('firmware').object();
  const list = firmware.field('sections');
  const sections = list.list(1, SECTIONS_MAX).map((item) => {
    const of = (name: string): number => uint32(item.object().field(name));
    return { gpa: of('gpa'), byteLength: of('byteLength'), type: of('type') };
  });
  if (sections.reduce((sum, { byteLength }) => sum + byteLength, 0) > SECTION_BYTES_MAX) {
    throw list.invalid(`at most ${SECTION_BYTES_MAX} bytes in all sections`);
  }
  const resetEip = firmware.optional('resetEip');
  const choices = (name: string): readonly JsonField[] => fields.field(name).list(1, CHOICES_MAX);
  return {
    tee: 'snp',
    firmware: {
      digest: digestIn(firmware.field('digest'), 48),
      sections,
      hashTableGpa: uint32(firmware.field('hashTableGpa')),
      resetEip: resetEip && uint32(resetEip),
    },
    kernel: digestIn(fields.field('kernel'), 32),
    vcpuSignatures: choices('vcpuSignatures').map((one) => uint32(one)),
    guestFeatures: choices('guestFeatures').map((one) => matching(one, /^[\da-f]{1,16}$/)),
  };
}

function digestIn(field: JsonField, bytes: number): string {
  return matching(field, new RegExp(`^[\\da-f]{${2 * bytes}}$`));
}

function matching(field: JsonField, pattern: RegExp): string {
  if (pattern.test(field.string())) return field.string();
  throw field.invalid(`text that matches ${pattern.source}`);
}
