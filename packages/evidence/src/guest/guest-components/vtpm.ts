/**
 * Collects evidence in a pod VM on Azure. Its vTPM takes at most 50 bytes, so it signs the nonce of
 * a batch even for one caller, and every verifier accepts a shared quote.
 */
import {
  AttestationError,
  batchExpectation,
  batchMember,
  parseAzureEvidence,
  parseHclReport,
  parseRuntimeData,
  type AzureEvidence,
} from '@witan/attestation';
import { toHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { AttesterError } from '../errors.ts';
import { KnownKind } from '../known-kind.ts';
import type { EvidenceProvider } from '../provider.ts';
import { ReportQueue } from '../report-queue.ts';
import { retrying, retryPolicy, type Outcome, type RetryOptions } from '../retry.ts';
import { evidenceService, type EvidenceService } from './provider.ts';

/** About 15 s: the service fails at once while another container of the pod holds the vTPM. */
const RETRY: RetryOptions = { attemptsMax: 80, delayMs: 200, delayMsMax: 200 };

/** Whether the pod is an Azure VM. The guest policy pins the variable. */
export function isOnAzure(env: Readonly<Record<string, string | undefined>>): boolean {
  return env['WITAN_PLATFORM'] === 'azure';
}

/** A provider that batches its callers. It does no I/O before the first `collect`. */
export function createVtpmProvider(
  service: EvidenceService = evidenceService(),
  retry: RetryOptions = RETRY,
): EvidenceProvider<AzureEvidence['kind']> {
  const kind = new KnownKind<AzureEvidence['kind']>(['az-snp', 'az-tdx']);
  const queue = new ReportQueue(async (first, others): Promise<Outcome<AzureEvidence>> => {
    const members = [batchMember(first, nodeCrypto), ...others];
    const { nonce, userData } = batchExpectation(members, nodeCrypto);
    const answer = await service.call(nonce);
    if (answer.kind === 'transient') return answer;
    return { kind: 'done', result: read(service.source, answer.result, toHex(userData)) };
  });
  return {
    get kind(): AzureEvidence['kind'] {
      return kind.get();
    },
    collect: async (reportData, { signal } = {}) => {
      // Each retry joins the next batch, so later callers do not wait for a quote of their own.
      const evidence = await retrying<AzureEvidence>(retryPolicy(retry), signal, async () => {
        const answer = await queue.collect(reportData, {
          ...(signal && { signal }),
          mayShare: true,
        });
        if (answer.kind === 'transient') return answer;
        return { kind: 'done', result: { ...answer.result, others: answer.others ?? [] } };
      });
      kind.learn(evidence.kind, service.source);
      return evidence;
    },
  };
}

/** @throws AttesterError ATTESTER_REST_FAILED, ATTESTER_VTPM_STALE */
function read(source: string, body: Uint8Array, expected: string): AzureEvidence {
  try {
    const evidence = parseAzureEvidence(body);
    const found =
      parseRuntimeData(parseHclReport(evidence.hclReport).runtimeData).userData ?? 'none';
    if (found === expected) return evidence;
    throw new AttesterError('ATTESTER_VTPM_STALE', { fields: { expected, found } });
  } catch (cause) {
    if (!(cause instanceof AttestationError)) throw cause;
    const nextStep = 'build the pod VM image with TEE_PLATFORM=az-cvm-vtpm';
    const fields = { source, expected: 'evidence of Azure’s vTPM', found: cause.code, nextStep };
    throw new AttesterError('ATTESTER_REST_FAILED', { fields, cause });
  }
}
