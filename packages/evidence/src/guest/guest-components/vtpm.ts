/**
 * Collects evidence in a pod VM on Azure. Its vTPM takes at most 50 bytes and over 3 s for a call,
 * one at a time, so all waiting callers share the next quote. A caller waits for at most two calls,
 * however many others there are, as long as they fit into a batch.
 */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  AttestationError,
  BATCH_MEMBERS_MAX,
  batchExpectation,
  batchMember,
  parseAzureEvidence,
  parseHclReport,
  parseRuntimeData,
  type AzureEvidence,
} from '@witan/attestation';
import { concatBytes, toHex, type Crypto } from '@witan/core';
import { AttesterError } from '../errors.ts';
import { KnownKind } from '../known-kind.ts';
import type { EvidenceProvider } from '../provider.ts';
import { requireReportDataSize } from '../report-data.ts';
import { retrying, retryPolicy, type Outcome, type RetryOptions } from '../retry.ts';
import { evidenceService, type EvidenceService } from './provider.ts';

/** Lets handshakes that begin together share a call. */
const GATHER_MS = 50;
/** About 15 s: the service fails at once while another container of the pod holds the vTPM. */
const RETRY: RetryOptions = { attemptsMax: 80, delayMs: 200, delayMsMax: 200 };

const HASH: Pick<Crypto, 'hash'> = {
  hash: (algorithm, ...parts) =>
    new Uint8Array(
      createHash(algorithm)
        .update(concatBytes(...parts))
        .digest(),
    ),
};

interface Caller extends PromiseWithResolvers<Outcome<AzureEvidence>> {
  readonly member: string;
}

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
  const waiting = new Set<Caller>();
  let isServing = false;
  const serve = async (): Promise<void> => {
    isServing = true;
    while (waiting.size > 0) {
      await sleep(GATHER_MS);
      const batch = [...waiting];
      waiting.clear();
      if (batch.length === 0) break;
      await quote(service, batch).catch((error: unknown) => {
        for (const { reject } of batch) reject(error);
      });
    }
    isServing = false;
  };
  const join = async (member: string, signal?: AbortSignal): Promise<Outcome<AzureEvidence>> => {
    if (waiting.size >= BATCH_MEMBERS_MAX) {
      const fields = { expected: `at most ${BATCH_MEMBERS_MAX} waiting handshakes`, found: 'more' };
      throw new AttesterError('ATTESTER_BUSY', { fields });
    }
    const caller: Caller = { member, ...Promise.withResolvers<Outcome<AzureEvidence>>() };
    // Otherwise a stranger could fill the batch by opening and closing connections.
    const leave = (): void => {
      waiting.delete(caller);
      caller.reject(new AttesterError('ATTESTER_ABORTED', { cause: signal?.reason }));
    };
    signal?.addEventListener('abort', leave);
    waiting.add(caller);
    if (!isServing) void serve();
    return await caller.promise.finally(() => signal?.removeEventListener('abort', leave));
  };
  return {
    get kind(): AzureEvidence['kind'] {
      return kind.get();
    },
    collect: async (reportData, { signal } = {}) => {
      requireReportDataSize(reportData);
      const member = batchMember(reportData, HASH);
      const evidence = await retrying(retryPolicy(retry), signal, () => join(member, signal));
      kind.learn(evidence.kind, service.source);
      return evidence;
    },
  };
}

/** Makes one call, and gives each caller the evidence with the other members. */
async function quote({ source, call }: EvidenceService, batch: readonly Caller[]): Promise<void> {
  const members = batch.map(({ member }) => member);
  const { nonce, userData } = batchExpectation(members, HASH);
  const answer = await call(nonce);
  if (answer.kind === 'transient') {
    for (const { resolve } of batch) resolve(answer);
    return;
  }
  const evidence = read(source, answer.result, toHex(userData));
  for (const [at, { resolve }] of batch.entries()) {
    resolve({ kind: 'done', result: { ...evidence, others: members.toSpliced(at, 1) } });
  }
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
