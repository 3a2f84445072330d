/**
 * Collects evidence in Azure confidential VMs. A paravisor between guest and hardware requests the
 * hardware report over runtime data that contains the vTPM's attestation key and 64 bytes from the
 * guest, and stores both in an NV index of the vTPM.
 *
 * The caller's report data is bound twice. The guest writes it to a second NV index, from which the
 * paravisor copies it into the runtime data. The attestation key also quotes the PCRs over its
 * SHA-256, because a vTPM need not accept a longer nonce.
 */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TpmQuote } from '@witan/attestation';
import { bytesEqual, concatBytes, toHex } from '@witan/core';
import { errnoOf } from '@witan/downloads';
import { AttesterError } from '../errors.ts';
import { KnownKind } from '../known-kind.ts';
import type { AnyEvidence, EvidenceOf, EvidenceProvider } from '../provider.ts';
import { requireReportDataSize, REPORT_DATA_BYTES, tdxQuoteOver } from '../report-data.ts';
import { retrying, retryPolicy, throwIfAborted } from '../retry.ts';
import type { RetryOptions, RetryPolicy, Transient } from '../retry.ts';
import { isTransient } from '../tsm-errors.ts';
import { fetchSnpEndorsements, fetchTdQuote, type Imds } from './imds.ts';
import { readParavisorReport, readTpmAttest, type ParavisorReport } from './paravisor-report.ts';
import * as tpm from './tpm-commands.ts';
import type { TpmDevice } from './tpm-device.ts';
import type { TpmReader } from './tpm-wire.ts';

/** Kinds of evidence below Azure's paravisor. */
export type AzureKind = 'az-snp' | 'az-tdx';

/** Evidence sources and timeouts. */
export interface AzureProviderOptions<Kind extends AzureKind = AzureKind> {
  readonly tpm: TpmDevice;
  readonly imds: Imds;
  /** Evidence kinds that the caller accepts. */
  readonly accept: readonly [Kind, ...(readonly Kind[])];
  readonly retry?: RetryOptions;
  /** How long the paravisor may take to renew its report, in ms. Default 15000; it takes 3000. */
  readonly renewalMsMax?: number;
  /** Poll interval for the renewed report, in ms. Default 500. */
  readonly renewalPollMs?: number;
}

/** The paravisor's report; the owner may read it. */
const REPORT_INDEX = 0x01400001;
/** 64 bytes of the guest for the next report. */
const USER_DATA_INDEX = 0x01400002;
/** The vTPM's attestation key, whose public part is in the paravisor's document. */
const ATTESTATION_KEY = 0x81000003;
/** NV read size that every TPM supports (TCG PC Client Platform TPM Profile). */
const NV_CHUNK_BYTES = 512;
const REPORT_BYTES_MAX = 8192;

/** A provider for Azure confidential VMs. It does no I/O before the first `collect`. */
export function createAzureProvider<Kind extends AzureKind>(
  options: AzureProviderOptions<Kind>,
): EvidenceProvider<Kind> {
  const kind = new KnownKind(options.accept);
  const policy = retryPolicy(options.retry);
  let last: Promise<unknown> = Promise.resolve();
  return {
    get kind(): Kind {
      return kind.get();
    },
    collect: async (reportData, { signal } = {}) => {
      requireReportDataSize(reportData);
      const session = new Session(options, kind, policy, reportData.slice(), signal);
      // The VM has a single NV index for user data, so collections are serialized.
      const mine = last.then(async () => await session.collect());
      last = mine.catch(() => undefined);
      return await mine;
    },
  };
}

/** One collection. */
class Session<Kind extends AzureKind> {
  readonly #options: AzureProviderOptions<Kind>;
  readonly #kind: KnownKind<Kind>;
  readonly #policy: RetryPolicy;
  readonly #reportData: Uint8Array;
  readonly #signal: AbortSignal | undefined;

