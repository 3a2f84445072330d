/** Explains the attestations that the replicas have refused recently. */
import { ATTESTATION_ERROR_CODES, AttestationError, refusalStep } from '@witan/attestation';
import type { RefusedAttestation, ReplicaStatus } from '@witan/client';
import type { Finding } from './findings.ts';
import { originOf, workloadWith, type KnownManifests } from './origins.ts';

/** A refused pod tries again after at most five minutes, the kubelet's longest back-off. */
const RECENT_MS = 15 * 60_000;
const INITDATA_CHECKS: ReadonlySet<string> = new Set([
  'SNP_HOST_DATA',
  'TDX_CONFIG_ID',
  'APPRAISAL_NO_REFERENCE_VALUES',
]);
const SEE_LOG = 'the Coordinators’ log has the expected and the found values';

/** Recent refusals, newest first. Two endpoints may reach the same replica. */
export function recentRefusals(
  statuses: readonly ReplicaStatus[],
  nowMs: number,
): readonly RefusedAttestation[] {
  return [...new Map(statuses.map((status) => [status.incarnation, status])).values()]
    .flatMap(({ refusedAttestations = [], mark }) => {
      // The replica's clock stamped them, and may differ from this one.
      const sinceMs = (mark?.confirmed === true ? Math.min(mark.timeMs, nowMs) : nowMs) - RECENT_MS;
      return refusedAttestations.filter(({ lastMs }) => lastMs >= sinceMs);
    })
    .toSorted((one, other) => other.lastMs - one.lastMs);
}

/** Only warnings: anyone who can connect to a Coordinator can be refused under any name. */
export function refusalFindings(
  refusals: readonly RefusedAttestation[],
  manifests: KnownManifests,
): readonly Finding[] {
  const groups = Map.groupBy(refusals, ({ role, workload, initdataDigest, checks }) =>
    [role, workload, initdataDigest, ...checks].join(' '),
  );
  return [...groups.values()].flatMap((same): readonly Finding[] => {
    const [newest] = same;
    const explained = newest && explain(newest, manifests);
    if (newest === undefined || explained === undefined) return [];
    const { application, reason, next } = explained;
    const count = same.reduce((sum, one) => sum + one.count, 0);
    const time = new Date(newest.lastMs).toISOString().slice(11, 19);
    const when = `${count === 1 ? 'once, at' : `${count} times, last at`} ${time} UTC`;
    const who = newest.role === 'replica' ? 'replica' : 'pod';
    const found = `a ${who} was refused ${when}: ${reason}`;
    return [
      { check: 'refused', state: 'warning', found, next, ...(application && { application }) },
    ];
  });
}

/** @returns undefined if the manifest has listed the pod since */
function explain(
  { workload: name, initdataDigest: digest, checks }: RefusedAttestation,
  manifests: KnownManifests,
): { application: string | undefined; reason: string; next: string } | undefined {
  const [active] = manifests.history;
  const isUnlisted = name === '' && checks.some((check) => INITDATA_CHECKS.has(check));
  if (digest !== undefined && isUnlisted) {
    if (active !== undefined && workloadWith(active, digest) !== undefined) return undefined;
    const { workload, reason, next } = originOf(manifests, digest);
    return { application: workload?.application, reason, next };
  }
  const meanings = checks.map((check) => [check, ...meaningOf(check)].join(', '));
  const code = ATTESTATION_ERROR_CODES.find((known) => known === checks[0]);
  return {
    application: active?.workloads.get(name)?.application,
    reason: `${name === '' ? '' : `it claims to be ${name}; `}${meanings.join('; ')}`,
    next: (code && refusalStep(code)) ?? SEE_LOG,
  };
}

/** What a failed check means; nothing for a code that this version does not know. */
export function meaningOf(check: string): readonly string[] {
  const code = ATTESTATION_ERROR_CODES.find((known) => known === check);
  return code === undefined ? [] : [new AttestationError(code).message];
}
