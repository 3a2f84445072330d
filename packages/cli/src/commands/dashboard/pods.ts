/** The dashboard's tables about pods: their certificates, and refused attestations. */
import type { ReplicaStatus, WorkloadCertificates } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import type { PageRow } from '@witan/telemetry';
import { meaningOf } from '../../diagnosis/refusals.ts';

/** Lists the manifest's workloads, and removed ones that still have valid certificates. */
export function workloadRows(
  listed: ValidatedManifest['workloads'],
  summaries: readonly WorkloadCertificates[],
): readonly PageRow[] {
  const byName = new Map(summaries.map((one) => [one.name, one]));
  return [...new Set([...listed.keys(), ...byName.keys()])].toSorted().map((workload) => {
    const summary = byName.get(workload);
    return {
      workload,
      application: listed.get(workload)?.application ?? '',
      'valid certificates': String(summary?.certificates ?? 0),
      'pod keys': String(summary?.keys ?? 0),
      'first expiry': summary === undefined ? '' : new Date(summary.firstExpiryMs).toISOString(),
      'last expiry': summary === undefined ? '' : new Date(summary.lastExpiryMs).toISOString(),
    };
  });
}

/** Newest first. Two endpoints may reach the same replica. */
export function refusalRows(statuses: readonly ReplicaStatus[]): readonly PageRow[] {
  return [...new Map(statuses.map((status) => [status.incarnation, status])).values()]
    .flatMap(({ slot, refusedAttestations = [] }) =>
      refusedAttestations.map((refusal) => ({ slot, ...refusal })),
    )
    .toSorted((one, other) => other.lastMs - one.lastMs)
    .map(({ slot, role, workload, checks, count, lastMs }) => ({
      last: new Date(lastMs).toISOString(),
      count: String(count),
      'refused by': slot,
      peer: workload === '' ? `unknown ${role}` : `claims to be ${workload}`,
      'failed checks': checks.join(', '),
      meaning: checks.flatMap(meaningOf).join('; '),
    }));
}