  constructor(
    options: AzureProviderOptions<Kind>,
    kind: KnownKind<Kind>,
    policy: RetryPolicy,
    reportData: Uint8Array,
    signal: AbortSignal | undefined,
  ) {
    this.#options = options;
    this.#kind = kind;
    this.#policy = policy;
    this.#reportData = reportData;
    this.#signal = signal;
  }

  async collect(): Promise<EvidenceOf<Kind>> {
    await this.#writeUserData();
    const report = await this.#renewedReport();
    this.#kind.learn(report.kind, report.kind);
    const tpmQuote = await retrying(this.#policy, this.#signal, () => this.#quote());
    const { imds } = this.#options;
    const evidence: AnyEvidence =
      report.kind === 'az-snp'
        ? {
            kind: 'az-snp',
            hclReport: report.bytes,
            tpmQuote,
            endorsements: await retrying(this.#policy, this.#signal, () =>
              fetchSnpEndorsements(imds, this.#signal),
            ),
          }
        : {
            kind: 'az-tdx',
            hclReport: report.bytes,
            quote: await this.#tdQuote(report),
            tpmQuote,
            endorsements: {},
          };
    // `learn` refused every kind that is not one of Kind.
    return evidence as EvidenceOf<Kind>;
  }

  async #writeUserData(): Promise<void> {
    const index = await this.#send(tpm.nvReadPublic(USER_DATA_INDEX));
    if (index === undefined) {
      const defined = await this.#send(tpm.nvDefineSpace(USER_DATA_INDEX, REPORT_DATA_BYTES));
      requirePresent(defined, 'NV_DefineSpace');
    } else {
      const found = tpm.readNvPublic(index);
      index.expect('size of the user data index', REPORT_DATA_BYTES, found);
    }
    const written = await this.#send(tpm.nvWrite(USER_DATA_INDEX, this.#reportData));
    requirePresent(written, 'NV_Write');
  }

  /** Waits until the paravisor has taken the user data into its report. */
  async #renewedReport(): Promise<ParavisorReport> {
    const { renewalMsMax = 15_000, renewalPollMs = 500 } = this.#options;
    const deadlineMs = performance.now() + renewalMsMax;
    const expected = toHex(this.#reportData);
    for (;;) {
      throwIfAborted(this.#signal);
      const report = readParavisorReport(await this.#readReport());
      if (report.userData === expected) return report;
      if (performance.now() >= deadlineMs) {
        throw new AttesterError('ATTESTER_VTPM_STALE', {
          fields: { expected, found: (report.userData ?? 'none').slice(0, 128) },
        });
      }
      const waiting = this.#signal === undefined ? {} : { signal: this.#signal };
      await sleep(renewalPollMs, undefined, waiting).catch(() => undefined);
    }
  }

  async #readReport(): Promise<Uint8Array> {
    const index = await this.#send(tpm.nvReadPublic(REPORT_INDEX));
    if (index === undefined) {
      throw new AttesterError('ATTESTER_NO_TEE', 'the vTPM has no paravisor report', {
        fields: { nextStep: 'run in a confidential VM of Azure' },
      });
    }
    const byteLength = tpm.readNvPublic(index);
    if (byteLength > REPORT_BYTES_MAX) {
      throw new AttesterError('ATTESTER_BLOB_TOO_LARGE', 'the report is larger than its limit', {
        fields: { expected: `at most ${REPORT_BYTES_MAX} bytes`, found: byteLength },
      });
    }
    const chunks: Uint8Array[] = [];
    for (let offset = 0; offset < byteLength; offset += NV_CHUNK_BYTES) {
      const wanted = Math.min(NV_CHUNK_BYTES, byteLength - offset);
      const read = await this.#send(tpm.nvRead(REPORT_INDEX, wanted, offset));
      requirePresent(read, 'NV_Read');
      const chunk = read.sized();
      read.expect('bytes', wanted, chunk.byteLength);
      chunks.push(chunk);
    }
    return concatBytes(...chunks);
  }

  /** Reads the PCRs and quotes them; retries if one changed in between. */
  async #quote(): Promise<{ readonly kind: 'done'; readonly result: TpmQuote } | Transient> {
    const pcrs: Uint8Array[] = [];
    while (pcrs.length < tpm.PCR_COUNT) {
      const next = Array.from({ length: tpm.PCRS_PER_READ }, (_, index) => pcrs.length + index);
      const read = await this.#send(tpm.pcrRead(next));
      requirePresent(read, 'PCR_Read');
      pcrs.push(...tpm.readPcrs(read, next.length));
    }
    const extraData = sha256(this.#reportData);
    const answer = await this.#send(tpm.quote(ATTESTATION_KEY, extraData));
    requirePresent(answer, 'Quote');
    const { message, signature } = tpm.readQuote(answer);
    const attested = readTpmAttest(message);
    if (!bytesEqual(attested.extraData, extraData)) {
      throw new AttesterError('ATTESTER_REPORT_DATA_MISMATCH', 'the quote binds other data', {
        fields: { expected: toHex(extraData), found: toHex(attested.extraData) },
      });
    }
    if (!bytesEqual(attested.pcrDigest, sha256(concatBytes(...pcrs)))) {
      const error = new AttesterError(
        'ATTESTER_CONTENDED',
        'the PCRs kept changing during the quote',
      );
      return { kind: 'transient', error };
    }
    return { kind: 'done', result: { message, signature, pcrs } };
  }

  async #tdQuote({ hardwareReport, reportData }: ParavisorReport): Promise<Uint8Array> {
    const { imds } = this.#options;
    const quote = await retrying(this.#policy, this.#signal, () =>
      fetchTdQuote(imds, hardwareReport, this.#signal),
    );
    return tdxQuoteOver('/acc/tdquote', quote, reportData);
  }

  /** @returns the response's parameters, or undefined when its first handle names nothing */
  async #send(command: tpm.TpmCommand): Promise<TpmReader | undefined> {
    return await retrying(this.#policy, this.#signal, async () => {
      let response: Uint8Array;
      try {
        response = await this.#options.tpm.transceive(command.bytes);
      } catch (error) {
        return deviceFailure(command.name, error);
      }
      const answer = tpm.readAnswer(command, response);
      if (answer.kind === 'transient') return answer;
      return { kind: 'done', result: answer.kind === 'ok' ? answer.parameters : undefined };
    });
  }
}

