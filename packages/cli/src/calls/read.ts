/** Reads the calls that pods have reported. */
import type { Client, ObservedCalls, SettledDeployment } from '@witan/client';
import { CALL_KINDS, type ObservedCall } from '@witan/manifest';
import { approveWith, ownersOf } from '../checks/owner-keys.ts';
import { missingOption } from '../errors.ts';
import type { Signer } from '../owner-keys/signer.ts';
import { deniedCalls, type DeniedCall } from './denied.ts';

/** Pods report a denial again every 10 minutes while it continues. */
const RECENT_MS = 3_600_000;

/** What the Coordinators know about the traffic in the mesh. */
export interface Calls extends ObservedCalls {
  /** The denials of the last hour that the active manifest has not resolved. */
  readonly denied: readonly DeniedCall[];
}

/**
 * @param signers the first one signs the request; it must be an owner's
 * @throws CliError CLI_USAGE without a key, CLI_KEY_NOT_AN_OWNER; ClientError
 */
export async function readCalls(
  client: Pick<Client, 'listCalls'>,
  signers: readonly Signer[],
  { clusterId, manifest }: Pick<SettledDeployment, 'clusterId' | 'manifest'>,
): Promise<Calls> {
  const keys = ownersOf(signers.slice(0, 1), manifest, { othersFollow: true });
  const missing = missingOption({
    option: '--owner-key',
    expected: 'the key of an owner, because nobody else may read the calls',
  });
  if (keys.length === 0) throw missing;
  const observed = await client.listCalls({
    clusterId,
    sign: async (content) => (await approveWith(keys, content))[0] ?? Promise.reject(missing),
  });
  const recent = observed.calls.filter(isRecentDenial);
  return { ...observed, denied: manifest.mesh ? deniedCalls(manifest.mesh, recent) : [] };
}

/** Whether a report is of a denial within the last hour. */
export function isRecentDenial({ kind, timeMs }: ObservedCall): boolean {
  return CALL_KINDS[kind] === 'denied' && timeMs > Date.now() - RECENT_MS;
}
