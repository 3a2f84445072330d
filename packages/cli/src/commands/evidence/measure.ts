/**
 * `witan evidence measure`: computes a guest's launch digest from its boot files, so that owners
 * can derive reference values themselves. One image has many digests; every combination of the
 * given parameters is computed.
 */
import { snpLaunchDigests, type DirectBoot, type SnpLaunchDigest } from '@witan/attestation';
import { fromUtf8, isObject, utf8, type Clock } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import type { CommandContext } from '../../context.ts';
import { CliError, invalidValues } from '../../errors.ts';
import { refuseExisting, writeOutput } from '../../files.ts';
import { table, type Json, type Output } from '../../output/printer.ts';
import { checkedTemplate } from '../../reference-values/values-template.ts';
import { weakValueWarnings } from '../../reference-values/weak-values.ts';
import { readBounded, readBoundedText } from '../../bounded-input.ts';
import { snpPlatform } from '../../evidence/platform-values.ts';
import {
  countOf,
  listOf,
  snpHostOf,
  vmmOf,
  wrongValue,
  type MeasureOptions,
} from '../../evidence/launch-options.ts';

const MIB: number = 1024 * 1024;
/** Firmware lies below 4 GiB; real images have up to 16 MiB. */
const FIRMWARE_BYTES_MAX: number = 64 * MIB;
/** The whole file is held in memory while it is hashed. */
const BOOT_BYTES_MAX: number = 1024 * MIB;
const VALUES_BYTES_MAX: number = MIB;
const FIRMWARE_ONLY =
  'without --kernel the digest covers the firmware alone, and the host can boot any system';
const INCOMPLETE = 'witan install also needs a minimum TCB; give --evidence or --minimum-tcb';
const SHA384_HEX = /^[0-9a-f]{96}$/;

/**
 * @throws AttestationError LAUNCH_PLAN_INVALID, LAUNCH_FIRMWARE_MALFORMED; CliError CLI_USAGE,
 *   CLI_FILE_UNREADABLE, CLI_FILE_EXISTS, CLI_FILE_NOT_WRITTEN, CLI_REFERENCE_VALUES_INVALID
 */
export async function measureLaunch(
  { printer }: CommandContext,
  options: MeasureOptions,
  clock?: Clock,
): Promise<void> {
  const { out } = options;
  if (out !== undefined) await refuseExisting([out]);
  const launches = await launchesOf(options);
  const measurement = [...new Set(launches.map(({ digest }) => digest))];
  const hasTcb = options.evidence !== undefined || options.minimumTcb !== undefined;
  const platform = hasTcb ? await snpPlatform(options, clock) : undefined;
  const changes = { measurement, ...platform?.fields };
  const values = await valuesWith(options.into, changes);
  const warnings = [
    ...(options.kernel === undefined ? [FIRMWARE_ONLY] : []),
    ...(platform?.warnings ?? []),
    ...weakValueWarnings(hasTcb ? [checkedTemplate({ tee: 'snp', ...changes }, '')] : []),
    ...(hasTcb || options.into !== undefined ? [] : [INCOMPLETE]),
  ];
  for (const warning of warnings) printer.note(`Warning: ${warning}.\n`);
  const content = `${JSON.stringify(values, null, 2)}\n`;
  if (out !== undefined) await writeOutput({ path: out, content: utf8(content) });
  const rows = launches.map((launch) => [
    launch.vmm,
    `${launch.vcpuCount} vCPU`,
    `signature 0x${launch.vcpuSignature.toString(16)}`,
    `features 0x${launch.guestFeatures.toString(16)}`,
    launch.digest,
  ]);
  const written =
    out === undefined ? `\nReference values:\n${content}` : `\nReference values written: ${out}\n`;
  const ec2 = launches.some(({ vmm, vcpuCount }) => vmm === 'ec2' && vcpuCount > 1);
  const note = ec2
    ? '\nEC2 with more than one vCPU: no published digest confirms the further vCPUs.\n'
    : '';
  printer.result<'EvidenceMeasure'>(
    {
      ok: true,
      launches: launches.map(launchToJson),
      referenceValues: values,
      unconfirmed: ec2 ? ['ec2 with more than one vCPU'] : [],
      warnings,
      ...(out === undefined ? {} : { out }),
    },
    `${table(rows)}${note}${written}`,
  );
}

