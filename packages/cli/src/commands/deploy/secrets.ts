/** Imports the values of held Secrets, and keeps pods that lack one from replacing running pods. */
import { ClientError, prepareSecrets, type SecretStatus } from '@witan/client';
import { nodeRandom } from '@witan/keys';
import type { SecretKey } from '@witan/kubernetes';
import { SECRET_CHANGE_BYTES_MAX, SECRET_SALT_BYTES } from '@witan/manifest';
import { SECRETS_PER_CHANGE_MAX, type ValidatedManifest } from '@witan/manifest';
import { secretsChange } from '../../approvals/change.ts';
import { approveWith, ownersOf } from '../../checks/owner-keys.ts';
import { withVerified } from '../../trust/trust.ts';
import { CliError } from '../../errors.ts';
import { requireKept } from '../../output/kept.ts';
import { openSigners } from '../../owner-keys/signer.ts';
import { usersOf } from '../../secrets/users.ts';
import type { Values } from '../../secrets/values.ts';
import type { Session } from './session.ts';

/** An approval names the latest transition, which another application's update can replace. */
const ATTEMPTS_MAX = 8;

/** False for a value that is malformed, or that stands in for one, as in a SOPS file. */
export function isImportable({ isValid, placeholder }: SecretKey): boolean {
  return isValid && placeholder?.isCertain !== true;
}

/** The secrets that have a value, by name. */
export async function storedSecrets(session: Session): Promise<ReadonlyMap<string, SecretStatus>> {
  const { secrets } = await withVerified(
    session.steps.context,
    session.workspace.cluster,
    (client) => client.listSecrets(),
  );
  return new Map(secrets.filter(({ deleted }) => !deleted).map((one) => [one.name, one]));
}

/** @throws CliError CLI_SECRETS_MISSING */
export async function requireSecrets(
  session: Session,
  manifest: ValidatedManifest,
  application: string | undefined,
): Promise<void> {
  const isOwn = (name: string): boolean =>
    manifest.workloads.get(name)?.application === application;
  const needed = [...usersOf(manifest)].filter(([, users]) => users.some(isOwn));
  if (needed.length === 0) return;
  const stored = await storedSecrets(session);
  const missing = needed.map(([name]) => name).filter((name) => !stored.has(name));
  if (missing.length === 0) return;
  throw new CliError('CLI_SECRETS_MISSING', { fields: { secrets: missing.join(', ') } });
}

/**
 * @throws CliError CLI_APPROVALS_PENDING if the session's keys are too few, because each owner has
 *   to compare the values with a copy of their own; ClientError
 */
export async function importSecrets(session: Session, values: Values): Promise<void> {
  for (const batch of batchesOf(values)) {
    for (let attempt = 1; ; attempt += 1) {
      try {
        await importBatch(session, batch);
        break;
      } catch (error) {
        const isConflict = error instanceof ClientError && error.code === 'CLIENT_CONFLICT';
        if (!isConflict || attempt === ATTEMPTS_MAX) throw error;
      }
    }
  }
}

async function importBatch({ steps, workspace, keys }: Session, values: Values): Promise<void> {
  const { context } = steps;
  const signers = await openSigners(context, keys);
  await withVerified(context, workspace.cluster, async (client, deployment) => {
    const owners = ownersOf(signers, deployment.manifest, { othersFollow: true });
    if (owners.length < deployment.manifest.updateThreshold) {
      const command = 'witan secret set NAME --from-file FILE --propose --salt-file FILE';
      const fields = { secrets: [...values.keys()].join(', '), command };
      throw new CliError('CLI_APPROVALS_PENDING', { fields });
    }
    const salt = nodeRandom.bytes(SECRET_SALT_BYTES);
    const prepared = prepareSecrets(await client.listSecrets(), values, salt);
    const change = secretsChange(deployment, prepared.change, prepared.content);
    const { clusterId, previousTransition, action } = change;
    const approvals = await approveWith(owners, change.content);
    await client.changeSecrets({ clusterId, previousTransition, ...action, approvals });
    await requireKept(context.printer, client, false);
    steps.noteOnce(`${change.done}.`);
  });
}

function batchesOf(values: Values): readonly Values[] {
  const batches: Map<string, Uint8Array>[] = [];
  let bytes = 0;
  for (const [name, value] of values) {
    const last = batches.at(-1);
    bytes += value.byteLength;
    if (last && last.size < SECRETS_PER_CHANGE_MAX && bytes <= SECRET_CHANGE_BYTES_MAX) {
      last.set(name, value);
      continue;
    }
    batches.push(new Map([[name, value]]));
    bytes = value.byteLength;
  }
  return batches;
}
