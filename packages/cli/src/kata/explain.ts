/** Finds the number of vCPUs and the setting with which a Kata guest has a given measurement. */
import { CPU_SIGNATURES, tdxMrTd } from '@witan/attestation';
import { nodeCrypto } from '@witan/keys';
import { kataCommandLine } from './command-line.ts';
import { countsUpTo, rtmr2Values, snpLaunches, tdxImage, type CommandLineOf } from './registers.ts';
import type { KataGuest } from './release.ts';
import { AGENT, HYPERVISOR, isBefore, Table } from './settings.ts';
import { mergeToml, parseToml } from './toml.ts';

/** The result for one register. */
export interface Explanation {
  /** `launchDigest`, `mrTd`, `rtmr1`, `rtmr2`, or `digest` where the user did not say which. */
  readonly register: string;
  readonly isMatched: boolean;
  /** Null where the register does not depend on it. */
  readonly vcpus: number | null;
  /** What has to differ from the given configuration. */
  readonly differences: readonly string[];
}

interface Variant {
  readonly differences: readonly string[];
  readonly lineOf: CommandLineOf;
}

interface Candidate extends Omit<Explanation, 'isMatched'> {
  readonly digest: string;
}

const REST_API = 'agent.guest_components_rest_api';
const FEATURES = [0x1n, 0x21n];
const MODELS = Object.entries<number>(CPU_SIGNATURES);
/** Settings that change the command line, and that nodes commonly differ in. */
const FLAGS = [
  [HYPERVISOR, 'enable_debug'],
  [HYPERVISOR, 'enable_iommu'],
  [HYPERVISOR, 'disable_guest_selinux'],
  [AGENT, 'enable_debug'],
  [AGENT, 'enable_tracing'],
  [AGENT, 'debug_console_enabled'],
] as const;

/**
 * Tries each variant of the command line alone, with every count, CPU model and feature mask.
 *
 * @param found digests by register
 * @param withoutDropIn the same guest on a node that lacks Witan's drop-in
 */
export function explainMeasurements(
  guest: KataGuest,
  lineOf: CommandLineOf,
  mostVcpus: number,
  found: readonly { readonly name: string; readonly value: string }[],
  withoutDropIn?: KataGuest,
): readonly Explanation[] {
  const variants = [
    { differences: [], lineOf },
    ...variantsOf(guest),
    ...(withoutDropIn === undefined ? [] : openVariantsOf(withoutDropIn)),
  ];
  const candidatesOf = guest.tee === 'snp' ? snpCandidates : tdxCandidates;
  return found.map(({ name, value }) => {
    for (const variant of variants) {
      const candidates = candidatesOf(guest, variant, countsUpTo(mostVcpus));
      const match = candidates.find(({ digest }) => digest === value);
      if (match === undefined) continue;
      const { register, vcpus, differences } = match;
      return { register, isMatched: true, vcpus, differences };
    }
    return { register: name, isMatched: false, vcpus: null, differences: [] };
  });
}

function snpCandidates(
  guest: KataGuest,
  { lineOf, differences }: Variant,
  counts: readonly number[],
): readonly Candidate[] {
  const host = {
    vcpuSignatures: MODELS.map(([, signature]) => signature),
    guestFeatures: FEATURES,
  };
  return snpLaunches(guest, lineOf, counts, host).map((launch) => {
    const [model] = MODELS.find(([, signature]) => signature === launch.vcpuSignature) ?? [];
    const ofHost = [
      ...(model === 'EPYC' ? [] : [`--vcpu-type ${model}`]),
      ...(launch.guestFeatures === 1n ? [] : ['--guest-features 0x21 (debug swap on the host)']),
    ];
    const { digest, vcpuCount: vcpus } = launch;
    return { register: 'launchDigest', digest, vcpus, differences: [...differences, ...ofHost] };
  });
}