async function launchesOf(options: MeasureOptions): Promise<readonly SnpLaunchDigest[]> {
  const { firmwareDigest, kernel, initrd, append } = options;
  if (firmwareDigest !== undefined && !SHA384_HEX.test(firmwareDigest)) {
    throw wrongValue(
      '--firmware-digest',
      '48 bytes as lower-case hex',
      `${firmwareDigest.length} signs`,
    );
  }
  if (kernel === undefined && (initrd !== undefined || append !== undefined)) {
    throw wrongValue('--kernel', 'the kernel that --initrd and --append belong to', 'none');
  }
  const boot = kernel === undefined ? undefined : await readBoot(kernel, initrd, append);
  return snpLaunchDigests(
    {
      firmware: await readBounded({ path: options.firmware, what: 'firmware' }, FIRMWARE_BYTES_MAX),
      ...(firmwareDigest === undefined ? {} : { firmwareDigest }),
      ...(boot === undefined ? {} : { boot }),
      vmms: listOf('--vmm', options.vmm, vmmOf),
      vcpuCounts: listOf('--vcpus', options.vcpus, countOf),
      ...snpHostOf(options),
    },
    nodeCrypto,
  );
}

async function readBoot(
  kernel: string,
  initrd: string | undefined,
  commandLine: string | undefined,
): Promise<DirectBoot> {
  return {
    kernel: await readBounded({ path: kernel, what: 'kernel' }, BOOT_BYTES_MAX),
    ...(initrd === undefined
      ? {}
      : { initrd: await readBounded({ path: initrd, what: 'initrd' }, BOOT_BYTES_MAX) }),
    ...(commandLine === undefined ? {} : { commandLine }),
  };
}

/** The new fields alone, or in place of those in one entry or in a file for `install`. */
async function valuesWith(
  into: string | undefined,
  changes: { readonly [name: string]: Json },
): Promise<{ readonly [name: string]: Json }> {
  if (into === undefined) return { tee: 'snp', ...changes };
  const bytes = await readBoundedText({ path: into, what: 'reference values' }, VALUES_BYTES_MAX);
  let value: unknown;
  try {
    value = JSON.parse(fromUtf8(bytes));
  } catch (cause) {
    const options = { fields: { path: into, expected: 'JSON' }, cause };
    throw new CliError(
      'CLI_REFERENCE_VALUES_INVALID',
      'the reference values are not JSON',
      options,
    );
  }
  const changed = (entry: unknown, path: string): { readonly [name: string]: Json } => {
    if (!isObject(entry)) throw invalidValues(path, 'one object', typeof entry);
    checkedTemplate({ ...entry, ...changes }, path);
    return { ...entry, ...changes } as { readonly [name: string]: Json };
  };
  if (!isObject(value) || value['coordinators'] === undefined) return changed(value, '');
  const members = Object.entries(value).map(([name, member]): readonly [string, Json] => {
    if (name !== 'coordinators' && name !== 'workload') return [name, member as Json];
    if (!Array.isArray(member)) return [name, changed(member, name)];
    return [name, member.map((entry: unknown, index) => changed(entry, `${name}[${index}]`))];
  });
  return Object.fromEntries(members);
}

function launchToJson(
  launch: SnpLaunchDigest,
): NonNullable<Output['EvidenceMeasure']['launches']>[number] {
  const { digest, vmm, vcpuCount, vcpuSignature, guestFeatures } = launch;
  return {
    digest,
    vmm,
    vcpuCount,
    vcpuSignature: `0x${vcpuSignature.toString(16)}`,
    guestFeatures: `0x${guestFeatures.toString(16)}`,
  };
}
