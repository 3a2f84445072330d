/**
 * A client for the HTTP API of a Vault or OpenBao cluster.
 *
 * The host controls the network and DNS, so requests use TLS with pinned CAs and go only to
 * measured addresses. A standby's redirect can only select one of those addresses: its path is
 * ignored, and any other host is refused even with a valid certificate. A CA may issue certificates
 * to many machines, and the token would let any of them unwrap the seed.
 *
 * Each address has a timeout and each response a size limit. Proxies and keep-alive are not used.
 * Requests and responses may be secret and never appear in errors.
 */
import type * as http from 'node:http';
import * as https from 'node:https';
import { fieldsOf } from '@witan/core';
import type { TransitSettings } from '@witan/keys';
import { CoordinatorError, type CoordinatorErrorCode } from '../errors.ts';

const ANSWER_BYTES_MAX = 64 * 1024;
const HEADER_BYTES_MAX = 16 * 1024;
/** More than one, because the leader may change while redirects are followed. */
const REDIRECTS_MAX = 3;
/** Temporary and permanent redirects that keep the method and the body (RFC 9110, 15.4.8 and 9). */
const REDIRECTS: readonly number[] = [307, 308];
/**
 * Status codes after which another node is tried. Besides the usual ones: 429 from a standby or
 * busy node, 472 and 473 from replication standbys (Vault API documentation, /sys/health), and 500
 * from a standby without a leader.
 */
const TRY_NEXT: readonly number[] = [429, 472, 473, 500, 502, 503, 504];
const SUCCESS = 200;

type Members = Readonly<Record<string, unknown>>;

/** A request to the service. */
export interface VaultRequest {
  readonly method: 'GET' | 'POST';
  /** The path after `/v1/`, such as `transit/encrypt/name`. */
  readonly path: string;
  /** Absent for a login. */
  readonly token?: string;
  readonly body?: Readonly<Record<string, string>>;
}

/** A response from the service. */
export interface VaultAnswer {
  readonly status: number;
  /** The node that answered, for errors. */
  readonly host: string;
  /** `data` and `auth` of a success; empty where there are none. */
  readonly data: Members;
  readonly auth: Members;
}

/** Asks the nodes of one service, beginning with the one that answered last. */
export class VaultClient {
  readonly #settings: TransitSettings;
  readonly #timeoutMs: number;
  readonly #closed = new AbortController();
  #answeredLast: string | undefined;

  /** @param timeoutMs for each address, its redirects included */
  constructor(settings: TransitSettings, timeoutMs: number) {
    this.#settings = settings;
    this.#timeoutMs = timeoutMs;
  }

  /** Aborts pending requests. Later ones fail immediately. */
  close(): void {
    this.#closed.abort();
  }

  /**
   * Tries each address until a node serves the request.
   *
   * @returns a response with any status; the last node's response if none can serve
   * @throws CoordinatorError of the last address, if no node responded:
   *   COORDINATOR_SEALING_UNREACHABLE, COORDINATOR_SEALING_TIMEOUT, COORDINATOR_SEALING_TOO_LARGE,
   *   COORDINATOR_SEALING_ANSWER_UNUSABLE, COORDINATOR_SEALING_REDIRECT_REFUSED
   */
  async ask(request: VaultRequest): Promise<VaultAnswer> {
    let answer: VaultAnswer | undefined;
    let failure: unknown;
    for (const address of this.#inOrder()) {
      try {
        answer = await this.#askFrom(address, request);
        if (!TRY_NEXT.includes(answer.status)) return answer;
      } catch (error) {
        if (this.#closed.signal.aborted || !(error instanceof CoordinatorError)) throw error;
        failure = error;
      }
    }
    if (answer === undefined) throw failure;
    return answer;
  }

  #inOrder(): readonly string[] {
    const { addresses } = this.#settings;
    const first = this.#answeredLast;
    return first === undefined ? addresses : [first, ...addresses.filter((at) => at !== first)];
  }

