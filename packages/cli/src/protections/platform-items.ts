/** The items of the list of protections that follow from reference values alone. */
import type { ReferenceValues } from '@witan/attestation';
import { isObject } from '@witan/core';
import { when, type Items } from './items.ts';

const REGISTERS = [
  ['rtmr0', 'firmware configuration and ACPI tables'],
  ['rtmr1', 'the kernel'],
  ['rtmr2', 'the kernel command line and initrd'],
] as const;

/** For every entry of reference values. */
export const PLATFORM_ITEMS: Items<ReferenceValues> = {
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
  isolation: (values) =>
    values.tee === 'snp'
      ? when(values.vmpl > 0, 'missing', `evidence from VMPL ${values.vmpl} is accepted`)
      : when(values.septVeClear, 'missing', 'the host can inject #VE exceptions (septVeClear)'),
};

/** Whether all parts are zero, for at least one product line. */
function isZero(minimum: object): boolean {
  const parts: readonly unknown[] = Object.values(minimum);
  return parts.every((part) => part === 0) || parts.filter(isObject).some(isZero);
}
