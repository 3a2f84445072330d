/** Finds the parts of an update that undo a restriction of the owners (I13, I15). */
import { isDeepStrictEqual } from 'node:util';
import {
  hardwareOf,
  isAzureKind,
  minimumTcbOf,
  tcbPartsBelow,
  type ReferenceValues,
  type SnpMinimumTcb,
  type SnpProduct,
} from '@witan/attestation';
import { fieldsOf, printable } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { acceptedIn, measurementsOf, type Accepted } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { valuesOfAnySize, type MeasuredGuest } from '../reference-values/guests.ts';
import { isRealHardware } from '../reference-values/weak-values.ts';
import { configurationOf, type Documents } from './documents.ts';
import { hasAllSigners } from './gpu-items.ts';
import { launchesOf } from './launches.ts';
import { driversOf, PLATFORM_ITEMS } from './platform-items.ts';
import { subjectsOf, type Guests } from './subjects.ts';

/** Whether a field's new value accepts something that its old value refused. */
type IsLooser = (before: unknown, after: unknown, products: readonly SnpProduct[]) => boolean;

const hasMore = (before: unknown, after: unknown): boolean =>
  [after ?? []].flat().some((item) => ![before ?? []].flat().includes(item));
const OCSP_LIFETIME_SECONDS = 86_400;
const OPEN = 'is open';
const UNKNOWN = 'is not known to be closed';

const never: IsLooser = () => false;
const raised: IsLooser = (before, after) => Number(after) > Number(before);
const lowered: IsLooser = (before, after) => Number(after ?? 0) < Number(before ?? 0);
const shortened: IsLooser = (before, after) => hasMore(after, before);
const unchecked: IsLooser = (_before, after) => after === 'any';
/** An absent list accepts everything. */
const widened: IsLooser = (before, after) =>
  before !== undefined && (after === undefined || hasMore(before, after));
const lowerTcb: IsLooser = (before, after, products) =>
  products.some((product) => {
    const [from, to] = [before, after].map((one) =>
      one === undefined ? undefined : minimumTcbOf(one as SnpMinimumTcb, product),
    );
    return from !== undefined && (to === undefined || tcbPartsBelow(to, from).length > 0);
  });
const olderAbi: IsLooser = (before, after) =>
  String(after).localeCompare(String(before), 'en', { numeric: true }) < 0;
const fewerBits: IsLooser = (before = '0', after = '0') =>
  (BigInt(before as string) & ~BigInt(after as string)) !== 0n;

/** Any change of a field that is not listed counts as looser. */
const RULES: readonly (readonly [IsLooser, readonly string[]])[] = [
  [never, ['measurement', 'hostData', 'mrTd', 'mrConfigId']],
  [lowered, ['secureBoot', 'paravisor pinning']],
  [unchecked, ['rtmr0', 'rtmr1', 'rtmr2', 'rtmr3']],
  [lowerTcb, ['minimumTcb', 'minimumLaunchTcb', 'minimumCommittedTcb']],
  [lowered, ['guestSvnMinimum', 'minimumTcbEvaluationDataNumber']],
  [lowered, ['policy.singleSocket', 'policy.aes256Xts', 'policy.raplDisabled']],
  [lowered, ['policy.ciphertextHiding', 'policy.pageSwapDisabled']],
  [raised, ['debug', 'provisionalFirmware', 'vmpl', 'outOfDateGraceDays', 'septVeClear']],
  [raised, ['migratable', 'perfmon', 'smt', 'dynamicPlatform', 'cachedKeys']],
  [raised, ['policy.migrationAgent', 'policy.smt', 'policy.cxl']],
  [widened, ['products', 'signers', 'idKeyDigest', 'authorKeyDigest', 'familyId', 'imageId']],
  [widened, ['chipIds', 'cspIds', 'mrSeam', 'mrServiceTd', 'platformInstanceIds']],
  [hasMore, ['tcbStatuses', 'advisoriesTolerated', 'developmentRoots', 'UEFI drivers']],
  [shortened, ['platformRequired', 'platformForbidden']],
  [olderAbi, ['policy.abiMinimum']],
  [lowered, ['GPU attestation', 'revocation of GPU firmware']],
  [raised, ['gpus.ocspMaxAgeSeconds']],
  [fewerBits, ['mitigationMask']],
];

/**
 * Describes each minimum level and platform rule that an update loosens. An entry is compared with
 * the closest earlier one of its subject, and a new workload with all earlier workloads.
 */
