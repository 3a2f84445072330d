/** `witan evidence reference-values`: from an unpacked Kata release to the file for `install`. */
import type { Clock } from '@witan/core';
import type { CommandContext } from '../../context.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { refuseExisting, writeOutput } from '../../files.ts';
import { parseGuests, valuesOfAnySize, type MeasuredGuest } from '../../guests.ts';
import { table } from '../../printer.ts';
import { readValuesObject } from '../../reference-values-file.ts';
import { checkRuntimeClass } from '../../runtime-class.ts';
import { checkedTemplate } from '../../values-template.ts';
import { isRealHardware, SNP_ACPI_WARNING, weakValueWarnings } from '../../weak-values.ts';
import { measurementsIn } from '../found-measurements.ts';
import { snpHostOf } from '../measure.ts';
import { snpPlatform, tdxPlatform, type PlatformOptions } from '../platform-values.ts';
import { requireCalculable, kataCommandLine } from './command-line.ts';
import { describeExplanations, explainMeasurements } from './explain.ts';
import { recordedCommandLine, withVcpus } from './recorded-line.ts';
import { countsUpTo, rtmr2Values, snpLaunches, tdxImage, type CommandLineOf } from './registers.ts';
import { readKataGuest, readShortText, type KataGuest, type ReleaseOptions } from './release.ts';
import {
  checkCommandLine,
  checkDefaultPolicy,
  compareRecorded,
  type DefaultPolicyOptions,
} from './safety.ts';
import { isBefore, sizingOf } from './settings.ts';

/** Options as commander gives them. */
export interface ReferenceValuesOptions
  extends ReleaseOptions, PlatformOptions, DefaultPolicyOptions {
  readonly commandLine?: string;
  readonly maxVcpus: string;
  readonly vcpuType?: string;
  readonly guestFeatures: string;
  readonly explain?: string;
  readonly into?: string;
  readonly out?: string;
}

/** The part of a guest that depends on its TEE. */
interface Measured extends Pick<MeasuredGuest, 'values' | 'digestsByVcpus'> {
  readonly warnings: readonly string[];
}

const DEFAULT_OUT = 'guest-image.json';
const VCPUS_MAX = 512;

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
  const guest = await readKataGuest(directory, options);
  const { lineOf, warnings: ofLine } = await commandLineOf(guest, options);
  if (options.explain !== undefined) {
    await explain(context, guest, lineOf, counts.length, options.explain);
    return;
  }
  if (out !== into) await refuseExisting([out]);
  const ofSettings = [
    ...checkCommandLine(lineOf(1), guest.initrd !== undefined),
    ...checkDefaultPolicy(options),
  ];
  const measure = guest.tee === 'snp' ? measureSnp : measureTdx;
  const { warnings: ofPlatform, ...values } = await measure(guest, lineOf, counts, options, clock);
  const kata = `${guest.version}, ${guest.runtime === 'go' ? 'Go runtime' : guest.runtime}`;
  const measured = {
    runtimeClass,
    kata,
    commandLine: lineOf(1),
    sizing: sizingOf(guest),
    ...values,
  };
  const checked = checkedTemplate(valuesOfAnySize(measured), 'values');
  const content = `${JSON.stringify(await documentWith(measured, into), null, 2)}\n`;
  await writeOutput({ path: out, content });
  const warnings = [...ofLine, ...ofSettings, ...ofPlatform, ...weakValueWarnings([checked])];
  if (guest.tee === 'snp' && isRealHardware(checked)) warnings.push(SNP_ACPI_WARNING);
  for (const warning of warnings) context.printer.note(`Warning: ${warning}.\n`);
  const { commandLine } = measured;
  context.printer.result<'EvidenceReferenceValues'>(
    { ok: true, out, runtimeClass, tee: guest.tee, kata, commandLine, warnings },
    describe(guest, measured, out),
  );
}

function mostVcpus({ maxVcpus }: ReferenceValuesOptions): number {
  if (/^[1-9]\d*$/.test(maxVcpus) && Number(maxVcpus) <= VCPUS_MAX) return Number(maxVcpus);
  throw wrongOption({ option: '--max-vcpus', expected: `1 to ${VCPUS_MAX}`, found: maxVcpus });
}

async function commandLineOf(
  guest: KataGuest,
  { commandLine: path }: ReferenceValuesOptions,
): Promise<{ readonly lineOf: CommandLineOf; readonly warnings: readonly string[] }> {
  if (path !== undefined) {
    const recorded = recordedCommandLine(await readShortText(path, 'command line'), path);
    const warnings = compareRecorded(withVcpus(recorded, 1), kataCommandLine(guest, 1));
    return { lineOf: (vcpus) => withVcpus(recorded, vcpus), warnings };
  }
  requireCalculable(guest);
  const newer =
    `Kata ${guest.version} is newer than 4.1, whose command line was assumed; if attestation ` +
    'fails, give the one from the node’s journal with --command-line';
  const warnings = isBefore(guest.version, 4, 2) ? [] : [newer];
  return { lineOf: (vcpus) => kataCommandLine(guest, vcpus), warnings };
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
  return lineOf(1) === lineOf(2)
    ? { values: { ...values, rtmr2: rtmr2Of(1), rtmr3 }, warnings }
    : { values: { ...values, rtmr3 }, digestsByVcpus: byCount(counts, rtmr2Of), warnings };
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

async function explain(
  { printer }: CommandContext,
  guest: KataGuest,
  lineOf: CommandLineOf,
  most: number,
  digestOrPath: string,
): Promise<void> {
  const found = await measurementsIn(digestOrPath, guest.tee);
  const explanations = explainMeasurements(guest, lineOf, most, found);
  const ok = explanations.every(({ isMatched }) => isMatched);
  const json = explanations.map((one) => ({ ...one }));
  printer.result<'EvidenceReferenceValues'>(
    { ok, explanations: json },
    describeExplanations(explanations),
  );
  if (!ok)
    throw new CliError('CLI_VERIFICATION_FAILED', 'the measurement does not match this release');
}

function describe({ tee, files }: KataGuest, guest: MeasuredGuest, out: string): string {
  const { runtimeClass, kata, commandLine, values, digestsByVcpus = {} } = guest;
  const most = Object.keys(digestsByVcpus).length;
  const shown = Object.entries(values).filter(([name]) => name !== 'tee' && name !== 'products');
  const rows = [
    ['runtime class', `${runtimeClass} (Kata ${kata})`],
    ...files,
    ['command line', commandLine],
    ...(most > 0 ? [[tee === 'snp' ? 'measurement' : 'rtmr2', `for 1 to ${most} vCPUs`]] : []),
    ...shown.map(([name, value]) => [name, JSON.stringify(value).replaceAll(/["[\]]/g, '')]),
  ];
  const install = `witan install --tee ${tee} --runtime-class ${runtimeClass}`;
  return `${table(rows)}Wrote ${out}\nNext: ${install} --reference-values-from ${out}\n`;
}
