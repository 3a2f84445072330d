/**
 * Reference values that no release can give, because they describe the machine: the minimum TCB,
 * and RTMR0 of TDX. They come from verified evidence, or from explicit options.
 */
import { SNP_TCB_PARTS, type Claims, type SnpClaims, type SnpTcb } from '@witan/attestation';
import type { Clock } from '@witan/core';
import { systemClock } from '@witan/keys';
import { CliError, missingOption, wrongOption } from '../errors.ts';
import type { Json } from '../output/printer.ts';
import { verificationOf } from './verification.ts';

/** Options as commander gives them. */
export interface PlatformOptions {
  readonly evidence?: readonly string[];
  readonly endorsements?: readonly string[];
  readonly at?: string;
  readonly trustRoot?: readonly string[];
  readonly minimumTcb?: readonly string[];
  readonly rtmr0?: string;
}

/** Fields of reference values, and what the user has to know about them. */
export interface PlatformValues {
  readonly fields: { readonly [name: string]: Json };
  readonly warnings: readonly string[];
}

const TCB_FORM = 'such as Genoa:bootloader=10,tee=0,snp=23,microcode=84';
const GET_QUOTE =
  'witan check writes the drop-in and collects the quotes (docs/install/tdx-quotes.md)';
const TCB_PAIR = /^(fmc|bootloader|tee|snp|microcode)=(\d{1,3})$/;

/** @throws CliError CLI_USAGE, CLI_VERIFICATION_FAILED */
export async function snpPlatform(
  options: PlatformOptions,
  clock: Clock = systemClock,
): Promise<PlatformValues> {
  if (options.rtmr0 !== undefined) throw notFor('--rtmr0', 'tdx', 'snp');
  const { claims, warnings } = await verifiedClaims(options, 'snp', clock);
  const reports = claims.filter((one) => one.tee === 'snp');
  return { fields: snpMinimums(reports, options), warnings };
}

/** Products and minimum TCBs from reports and `--minimum-tcb`. @throws CliError CLI_USAGE */
export function snpMinimums(
  reports: readonly SnpClaims[],
  options: PlatformOptions,
): PlatformValues['fields'] {
  const given = (options.minimumTcb ?? []).map(parseMinimum);
  if (reports.length + given.length === 0) {
    const expected = `a report of one of your nodes, or --minimum-tcb ${TCB_FORM}`;
    throw missingOption({ option: '--evidence', expected });
  }
  // An explicit minimum for a product replaces the one of its reports.
  const minimum = (levelsOf: (report: SnpClaims) => readonly SnpTcb[]) => ({
    ...Object.fromEntries(
      [...Map.groupBy(reports, ({ product }) => product)].map(
        ([product, same]) => [product, lowest(same.flatMap(levelsOf))] as const,
      ),
    ),
    ...Object.fromEntries(given),
  });
  const minimumTcb = minimum(({ reportedTcb }) => [reportedTcb]);
  const minimumLaunchTcb = minimum(({ reportedTcb, launchTcb }) => [reportedTcb, launchTcb]);
  return { products: Object.keys(minimumTcb), minimumTcb, minimumLaunchTcb };
}

/**
 * @param isMeasured whether a TD's other registers are those of the guest that is being measured
 * @throws CliError CLI_USAGE, CLI_VERIFICATION_FAILED
 */
