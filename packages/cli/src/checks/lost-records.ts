/** A mesh CA with lost records loses its CRL at the next revocation, for every application. */
import type { Deployment } from '@witan/client';
import { narrowedWorkloads, withdrawnWorkloads, type ValidatedManifest } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';

/**
 * Stops an update that would lock out the pods of applications that it revokes nothing of (I16).
 *
 * @throws CliError CLI_MESH_CA_INCOMPLETE
 */
export function refuseDroppedCrl(
  { context, deployment }: { readonly context: CommandContext; readonly deployment: Deployment },
  next: ValidatedManifest,
): void {
  if (deployment.kind === 'founded' || deployment.meshCaLostRecords !== true) return;
  if (context.env['WITAN_LOCK_OUT_OTHER_APPLICATIONS'] === 'true') return;
  const { manifest: active } = deployment;
  const revoked = [...withdrawnWorkloads(active, next), ...narrowedWorkloads(active, next)];
  const changed = new Set(revoked.map((name) => active.workloads.get(name)?.application));
  const others = [...active.workloads.values()].filter((one) => !changed.has(one.application));
  if (revoked.length === 0 || others.length === 0) return;
  const affected = [...new Set(others.map((one) => one.application ?? one.name))].join(', ');
  throw new CliError('CLI_MESH_CA_INCOMPLETE', { fields: { affected } });
}
