/** Keeps pods that lack a secret from replacing running pods. */
import type { Part, WorkloadJson } from '../applications/parts.ts';
import { certificateOf } from '../certificates/stored.ts';
import { CliError } from '../errors.ts';
import { withVerified } from '../trust/trust.ts';
import type { Session } from './session.ts';

/** The strings in a list of a workload's entry, such as `importedSecrets`. */
export function namesIn(workload: WorkloadJson | undefined, field: string): readonly string[] {
  return [workload?.[field]].flat().filter((name) => typeof name === 'string');
}

/** @param available the names that have a value @throws CliError CLI_SECRETS_MISSING */
export function requireSecrets(part: Part, available: readonly string[]): void {
  const stored = new Set(available);
  const missing = neededBy(part).filter((name) => !stored.has(name));
  if (missing.length === 0) return;
  const presented = [...part.meshWorkloads.values()].flatMap((one) => one['certificates'] ?? []);
  const certificate = missing
    .map(certificateOf)
    .find((name) => name !== undefined && presented.includes(name));
  const step = certificate && {
    nextStep: `run witan certificate request and set for ${certificate}`,
  };
  throw new CliError('CLI_SECRETS_MISSING', { fields: { secrets: missing.join(', '), ...step } });
}

/** As `requireSecrets`, with the cluster's current secrets. */
export async function requireStored({ steps, workspace }: Session, part: Part): Promise<void> {
  if (neededBy(part).length === 0) return;
  const { secrets } = await withVerified(steps.context, workspace.cluster, (client) =>
    client.listSecrets(),
  );
  requireSecrets(
    part,
    secrets.filter(({ deleted }) => !deleted).map(({ name }) => name),
  );
}

function neededBy({ workloads }: Part): readonly string[] {
  const names = [...workloads.values()].flatMap((one) =>
    ['importedSecrets', 'brokerSecrets'].flatMap((field) => namesIn(one, field)),
  );
  return [...new Set(names)];
}
