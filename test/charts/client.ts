/** Calls Services from inside the release, through the pod of `images/client-main.ts`. */
import { once } from 'node:events';
import { request, type IncomingMessage, type RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';

const PORT = 8080;
const TIMEOUT_MS = 60_000;

/** An HTTP request. Its body is sent as JSON. */
export interface HttpRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

/** A connection for a protocol of text lines. */
export interface Conversation {
  /** Sends lines, and returns all that has been received when it matches `until`. */
  readonly say: (lines: readonly string[], until: RegExp) => Promise<string>;
  readonly [Symbol.dispose]: () => void;
}

/** @throws Error with the status and the body, unless the status is 2xx */
export async function fetchText(
  url: string,
  { method, headers, body }: HttpRequest = {},
  connection: RequestOptions = { agent: false },
): Promise<string> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const options = { method: method ?? (body === undefined ? 'GET' : 'POST'), headers, signal };
  const sent = request(url, { ...options, ...connection }).end(JSON.stringify(body));
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const [status, content] = [response.statusCode ?? 0, await text(response)];
  if (status < 200 || status > 299) throw new Error(`${url}: status ${status}: ${content}`);
  return content;
}

/** See above. */
export class Client {
  readonly #host: string;

  /** @param host the address of the client's Service */
  constructor(host: string) {
    this.#host = host;
  }

  /** The value of one of the pod's environment variables. */
  async variable(name: string): Promise<string> {
    return await fetchText(`http://${this.#host}:${PORT}/${name}`);
  }

  /** @param target HOST:PORT, as the pod resolves it */
  async connect(target: string): Promise<Socket> {
    const options = { host: this.#host, port: PORT, method: 'CONNECT', path: target };
    const sent = request({ ...options, agent: false, timeout: TIMEOUT_MS }).end();
    sent.on('timeout', () => sent.destroy(new Error('timed out')));
    const [, socket, head] = (await once(sent, 'connect').catch((error: unknown) => {
      throw new Error(`cannot connect to ${target}: ${String(error)}`);
    })) as [unknown, Socket, Buffer];
    socket.on('error', () => undefined).on('timeout', () => socket.destroy());
    socket.unshift(head);
    return socket;
  }

  /** Returns the JSON response, or undefined for an empty one. */
  async json<Value>(url: string, options: HttpRequest = {}): Promise<Value> {
    const { hostname, port } = new URL(url);
    const socket = await this.connect(`${hostname}:${port || 80}`);
    try {
      const content = await fetchText(url, options, { createConnection: () => socket });
      return (content === '' ? undefined : JSON.parse(content)) as Value;
    } finally {
      socket.destroy();
    }
  }

  async converse(target: string): Promise<Conversation> {
    const socket = await this.connect(target);
    const chunks = socket.setEncoding('utf8')[Symbol.asyncIterator]();
    const say = async (lines: readonly string[], until: RegExp): Promise<string> => {
      socket.write(lines.map((line) => `${line}\r\n`).join(''));
      let received = '';
      while (!until.test(received)) {
        const chunk = (await chunks.next().catch(() => ({ done: true }))) as IteratorResult<string>;
        if (chunk.done === true) throw new Error(`${target} ended before ${until}: ${received}`);
        received += chunk.value;
      }
      return received;
    };
    return { say, [Symbol.dispose]: () => void socket.destroy() };
  }
}
