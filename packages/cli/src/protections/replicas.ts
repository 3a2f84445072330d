/** The items that `verify` derives from the replicas' statuses. */
import type { EndpointStatus, ReplicaStatus, VerifyReport } from '@witan/client';
import { OLD_DISKS_RISK } from './processor-key.ts';
import type { Protection } from './review.ts';
import { COORDINATORS } from './subjects.ts';

/**
 * A slot counts only if the incarnation that holds it passed verification: behind a Service, the
 * replica that reports its status may be another one.
 */
export function attestedReplicas(
  { replicas, clusterId }: Pick<VerifyReport, 'replicas' | 'clusterId'>,
  answers: readonly EndpointStatus[],
): Protection {
  const verified = new Set(replicas.flatMap(({ incarnation }) => incarnation ?? []));
  const statuses = answers
    .flatMap((one) => (one.kind === 'ok' ? [one.status] : []))
    .filter((status) => status.clusterId === clusterId);
  const slots = [...new Set(statuses.flatMap((status) => status.slots))].toSorted();
  const attested = statuses
    .flatMap((status) => [status, ...status.members])
    .filter(({ incarnation }) => verified.has(incarnation))
    .map(({ slot }) => slot);
  const others = slots.filter((slot) => !attested.includes(slot));
  const item = { id: 'replicas', subjects: [COORDINATORS], isNew: false };
  if (slots.length === 0) {
    const text = `attested ${verified.size} replicas; how many the cluster has is unknown`;
    return { ...item, level: 'missing', text };
  }
  const count = `attested ${slots.length - others.length} of ${slots.length} replicas`;
  if (others.length === 0) return { ...item, level: 'ok', text: count };
  const text = `${count}, not ${others.join(', ')}; give an --endpoint for each`;
  return { ...item, level: 'missing', text };
}

/** Lasts until a new seed is active, even if no Coordinator uses the processor's key any more. */
export function oldDisks(statuses: readonly ReplicaStatus[]): readonly Protection[] {
  if (!statuses.some(({ rotationDue }) => rotationDue)) return [];
  const text = OLD_DISKS_RISK;
  return [{ id: 'old-disks', level: 'missing', subjects: [COORDINATORS], text, isNew: false }];
}