export function loosenedBy(before: Guests, after: Guests): readonly string[] {
  const formers = subjectsOf(before);
  // A new workload need not have GPUs because the others have.
  const ofWorkloads = distinct(
    [...before.workloads.values()]
      .flatMap((one) => one.referenceValues)
      .map(({ gpus: _gpus, ...rest }) => rest),
  );
  const found = [...subjectsOf(after)].flatMap(([subject, entries]) => {
    const earlier = formers.get(subject) ?? ofWorkloads;
    // Older pods without attested GPUs may still be accepted, but are no model for the newest.
    const forNewest = earlier[0]?.gpus ? earlier.filter(({ gpus }) => gpus) : earlier;
    return entries
      .flatMap((entry, at) => loosenedFrom(at === 0 ? forNewest : earlier, entry))
      .map((text) => ({ subject, text }));
  });
  return describeAll([...found, ...widenedCalls(before, after)]);
}

/**
 * The same for kernel command lines, which only launch records show. It compares each subject's
 * newest guest, and a new workload with the others of its application, or else with all.
 *
 * @param measured the guests in the reference values, which tell open guests from unknown ones
 */
export function weakerGuests(
  before: Guests,
  after: Guests,
  documents: Documents,
  measured: readonly MeasuredGuest[] = [],
): readonly string[] {
  const openValues = measured.filter((one) => !one.launchRecord).map(valuesOfAnySize);
  const open = new Set(openValues.flatMap((one) => one['measurement'] ?? one['rtmr2']));
  const [formers, all] = [subjectsOf(before), [...before.workloads.values()]];
  const ofNewest = ([newest]: readonly ReferenceValues[] = []): readonly string[] =>
    newest === undefined ? [] : weaknessesOf(newest, documents, open);
  const knownIn = (workloads: typeof all): ReadonlySet<string> =>
    new Set(workloads.flatMap((one) => ofNewest(one.referenceValues)));
  const ofAll = all.length === 0 ? undefined : knownIn(all);
  const ofApplication = new Map(
    [...Map.groupBy(all, (one) => one.application)].map(([name, own]) => [name, knownIn(own)]),
  );
  const found = [...subjectsOf(after)].flatMap(([subject, entries]) => {
    const known = formers.has(subject)
      ? new Set(ofNewest(formers.get(subject)))
      : (ofApplication.get(after.workloads.get(subject)?.application) ?? ofAll);
    if (known === undefined || known.has(OPEN)) return [];
    // The previous guest may be closed, although this machine lacks its record.
    const added = ofNewest(entries).filter((one) =>
      known.has(UNKNOWN) ? one === OPEN : !known.has(one),
    );
    return added.map((one) => ({ subject, text: `the new guest ${one}` }));
  });
  return describeAll(found);
}

function weaknessesOf(
  values: ReferenceValues,
  documents: Documents,
  open: ReadonlySet<unknown>,
): readonly string[] {
  // Azure's images have no launch record; `witan evidence azure-values` checks their parameters.
  if ('hardware' in values && isRealHardware(values)) return [];
  const { closed, isComplete } = launchesOf(values, documents);
  if (!isComplete) return [measurementsOf(values).some((one) => open.has(one)) ? OPEN : UNKNOWN];
  const measuresAcpi = values.tee === 'tdx' && values.rtmr0 !== 'any';
  return closed.flatMap(({ closure: { unknown, runsAcpiCode } }) => [
    ...unknown.map((one) => `has the unknown kernel parameter ${one}`),
    ...(runsAcpiCode && !measuresAcpi ? ['runs unmeasured ACPI code'] : []),
  ]);
}

/** Keeps one of the entries that differ only in their initdata. */
function distinct(entries: readonly ReferenceValues[]): readonly ReferenceValues[] {
  const keyOf = (one: ReferenceValues): string =>
    JSON.stringify(one).replace(configurationOf(one), '');
  return [...new Map(entries.map((one) => [keyOf(one), one])).values()];
}

function describeAll(found: readonly { subject: string; text: string }[]): readonly string[] {
  return [...Map.groupBy(found, ({ text }) => text)].map(
    ([text, same]) => `${[...new Set(same.map((one) => one.subject))].join(', ')}: ${text}`,
  );
}

