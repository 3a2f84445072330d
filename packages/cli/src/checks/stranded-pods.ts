/** Stops a seed rotation that running pods of an earlier version could not follow (I14). */
import type { SeedProgress } from '@witan/client';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';

/** @throws CliError CLI_PODS_TOO_OLD unless the owner accepts that such pods stop */
export function refuseStranding(
  { printer }: CommandContext,
  { stranded }: SeedProgress,
  { strandOldPods }: { readonly strandOldPods?: boolean },
): void {
  if (stranded === undefined) return;
  const workloads = stranded.join(', ');
  if (strandOldPods !== true) throw new CliError('CLI_PODS_TOO_OLD', { fields: { workloads } });
  printer.note(`After the activation, replace the pods of: ${workloads}.\n`);
}
