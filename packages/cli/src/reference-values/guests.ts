/**
 * The member `guests` of a file of reference values: for each runtime class, how Kata sizes its
 * machines and what a machine of each size measures.
 */
import { isObject } from '@witan/core';
import { machineSizes, type PodDemand, type Sizing } from '@witan/kubernetes';
import { CliError, invalidValues } from '../errors.ts';
import { parseRecord, recordBytes, type LaunchRecord } from '../kata/launch-record.ts';
import { isGpuClass } from './runtime-class.ts';
import { checkedTemplate } from './values-template.ts';

type Values = Readonly<Record<string, unknown>>;

/** One runtime class of one Kata release. */
export interface MeasuredGuest {
  readonly runtimeClass: string;
  /** Release and runtime, for people. */
  readonly kata: string;
  /** With one vCPU; for people and for checks, not for the measurement. */
  readonly commandLine: string;
  readonly sizing: Sizing;
  /** Reference values without the initdata's digest, and without those in `digestsByVcpus`. */
  readonly values: Values;
  /** `measurement` of SEV-SNP, or `rtmr2` of TDX where the command line names the count. */
  readonly digestsByVcpus?: Readonly<Record<string, readonly string[]>>;
  /** Shows signers that the guest is closed. Absent for an open guest. */
  readonly launchRecord?: LaunchRecord;
  /** TDX: the Coordinators' memory limit that `rtmr0` covers. */
  readonly coordinatorMemory?: string;
}

const GUESTS_MAX = 16;
const RULES: readonly unknown[] = ['add', 'overhead', 'fixed'] satisfies Sizing['rule'][];
const SIZES = ['defaultVcpus', 'defaultMemoryMiB', 'overheadVcpus', 'overheadMemoryMiB'];
const FIELDS = [
  'runtimeClass',
  'kata',
  'commandLine',
  'sizing',
  'values',
  'digestsByVcpus',
  'launchRecord',
  'coordinatorMemory',
];

/** Whether a value is a Coordinator's memory limit, from 1Gi to 99Gi. */
export function isMemoryLimit(value: unknown): boolean {
  return typeof value === 'string' && /^[1-9][0-9]?Gi$/.test(value);
}

/** @throws CliError CLI_REFERENCE_VALUES_INVALID */
export function parseGuests(value: unknown): readonly MeasuredGuest[] {
  if (!Array.isArray(value) || value.length === 0 || value.length > GUESTS_MAX) {
    throw invalidValues('guests', `a list of 1 to ${GUESTS_MAX}`, typeof value);
  }
  const guests = value.map((one: unknown, index) => parseGuest(one, `guests[${index}]`));
  if (new Set(guests.map(({ runtimeClass }) => runtimeClass)).size === guests.length) return guests;
  throw invalidValues('guests', 'each runtime class once', 'one twice');
}

function parseGuest(value: unknown, path: string): MeasuredGuest {
  if (!isObject(value)) throw invalidValues(path, 'an object', typeof value);
  const demand = (name: string, isValid: boolean, expected: string): void => {
    if (!isValid) throw invalidValues(`${path}.${name}`, expected, typeof value[name]);
  };
  for (const name of Object.keys(value)) demand(name, FIELDS.includes(name), FIELDS.join(', '));
  for (const name of FIELDS.slice(0, 3)) demand(name, typeof value[name] === 'string', 'a string');
  const { sizing, values, digestsByVcpus: digests = {} } = value;
  const isSize = (size: unknown): boolean => typeof size === 'number' && size >= 0;
  demand(
    'sizing',
    isObject(sizing) && RULES.includes(sizing['rule']) && SIZES.every((key) => isSize(sizing[key])),
    `rule (${RULES.join(', ')}), ${SIZES.join(', ')}`,
  );
  demand('values', isObject(values), 'an object');
  const isEntry = ([count, list]: [string, unknown]): boolean =>
    /^[1-9]\d{0,2}$/.test(count) && Array.isArray(list);
  demand(
    'digestsByVcpus',
    isObject(digests) && Object.entries(digests).every(isEntry),
    'a list of digests for each number of vCPUs',
  );
  if ('coordinatorMemory' in value)
    demand('coordinatorMemory', isMemoryLimit(value['coordinatorMemory']), '1Gi to 99Gi');
  if ('launchRecord' in value) parseRecord(value['launchRecord'], `${path}.launchRecord`);
  const guest = value as unknown as MeasuredGuest;
  checkedTemplate(valuesOfAnySize(guest), `${path}.values`);
  return guest;
}

