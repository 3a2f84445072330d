/**
 * Collects evidence through the REST API of the Confidential Containers guest components, which
 * every container of a pod can reach on the loopback interface as any user. The guest must be
 * booted with `agent.guest_components_rest_api=attestation` or `=all`.
 *
 * The API takes at most 64 bytes, as unpadded base64url since May 2026 (Kata 4.0). Earlier versions
 * accept only text, so they cannot take report data. It uses the same hardware as configfs-tsm.
 */
import { TDX_QUOTE_BYTES_MAX, type SnpEvidence, type TdxEvidence } from '@witan/attestation';
import { BytesError, fromBase64, fromUtf8, isObject, toBase64Url } from '@witan/core';
import { ask, createHttp, errnoOf, type BoundedAnswer } from '@witan/downloads';
import { AttesterError, type AttesterErrorCode } from '../errors.ts';
import { KnownKind } from '../known-kind.ts';
import type { EvidenceOf, EvidenceProvider } from '../provider.ts';
import { snpReportOver, tdxQuoteOver } from '../report-data.ts';
import { queued } from '../report-queue.ts';
import { retrying, retryPolicy, throwIfAborted } from '../retry.ts';
import type { Outcome, RetryOptions, Transient } from '../retry.ts';
import type { TsmKind } from '../tsm-provider.ts';
import { bytesInList, snpEvidenceOfJson } from './snp-json.ts';

/** Port, timeout and retry settings. */
export interface GuestComponentsOptions<Kind extends TsmKind> {
  /** Evidence kinds that the caller accepts; the response determines the actual one. */
  readonly accept: readonly [Kind, ...(readonly Kind[])];
  /** Default 8006. For tests: the service has no other port, and no other host than the guest. */
  readonly port?: number;
  /** Request timeout in milliseconds. Default 60000; the service itself times out after 50000. */
  readonly timeoutMs?: number;
  readonly retry?: RetryOptions;
}

const HOST = '127.0.0.1';
const PORT = 8006;
const PATH = '/aa/evidence';
const TIMEOUT_MS = 60_000;
/** An event log comes with a quote, as large as the firmware made its table. */
const ANSWER_BYTES_MAX: number = 4 * 1024 * 1024;
const SAID_CHARS_MAX = 200;

const ENABLE_NEXT =
  'boot the guest with agent.guest_components_rest_api=attestation (or all), or mount its ' +
  '/sys/kernel/config as a hostPath volume';
const FAILED_NEXT =
  'check the log of the attestation agent in the guest; guest components from before ' +
  'May 2026 (Kata before 4.0) take no binary report data, and Azure needs WITAN_PLATFORM=azure';

/** The guest components' endpoint for evidence. */
export interface EvidenceService {
  /** Its address, for errors. */
  readonly source: string;
  /** Makes one request, and returns the body of the response. @throws AttesterError */
  readonly call: (runtimeData: Uint8Array, signal?: AbortSignal) => Promise<Outcome<Uint8Array>>;
}

/** The service on this pod's loopback interface. */
export function evidenceService(
  options: Pick<GuestComponentsOptions<never>, 'port' | 'timeoutMs'> = {},
): EvidenceService {
  const { port = PORT, timeoutMs = TIMEOUT_MS } = options;
  // Never through a proxy: the service is the guest's own.
  const http = createHttp({ agent: 'witan', proxy: 'none' });
  const source = `http://${HOST}:${port}${PATH}`;
  const limits = { timeoutMs, bytesMax: ANSWER_BYTES_MAX };
  const call: EvidenceService['call'] = async (runtimeData, signal) => {
    const url = `${source}?runtime_data=${toBase64Url(runtimeData)}&encoding=base64`;
    let response: BoundedAnswer;
    try {
      response = await ask(http, { url, ...limits, ...(signal && { signal }) });
    } catch (error) {
      throwIfAborted(signal);
      return unreachable(source, error);
    }
    if (response.status !== 200) return refused(source, response);
    return { kind: 'done', result: response.body };
  };
  return { source, call };
}

/** A provider for pods with guest components. It does no I/O before the first `collect`. */
export function createGuestComponentsProvider<Kind extends TsmKind>(
  options: GuestComponentsOptions<Kind>,
): EvidenceProvider<Kind> {
  const service = evidenceService(options);
  const { source } = service;
  const policy = retryPolicy({ attemptsMax: 3, delayMs: 250, ...options.retry });
  const kind = new KnownKind(options.accept);
  return {
    get kind(): Kind {
      return kind.get();
    },
    collect: queued((reportData, signal) =>
      retrying(policy, signal, async () => {
        const answer = await service.call(reportData, signal);
        if (answer.kind === 'transient') return answer;
        const evidence = read(source, answer.result, kind);
        return { kind: 'done', result: bound(source, evidence, reportData) as EvidenceOf<Kind> };
      }),
    ),
  };
}

