/** Appraises the evidence of a cluster's members against a manifest, which need not be active. */
import {
  appraise,
  decodeEvidence,
  hardwareOf,
  minimumTcbOf,
  tcbText,
  type AppraisalResult,
  type Claims,
  type ReferenceValues,
} from '@witan/attestation';
import type { Client, ClusterMember } from '@witan/client';
import { nodeCrypto, systemClock } from '@witan/keys';
import type { ValidatedManifest } from '@witan/manifest';

/** A member, and what a manifest makes of it. */
export interface MemberAppraisal extends Pick<ClusterMember, 'slot' | 'role' | 'reachable'> {
  /** Absent if the replica that answered has no evidence of it, or is older than 0.3.0. */
  readonly firmware?: Firmware;
}

/** A member's firmware level, compared with a manifest. */
export interface Firmware {
  /** The level in words; empty if neither manifest accepts the member. */
  readonly level: string;
  /** The level by component. */
  readonly tcb: Claims['tcb'];
  /** What the manifest requires in words; if it refuses the member, the check that failed. */
  readonly required: string;
  readonly isAccepted: boolean;
}

/**
 * @param active the manifest under which the members were admitted
 * @throws ClientError
 */
export async function appraiseMembers(
  client: Pick<Client, 'getMembers'>,
  active: ValidatedManifest,
  manifest: ValidatedManifest,
): Promise<readonly MemberAppraisal[]> {
  const { members } = await client.getMembers({ withEvidence: true });
  return members.map(({ slot, role, reachable, evidence }) => {
    const firmware = evidence && firmwareOf(evidence, active.coordinators, manifest.coordinators);
    return { slot, role, reachable, ...(firmware && { firmware }) };
  });
}

function firmwareOf(
  { bytes, reportData }: NonNullable<ClusterMember['evidence']>,
  active: readonly ReferenceValues[],
  entries: readonly ReferenceValues[],
): Firmware {
  const against = (values: readonly ReferenceValues[]): AppraisalResult =>
    appraise(decodeEvidence(bytes), values, {
      now: systemClock.now(),
      crypto: nodeCrypto,
      expectedReportData: reportData,
      revocation: 'required',
      developmentRoots: 'as-listed',
    });
  const result = against(entries);
  if (result.kind === 'accepted') {
    const { claims, entryIndex } = result;
    const required = requirementOf(entries[entryIndex], claims);
    return { level: levelOf(claims), tcb: claims.tcb, required, isAccepted: true };
  }
  const { expected = '' } = result.refusals.find(({ code }) => code === result.code)?.detail ?? {};
  const required = `${result.code}, expected ${String(expected)}`;
  const admitted = against(active);
  if (admitted.kind === 'refused') return { level: '', tcb: {}, required, isAccepted: false };
  const { claims } = admitted;
  return { level: levelOf(claims), tcb: claims.tcb, required, isAccepted: false };
}

function levelOf(claims: Claims): string {
  if (claims.tee === 'snp') return `${claims.product} ${tcbText(claims.reportedTcb)}`;
  const { tcbStatus, teeTcbSvn, tcbEvaluationDataNumber: number } = claims;
  return `TDX ${tcbStatus}, TEE TCB SVN ${teeTcbSvn.slice(0, 6)}, evaluation data number ${number}`;
}

function requirementOf(entry: ReferenceValues | undefined, claims: Claims): string {
  const values = entry && hardwareOf(entry);
  if (values?.tee === 'tdx') {
    const number = values.minimumTcbEvaluationDataNumber;
    return `${values.tcbStatuses.join(' or ')}, evaluation data number at least ${number}`;
  }
  const minimum = values && claims.tee === 'snp' && minimumTcbOf(values.minimumTcb, claims.product);
  return minimum ? `at least ${tcbText(minimum)}` : '';
}
