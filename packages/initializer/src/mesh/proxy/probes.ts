/**
 * Runs the kubelet's probes and HTTP hooks. The requests are measured, and the caller learns only
 * whether one succeeded, so the host cannot use probes to talk to the application.
 */
import { connect as connectHttp2 } from 'node:http2';
import type { Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { MeshProbe } from '@witan/manifest';
import { familyOf, KUBELET_CALLER, ownAddresses } from '../addresses.ts';
import { ignore } from '../ignore.ts';
import type { DialApplication } from './dial.ts';

// An import would also load Node's fetch implementation.
const { request } = process.getBuiltinModule('node:http');

/** The kubelet's limit. */
const REDIRECTS_MAX = 10;
/** Headers that HTTP/2 replaces or forbids (RFC 9113 section 8.2.2). */
const HTTP1_HEADERS = /^(?:host|(?:proxy-)?connection|keep-alive|transfer-encoding|upgrade)$/;
const TIMER_MS_MAX = 2 ** 31 - 1;
/** A gRPC message with a `HealthCheckResponse` whose status is SERVING. */
const SERVING = Buffer.of(0, 0, 0, 0, 2, 0x08, 1);

type Connect = () => Promise<Socket>;
type Headers = Readonly<Record<string, string>>;
type Response = readonly [status: number | undefined, location: string | undefined];

/** The probes of one pod. */
export class Probes {
  readonly #probes: readonly MeshProbe[];
  readonly #dial: DialApplication;
  readonly #running = new Map<MeshProbe, Promise<boolean>>();
  /** Consecutive failures. */
  readonly #failures = new Map<MeshProbe, number>();

  constructor(probes: readonly MeshProbe[], dial: DialApplication) {
    this.#probes = probes;
    this.#dial = dial;
  }

  /** False if a readiness probe has reached its failure threshold. */
  get isReady(): boolean {
    for (const [{ failureThreshold = Infinity }, count] of this.#failures) {
      if (count >= failureThreshold) return false;
    }
    return true;
  }

  /** Concurrent calls share one run. Returns undefined if there is no such probe. */
  run(index: number): Promise<boolean> | undefined {
    const probe = this.#probes[index];
    if (probe === undefined) return undefined;
    const running =
      this.#running.get(probe) ??
      this.#attempt(probe).then((isSuccess) => {
        this.#running.delete(probe);
        this.#failures.set(probe, isSuccess ? 0 : (this.#failures.get(probe) ?? 0) + 1);
        return isSuccess;
      });
    this.#running.set(probe, running);
    return running;
  }

  async #attempt(probe: MeshProbe): Promise<boolean> {
    const sockets: Socket[] = [];
    let isOver = false;
    const connect: Connect = async () => {
      const socket = await this.#dial(KUBELET_CALLER, probe.port);
      if (isOver) socket?.destroy();
      if (socket === undefined || isOver) throw new Error('the connection failed');
      sockets.push(socket);
      return socket;
    };
    const timeout = Promise.withResolvers<boolean>();
    const timeoutMs = Math.min(probe.timeoutSeconds * 1000, TIMER_MS_MAX);
    const timer = setTimeout(timeout.resolve, timeoutMs, false);
    const isSuccess = await Promise.race([
      check(probe, connect).catch(() => false),
      timeout.promise,
    ]);
    isOver = true;
    clearTimeout(timer);
    for (const socket of sockets) socket.destroy();
    return isSuccess;
  }
}

async function check(probe: MeshProbe, connect: Connect): Promise<boolean> {
  if (probe.kind === 'http') return await checkHttp(probe, connect);
  const socket = await connect();
  if (probe.kind === 'tcp') return true;
  return await checkGrpc(probe, probe.mode === 'TLS' ? withTls(socket, ['h2']) : socket);
}

/** The connection does not leave the pod. The kubelet does not verify certificates either. */
function withTls(socket: Socket, ALPNProtocols?: string[]): Socket {
  return connectTls({ socket, rejectUnauthorized: false, ALPNProtocols }).on('error', ignore);
}

