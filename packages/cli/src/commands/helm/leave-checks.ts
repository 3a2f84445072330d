/** What a release and other applications would lose with `witan helm leave` (I16). */
import type { ValidatedManifest } from '@witan/manifest';
import { partOf, type Part } from '../../applications/parts.ts';
import { CliError } from '../../errors.ts';
import { callsOf } from '../../protections/mesh.ts';
import type { Revision } from '../../revisions/revision.ts';
import { refuseExposingShared } from '../../rollout/other-users.ts';
import { namesIn } from '../../rollout/secrets.ts';
import { refuseWeakenings, type Weakening } from '../../rollout/weakening.ts';
import { isPlaceholder, liveValues } from './held.ts';
import type { ReleaseJob } from './release.ts';
import { requireRemovable } from './uninstall.ts';

/** What only an attested pod gets, by its field in the manifest. */
const NOT_PORTABLE = {
  encryptedVolumes: 'encrypted-volumes',
  secrets: 'derived-secrets',
  transitKeys: 'transit-keys',
  brokerSecrets: 'broker-secrets',
};

/**
 * @param earlier the generated values that only other revisions have
 * @throws CliError CLI_PROTECTION_DROPPED, CLI_HELD_VALUE_EXPOSED, CLI_SECRETS_MISSING
 */
export async function refuseLosses(
  job: ReleaseJob,
  { application, secrets, part: recorded }: Pick<Revision, 'application' | 'secrets' | 'part'>,
  earlier: readonly string[],
): Promise<void> {
  const { session, options } = job;
  if (session.active === undefined) return;
  const { manifest } = session.active;
  const listed = partOf(manifest, application);
  // A release that was uninstalled with its history is not in the manifest.
  const part = listed.workloads.size > 0 ? listed : recorded;
  const values = earlier.map((name) => ({
    id: 'earlier-values',
    text: `${name} is deleted with the only revisions that have it`,
  }));
  refuseWeakenings([...lostGrants(part), ...lostCalls(manifest, part), ...values], options);
  refuseExposingShared(manifest, application, [...secrets.keys()], options.exposeSecret);
  requireRemovable(session, application);
  const used = [...part.workloads.values()].flatMap((one) => namesIn(one, 'importedSecrets'));
  const foreign = [...new Set(used)].filter((name) => isSecretKey(name) && !secrets.has(name));
  const live = await liveValues(job, foreign);
  const missing = foreign.filter((name) => {
    const value = live.get(name);
    return value === undefined || value.length === 0 || isPlaceholder(value);
  });
  if (missing.length === 0) return;
  const message =
    'the pods use held Secrets that this release does not define; let their release leave first, ' +
    'or write the output of witan secret get into them';
  throw new CliError('CLI_SECRETS_MISSING', message, { fields: { secrets: missing.join(', ') } });
}

/** Whether the name of an imported secret is `NAMESPACE/SECRET/KEY`. */
function isSecretKey(name: string): boolean {
  return name.split('/').length === 3;
}

function lostGrants({ workloads, meshWorkloads }: Part): readonly Weakening[] {
  return [...workloads].flatMap(([name, one]) => [
    ...Object.entries(NOT_PORTABLE)
      .filter(([field]) => [one[field] ?? []].flat().length > 0)
      .map(([, id]) => ({ id, text: `${name} loses access to its ${id.replace('-', ' ')}` })),
    ...(meshWorkloads.get(name)?.['certificates'] === undefined
      ? []
      : [{ id: 'certificates', text: `${name} loses the sidecar that serves HTTPS` }]),
    ...namesIn(one, 'importedSecrets')
      .filter((secret) => !isSecretKey(secret))
      .map((secret) => ({ id: 'imported-secrets', text: `${name} loses the secret ${secret}` })),
  ]);
}

/** Plain pods and pods in the mesh cannot call each other. */
function lostCalls({ mesh, workloads }: ValidatedManifest, part: Part): readonly Weakening[] {
  const leaves = (endpoint: string): boolean => part.workloads.has(endpoint.replace(/:.*/, ''));
  return callsOf(mesh)
    .filter(({ from, to }) => workloads.has(from) && to.some((one) => leaves(one) !== leaves(from)))
    .map(({ from, name }) => ({ id: 'calls', text: `${from} can no longer call ${name}` }));
}
