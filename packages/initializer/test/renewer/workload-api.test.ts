/** The SPIFFE Workload API as clients see it, on the socket of an initializer that renews. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fromBinary, type DescMessage } from '@bufbuild/protobuf';
import { Client, credentials, Metadata, status, type ServiceError } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from 'vitest';
import {
  X509BundlesResponseSchema,
  X509SVIDResponseSchema,
  type X509SVIDResponse,
} from '@witan/protocol';
import { untilWithin } from '@witan/suite/until';
import {
  directory,
  initialize,
  output,
  fixture,
  setManifest,
  written,
  type Result,
} from '../support/pod.ts';
import { fetchToken } from '../support/tokens.ts';

const CALLER = { 'workload.spiffe.io': 'true' };
const asIs = (bytes: Buffer): Buffer => bytes;
const ends: (() => unknown)[] = [];

afterEach(async () => {
  for (const end of ends.splice(0).toReversed()) await end();
});

const socketPath = (): string => join(directory, 'api.sock');

/** Runs an initializer with the API until the test ends, or the function is called. */
function serving(...argv: readonly string[]): () => Promise<Result> {
  const stop = new AbortController();
  const options = ['--workload-api', socketPath(), '--check', '1', ...argv];
  const running = initialize(options, { signal: stop.signal });
  const end = async (): Promise<Result> => {
    stop.abort();
    return await running;
  };
  ends.push(end);
  return end;
}

function connect(): Client {
  const client = new Client(`unix:${socketPath()}`, credentials.createInsecure());
  ends.push(() => client.close());
  return client;
}

/** All messages of a stream so far, and its error. */
interface Heard<Message> {
  readonly messages: Message[];
  error?: ServiceError;
}

function listen<Schema extends DescMessage>(
  method: string,
  schema: Schema,
  metadata: Readonly<Record<string, string>> = CALLER,
): Heard<ReturnType<typeof fromBinary<Schema>>> {
  const heard: Heard<ReturnType<typeof fromBinary<Schema>>> = { messages: [] };
  const client = connect();
  // Like any client of the standard, it comes again where there is no certificate yet.
  const ask = (): void => {
    client
      .makeServerStreamRequest(
        `/SpiffeWorkloadAPI/${method}`,
        asIs,
        (bytes) => fromBinary(schema, bytes),
        Buffer.alloc(0),
        metadataOf(metadata),
      )
      .on('data', (message: ReturnType<typeof fromBinary<Schema>>) => heard.messages.push(message))
      .on('error', (error: ServiceError) => {
        heard.error = error;
        if (error.code === status.UNAVAILABLE) again = setTimeout(ask, 50);
      });
  };
  let again: NodeJS.Timeout | undefined;
  ends.push(() => {
    clearTimeout(again);
  });
  ask();
  return heard;
}

function metadataOf(values: Readonly<Record<string, string>>): Metadata {
  const metadata = new Metadata();
  for (const [key, value] of Object.entries(values)) metadata.set(key, value);
  return metadata;
}

const until = untilWithin(10_000, 20);

const served = async (): Promise<void> => {
  await until('a certificate', async () => (await written()).includes('cert.pem'));
};

