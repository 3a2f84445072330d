import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { collect, createHttp, type HttpRequest } from '../src/index.ts';

let server: Server | undefined;
afterEach(async () => {
  server?.closeAllConnections();
  await new Promise((resolve) => (server === undefined ? resolve(0) : server.close(resolve)));
  server = undefined;
});

async function serve(listener: RequestListener): Promise<string> {
  const started = createServer(listener).listen(0, '127.0.0.1');
  server = started;
  await new Promise((resolve) => started.once('listening', resolve));
  return `http://127.0.0.1:${(started.address() as AddressInfo).port}/`;
}

const http = createHttp({ agent: 'test', proxy: 'none' });
const get = async (request: Partial<HttpRequest> & { url: string }): Promise<string> => {
  const response = await http({ silenceMsMax: 60_000, ...request });
  return Buffer.from(await collect(response, 1000)).toString();
};

describe('a request', () => {
  it('sends a body by POST, and headers of the caller', async () => {
    const url = await serve((request, response) => {
      const { method = '', headers } = request;
      request.pipe(response.writeHead(200, { 'x-seen': `${method} ${headers['accept'] ?? ''}` }));
    });
    const body = Buffer.from('a=1');
    const response = await http({ url, body, headers: { accept: 'x/y' }, silenceMsMax: 60_000 });
    expect(response.headers['x-seen']).toBe('POST x/y');
    expect(Buffer.from(await collect(response, 3)).toString()).toBe('a=1');
  });

  it('takes no more than was asked for', async () => {
    const url = await serve((_request, response) => response.end('x'.repeat(1001)));
    await expect(get({ url })).rejects.toMatchObject({ code: 'DOWNLOAD_TOO_LARGE' });
  });

  it('fails where nobody listens, and where an answer breaks off', async () => {
    const url = await serve((_request, response) => {
      response.writeHead(200, { 'content-length': 10 });
      response.write('half', () => response.destroy());
    });
    const refused = { code: 'DOWNLOAD_UNREACHABLE' };
    await expect(get({ url })).rejects.toMatchObject(refused);
    await expect(get({ url: 'http://127.0.0.1:1/' })).rejects.toMatchObject({
      ...refused,
      fields: { host: '127.0.0.1:1', reason: 'ECONNREFUSED' },
    });
  });

  it('ends when a server falls silent, before its answer or within it', async () => {
    const url = await serve((request, response) => {
      if (request.url === '/half') response.write('half');
    });
    const silence = { silenceMsMax: 100 };
    for (const path of ['', 'half']) {
      const error = { code: 'DOWNLOAD_TIMEOUT', fields: silence };
      await expect(get({ url: `${url}${path}`, ...silence })).rejects.toMatchObject(error);
    }
  });

  it('does not take a slow reader for a silent server', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const url = await serve((_request, response) => response.end(Buffer.alloc(5_000_000)));
    const response = await http({ url, silenceMsMax: 200 });
    let length = 0;
    for await (const chunk of response.body) {
      if (length === 0) await vi.advanceTimersByTimeAsync(500);
      length += chunk.byteLength;
    }
    expect(length).toBe(5_000_000);
  });

  it('is given up by its signal', async () => {
    const url = await serve(() => undefined);
    const aborted = { code: 'DOWNLOAD_ABORTED' };
    await expect(get({ url, signal: AbortSignal.timeout(50) })).rejects.toMatchObject(aborted);
  });

  it('closes the connection of an answer that nobody reads', async () => {
    const closed = Promise.withResolvers<string>();
    const url = await serve((request, response) => {
      response.write('more');
      request.on('close', () => {
        closed.resolve('closed');
      });
    });
    (await http({ url, silenceMsMax: 60_000 })).close();
    expect(await closed.promise).toBe('closed');
  });
});

describe('a proxy', () => {
  it('must be one that can be used', async () => {
    const unusable = { code: 'DOWNLOAD_PROXY_UNUSABLE' };
    const of = (proxy: string): unknown => createHttp({ agent: 'test', proxy });
    expect(() => of('ftp://127.0.0.1')).toThrow(expect.objectContaining(unusable));
    const env = { HTTPS_PROXY: 'http://user:password@127.0.0.1:9' };
    const old = createHttp({ agent: 'test', env, agentsKnowProxies: false });
    const asked = old({ url: 'https://127.0.0.1:9/', silenceMsMax: 100 });
    await expect(asked).rejects.toMatchObject(unusable);
    await expect(asked).rejects.not.toThrow('password');
  });
});
