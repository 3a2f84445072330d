/** `witan evidence reference-values`: from an unpacked Kata release to the file for `install`. */
import { dirname } from 'node:path';
import type { Clock } from '@witan/core';
import type { CommandContext } from '../../../context.ts';
import { CliError, wrongOption } from '../../../errors.ts';
import { refuseExisting, writeOutput } from '../../../files.ts';
import {
  isMemoryLimit,
  parseGuests,
  valuesOfAnySize,
  type MeasuredGuest,
} from '../../../reference-values/guests.ts';
import { table } from '../../../output/printer.ts';
import { readValuesObject } from '../../../reference-values/reference-values-file.ts';
import { checkRuntimeClass } from '../../../reference-values/runtime-class.ts';
import { checkedTemplate } from '../../../reference-values/values-template.ts';
import {
  isRealHardware,
  SNP_ACPI_WARNING,
  weakValueWarnings,
} from '../../../reference-values/weak-values.ts';
import { measurementsIn } from '../../../evidence/found-measurements.ts';
import { snpHostOf } from '../../../evidence/launch-options.ts';
import {
  snpPlatform,
  tdxPlatform,
  type PlatformOptions,
} from '../../../evidence/platform-values.ts';
import { checkGuest, type Closure } from '../../../kata/closed-guest.ts';
import { describeNodeFiles, writeNodeFiles, type NodeFiles } from '../../../kata/drop-in.ts';
import {
  describeExplanations,
  explainMeasurements,
  type Explanation,
} from '../../../kata/explain.ts';
import { recordDigest, recordOf } from '../../../kata/launch-record.ts';
import {
  countsUpTo,
  rtmr2Values,
  snpLaunches,
  tdxImage,
  type CommandLineOf,
} from '../../../kata/registers.ts';
import type { KataGuest } from '../../../kata/release.ts';
import { unsafe } from '../../../kata/safety.ts';
import { HYPERVISOR, sizingOf, Table } from '../../../kata/settings.ts';
import { guestToMeasure, type GuestOptions } from '../../../reference-values/guest-to-measure.ts';

/** Options as commander gives them. */
export interface ReferenceValuesOptions extends GuestOptions, PlatformOptions {
  readonly maxVcpus: string;
  readonly coordinatorMemory?: string;
  readonly explain?: string;
  readonly into?: string;
  readonly out?: string;
}

/** The part of a guest that depends on its TEE. */
interface Measured extends Pick<MeasuredGuest, 'values' | 'digestsByVcpus' | 'coordinatorMemory'> {
  readonly warnings: readonly string[];
}

const DEFAULT_OUT = 'guest-image.json';
const VCPUS_MAX = 512;
/** Kata's names for the root images and initrds that contain the attestation agent. */
const CONFIDENTIAL_IMAGE = /-confidential\.(?:img|image|initrd)$/;
const OPEN_POLICY: string =
  'the image’s default policy is open: a host that withholds the initdata can run any ' +
  'program with valid evidence of a Coordinator or workload, and obtain their secrets';
const UNVERIFIED_POLICY: string =
  'a default policy that denies does not close the guest, and cannot be verified; signers will ' +
  'see a missing protection. Measure without --default-policy-denies to close it';
const ACPI_UNTESTED: string =
  '--disable-acpi-code is untested on hardware; the guest loses PCI hot-plug and ACPI power-off';