function tdxCandidates(
  guest: KataGuest,
  { lineOf, differences }: Variant,
  counts: readonly number[],
): readonly Candidate[] {
  const dependsOnCount = lineOf(1) !== lineOf(2);
  const lines = (dependsOnCount ? counts : [1]).flatMap((count) =>
    rtmr2Values(guest, lineOf(count)).map((digest) => {
      return { register: 'rtmr2', digest, vcpus: dependsOnCount ? count : null, differences };
    }),
  );
  if (differences.length > 0) return lines;
  const { mrTd, rtmr1 } = tdxImage(guest);
  const older = 'an older host, which adds all pages of a section before it measures them';
  const twoPasses = tdxMrTd(guest.firmware, nodeCrypto, 'section');
  return [
    ...lines,
    { register: 'mrTd', digest: mrTd, vcpus: null, differences },
    { register: 'mrTd', digest: twoPasses, vcpus: null, differences: [older] },
    { register: 'rtmr1', digest: rtmr1, vcpus: null, differences },
  ];
}

function openVariantsOf(guest: KataGuest): readonly Variant[] {
  const same: Variant = { differences: [], lineOf: (vcpus) => kataCommandLine(guest, vcpus) };
  return [same, ...variantsOf(guest)].map(({ differences, lineOf }) => ({
    differences: [...differences, 'no drop-in from Witan on the node'],
    lineOf,
  }));
}

function variantsOf(guest: KataGuest): readonly Variant[] {
  const changed = (...settings: readonly string[]): Variant => {
    const document = mergeToml(guest.document, parseToml(settings.join('\n'), 'variant'));
    const lineOf: CommandLineOf = (vcpus) => kataCommandLine({ ...guest, document }, vcpus);
    return { differences: settings, lineOf };
  };
  const flipped = ([table, key]: readonly [string, string]): string =>
    `${table}.${key} = ${!Table.of(guest, table).flag(key)}`;
  const own = Table.of(guest, HYPERVISOR).text('kernel_params');
  const rest = own.replace(/ ?agent\.guest_components_rest_api=\S*/, '');
  // The Go runtime adds fips=1 on a host in FIPS mode.
  const parameters = [
    rest,
    `${rest} ${REST_API}=attestation`,
    `${rest} ${REST_API}=all`,
    `${own} fips=1`,
  ];
  const isOld = isBefore(guest.version, 3, 32);
  const version = isOld ? '3.32.0' : '3.31.0';
  const release: Variant = {
    differences: [`the Go runtime of Kata ${isOld ? '3.32 or later' : '3.31 or earlier'}`],
    lineOf: (vcpus) => kataCommandLine({ ...guest, version }, vcpus),
  };
  return [
    ...parameters.map((text) => changed(`${HYPERVISOR}.kernel_params = ${JSON.stringify(text)}`)),
    ...FLAGS.map((flag) => changed(flipped(flag))),
    changed(flipped([HYPERVISOR, 'enable_debug']), flipped([AGENT, 'enable_debug'])),
    ...(guest.runtime === 'go' ? [release] : []),
  ];
}

/** One line for each register. */
export function describeExplanations(explanations: readonly Explanation[]): string {
  const lines = explanations.map(({ register, isMatched, vcpus, differences }) => {
    if (!isMatched) {
      const cause = CAUSES[register] ?? 'other firmware, kernel, images or kernel parameters';
      return `${register} matches nothing that was tried: the node has ${cause}`;
    }
    const size = vcpus === null ? [] : [`${vcpus} vCPU${vcpus === 1 ? '' : 's'}`];
    const conditions = [...size, ...differences].join(' and ');
    return `${register} matches this release${conditions === '' ? '' : ` with ${conditions}`}`;
  });
  return lines.map((line) => `${line}\n`).join('');
}

const CAUSES: Readonly<Record<string, string>> = {
  mrTd: 'other firmware',
  rtmr1: 'another kernel, or a QEMU that changes the kernel’s header',
  rtmr2: 'other images or kernel parameters',
};
