/** Verifies one endorsement against the request that it is said to answer. */
import { unreachable } from '@witan/core';
import type { Content } from '../content.ts';
import { EndorsementsError } from '../errors.ts';
import { UNSIGNED_BYTES_MAX } from '../limits.ts';
import { keyOf, type EndorsementRequest } from '../request.ts';
import { verifyAmdChain, verifyAmdCrl, verifyAmdVcek } from './amd.ts';
import {
  verifyIntelPckCrl,
  verifyIntelQeIdentity,
  verifyIntelRootCrl,
  verifyIntelTcbInfo,
} from './intel.ts';
import { demand, type Findings, type Trust, type VerifiedItem, type Version } from './trust.ts';

/**
 * Verifies everything about an endorsement but the time. A pure function: no clock, no network.
 *
 * @throws EndorsementsError ENDORSEMENTS_ANSWER_UNUSABLE when it is not of the right form,
 *   ENDORSEMENTS_UNVERIFIED with the check that failed
 */
export function verifyItem(
  request: EndorsementRequest,
  content: Omit<Content, 'key'>,
  trust: Trust,
): VerifiedItem {
  const whole: Content = { ...content, key: keyOf(request) };
  const item = { ...whole, request, ...findingsOf(request, whole, trust) };
  demand(unsignedBytes(item) <= UNSIGNED_BYTES_MAX, 'size of the unsigned parts');
  return item;
}

/** An upper bound on the bytes that anyone could have added without breaking a signature. */
function unsignedBytes({ parts, body, issuerChain }: VerifiedItem): number {
  if (parts.kind === 'crl') return issuerChain.byteLength;
  const signed = parts.kind === 'document' ? parts.document.byteLength : 0;
  return issuerChain.byteLength + body.byteLength - signed;
}

/** @throws EndorsementsError ENDORSEMENTS_ROLLBACK when `next` is older than `kept` */
export function refuseRollback(kept: Version | undefined, next: Version): void {
  if (kept === undefined || !isOlder(next, kept)) return;
  throw new EndorsementsError('ENDORSEMENTS_ROLLBACK', {
    fields: { expected: versionText(kept), found: versionText(next) },
  });
}

/**
 * Whether `left` is older than `right`. Certificates are never older. Of Intel's documents the TCB
 * evaluation data number decides, and the date only where it is the same: Intel signs those of
 * several numbers at one time.
 */
export function isOlder(left: Version, right: Version): boolean {
  const { tcbEvaluationDataNumber: leftNumber = 0 } = left;
  const { tcbEvaluationDataNumber: rightNumber = 0 } = right;
  if (leftNumber !== rightNumber) return leftNumber < rightNumber;
  return (left.issuedAt ?? 0) < (right.issuedAt ?? 0);
}

function versionText({ issuedAt, tcbEvaluationDataNumber: number }: Version): string {
  return `issued at ${issuedAt ?? 0} ms${number === undefined ? '' : `, number ${number}`}`;
}

function findingsOf(request: EndorsementRequest, content: Content, trust: Trust): Findings {
  switch (request.kind) {
    case 'amd-vcek':
      return verifyAmdVcek(request, content, trust);
    case 'amd-chain':
      return verifyAmdChain(request, content, trust);
    case 'amd-crl':
      return verifyAmdCrl(request, content, trust);
    case 'intel-tcb-info':
      return verifyIntelTcbInfo(request, content, trust);
    case 'intel-qe-identity':
      return verifyIntelQeIdentity(content, trust);
    case 'intel-pck-crl':
      return verifyIntelPckCrl(request, content, trust);
    case 'intel-root-crl':
      return verifyIntelRootCrl(content, trust);
    case 'nvidia-ocsp':
      if (trust.verifyOcsp !== undefined) return trust.verifyOcsp(request, content, trust);
      throw new EndorsementsError('ENDORSEMENTS_UNVERIFIED', { fields: { check: 'vendor' } });
    default:
      return unreachable(request);
  }
}
