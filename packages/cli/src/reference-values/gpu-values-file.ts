/** Reads a file of GPU reference values. */
import {
  AttestationError,
  parseGpuReferenceValues,
  type GpuReferenceValues,
} from '@witan/attestation';
import { CliError } from '../errors.ts';
import { readText } from '../files.ts';

/** @throws CliError CLI_FILE_UNREADABLE, CLI_REFERENCE_VALUES_INVALID */
export async function readGpuValues(path: string): Promise<GpuReferenceValues> {
  const text = await readText(path, 'GPU reference values');
  try {
    return parseGpuReferenceValues(JSON.parse(text), 'gpus');
  } catch (cause) {
    if (!(cause instanceof AttestationError || cause instanceof SyntaxError)) throw cause;
    const problem = cause instanceof AttestationError ? cause.fields : { expected: 'JSON' };
    const nextStep = 'write them with witan evidence gpu-values';
    const options = { fields: { file: path, ...problem, nextStep }, cause };
    const message = 'the GPU reference values are not valid';
    throw new CliError('CLI_REFERENCE_VALUES_INVALID', message, options);
  }
}