/** The files that signers need to see that these guests are closed. */
export function launchRecordFiles(guests: readonly MeasuredGuest[] = []): readonly Uint8Array[] {
  return guests.flatMap(({ launchRecord }) => (launchRecord ? [recordBytes(launchRecord)] : []));
}

/** NVRC is the init of Kata's GPU images, and the agent that of its initrds, which have no root. */
export function hasSystemd(
  runtimeClass: string,
  guest?: Pick<MeasuredGuest, 'commandLine'>,
): boolean {
  if (isGpuClass(runtimeClass)) return false;
  const line = ` ${guest?.commandLine ?? 'root='}`;
  return line.includes(' root=') && !line.includes(' nvrc.');
}

/**
 * systemd gives /run a fifth of the memory. Kata's confidential image raises that to half, but
 * runtime-rs boots the base image, and adds the guest components as an extension.
 */
export function hasSmallRun(
  runtimeClass: string,
  guest?: Pick<MeasuredGuest, 'commandLine'>,
): boolean {
  const isBaseImage =
    guest?.commandLine.includes('kata.extension.coco.') ?? runtimeClass.includes('-runtime-rs');
  return isBaseImage && hasSystemd(runtimeClass, guest);
}

/** Reference values that accept a machine of every measured size. */
export function valuesOfAnySize(guest: MeasuredGuest): Values {
  return withDigests(guest, Object.values(guest.digestsByVcpus ?? {}).flat());
}

function withDigests(
  { values, digestsByVcpus }: MeasuredGuest,
  digests: readonly string[],
): Values {
  if (digestsByVcpus === undefined) return values;
  return { ...values, [values['tee'] === 'tdx' ? 'rtmr2' : 'measurement']: [...new Set(digests)] };
}

/**
 * @param who the pod, for the error
 * @throws CliError CLI_GUEST_NOT_MEASURED
 */
export function guestOf(
  guests: readonly MeasuredGuest[],
  runtimeClass: string,
  who: string,
): MeasuredGuest {
  const guest = guests.find((one) => one.runtimeClass === runtimeClass);
  if (guest !== undefined) return guest;
  const classes = guests.map((one) => one.runtimeClass).join(' or ');
  throw notMeasured(who, `runtime class ${classes}`, runtimeClass);
}

/** The reference values for the machine of one pod. @throws CliError CLI_GUEST_NOT_MEASURED */
export function valuesFor(guest: MeasuredGuest, demand: PodDemand, who: string): Values {
  const { digestsByVcpus } = guest;
  if (digestsByVcpus === undefined) return guest.values;
  const digests = machineSizes(guest.sizing, demand).flatMap(({ vcpus }) => {
    const found = digestsByVcpus[vcpus];
    if (found !== undefined) return found;
    const most = Math.max(...Object.keys(digestsByVcpus).map(Number));
    throw notMeasured(who, `at most ${most} vCPUs (--max-vcpus)`, `${vcpus} vCPUs`);
  });
  return withDigests(guest, digests);
}

/** The error for a pod whose measurement the reference values do not have. */
export function notMeasured(path: string, expected: string, found: string): CliError {
  const fields = { path, expected, found };
  return new CliError('CLI_GUEST_NOT_MEASURED', { fields });
}