function failure(
  code: AttesterErrorCode,
  message: string,
  fields: Readonly<Record<string, string | number>>,
  cause?: unknown,
): AttesterError {
  return new AttesterError(code, message, { fields, cause });
}

function unreachable(source: string, cause: unknown): Transient {
  // The client's error has the system's as its cause.
  const errno = errnoOf(cause instanceof Error ? cause.cause : cause) ?? 'unknown';
  if (errno === 'ECONNREFUSED') {
    const message = 'no guest components answer in this pod';
    const fields = { source, errno, nextStep: ENABLE_NEXT };
    throw failure('ATTESTER_REST_ABSENT', message, fields, cause);
  }
  const message = 'the guest components did not respond';
  const error = failure('ATTESTER_REST_FAILED', message, { source, errno }, cause);
  if (errno === 'ECONNRESET') return { kind: 'transient', error };
  throw error;
}

function refused(source: string, { status, body }: BoundedAnswer): Transient {
  if (status === 404) {
    const message = 'the guest components run without attestation';
    const fields = { source, status, nextStep: ENABLE_NEXT };
    throw failure('ATTESTER_REST_WITHOUT_EVIDENCE', message, fields);
  }
  // The service's error message, which includes the hardware's or driver's error.
  const said = Buffer.from(body.subarray(0, SAID_CHARS_MAX)).toString('utf8');
  const error = failure('ATTESTER_REST_FAILED', 'the guest components refuse', {
    source,
    status,
    said,
    nextStep: FAILED_NEXT,
  });
  // A quote is refused while another is being made.
  if (status >= 500) return { kind: 'transient', error };
  throw error;
}

/** @throws AttesterError ATTESTER_REST_FAILED, ATTESTER_NO_TEE, ATTESTER_PROVIDER_UNKNOWN */
function read(
  source: string,
  body: Uint8Array,
  kind: KnownKind<TsmKind>,
): SnpEvidence | TdxEvidence {
  const answer = objectIn(source, body);
  if ('attestation_report' in answer) {
    kind.learn('snp', 'attestation_report');
    const evidence = snpEvidenceOfJson(answer, bytesInList);
    if ('missing' in evidence) throw unreadable(source, `the member ${evidence.missing}`);
    return evidence;
  }
  if (typeof answer['quote'] === 'string') {
    kind.learn('tdx', 'quote');
    return { kind: 'tdx', quote: quoteIn(source, answer['quote']), endorsements: {} };
  }
  if ('svn' in answer && 'report_data' in answer) {
    const message = 'the guest components found no TEE and returned sample evidence';
    const nextStep = 'use a RuntimeClass for SEV-SNP or TDX, such as kata-qemu-snp';
    throw failure('ATTESTER_NO_TEE', message, { source, nextStep });
  }
  const names = Object.keys(answer).slice(0, 8).join(', ');
  kind.learn(undefined, `evidence with ${names === '' ? 'nothing' : names}`);
  throw unreadable(source, 'evidence of SEV-SNP or TDX');
}

function objectIn(source: string, body: Uint8Array): Readonly<Record<string, unknown>> {
  let answer: unknown;
  try {
    answer = JSON.parse(fromUtf8(body));
  } catch (cause) {
    throw unreadable(source, 'JSON', cause);
  }
  if (isObject(answer)) return answer;
  throw unreadable(source, 'a JSON object');
}

function quoteIn(source: string, text: string): Uint8Array {
  try {
    const quote = fromBase64(text);
    if (quote.byteLength <= TDX_QUOTE_BYTES_MAX) return quote;
  } catch (cause) {
    if (!(cause instanceof BytesError)) throw cause;
    throw unreadable(source, 'a quote in base64', cause);
  }
  throw unreadable(source, `a quote of at most ${TDX_QUOTE_BYTES_MAX} bytes`);
}

function unreadable(source: string, expected: string, cause?: unknown): AttesterError {
  const message = 'the guest components returned no usable evidence';
  const fields = { source, expected, found: 'none, or one of another form' };
  return failure('ATTESTER_REST_FAILED', message, fields, cause);
}

/** @throws AttesterError ATTESTER_REPORT_SIZE or ATTESTER_REPORT_DATA_MISMATCH */
function bound(
  source: string,
  evidence: SnpEvidence | TdxEvidence,
  reportData: Uint8Array,
): SnpEvidence | TdxEvidence {
  return evidence.kind === 'snp'
    ? { ...evidence, report: snpReportOver(source, evidence.report, reportData) }
    : { ...evidence, quote: tdxQuoteOver(source, evidence.quote, reportData) };
}
