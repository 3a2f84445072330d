/**
 * `witan evidence azure-values`: computes the PCRs of a pod VM image, and takes the paravisor's
 * values, which cannot be computed, from verified evidence.
 */
import {
  DRIVERS_PCR,
  measureUnifiedImage,
  NO_DRIVERS,
  parseAzurePodValues,
  POD_PCRS,
  type Claims,
  type MeasuredImage,
  type SnpClaims,
  type TdxClaims,
} from '@witan/attestation';
import { toHex, utf8, type Clock } from '@witan/core';
import { nodeCrypto, systemClock } from '@witan/keys';
import type { CommandContext } from '../../../context.ts';
import { CliError, missingOption, wrongOption } from '../../../errors.ts';
import { refuseExisting, writeOutput } from '../../../files.ts';
import { table, type Json } from '../../../output/printer.ts';
import { readBounded } from '../../../bounded-input.ts';
import {
  evaluationNumber,
  snpMinimums,
  verifiedClaims,
} from '../../../evidence/platform-values.ts';
import type { PlatformOptions } from '../../../evidence/platform-values.ts';
import { openBootInputs, shellParameter } from './boot-inputs.ts';

/** Options of the command, as commander gives them. */
export interface AzureValuesOptions extends PlatformOptions {
  readonly initdata?: string;
  readonly pinParavisor?: boolean;
  readonly out?: string;
}

type Fields = { readonly [name: string]: Json };

/** The values of one paravisor, and the evidence that they come from. */
interface Paravisor {
  readonly tee: string;
  readonly hardware: Fields;
  readonly claims: readonly Claims[];
}

const IMAGE_BYTES_MAX: number = 1024 * 1024 * 1024;
const INITDATA_BYTES_MAX: number = 16 * 1024 * 1024;
/** The newest stub whose events the calculation is meant for. */
const STUB_VERSION_KNOWN = 259;

/**
 * @throws AttestationError LAUNCH_IMAGE_UNSUPPORTED,
 *   REFERENCE_VALUES_INVALID; CliError CLI_USAGE, CLI_VERIFICATION_FAILED, CLI_FILE_UNREADABLE,
 *   CLI_FILE_EXISTS, CLI_FILE_NOT_WRITTEN, CLI_POD_IMAGE_UNSAFE
 */
export async function azureValues(
  { printer }: CommandContext,
  path: string,
  options: AzureValuesOptions,
  clock: Clock = systemClock,
): Promise<void> {
  const { out } = options;
  if (out !== undefined && options.evidence === undefined) {
    const expected = 'evidence of an Azure confidential VM, which names the paravisor';
    throw missingOption({ option: '--evidence', expected });
  }
  if (out !== undefined) await refuseExisting([out]);
  const file = await readBounded({ path, what: 'unified kernel image' }, IMAGE_BYTES_MAX);
  const image = measureUnifiedImage(file, nodeCrypto);
  if (options.evidence !== undefined) refuseOpenInputs(image);
  const initData = options.initdata === undefined ? undefined : await digestOf(options.initdata);
  const verified = await verifiedClaims(options, 'azure', clock);
  const values = paravisors(verified.claims, options).map(({ claims, tee, hardware }) => ({
    tee,
    hardware,
    pcrs: pcrsOf(image, claims),
    secureBoot: false,
    ...(initData === undefined ? {} : { initData }),
  }));
  for (const one of values) parseAzurePodValues({ initData: '00'.repeat(32), ...one }, '');
  const isConfirmed = verified.claims.some((claims) => differing(image, claims).length === 0);
  const warnings = [...verified.warnings, ...warningsOf(image, verified.claims, isConfirmed)];
  for (const warning of warnings) printer.note(`Warning: ${warning}.\n`);
  const content = `${JSON.stringify(values, null, 2)}\n`;
  if (out !== undefined) await writeOutput({ path: out, content: utf8(content) });
  const { stubVersion, commandLine, pcrs } = image;
  const rows = table([
    ['systemd-stub', String(stubVersion)],
    ['command line', commandLine],
    ...POD_PCRS.map((pcr) => [`PCR ${pcr}`, pcrs[pcr]]),
  ]);
  const written =
    out === undefined ? `\nReference values:\n${content}` : `\nReference values written: ${out}\n`;
  const result = { ok: true, stubVersion, commandLine, pcrs, confirmed: isConfirmed, warnings };
  printer.result<'EvidenceAzureValues'>(
    { ...result, referenceValues: values, ...(out === undefined ? {} : { out }) },
    rows + (values.length === 0 ? '' : written),
  );
}

/**
 * The digest with which the image extends PCR 8: in the algorithm that the initdata names, and cut
 * to the length of a PCR.
 *
 * @throws CliError CLI_USAGE
 */