/** `witan calls tighten` holds for an application, so also for its new workloads. */
function widenedCalls(before: Guests, after: Guests): { subject: string; text: string }[] {
  const tightened = new Set(
    [...(before.mesh?.workloads.values() ?? [])]
      .filter(({ applicationCalls }) => applicationCalls === 'listed')
      .map(({ application }) => application),
  );
  return [...(after.mesh?.workloads.values() ?? [])]
    .filter((one) => tightened.has(one.application) && one.applicationCalls !== 'listed')
    .map(({ name }) => ({ subject: name, text: 'the rules of witan calls tighten are dropped' }));
}

function loosenedFrom(formers: readonly ReferenceValues[], entry: ReferenceValues): string[] {
  const isAzure = ({ tee }: ReferenceValues): boolean => isAzureKind(tee);
  if (isAzure(entry) && formers.length > 0 && !formers.some(isAzure)) {
    return ['Azure’s paravisor is trusted in addition to the processor'];
  }
  let closest: string[] | undefined;
  for (const former of formers.filter(({ tee }) => tee === entry.tee)) {
    const looser = looserFields(former, entry);
    if (looser.length < (closest?.length ?? Infinity)) closest = looser;
    if (looser.length === 0) break;
  }
  return closest ?? lostWithPlatform(formers, entry);
}

/** Platforms share no fields, so a move to another one is compared by its missing protections. */
function lostWithPlatform(formers: readonly ReferenceValues[], entry: ReferenceValues): string[] {
  const known = new Set(formers.flatMap(missingOn).map(({ id }) => id));
  if (formers.length === 0 || known.has('simulated')) return [];
  return missingOn(entry).flatMap(({ id, text }) => (known.has(id) ? [] : text));
}

function missingOn(values: ReferenceValues): readonly { id: string; text: string }[] {
  return Object.entries(PLATFORM_ITEMS).flatMap(([id, item]) =>
    item(values).flatMap(([level, text]) => (level === 'missing' ? { id, text } : [])),
  );
}

function looserFields(before: ReferenceValues, after: ReferenceValues): string[] {
  const [from, to] = [flattened(before), flattened(after)];
  const hardware = hardwareOf(after);
  const products = hardware.tee === 'snp' ? hardware.products : [];
  return Object.keys({ ...from, ...to })
    .filter((name) => !isDeepStrictEqual(from[name], to[name]))
    .filter((name) => {
      const [isLooser] = RULES.find(([, names]) => names.includes(name)) ?? [];
      return isLooser?.(from[name], to[name], products) ?? true;
    })
    .map((name) => `${name} is loosened from ${textOf(from[name])} to ${textOf(to[name])}`);
}

function flattened(values: ReferenceValues): Readonly<Record<string, unknown>> {
  if ('hardware' in values) {
    const { hardware, secureBoot } = values;
    const isPinned = measurementsOf(hardware).length > 0;
    return {
      ...flattened(hardware),
      secureBoot,
      'paravisor pinning': isPinned,
      'UEFI drivers': driversOf(values),
    };
  }
  const { policy, gpus: _gpus, ...rest } = fieldsOf(values);
  const gpus = values.gpus && {
    'GPU attestation': true,
    'revocation of GPU firmware': hasAllSigners(values.gpus),
    'gpus.ocspMaxAgeSeconds': values.gpus.ocspMaxAgeSeconds ?? OCSP_LIFETIME_SECONDS,
  };
  const nested = Object.entries(fieldsOf(policy)).map(
    ([name, value]) => [`policy.${name}`, value] as const,
  );
  return { ...rest, ...gpus, ...Object.fromEntries(nested) };
}

function textOf(value: unknown): string {
  return value === undefined ? 'unset' : JSON.stringify(value).replaceAll('"', '');
}

/** What `after` accepts and `before` does not, by identity. */
export function addedBy(before: Guests, after: Guests): ReadonlyMap<string, Accepted> {
  const known = acceptedIn(before, nodeCrypto);
  return new Map([...acceptedIn(after, nodeCrypto)].filter(([id]) => !known.has(id)));
}

/** A line for signers. Names are the proposer's, and cannot forge a line. */
export function describeDowngrade(downgrade: string): string {
  return printable(`DOWNGRADE: ${downgrade}.`);
}

/** @throws CliError CLI_DOWNGRADE_REFUSED unless there are none */
export function refuseDowngrades(downgrades: readonly string[]): void {
  if (downgrades.length === 0) return;
  throw new CliError('CLI_DOWNGRADE_REFUSED', { fields: { found: downgrades.join('; ') } });
}
