/** The GPU reference values of each workload. */
import type { GpuReferenceValues } from '@witan/attestation';
import type { DeployedWorkload } from '@witan/kubernetes';
import { CliError } from '../errors.ts';
import { readGpuValues } from '../reference-values/gpu-values-file.ts';
import type { MeasuredGuest } from '../reference-values/guests.ts';
import type { ReferenceValuesFile } from '../reference-values/reference-values-file.ts';

const SERVES_EVIDENCE = / agent\.guest_components_rest_api=(?:attestation|all)(?: |$)/;

/** Adds the values of `--gpu-values`. @throws CliError as `readGpuValues` */
export async function withGpuValues(
  file: ReferenceValuesFile,
  { gpuValues }: { readonly gpuValues?: string },
): Promise<ReferenceValuesFile> {
  return gpuValues === undefined ? file : { ...file, gpus: await readGpuValues(gpuValues) };
}

/**
 * The member `gpus` of a workload's reference values, if it has GPUs and they are attested.
 *
 * @throws CliError CLI_GUEST_WITHOUT_GPU_EVIDENCE
 */
export function gpuFields(
  { gpus: count, object }: Pick<DeployedWorkload, 'gpus' | 'object'>,
  values: GpuReferenceValues | undefined,
  guest: Pick<MeasuredGuest, 'commandLine' | 'runtimeClass'> | undefined,
): { readonly gpus?: GpuReferenceValues } {
  if (count === 0 || values === undefined) return {};
  if (guest !== undefined && !SERVES_EVIDENCE.test(guest.commandLine)) {
    const fields = {
      path: object,
      expected: 'a guest that serves evidence',
      found: guest.runtimeClass,
    };
    throw new CliError('CLI_GUEST_WITHOUT_GPU_EVIDENCE', { fields });
  }
  const { count: _count, ...firmware } = values;
  return { gpus: { count, ...firmware } };
}