/** @throws CliError, AttestationError; nothing is written then */
export async function kataReferenceValues(
  context: CommandContext,
  directory: string,
  options: ReferenceValuesOptions,
  clock?: Clock,
): Promise<void> {
  const { runtimeClass, into, out = into ?? DEFAULT_OUT } = options;
  checkRuntimeClass(runtimeClass);
  const counts = countsUpTo(mostVcpus(options));
  const { guest, given, lineOf, warnings: ofLine } = await guestToMeasure(directory, options);
  if (options.explain !== undefined) {
    const found = await measurementsIn(options.explain, guest.tee);
    const open = guest === given ? undefined : given;
    explain(context, explainMeasurements(guest, lineOf, counts.length, found, open));
    return;
  }
  if (out !== into) await refuseExisting([out]);
  const commandLine = lineOf(1);
  const closure = checkGuest(commandLine, guest.tee, guest.initrd !== undefined);
  if (closure.isClosed && !closure.hasCocoExtension) requireAttestationAgent(guest);
  const ofSettings = [
    ...closure.warnings,
    ...unknownParameterWarnings(closure),
    ...openGuestWarnings(closure, options),
  ];
  const measure = guest.tee === 'snp' ? measureSnp : measureTdx;
  const { warnings: ofPlatform, ...values } = await measure(guest, lineOf, counts, options, clock);
  const kata = `${guest.version}, ${guest.runtime === 'go' ? 'Go runtime' : guest.runtime}`;
  const measured = {
    runtimeClass,
    kata,
    commandLine,
    sizing: sizingOf(guest),
    ...values,
    ...(closure.isClosed && {
      launchRecord: recordOf(guest, commandLine, counts.length, snpHostOf(options)),
    }),
  };
  const checked = checkedTemplate(valuesOfAnySize(measured), 'values');
  const content = `${JSON.stringify(await documentWith(measured, into), null, 2)}\n`;
  const files = guest === given ? undefined : await writeNodeFiles(guest, dirname(out), options);
  await writeOutput({ path: out, content });
  const warnings = [...ofLine, ...ofSettings, ...ofPlatform, ...weakValueWarnings([checked])];
  if (!closure.runsAcpiCode) warnings.push(ACPI_UNTESTED);
  else if (guest.tee === 'snp' && isRealHardware(checked)) warnings.push(SNP_ACPI_WARNING);
  for (const warning of warnings) context.printer.note(`Warning: ${warning}.\n`);
  context.printer.result<'EvidenceReferenceValues'>(
    { ok: true, out, runtimeClass, tee: guest.tee, kata, commandLine, ...files, warnings },
    describe(guest, measured, out, files),
  );
}

/** @throws CliError CLI_KATA_UNSAFE for an open guest, unless the owner has asked for one */
function openGuestWarnings(
  { isClosed }: Closure,
  options: ReferenceValuesOptions,
): readonly string[] {
  if (isClosed) return [];
  if (options.allowOpenDefaultPolicy === true) return [OPEN_POLICY];
  if (options.defaultPolicyDenies === true) return [UNVERIFIED_POLICY];
  throw unsafe(
    'a command line from a node with the drop-in that is written without --command-line',
    'one without the parameters that close the guest',
  );
}

function unknownParameterWarnings({ unknown }: Closure): readonly string[] {
  if (unknown.length === 0) return [];
  return [
    `unknown kernel parameters (${unknown.join(' ')}) may let the host into the guest; ` +
      'signers will see a missing protection',
  ];
}

/**
 * A guest without the attestation agent applies any initdata.
 *
 * @throws CliError CLI_KATA_UNSAFE
 */
function requireAttestationAgent(guest: KataGuest): void {
  const image = Table.of(guest, HYPERVISOR).text(guest.initrd === undefined ? 'image' : 'initrd');
  if (guest.runtime === 'go' && CONFIDENTIAL_IMAGE.test(image)) return;
  throw unsafe(
    'an attestation agent: the extension image coco, or the Go runtime with a *-confidential.img',
    `${guest.runtime === 'go' ? image : guest.runtime} without the extension`,
  );
}

function mostVcpus({ maxVcpus }: ReferenceValuesOptions): number {
  if (/^[1-9]\d*$/.test(maxVcpus) && Number(maxVcpus) <= VCPUS_MAX) return Number(maxVcpus);
  throw wrongOption({ option: '--max-vcpus', expected: `1 to ${VCPUS_MAX}`, found: maxVcpus });
}

async function measureSnp(
  guest: KataGuest,
  lineOf: CommandLineOf,
  counts: readonly number[],
  options: ReferenceValuesOptions,
  clock: Clock | undefined,
): Promise<Measured> {
  const { fields, warnings } = await snpPlatform(options, clock);
  const launches = snpLaunches(guest, lineOf, counts, snpHostOf(options));
  const digestsByVcpus = byCount(counts, (count) =>
    launches.filter(({ vcpuCount }) => vcpuCount === count).map(({ digest }) => digest),
  );
  return { values: { tee: 'snp', ...fields }, digestsByVcpus, warnings };
}