  /** Sends the request to one node and follows its redirects. */
  async #askFrom(address: string, request: VaultRequest): Promise<VaultAnswer> {
    const timeout = AbortSignal.timeout(this.#timeoutMs);
    const signal = AbortSignal.any([timeout, this.#closed.signal]);
    let origin = address;
    try {
      for (let redirects = 0; ; redirects += 1) {
        const incoming = await this.#send(origin, request, signal);
        const status = incoming.statusCode ?? 0;
        if (!REDIRECTS.includes(status)) {
          const { host } = new URL(origin);
          const answer = {
            status,
            host,
            ...membersOf(await collect(incoming, host), status, host),
          };
          if (!TRY_NEXT.includes(status)) this.#answeredLast = origin;
          return answer;
        }
        incoming.destroy();
        origin = this.#redirected(origin, incoming.headers.location, redirects);
      }
    } catch (cause) {
      if (cause instanceof CoordinatorError) throw cause;
      const { host } = new URL(origin);
      if (timeout.aborted) {
        const fields = { host, timeoutMs: this.#timeoutMs };
        throw new CoordinatorError('COORDINATOR_SEALING_TIMEOUT', { fields });
      }
      const message =
        'the sealing service cannot be reached, or its certificate is not from the ' +
        'measured CA; check its address and the network';
      const fields = { host, reason: reasonOf(cause) };
      throw new CoordinatorError('COORDINATOR_SEALING_UNREACHABLE', message, { fields });
    }
  }

  /** @returns the measured address that a redirect names */
  #redirected(from: string, location: string | undefined, redirects: number): string {
    const { addresses } = this.#settings;
    const target = URL.parse(location ?? '', from)?.origin;
    const isMeasured = target !== undefined && addresses.includes(target);
    if (isMeasured && redirects < REDIRECTS_MAX) return target;
    throw new CoordinatorError('COORDINATOR_SEALING_REDIRECT_REFUSED', {
      fields: {
        host: new URL(from).host,
        expected: isMeasured ? `at most ${REDIRECTS_MAX} redirects` : addresses.join(', '),
        found: isMeasured ? 'more' : (target ?? 'no address'),
      },
    });
  }

  #send(
    origin: string,
    { method, path, token, body }: VaultRequest,
    signal: AbortSignal,
  ): Promise<http.IncomingMessage> {
    const { certificateAuthorities, namespace } = this.#settings;
    const bytes = body === undefined ? undefined : Buffer.from(JSON.stringify(body));
    const outgoing = https.request(new URL(`/v1/${path}`, origin), {
      method,
      signal,
      agent: new https.Agent({ keepAlive: false }),
      ca: certificateAuthorities,
      // Set explicitly, or the host could disable it with an environment variable.
      rejectUnauthorized: true,
      minVersion: 'TLSv1.2',
      maxHeaderSize: HEADER_BYTES_MAX,
      headers: {
        accept: 'application/json',
        'x-vault-request': 'true',
        ...(token === undefined ? {} : { 'x-vault-token': token }),
        ...(namespace === '' ? {} : { 'x-vault-namespace': namespace }),
        ...(bytes === undefined
          ? {}
          : { 'content-type': 'application/json', 'content-length': bytes.byteLength }),
      },
    });
    return responseTo(outgoing, bytes);
  }
}

/** The error for a failure status that means the same for every request. */
export function statusError({ status, host }: VaultAnswer): CoordinatorError {
  const [code, message]: readonly [CoordinatorErrorCode, string] =
    status === 503
      ? ['COORDINATOR_SEALING_SERVICE_SEALED', 'the sealing service is sealed or down; unseal it']
      : [
          'COORDINATOR_SEALING_HTTP_STATUS',
          'the sealing service returned an unexpected HTTP status',
        ];
  return new CoordinatorError(code, message, { fields: { host, status } });
}

/** Sends a request. Rejects with Node's error if the connection fails. */
export function responseTo(
  outgoing: http.ClientRequest,
  body: Uint8Array | undefined,
): Promise<http.IncomingMessage> {
  return new Promise((resolve, reject) => {
    outgoing.on('response', resolve);
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

/**
 * Reads a body to its end.
 *
 * @throws CoordinatorError COORDINATOR_SEALING_TOO_LARGE; the connection is closed then
 */
export async function collect(
  incoming: http.IncomingMessage,
  host: string,
  bytesMax: number = ANSWER_BYTES_MAX,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of incoming as AsyncIterable<Uint8Array>) {
    length += chunk.byteLength;
    if (length > bytesMax) {
      incoming.destroy();
      throw new CoordinatorError('COORDINATOR_SEALING_TOO_LARGE', {
        fields: { host, expected: `at most ${bytesMax} bytes` },
      });
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Parses a successful response. The body of an error response is never read. */
function membersOf(
  body: Uint8Array,
  status: number,
  host: string,
): Pick<VaultAnswer, 'data' | 'auth'> {
  if (status !== SUCCESS || body.byteLength === 0) return { data: {}, auth: {} };
  const answer = jsonMembers(Buffer.from(body).toString('utf8'));
  if (answer === undefined) throw unusable({ host, expected: 'a JSON object' });
  return { data: fieldsOf(answer['data']), auth: fieldsOf(answer['auth']) };
}

/** The error for a response that does not follow the published API. */
export function unusable(fields: Readonly<Record<string, string>>): CoordinatorError {
  return new CoordinatorError('COORDINATOR_SEALING_ANSWER_UNUSABLE', { fields });
}

/** The members of a JSON object; undefined for text that is no JSON. */
export function jsonMembers(text: string): Members | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? fieldsOf(value) : undefined;
  } catch {
    return undefined;
  }
}

/** A code such as ECONNREFUSED or SELF_SIGNED_CERT_IN_CHAIN. A message could leak data. */
export function reasonOf(cause: unknown): string {
  const code: unknown = cause instanceof Error && 'code' in cause ? cause.code : undefined;
  return typeof code === 'string' ? code : 'closed';
}
