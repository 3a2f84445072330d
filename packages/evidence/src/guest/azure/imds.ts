/**
 * Port for Azure's instance metadata service (IMDS), and the two requests that evidence needs. The
 * host answers over plain HTTP, so responses are untrusted until verified.
 */
import { X509Certificate } from 'node:crypto';
import type { SnpEndorsements } from '@witan/attestation';
import { fromUtf8, utf8 } from '@witan/core';
import { ask, createHttp } from '@witan/downloads';
import { AttesterError } from '../errors.ts';
import type { Transient } from '../retry.ts';

/** A request to the metadata service. */
export interface ImdsRequest {
  readonly method: 'GET' | 'POST';
  /** With the leading slash. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Of a POST. */
  readonly body?: Uint8Array;
  readonly signal?: AbortSignal;
}

/** A response of the metadata service, at most 64 KiB. */
export interface ImdsResponse {
  readonly status: number;
  readonly body: Uint8Array;
}

/** One HTTP exchange with the service. Any failure is an error, whatever it is. */
export interface Imds {
  exchange(request: ImdsRequest): Promise<ImdsResponse>;
}

/** Longest response. */
const IMDS_BYTES_MAX: number = 64 * 1024;
const HOST = '169.254.169.254';
const TIMEOUT_MS = 10_000;
const CHAIN_CERTIFICATES_MAX = 4;

/** The service of the VM that this process runs in. @param options for tests */
export function nodeImds(options: { readonly host?: string; readonly port?: number } = {}): Imds {
  const { host = HOST, port = 80 } = options;
  // Never through a proxy: the address is the machine's own.
  const http = createHttp({ agent: 'witan', proxy: 'none' });
  const limits = { timeoutMs: TIMEOUT_MS, bytesMax: IMDS_BYTES_MAX };
  return {
    exchange: async ({ method: _method, path, ...request }) => {
      const url = `http://${host}:${port}${path}`;
      const { status, body } = await ask(http, { ...request, ...limits, url });
      return { status, body };
    },
  };
}

/** Result of one attempt, as `retrying` expects it. */
type Attempt<Result> = { readonly kind: 'done'; readonly result: Result } | Transient;

/** VCEK and chain of this machine's processor (THIM). */
export async function fetchSnpEndorsements(
  imds: Imds,
  signal?: AbortSignal,
): Promise<Attempt<SnpEndorsements>> {
  const path = '/metadata/THIM/amd/certification';
  const headers = { Metadata: 'true' };
  return await exchanged(imds, path, { method: 'GET', path, headers }, signal, (answer) => {
    const [vek] = certificates(textIn(answer, 'vcekCert'));
    const [intermediate, root] = certificates(textIn(answer, 'certificateChain'));
    return {
      ...(vek === undefined ? {} : { vek }),
      ...(intermediate === undefined ? {} : { intermediate }),
      ...(root === undefined ? {} : { root }),
    };
  });
}

/** A quote of the host's quoting enclave over a TDREPORT of 1024 bytes. */
export async function fetchTdQuote(
  imds: Imds,
  tdReport: Uint8Array,
  signal?: AbortSignal,
): Promise<Attempt<Uint8Array>> {
  const path = '/acc/tdquote';
  const headers = { 'Content-Type': 'application/json' };
  const body = utf8(JSON.stringify({ report: Buffer.from(tdReport).toString('base64url') }));
  return await exchanged(imds, path, { method: 'POST', path, headers, body }, signal, (answer) => {
    const text = textIn(answer, 'quote');
    if (!/^[A-Za-z0-9_-]+={0,2}$/.test(text)) throw new TypeError('the quote is no base64url');
    return new Uint8Array(Buffer.from(text, 'base64url'));
  });
}

async function exchanged<Result>(
  imds: Imds,
  path: string,
  request: ImdsRequest,
  signal: AbortSignal | undefined,
  read: (answer: object) => Result,
): Promise<Attempt<Result>> {
  let response: ImdsResponse;
  try {
    response = await imds.exchange(signal === undefined ? request : { ...request, signal });
  } catch (error) {
    return { kind: 'transient', error: failed(path, 'no answer', error) };
  }
  const { status, body } = response;
  if (status === 429 || status >= 500) {
    return { kind: 'transient', error: failed(path, `status ${status}`) };
  }
  if (status !== 200) throw failed(path, `status ${status}`);
  try {
    const answer: unknown = JSON.parse(fromUtf8(body));
    if (typeof answer !== 'object' || answer === null) throw new TypeError('no object');
    return { kind: 'done', result: read(answer) };
  } catch (error) {
    throw failed(path, 'an unreadable answer', error);
  }
}

function textIn(answer: object, name: string): string {
  const value: unknown = Object.entries(answer).find(([key]) => key === name)?.[1];
  if (typeof value === 'string') return value;
  throw new TypeError('a field is missing');
}

function certificates(pem: string): readonly Uint8Array[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  return blocks
    .slice(0, CHAIN_CERTIFICATES_MAX)
    .map((block) => new Uint8Array(new X509Certificate(block).raw));
}

function failed(path: string, found: string, cause?: unknown): AttesterError {
  return new AttesterError('ATTESTER_IMDS', {
    fields: { path, found },
    cause,
  });
}