export function initDataDigest(toml: Uint8Array): string {
  const text = Buffer.from(toml).toString('latin1');
  const found = /^[ \t]*algorithm[ \t]*=[ \t]*["']([\w-]{1,20})["']/m.exec(text)?.[1] ?? 'none';
  if (found === 'sha256' || found === 'sha384' || found === 'sha512') {
    return toHex(nodeCrypto.hash(found, toml).subarray(0, 32));
  }
  const expected = 'TOML whose algorithm is sha256, sha384 or sha512';
  throw wrongOption({ option: '--initdata', expected, found });
}

async function digestOf(path: string): Promise<string> {
  return initDataDigest(await readBounded({ path, what: 'initdata' }, INITDATA_BYTES_MAX));
}

function refuseOpenInputs({ commandLine }: MeasuredImage): void {
  const shell = shellParameter(commandLine);
  if (shell !== undefined) {
    throw new CliError('CLI_POD_IMAGE_UNSAFE', { fields: { expected: 'no shell', found: shell } });
  }
  const open = openBootInputs(commandLine).filter(({ isRequired }) => isRequired);
  if (open.length === 0) return;
  const expected = open.map(({ parameter }) => parameter).join(' ');
  const found = open.map(({ risk }) => risk).join('; ');
  throw new CliError('CLI_POD_IMAGE_UNSAFE', { fields: { expected, found } });
}

/** Lists PCR 2 only if its default would refuse these VMs, because Witan 0.3.0 cannot read it. */
function pcrsOf(image: MeasuredImage, claims: readonly Claims[]): Fields {
  return {
    ...(hasDrivers(claims) && { [DRIVERS_PCR]: measured(claims, `pcr${DRIVERS_PCR}`) }),
    ...Object.fromEntries(POD_PCRS.map((pcr) => [pcr, [image.pcrs[pcr]]])),
  };
}

function hasDrivers(claims: readonly Claims[]): boolean {
  return measured(claims, `pcr${DRIVERS_PCR}`).some((value) => !NO_DRIVERS.includes(value));
}

/** One entry for TDX, and one for each family on SEV-SNP, because their SVNs are unrelated. */
function paravisors(claims: readonly Claims[], options: AzureValuesOptions): readonly Paravisor[] {
  const snp = claims.filter((one) => one.tee === 'snp');
  const tdx = claims.filter((one) => one.tee === 'tdx');
  const families = Map.groupBy(snp, ({ familyId, imageId }) => familyId + imageId);
  return [
    ...[...families.values()].map((reports) => ({
      tee: 'az-snp',
      claims: reports,
      hardware: { ...snpParavisor(reports, options), ...snpMinimums(snp, options) },
    })),
    ...(tdx.length === 0
      ? []
      : [{ tee: 'az-tdx', claims: tdx, hardware: tdxParavisor(tdx, options) }]),
  ];
}

/** Azure replaces the paravisor without notice, so by default its signer is pinned (I14). */
function snpParavisor(reports: readonly SnpClaims[], options: AzureValuesOptions): Fields {
  return {
    tee: 'snp',
    ...(options.pinParavisor === true ? { measurement: measured(reports, 'launchDigest') } : {}),
    idKeyDigest: distinct(reports.map(({ idKeyDigest }) => idKeyDigest)),
    familyId: distinct(reports.map(({ familyId }) => familyId)),
    imageId: distinct(reports.map(({ imageId }) => imageId)),
    guestSvnMinimum: Math.min(...reports.map(({ guestSvn }) => guestSvn)),
    hostData: reports[0]?.configDigest ?? '',
  };
}

function tdxParavisor(quotes: readonly TdxClaims[], options: AzureValuesOptions): Fields {
  const registers = ['mrTd', 'rtmr0', 'rtmr1', 'rtmr2', 'rtmr3'];
  return {
    tee: 'tdx',
    ...Object.fromEntries(registers.map((name) => [name, measured(quotes, name)])),
    mrConfigId: quotes[0]?.configDigest ?? '',
    // The paravisor handles these exceptions itself, and Azure starts it without the attribute.
    septVeClear: true,
    minimumTcbEvaluationDataNumber: evaluationNumber(options, quotes),
  };
}

function warningsOf(
  image: MeasuredImage,
  claims: readonly Claims[],
  isConfirmed: boolean,
): readonly string[] {
  const [first] = claims;
  const reason =
    first === undefined
      ? 'pass --evidence of a VM that runs this image'
      : `the evidence differs in PCR ${differing(image, first).join(', ')}`;
  const conditions: readonly (readonly [boolean, string])[] = [
    [!isConfirmed, `no evidence confirms the computed PCRs; ${reason}`],
    [
      !isConfirmed && image.stubVersion > STUB_VERSION_KNOWN,
      `a systemd-stub after ${STUB_VERSION_KNOWN} may measure differently`,
    ],
    [
      !/(?:^| )(?:root|usr)hash=[0-9a-f]{64}/.test(image.commandLine),
      'the command line has no roothash or usrhash, so no PCR covers a root file system on disk',
    ],
    [
      claims.some(({ tee }) => tee === 'tdx'),
      'on TDX, a VM with a newer paravisor is refused until you add its mrTd',
    ],
    [
      hasDrivers(claims),
      'PCR 2 of the evidence shows a UEFI driver, which can control the guest; ' +
        'the values accept it, and signers see a missing protection',
    ],
    ...openBootInputs(image.commandLine).map(
      ({ parameter, risk }) => [true, `without the parameter ${parameter}, ${risk}`] as const,
    ),
  ];
  return conditions.filter(([applies]) => applies).map(([, warning]) => warning);
}

function differing({ pcrs }: MeasuredImage, claims: Claims): readonly string[] {
  return POD_PCRS.filter((pcr) => measured([claims], `pcr${pcr}`)[0] !== pcrs[pcr]);
}

function measured(claims: readonly Claims[], register: string): readonly string[] {
  const all = claims.flatMap(({ measurements }) => measurements);
  return distinct(all.filter(({ name }) => name === register).map(({ value }) => value));
}

function distinct(values: readonly string[]): readonly string[] {
  return [...new Set(values)];
}
