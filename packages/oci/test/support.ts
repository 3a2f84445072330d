import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ImageReader } from '../src/index.ts';
import { createImageReader, type ImageReaderOptions } from '../src/reader.ts';
import type { TestImage } from '../testing/index.ts';

interface Temporary extends AsyncDisposable {
  readonly path: string;
}

/** A directory that goes with the scope. */
export async function temporary(): Promise<Temporary> {
  const path = await mkdtemp(join(tmpdir(), 'witan-images-'));
  return {
    path,
    [Symbol.asyncDispose]: async () => rm(path, { recursive: true, force: true }),
  };
}

/** A reader that knows nothing of the machine's own settings, and is quick to try again. */
export function reader(options: Partial<ImageReaderOptions> = {}): ImageReader {
  return createImageReader({
    env: {},
    mirrors: new Map(),
    layouts: [],
    offline: false,
    silenceMsMax: 5000,
    patience: { attemptsMax: 3, delayMs: 1, waitMsMax: 2000 },
    ...options,
  });
}

/** Answers in the place of the registry; false to let it answer. */
export type Misbehaviour = (request: IncomingMessage, response: ServerResponse) => boolean;

/** A registry in memory that does what a real one does not do on command. */
export interface MockRegistry extends AsyncDisposable {
  /** `127.0.0.1:PORT`. */
  readonly host: string;
  /** What was asked, as `METHOD path`, in order. */
  readonly requests: string[];
  misbehave: Misbehaviour;
}

/** Serves images below any name. */
export async function mockRegistry(...images: readonly TestImage[]): Promise<MockRegistry> {
  const blobs = new Map(images.flatMap((image) => [...image.blobs]));
  const types = new Map(images.map((image) => [image.digest, image.mediaType]));
  const requests: string[] = [];
  const server = createServer((request, response) => {
    const { method = '', url = '' } = request;
    requests.push(`${method} ${url}`);
    if (registry.misbehave(request, response)) return;
    const name = decodeURIComponent(url.replace(/\?.*/, '').split('/').at(-1) ?? '');
    const blob = blobs.get(name) ?? (name === 'v1' ? images[0]?.manifest : undefined);
    response.writeHead(blob === undefined ? 404 : 200, {
      'content-type': types.get(name) ?? 'application/octet-stream',
    });
    response.end(blob);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const registry: MockRegistry = {
    host: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    misbehave: () => false,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
  return registry;
}