function sha256(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(createHash('sha256').update(bytes).digest());
}

function requirePresent(
  answer: TpmReader | undefined,
  command: string,
): asserts answer is TpmReader {
  if (answer !== undefined) return;
  throw new AttesterError('ATTESTER_TPM_REFUSED', 'the TPM has no such key or index', {
    fields: { command, nextStep: 'run in a confidential VM of Azure' },
  });
}

function deviceFailure(command: string, error: unknown): Transient {
  if (error instanceof AttesterError) throw error;
  const errno = errnoOf(error) ?? 'unknown';
  const fields = { command, errno };
  if (isTransient(error)) {
    const options = { fields, cause: error };
    const busy = new AttesterError('ATTESTER_BUSY', 'the TPM stayed busy', options);
    return { kind: 'transient', error: busy };
  }
  if (errno === 'ENOENT' || errno === 'ENXIO' || errno === 'ENODEV') {
    throw new AttesterError('ATTESTER_NO_TEE', 'this system has no TPM', {
      fields: { ...fields, nextStep: 'run in a confidential VM of Azure, with /dev/tpmrm0' },
      cause: error,
    });
  }
  if (errno === 'EACCES' || errno === 'EPERM') {
    throw new AttesterError('ATTESTER_FORBIDDEN', {
      fields: { ...fields, nextStep: 'run as root in the guest, or give this user the device' },
      cause: error,
    });
  }
  throw new AttesterError('ATTESTER_IO', 'the TPM failed', { fields, cause: error });
}
