/** Verifies an OCSP response of NVIDIA. A response that says `revoked` is an endorsement too. */
import {
  CheckList,
  checkNvidiaChain,
  NVIDIA_DEVICE_ROOT,
  NVIDIA_RIM_ROOT,
  OCSP_CLOCK_SKEW_MS,
  ocspId,
  ocspSigner,
  parseOcspResponse,
  certificateFingerprint,
} from '@witan/attestation';
import { unixMillis } from '@witan/core';
import type { Content } from '../content.ts';
import { EndorsementsError } from '../errors.ts';
import type { NvidiaOcspRequest } from '../request.ts';
import { demand, readChain, reading, type Findings, type Trust } from './trust.ts';

/** The roots of devices and of RIM signers. */
export const NVIDIA_ROOTS: readonly string[] = [NVIDIA_DEVICE_ROOT, NVIDIA_RIM_ROOT];

/** @throws EndorsementsError ENDORSEMENTS_ANSWER_UNUSABLE or ENDORSEMENTS_UNVERIFIED */
export function verifyNvidiaOcsp(
  { id }: NvidiaOcspRequest,
  { issuerChain, body }: Content,
  { crypto, snp }: Trust,
): Findings {
  const chain = readChain('issuer chain', issuerChain);
  const checks = new CheckList();
  // Simulated GPUs are under the root of the simulated SEV-SNP hardware.
  const roots = [...NVIDIA_ROOTS, ...snp.development];
  checkNvidiaChain(chain, { roots, crypto, now: undefined }, checks);
  demand(checks.firstFailure === undefined, 'issuer chain', checks.firstFailure?.code);
  const response = reading('OCSP response', () => parseOcspResponse(body));
  const [issuer, root] = [chain[0], chain.at(-1)];
  const status = response.statuses.find((one) => one.id === id);
  if (!issuer || !root || !status || ocspId(id.split('/')[2] ?? '', issuer, crypto) !== id) {
    throw new EndorsementsError('ENDORSEMENTS_UNVERIFIED', { fields: { check: 'certificate ID' } });
  }
  demand(ocspSigner(response, issuer, crypto) !== undefined, 'signature');
  return {
    parts: { kind: 'ocsp' },
    notBefore: unixMillis(Math.max(0, status.thisUpdate - OCSP_CLOCK_SKEW_MS)),
    notAfter: status.nextUpdate,
    version: { issuedAt: status.thisUpdate, tcbEvaluationDataNumber: undefined },
    rootFingerprint: certificateFingerprint(crypto, root.der),
  };
}
