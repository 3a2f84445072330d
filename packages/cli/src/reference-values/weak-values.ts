/** Warnings about reference values that are valid and leave something important unchecked. */
import {
  hardwareOf,
  minimumTcbOf,
  type HardwareValues,
  type ReferenceValues,
} from '@witan/attestation';

/** No reference value prevents this, so it is shown once, when an image is measured. */
export const SNP_ACPI_WARNING: string =
  'SEV-SNP does not measure the guest’s ACPI tables: the host chooses their code, which can read ' +
  'and change the memory of a stock Kata kernel';

/** Whether only evidence under the vendor's root is accepted. */
export function isRealHardware(values: ReferenceValues): boolean {
  return (hardwareOf(values).developmentRoots ?? []).length === 0;
}

/** Each warning once, however many entries deserve it. */
export function weakValueWarnings(entries: readonly ReferenceValues[]): readonly string[] {
  return [...new Set(entries.filter(isRealHardware).map(hardwareOf).flatMap(warningsOf))];
}

function warningsOf(values: HardwareValues): readonly string[] {
  if (values.tee === 'tdx') {
    const warning =
      'rtmr0 is "any": the host chooses the guest’s ACPI tables, whose code can read and change ' +
      'the memory of a stock Kata kernel';
    const stale =
      'the minimum TCB (minimumTcbEvaluationDataNumber) is zero: older ratings from Intel are ' +
      'accepted until they expire';
    return [
      ...(values.rtmr0 === 'any' ? [warning] : []),
      ...(values.minimumTcbEvaluationDataNumber === 0 ? [stale] : []),
    ];
  }
  return values.products
    .filter((product) => {
      const levels = Object.values({ ...minimumTcbOf(values.minimumTcb, product) });
      return levels.every((level) => level === 0);
    })
    .map(
      (product) =>
        `the minimum TCB for ${product} is all zeros: firmware with known vulnerabilities is ` +
        'accepted',
    );
}