export async function tdxPlatform(
  options: PlatformOptions,
  isMeasured: (registers: ReadonlyMap<string, string>) => boolean,
  clock: Clock = systemClock,
): Promise<PlatformValues> {
  if (options.rtmr0 === undefined && options.evidence === undefined) {
    const expected = `a quote of each pod size from a trusted host, or --rtmr0 any; ${GET_QUOTE}`;
    throw missingOption({ option: '--evidence', expected });
  }
  const { claims, warnings } = await verifiedClaims(options, 'tdx', clock);
  const minimum = { minimumTcbEvaluationDataNumber: evaluationNumber(options, claims) };
  if (options.rtmr0 !== undefined) {
    const rtmr0 = options.rtmr0 === 'any' ? 'any' : options.rtmr0.split(',');
    return { fields: { ...minimum, rtmr0 }, warnings };
  }
  const values = claims.map(({ measurements }, index) => {
    const registers = new Map(measurements.map(({ name, value }) => [name, value]));
    if (isMeasured(registers)) return registers.get('rtmr0') ?? '';
    const message =
      'the quote is of another guest, such as one on a node without the drop-in; ' +
      `--explain FILE says what differs, and ${GET_QUOTE}`;
    const fields = { path: options.evidence?.[index] ?? '' };
    throw new CliError('CLI_VERIFICATION_FAILED', message, { fields });
  });
  return { fields: { ...minimum, rtmr0: [...new Set(values)] }, warnings };
}

/** The oldest edition of Intel's ratings that is accepted; 0 is any. */
export function evaluationNumber(
  { minimumTcb }: PlatformOptions,
  claims: readonly Claims[],
): number {
  if (minimumTcb === undefined) {
    const numbers = claims.flatMap((one) => (one.tee === 'tdx' ? one.tcbEvaluationDataNumber : []));
    return numbers.length === 0 ? 0 : Math.min(...numbers);
  }
  const found = minimumTcb.join(' ').slice(0, 80);
  if (/^\d{1,9}$/.test(found)) return Number(found);
  const expected = 'for TDX, one tcbEvaluationDataNumber of Intel’s collateral';
  throw wrongOption({ option: '--minimum-tcb', expected, found });
}

/** The claims of each `--evidence`. @throws CliError CLI_USAGE, CLI_VERIFICATION_FAILED */
export async function verifiedClaims(
  { evidence = [], endorsements = [], trustRoot = [], at }: PlatformOptions,
  tee: Claims['tee'] | 'azure',
  clock: Clock,
): Promise<{ readonly claims: readonly Claims[]; readonly warnings: readonly string[] }> {
  const [all, warnings]: [Claims[], string[]] = [[], []];
  const options = { endorsements, trustRoot, ...(at === undefined ? {} : { at }) };
  for (const path of evidence) {
    const { accepted, code, claims, findings } = (await verificationOf(path, options, clock))
      .judgement;
    if (!accepted || claims === undefined) {
      const message = 'the evidence is refused; witan evidence verify shows every check';
      throw new CliError('CLI_VERIFICATION_FAILED', message, {
        fields: { code: code ?? '', path },
      });
    }
    const found = tee === 'azure' && claims.azure !== undefined ? 'azure' : claims.tee;
    if (found !== tee) throw notFor('--evidence', tee, found);
    all.push(claims);
    warnings.push(...findings.map(({ kind, detail }) => `${path}: ${kind}: ${detail}`));
  }
  return { claims: all, warnings };
}

function lowest(levels: readonly SnpTcb[]): Readonly<Record<string, number>> {
  const parts = SNP_TCB_PARTS.filter((part) => levels.every((tcb) => tcb[part] !== undefined));
  return Object.fromEntries(
    parts.map((part) => [part, Math.min(...levels.map((tcb) => tcb[part] ?? 0))]),
  );
}

/** Product names, missing parts and ranges are checked with the finished reference values. */
function parseMinimum(text: string): readonly [string, Readonly<Record<string, number>>] {
  const [product = '', levels = '', ...more] = text.split(':');
  const parts = levels.split(',').map((pair) => {
    const [, name, level] = TCB_PAIR.exec(pair) ?? [];
    if (name !== undefined && more.length === 0) return [name, Number(level)] as const;
    throw wrongOption({ option: '--minimum-tcb', expected: TCB_FORM, found: text.slice(0, 80) });
  });
  return [product, Object.fromEntries(parts)];
}

function notFor(option: string, expected: string, found: string): CliError {
  const fields = { option, expected, found };
  return new CliError('CLI_USAGE', 'an option does not apply to this TEE', { fields });
}
