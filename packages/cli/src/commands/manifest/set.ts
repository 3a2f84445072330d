/** `witan set`: sets the first manifest, replaces it, or merges an application into it. */
import type { FileOptions } from '../../applications/plan.ts';
import { setManifestFile, type UpdateOptions } from '../../approvals/application-update.ts';
import { reportUpdate } from '../../approvals/outcomes.ts';
import type { CommandContext } from '../../context.ts';

/** Options of `witan set`. */
export type SetOptions = UpdateOptions & FileOptions;

/** @throws CliError, ManifestError, KeysError before anything is sent; ClientError afterwards */
export async function set(context: CommandContext, options: SetOptions): Promise<void> {
  reportUpdate(context, await setManifestFile(context, options));
}