async function measureTdx(
  guest: KataGuest,
  lineOf: CommandLineOf,
  counts: readonly number[],
  options: ReferenceValuesOptions,
  clock: Clock | undefined,
): Promise<Measured> {
  const { coordinatorMemory: memory } = options;
  if (memory !== undefined && !isMemoryLimit(memory))
    throw wrongOption({ option: '--coordinator-memory', expected: '1Gi to 99Gi', found: memory });
  const { mrTd, rtmr1 } = tdxImage(guest);
  const rtmr2Of = (count: number): readonly string[] => rtmr2Values(guest, lineOf(count));
  const isMeasured = (found: ReadonlyMap<string, string>): boolean =>
    found.get('mrTd') === mrTd &&
    found.get('rtmr1') === rtmr1 &&
    counts.some((count) => rtmr2Of(count).includes(found.get('rtmr2') ?? ''));
  const { fields, warnings } = await tdxPlatform(options, isMeasured, clock);
  const values = { tee: 'tdx', mrTd: [mrTd], ...fields, rtmr1: [rtmr1] };
  // Nothing extends RTMR3 unless `enable_eventlog` is set in aa.toml.
  const rtmr3 = ['00'.repeat(48)];
  const rest = { warnings, ...(memory !== undefined && { coordinatorMemory: memory }) };
  return lineOf(1) === lineOf(2)
    ? { values: { ...values, rtmr2: rtmr2Of(1), rtmr3 }, ...rest }
    : { values: { ...values, rtmr3 }, digestsByVcpus: byCount(counts, rtmr2Of), ...rest };
}

function byCount(
  counts: readonly number[],
  digestsOf: (count: number) => readonly string[],
): Readonly<Record<string, readonly string[]>> {
  return Object.fromEntries(counts.map((count) => [count, digestsOf(count)]));
}

/** A new file, or the one of `--into` with this class added or replaced. */
async function documentWith(guest: MeasuredGuest, into: string | undefined): Promise<object> {
  if (into === undefined) return { guests: [guest] };
  const document = await readValuesObject(into);
  const before = parseGuests(document['guests']);
  const at = before.findIndex(({ runtimeClass }) => runtimeClass === guest.runtimeClass);
  const guests = at === -1 ? [...before, guest] : before.with(at, guest);
  return { ...document, guests: parseGuests(guests) };
}

function explain({ printer }: CommandContext, explanations: readonly Explanation[]): void {
  const ok = explanations.every(({ isMatched }) => isMatched);
  const json = explanations.map((one) => ({ ...one }));
  printer.result<'EvidenceReferenceValues'>(
    { ok, explanations: json },
    describeExplanations(explanations),
  );
  if (!ok)
    throw new CliError('CLI_VERIFICATION_FAILED', 'the measurement does not match this release');
}

function describe(
  { tee, files }: KataGuest,
  guest: MeasuredGuest,
  out: string,
  forNodes: NodeFiles | undefined,
): string {
  const { runtimeClass, kata, commandLine, values, digestsByVcpus = {}, launchRecord } = guest;
  const most = Object.keys(digestsByVcpus).length;
  const shown = Object.entries(values).filter(([name]) => name !== 'tee' && name !== 'products');
  const rows = [
    ['runtime class', `${runtimeClass} (Kata ${kata})`],
    ...files,
    ['command line', commandLine],
    ...(most > 0 ? [[tee === 'snp' ? 'measurement' : 'rtmr2', `for 1 to ${most} vCPUs`]] : []),
    ...shown.map(([name, value]) => [name, JSON.stringify(value).replaceAll(/["[\]]/g, '')]),
    ...(launchRecord ? [['launch record', `sha256:${recordDigest(launchRecord)}`]] : []),
  ];
  const install = `witan install --tee ${tee} --runtime-class ${runtimeClass}`;
  const nodes = forNodes === undefined ? '' : describeNodeFiles(forNodes);
  return `${table(rows)}Wrote ${out}\n${nodes}Next: ${install} --reference-values-from ${out}\n`;
}
