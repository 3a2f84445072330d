/** Keeps a new installation apart from an earlier one in the same place (I12, I16). */
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import type { NamedCluster } from '../../contexts/file.ts';
import { CliError } from '../../errors.ts';
import { exists } from '../../files.ts';
import type { Steps } from '../../kubernetes/steps.ts';
import { openSigners } from '../../owner-keys/signer.ts';
import { REFERENCE_VALUES } from '../../workspace/file-names.ts';
import type { Named } from '../../workspace/published.ts';
import { keysIn } from '../../workspace/stored.ts';

/**
 * Changes nothing. The host decides whether a StatefulSet exists, so its absence unpins no cluster.
 *
 * @throws CliError CLI_INSTALLED_ALREADY, CLI_KEY_OF_OTHER_CLUSTER
 */
export async function refusePredecessor(
  steps: Steps,
  installed: Named,
  known: NamedCluster | undefined,
  options: { readonly cluster?: string; readonly ownerKey?: readonly string[] },
): Promise<void> {
  await refuseOldVolumes(steps, installed);
  if (known?.cluster !== undefined && options.cluster !== 'new') {
    const message =
      'a cluster is pinned here, but Kubernetes shows no Coordinators; to bring it back, see ' +
      'docs/operate/backup.md; to replace it with an empty one, pass --cluster new';
    throw new CliError('CLI_INSTALLED_ALREADY', message, {
      fields: { context: known.name, cluster: known.cluster },
    });
  }
  for (const { source, clusterId } of await openSigners(steps.context, options.ownerKey ?? [])) {
    if (clusterId === undefined) continue;
    const fields = { path: source, expected: clusterId, found: 'a new cluster' };
    throw new CliError('CLI_KEY_OF_OTHER_CLUSTER', { fields });
  }
}

/**
 * Moves the files of an earlier installation away. Its key may still be needed for its backups.
 *
 * @throws CliError CLI_FILE_NOT_WRITTEN
 */
export async function setAside(steps: Steps, directory: string): Promise<void> {
  const hasKeys = (await keysIn(directory)).length > 0;
  if (!hasKeys && !(await exists(join(directory, REFERENCE_VALUES)))) return;
  let number = 1;
  // No context's directory has a dot in its name.
  while (await exists(`${directory}.${number}`)) number += 1;
  const path = `${directory}.${number}`;
  await rename(directory, path).catch((cause: unknown) => {
    throw new CliError('CLI_FILE_NOT_WRITTEN', { fields: { path }, cause });
  });
  steps.noteOnce(`Moved the keys and files of the earlier installation to ${path}.`);
}

/** New Coordinators would find the state of the old ones, and wait for a recovery. */
async function refuseOldVolumes(steps: Steps, installed: Named): Promise<void> {
  const instance = `app.kubernetes.io/instance=${installed.name}`;
  const selector = `--selector=app.kubernetes.io/name=witan,${instance}`;
  const claims = await steps.get(installed.namespace, ['persistentvolumeclaims', selector]);
  if (claims.length === 0) return;
  const message =
    'the volumes of an earlier installation still exist; to keep its state, apply its objects ' +
    'again and run witan recover; otherwise delete these claims';
  const fields = { claims: claims.map(({ metadata }) => metadata.name).join(', ') };
  throw new CliError('CLI_INSTALLED_ALREADY', message, { fields });
}