describe('the SPIFFE Workload API', () => {
  const leafOf = ({ svids }: X509SVIDResponse): X509Certificate =>
    new X509Certificate(svids[0]?.x509Svid ?? '');

  it('gives certificate, key and roots, and the next certificate when it is renewed', async () => {
    await setManifest();
    for (const { faults } of fixture.replicas) faults.lifetimeMs = 3_000;
    serving('--renew');
    await served();
    const { messages } = listen('FetchX509SVID', X509SVIDResponseSchema);
    await until('a renewal', () => messages.length >= 2);
    const [first, second] = messages;
    if (first === undefined || second === undefined) throw new Error('two have come');
    const [svid] = first.svids;
    const leaf = leafOf(first);
    expect(leaf.subjectAltName).toContain(`URI:${svid?.spiffeId}`);
    expect(svid?.spiffeId).toMatch(/^spiffe:\/\/[^/]+\/workload\/web$/);
    const key = createPrivateKey({
      key: Buffer.from(svid?.x509SvidKey ?? ''),
      format: 'der',
      type: 'pkcs8',
    });
    expect(leaf.checkPrivateKey(key)).toBe(true);
    const root = new X509Certificate(await output('ca.pem'));
    expect(Buffer.from(svid?.bundle ?? '')).toEqual(root.raw);
    expect(leafOf(second).serialNumber).not.toBe(leaf.serialNumber);
  });

  it('serves at once what another process wrote, and then new revocation lists', async () => {
    await setManifest();
    expect(await initialize()).toMatchObject({ code: 0 });
    const before = await output('cert.pem');
    const answering = Promise.withResolvers<void>();
    for (const { faults } of fixture.replicas) faults.before = () => answering.promise;
    serving('--renew-only');
    const { messages } = listen('FetchX509Bundles', X509BundlesResponseSchema);
    await until('an SVID', () => messages.length > 0);
    expect(await output('cert.pem')).toEqual(before);
    answering.resolve();
    const [[trustDomain, bundle] = []] = Object.entries(messages[0]?.bundles ?? {});
    expect(trustDomain).toMatch(/^spiffe:\/\/[a-z0-9-]+$/);
    expect(Buffer.from(bundle ?? '')).toEqual(new X509Certificate(await output('ca.pem')).raw);
    const listed = Uint8Array.of(48, 1, 0);
    for (const { faults } of fixture.replicas) {
      const trust = { version: 1n, revocationLists: [listed] };
      faults.trust = (answer) => ({ ...answer, trust });
      faults.issue = (answer) => ({ ...answer, trust });
    }
    const lists = (): readonly Uint8Array[] | undefined => messages.at(-1)?.crl;
    await until('a CRL', () => lists()?.length === 1);
    expect(lists()?.map((list) => Buffer.from(list))).toEqual([Buffer.from(listed)]);
  });

  it('sends the bundle once while only the certificate changes', async () => {
    await setManifest();
    for (const { faults } of fixture.replicas) faults.lifetimeMs = 3_000;
    serving('--renew');
    await served();
    const bundles = listen('FetchX509Bundles', X509BundlesResponseSchema);
    await until('a bundle', () => bundles.messages.length > 0);
    const svids = listen('FetchX509SVID', X509SVIDResponseSchema);
    await until('a second SVID', () => svids.messages.length >= 2);
    expect(bundles.messages).toHaveLength(1);
  });

  it.each([
    ['no metadata', {}],
    ['another value', { 'workload.spiffe.io': 'True' }],
  ])('refuses a request with %s', async (_what, metadata) => {
    await setManifest();
    serving('--renew');
    await served();
    const svids = listen('FetchX509SVID', X509SVIDResponseSchema, metadata);
    const bundles = listen('FetchX509Bundles', X509BundlesResponseSchema, metadata);
    await until('both errors', () => svids.error !== undefined && bundles.error !== undefined);
    expect([svids.error?.code, bundles.error?.code]).toEqual([
      status.INVALID_ARGUMENT,
      status.INVALID_ARGUMENT,
    ]);
    expect([...svids.messages, ...bundles.messages]).toEqual([]);
  });

  it('denies tokens if the Coordinators are too old to issue them', async () => {
    await setManifest();
    serving('--renew');
    await served();
    const { messages } = listen('FetchX509SVID', X509SVIDResponseSchema);
    await until('an SVID', () => messages.length > 0);
    const denied = { code: status.PERMISSION_DENIED };
    await expect(fetchToken(`unix:${socketPath()}`, ['you'])).rejects.toMatchObject(denied);
    const bundles = listen('FetchJWTBundles', X509BundlesResponseSchema);
    await until('an error', () => bundles.error !== undefined);
    expect(bundles.error?.code).toBe(status.PERMISSION_DENIED);
  });

  it('is unavailable until there is a certificate', async () => {
    serving('--renew');
    await until(
      'the socket',
      async () =>
        await stat(socketPath()).then(
          () => true,
          () => false,
        ),
    );
    const heard = listen('FetchX509SVID', X509SVIDResponseSchema);
    await until('an error', () => heard.error !== undefined);
    expect(heard.error?.code).toBe(status.UNAVAILABLE);
  });
});

describe('its socket', () => {
  it('is for those who may read the key, replaces one that was left, and goes', async () => {
    await setManifest();
    const end = serving('--renew');
    await served();
    expect((await stat(socketPath())).mode & 0o777).toBe(0o600);
    const group = process.getgid?.() ?? 0;
    serving('--renew-only', '--group', String(group));
    await until('the mode', async () => ((await stat(socketPath())).mode & 0o777) === 0o660);
    const { messages } = listen('FetchX509SVID', X509SVIDResponseSchema);
    await until('an SVID', () => messages.length > 0);
    expect(await end()).toMatchObject({ code: 0 });
  });

  it('replaces no other file', async () => {
    await writeFile(socketPath(), 'mine');
    const { code, stderr } = await serving('--renew')();
    expect(code).toBe(2);
    expect(stderr).toContain('INITIALIZER_SOCKET_FAILED');
  });

  it.each([
    ['without renewal', ['--workload-api', '/tmp/api.sock']],
    ['with a relative path', ['--renew', '--workload-api', 'api.sock']],
  ])('is refused %s', async (_how, argv) => {
    const { code, stderr } = await initialize(argv);
    expect(code).toBe(2);
    expect(stderr).toContain('INITIALIZER_USAGE');
  });
});
