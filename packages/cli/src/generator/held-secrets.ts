/** What `witan generate` says and checks about imported secrets. */
import { realpath } from 'node:fs/promises';
import type { DeployedWorkload } from '@witan/kubernetes';
import { CliError } from '../errors.ts';
import type { InputFile } from '../kubernetes/deployment-files.ts';

/** Names the secrets without which pods do not start. */
export function importNotes(workloads: readonly DeployedWorkload[]): readonly string[] {
  const names = new Set(workloads.flatMap((one) => [...one.importedSecrets, ...one.brokerSecrets]));
  if (names.size === 0) return [];
  return [
    `pods wait until these secrets are imported with witan secret set: ${[...names].join(', ')}`,
  ];
}

/**
 * The input may be the only copy of a held value.
 *
 * @param paths the output path of each file
 * @throws CliError CLI_FILE_EXISTS if an input with such a value would be overwritten
 */
export async function refuseLosingValues(
  files: readonly InputFile[],
  paths: readonly string[],
  emptied: readonly string[],
): Promise<void> {
  const inputs = files.filter(({ name }) => emptied.includes(name)).map(({ path }) => path);
  for (const path of inputs.length === 0 ? [] : paths) {
    if (!inputs.includes(await realpath(path).catch(() => path))) continue;
    const message = 'the output would replace the values of a held Secret in the input';
    const fields = { path, nextStep: 'give --out another directory' };
    throw new CliError('CLI_FILE_EXISTS', message, { fields });
  }
}