/** Like the kubelet, follows redirects to the same server and accepts status 200 to 399. */
async function checkHttp(probe: MeshProbe & { kind: 'http' }, connect: Connect): Promise<boolean> {
  const [own = '127.0.0.1'] = ownAddresses();
  const host = `${familyOf(own) === 4 ? own : `[${own}]`}:${probe.port}`;
  const given = Map.groupBy(probe.headers, ({ name }) => name.toLowerCase());
  const headers = {
    host,
    'user-agent': 'kube-probe/witan',
    accept: '*/*',
    ...Object.fromEntries(
      [...given].map(([name, all]) => [name, all.map((h) => h.value).join(', ')]),
    ),
  };
  const base = `${probe.scheme.toLowerCase()}://${headers.host}`;
  let url = new URL(base + (probe.path.startsWith('/') ? probe.path : `/${probe.path}`));
  for (let redirects = 0; redirects < REDIRECTS_MAX; redirects += 1) {
    const plain = await connect();
    const socket = probe.scheme === 'HTTP' ? plain : withTls(plain);
    const get = probe.protocol === 'HTTP2' ? getHttp2 : getHttp1;
    const [statusCode = 0, location] = await get(socket, url.pathname + url.search, headers);
    const isRedirect = [301, 302, 303, 307, 308].includes(statusCode) && location !== undefined;
    const next = isRedirect ? new URL(location, url) : undefined;
    if (next?.origin !== url.origin) return statusCode >= 200 && statusCode < 400;
    url = next;
  }
  return false;
}

function getHttp1(socket: Socket, path: string, headers: Headers): Promise<Response> {
  return new Promise((resolve, reject) => {
    request({ path, headers, createConnection: () => socket }, (response) => {
      resolve([response.on('error', ignore).statusCode, response.headers.location]);
    })
      .on('error', reject)
      .end();
  });
}

function getHttp2(socket: Socket, path: string, headers: Headers): Promise<Response> {
  const allowed = Object.entries(headers).filter(([name]) => !HTTP1_HEADERS.test(name));
  return new Promise((resolve, reject) => {
    connectHttp2('http://localhost', { createConnection: () => socket })
      .on('error', reject)
      .request({ ...Object.fromEntries(allowed), ':path': path, ':authority': headers['host'] })
      .on('response', (response) => resolve([response[':status'], response.location]))
      .on('error', reject)
      .on('close', () => reject(new Error('no response')))
      .resume();
  });
}

/** Calls `grpc.health.v1.Health/Check`. */
function checkGrpc(
  { service, mode }: MeshProbe & { kind: 'grpc' },
  socket: Socket,
): Promise<boolean> {
  return new Promise((resolve) => {
    const session = connectHttp2('http://localhost', { createConnection: () => socket });
    const stream = session.on('error', ignore).request({
      ':method': 'POST',
      ':scheme': mode === 'TLS' ? 'https' : 'http',
      ':path': '/grpc.health.v1.Health/Check',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    let body = Buffer.alloc(0);
    let status: unknown;
    stream.on('data', (chunk: Buffer) => {
      body = Buffer.concat([body, chunk]).subarray(0, SERVING.length + 1);
    });
    stream.on('error', ignore).on('trailers', (trailers) => (status = trailers['grpc-status']));
    stream.on('close', () => resolve(status === '0' && body.equals(SERVING)));
    stream.end(healthCheckRequest(service));
  });
}

/** A gRPC message with a `HealthCheckRequest`, whose field 1 is the service. */
function healthCheckRequest(service: string): Buffer {
  const name = Buffer.from(service);
  const length: number[] = [];
  for (let rest = name.length; length.length === 0 || rest > 0; rest >>= 7) {
    length.push((rest & 0x7f) | (rest > 0x7f ? 0x80 : 0));
  }
  const message = Buffer.concat([Buffer.of(0, 0, 0, 0, 0, 0x0a, ...length), name]);
  message.writeUInt32BE(message.length - 5, 1);
  return message;
}
