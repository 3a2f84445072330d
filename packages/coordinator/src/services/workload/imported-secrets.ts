/** The imported secrets that the active manifest grants to an attested workload. */
import type { StateView } from '@witan/state-machine';
import { PublicError } from '@witan/transport';
import { clusterOf, currentView, type ServiceContext } from '../context.ts';
import type { ReleasedSecret } from './secrets.ts';

/** Secrets up to this total size are sent without delay. */
const UNPACED_BYTES_MAX = 64 * 1024;

/** The current versions of a workload's imported secrets. One without a value has version 0. */
export function importedSecretsOf(
  { manifest, secrets }: Pick<StateView, 'manifest' | 'secrets'>,
  workload: string,
): ReleasedSecret[] {
  return (manifest?.workloads.get(workload)?.importedSecrets ?? []).map((name) => {
    const { version, value } = secrets.get(name);
    return value ? { name, version, value } : { name, version: 0, value: new Uint8Array() };
  });
}

/**
 * Runs before a certificate is recorded. Pods that wait for a secret must not fill the log with
 * certificates. After a change all pods renew at once, so large responses take turns (I10).
 *
 * @throws PublicError SECRET_NOT_SET if `needsAll` and a secret has no value
 */
export async function awaitSecrets(
  context: ServiceContext,
  workload: string,
  needsAll: boolean,
): Promise<void> {
  const secrets = importedSecretsOf(clusterOf(context).state.machine, workload);
  if (needsAll && secrets.some(isMissing)) {
    const missing = importedSecretsOf(await currentView(context), workload).find(isMissing);
    if (missing !== undefined) {
      const fields = { secret: missing.name, nextStep: `witan secret set ${missing.name}` };
      const message = 'an imported secret of the workload has no value';
      throw new PublicError('FAILED_PRECONDITION', 'SECRET_NOT_SET', message, fields);
    }
  }
  const bytes = secrets.reduce((sum, { value }) => sum + value.byteLength, 0);
  if (bytes > UNPACED_BYTES_MAX) await context.trustWatch.pace(bytes);
}

function isMissing({ version }: ReleasedSecret): boolean {
  return version === 0;
}
