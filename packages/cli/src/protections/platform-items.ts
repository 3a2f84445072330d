/** The items of the list of protections that follow from reference values alone. */
import {
  DRIVERS_PCR,
  hardwareOf,
  NO_DRIVERS,
  type HardwareValues,
  type ReferenceValues,
} from '@witan/attestation';
import { isObject } from '@witan/core';
import { when, type Items } from './items.ts';

const REGISTERS = [
  ['rtmr0', 'firmware configuration and ACPI tables'],
  ['rtmr1', 'the kernel'],
  ['rtmr2', 'the kernel command line and initrd'],
] as const;

const HARDWARE_ITEMS: Items<HardwareValues> = {
  simulated: ({ developmentRoots = [] }) =>
    when(developmentRoots.length > 0, 'missing', 'simulated hardware, which protects nothing'),
  debug: ({ debug }) =>
    when(debug, 'missing', 'debug guests are accepted: the host can read their memory'),
  migration: (values) =>
    when(
      values.tee === 'snp' ? values.policy.migrationAgent : values.migratable,
      'missing',
      'migratable guests are accepted: a migration agent can export their memory',
    ),
  'minimum-tcb': (values) =>
    when(
      values.tee === 'snp'
        ? isZero(values.minimumTcb)
        : values.minimumTcbEvaluationDataNumber === 0,
      'missing',
      'minimum TCB is zero: vulnerable firmware is accepted',
    ),
  'tcb-status': (values) =>
    values.tee === 'snp'
      ? when(values.provisionalFirmware, 'missing', 'the host can roll provisional firmware back')
      : when(
          values.tcbStatuses.some((status) => status !== 'UpToDate'),
          'missing',
          `platforms that are not up to date are accepted: ${values.tcbStatuses.join(', ')}`,
        ),
  registers: (values) =>
    REGISTERS.flatMap(([name, what]) =>
      when(
        values.tee === 'tdx' && values[name] === 'any',
        'missing',
        `${name} is "any": the host chooses ${what}`,
      ),
    ),
};

/** For every entry of reference values. */
export const PLATFORM_ITEMS: Items<ReferenceValues> = {
  ...Object.fromEntries(
    Object.entries(HARDWARE_ITEMS).map(([id, item]) => [
      id,
      (values: ReferenceValues) => item(hardwareOf(values)),
    ]),
  ),
  // A paravisor runs at VMPL 0, and handles #VE exceptions itself.
  isolation: (values) =>
    values.tee === 'snp'
      ? when(values.vmpl > 0, 'missing', `evidence from VMPL ${values.vmpl} is accepted`)
      : when(
          values.tee === 'tdx' && values.septVeClear,
          'missing',
          'the host can inject #VE exceptions (septVeClear)',
        ),
  paravisor: (values) => {
    if (!('hardware' in values)) return [];
    const text =
      'Azure’s paravisor can read guest memory and vouches for the image and initdata; ' +
      'Azure must protect the vTPM’s stored state, whose key can sign for any pod';
    return [['host', `${text}; ${describeParavisors(values.hardware)}`]];
  },
  'uefi-drivers': (values) =>
    driversOf(values).map((value) => [
      'missing',
      `UEFI drivers that run before the image are accepted: PCR 2 is ${value}`,
    ]),
  'boot-additions': (values) =>
    when(
      'pcrs' in values && values.pcrs[12].some((value) => /[^0]/.test(value)),
      'missing',
      'PCR 12 is not zero: boot parameters or add-ons from outside the image are accepted',
    ),
};

/** The accepted values of PCR 2 that show a UEFI driver. */
export function driversOf(values: ReferenceValues): readonly string[] {
  const listed = 'pcrs' in values ? (values.pcrs[DRIVERS_PCR] ?? []) : [];
  return listed.filter((value) => !NO_DRIVERS.includes(value));
}

function describeParavisors(values: HardwareValues): string {
  if (values.tee === 'tdx' || values.measurement.length > 0) {
    return 'only listed versions are accepted, so an update by Azure locks out new pods';
  }
  return `every version signed by the ID key ${values.idKeyDigest?.join(' or ')} is accepted`;
}

/** Whether all parts are zero, for at least one product line. */
function isZero(minimum: object): boolean {
  const parts: readonly unknown[] = Object.values(minimum);
  return parts.every((part) => part === 0) || parts.filter(isObject).some(isZero);
}
