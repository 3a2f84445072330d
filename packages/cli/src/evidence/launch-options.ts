/** Parses the options from which an SEV-SNP launch digest is computed. */
import { CPU_SIGNATURES, cpuSignature, type VmmKind } from '@witan/attestation';
import type { CliError } from '../errors.ts';
import { wrongOption } from '../errors.ts';
import type { SnpHost } from '../kata/registers.ts';
import type { PlatformOptions } from './platform-values.ts';

/** Options of the command, as commander gives them. */
export interface MeasureOptions extends PlatformOptions {
  readonly firmware: string;
  readonly firmwareDigest?: string;
  readonly kernel?: string;
  readonly initrd?: string;
  readonly append?: string;
  readonly vcpus: string;
  readonly vcpuType?: string;
  readonly vmm: string;
  readonly guestFeatures: string;
  readonly into?: string;
  readonly out?: string;
}
const VMMS: readonly VmmKind[] = ['qemu', 'ec2', 'gce'];
const DEFAULT_TYPE = 'EPYC-v4';

/** Reads `--vcpu-type` and `--guest-features`. @throws CliError CLI_USAGE */
export function snpHostOf(options: Pick<MeasureOptions, 'vcpuType' | 'guestFeatures'>): SnpHost {
  return {
    vcpuSignatures: listOf('--vcpu-type', options.vcpuType ?? DEFAULT_TYPE, signatureOf),
    guestFeatures: listOf('--guest-features', options.guestFeatures, featuresOf),
  };
}

export function listOf<Item>(
  option: string,
  text: string,
  read: (item: string) => Item | undefined,
): readonly Item[] {
  const items = text.split(',').map((item) => item.trim());
  return items.map((item) => {
    const value = read(item);
    if (value !== undefined) return value;
    throw wrongValue(option, EXPECTED[option] ?? 'another value', item.slice(0, 80));
  });
}

const EXPECTED: Readonly<Record<string, string>> = {
  '--vmm': VMMS.join(' or '),
  '--vcpus': 'numbers such as 1,2,4',
  '--vcpu-type': `${Object.keys(CPU_SIGNATURES).join(', ')} or 0x and the CPUID signature or F/M/S`,
  '--guest-features': 'SEV_FEATURES as 0x and hex digits',
};

export function vmmOf(item: string): VmmKind | undefined {
  return VMMS.find((kind) => kind === item);
}

export function countOf(item: string): number | undefined {
  return /^[1-9][0-9]{0,3}$/.test(item) ? Number(item) : undefined;
}

/** QEMU's name with or without its version, a signature, or family/model/stepping. */
function signatureOf(item: string): number | undefined {
  const name = item.replace(/-v[0-9]+$/, '');
  const named = Object.entries<number>(CPU_SIGNATURES).find(([known]) => known === name);
  if (named !== undefined) return named[1];
  if (/^0x[0-9a-fA-F]{1,8}$/.test(item)) return Number(item);
  const parts = /^(\d{1,3})\/(\d{1,3})\/(\d{1,2})$/.exec(item)?.slice(1).map(Number);
  if (parts === undefined) return undefined;
  const [family = 0, model = 0, stepping = 0] = parts;
  const fits = family <= 255 + 15 && model <= 255 && stepping <= 15;
  return fits ? cpuSignature(family, model, stepping) : undefined;
}

function featuresOf(item: string): bigint | undefined {
  return /^0x[0-9a-fA-F]{1,16}$/.test(item) ? BigInt(item) : undefined;
}

export function wrongValue(option: string, expected: string, found: string): CliError {
  const fields = { option, expected, found };
  return wrongOption(fields);
}
