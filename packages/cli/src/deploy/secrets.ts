/** Stops a deployment before it replaces running pods by pods that lack a secret. */
import { readManifest } from '../context.ts';
import { CliError } from '../errors.ts';
import type { Output } from '../printer.ts';
import { usersOf } from '../secrets/users.ts';
import type { Steps } from './steps.ts';

/**
 * @param manifest path of the active manifest
 * @param trust options that select and verify the cluster
 * @throws CliError CLI_SECRETS_MISSING
 */
export async function requireSecrets(
  steps: Steps,
  manifest: string,
  trust: readonly string[],
): Promise<void> {
  if (usersOf(await readManifest(manifest)).size === 0) return;
  const listed = await steps.witan(['secret', 'list', ...trust]);
  const missing = (JSON.parse(listed) as Output['SecretList']).secrets
    .filter(({ state, workloads }) => state !== 'set' && workloads.length > 0)
    .map(({ name }) => name);
  if (missing.length === 0) return;
  throw new CliError('CLI_SECRETS_MISSING', { fields: { secrets: missing.join(', ') } });
}
