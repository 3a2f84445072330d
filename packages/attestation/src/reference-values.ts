/**
 * Reference values of any TEE, told apart by their field `tee`.
 */
import { isObject } from '@witan/core';
import { parseAzurePodValues, refuseOtherPcrs, type AzurePodValues } from './azure/pod-rules.ts';
import type { AzureReferenceValues } from './azure/reference-values.ts';
import { AttestationError } from './errors.ts';
import { isAzureKind } from './evidence.ts';
import { parseGpuReferenceValues, type GpuReferenceValues } from './nvidia/reference-values.ts';
import { parseSnpReferenceValues, type SnpReferenceValues } from './snp/reference-values.ts';
import { parseTdxReferenceValues, type TdxReferenceValues } from './tdx/reference-values.ts';

/** Requirements on a processor's own report or quote. */
export type HardwareValues = SnpReferenceValues | TdxReferenceValues;

/** A manifest's requirements on evidence; one variant per kind of evidence. */
export type ReferenceValues = (HardwareValues | AzurePodValues) & {
  /** The GPUs of a workload's pod. They have their own evidence, which `appraise` does not see. */
  readonly gpus?: GpuReferenceValues;
};

/**
 * Validates reference values of whichever TEE they name.
 *
 * @param value parsed JSON
 * @param path where the value stands in its document, for error messages
 * @throws AttestationError REFERENCE_VALUES_INVALID with `path`, `expected` and `found`
 */
export function parseReferenceValues(value: unknown, path: string): ReferenceValues {
  const tee = isObject(value) ? value['tee'] : undefined;
  if (isAzureKind(tee)) return refuseOtherPcrs(parseAzurePodValues(value, path), path);
  if (isObject(value) && value['gpus'] !== undefined) {
    const { gpus: given, ...rest } = value;
    const gpus = parseGpuReferenceValues(given, `${path}.gpus`);
    if (gpus.count !== undefined) return { ...parseReferenceValues(rest, path), gpus };
    const fields = { path: `${path}.gpus.count`, expected: 'a number of GPUs', found: 'nothing' };
    throw new AttestationError('REFERENCE_VALUES_INVALID', fields);
  }
  if (tee === 'snp') return parseSnpReferenceValues(value, path);
  if (tee === 'tdx') return parseTdxReferenceValues(value, path);
  throw new AttestationError('REFERENCE_VALUES_INVALID', {
    path: path === '' ? 'tee' : `${path}.tee`,
    expected: 'snp, tdx, az-snp or az-tdx',
    found: typeof tee === 'string' ? tee.slice(0, 80) : typeof tee,
  });
}

/** The requirements on the processor. On Azure, they describe the paravisor and not the pod. */
export function hardwareOf(values: HardwareValues | AzureReferenceValues): HardwareValues {
  return 'hardware' in values ? values.hardware : values;
}
