/** The real data hub pulls with each setting of a generated `cdh.toml`. This needs no cluster. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { writeInitdata } from '@witan/manifest';
import {
  pullTexts,
  type PullSettings,
} from '../../../packages/kubernetes/src/objects/image-pull.ts';
import { startGuest, type Guest } from '../guest.ts';
import { Registry } from '../registry.ts';
import { step, type Rig } from '../rig.ts';
import { dial, encode } from '../ttrpc.ts';
import { HUB_SOCKET, missingComponents } from './components.ts';
import { serveTls, type TlsRegistry } from './tls-registry.ts';

/** The machine that runtime-rs gives the example's storefront. */
const MACHINE = { memoryMiB: 832, runShare: 1 / 5 };
const [APPLICATION_PORT, PROXY_PORT] = [80, 3128];
const TOKEN = 'token-of-the-application';

interface Site {
  readonly rig: Rig;
  readonly registry: TlsRegistry;
  /** A small image. */
  readonly image: string;
  /** The generated `cdh.toml` for the registry's CA and these settings. */
  readonly configure: (settings?: PullSettings) => string;
}

/** Pulls into /run/bundle. @returns the error, or the empty string */
type Pull = (image: string) => Promise<string>;

let guests = 0;

/** The guest shares the test's loopback, on which the registry and the application listen. */
async function withHub<Value>(
  { rig }: Site,
  configuration: string,
  use: (pull: Pull, guest: Guest) => Promise<Value>,
): Promise<Value> {
  const initdata = writeInitdata({ 'cdh.toml': configuration });
  const [name, network] = [`hub-${(guests += 1)}`, `/proc/${process.pid}/ns/net`];
  const guest = await startGuest(rig, { name, network, initdata, real: MACHINE });
  try {
    assert.ok(guest.agent, `the guest has ended; see ${guest.directory}`);
    await guest.shell('echo 127.0.0.1 localhost registry.test >/etc/hosts; mkdir /run/bundle');
    const hub = await dial(guest.pathOf(HUB_SOCKET));
    const call = { service: 'api.ImagePullService', method: 'PullImage' };
    const pull: Pull = async (image) =>
      (await hub.call({ ...call, payload: encode(image, '/run/bundle') })).message;
    return await use(pull, guest);
  } finally {
    await guest.stop();
  }
}

const pullWith = (site: Site, settings: PullSettings, image = site.image): Promise<string> =>
  withHub(site, site.configure(settings), (pull) => pull(image));

async function checkMirror(site: Site): Promise<void> {
  const registryMirror = ['registry.test:444/down', 'registry.test/cache'].map(
    (mirror) => `origin.test=https://${mirror}`,
  );
  const image = site.image.replace('registry.test', 'origin.test');
  assert.equal(await pullWith(site, { registryMirror }, image), '');
  assert.match(site.registry.requests.at(-1) ?? '', /^\/v2\/cache\/small\/blobs\//);
}

async function checkProxy(site: Site): Promise<void> {
  const tunnels = new Set<string | undefined>();
  const server = createServer().on('connect', ({ url }, socket) => {
    tunnels.add(url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(443, '127.0.0.1'), socket, () => undefined);
  });
  await once(server.listen(PROXY_PORT, '127.0.0.1'), 'listening');
  const proxy = `http://127.0.0.1:${PROXY_PORT}`;
  assert.deepEqual([await pullWith(site, { proxy, proxyExcept: '.test' }), ...tunnels], ['']);
  assert.deepEqual([await pullWith(site, { proxy }), ...tunnels], ['', 'registry.test:443']);
  server.close();
}

async function checkRoom(site: Site): Promise<void> {
  const image = 'registry.test/witan/initializer:any';
  assert.match(await pullWith(site, {}, image), /Failed to unpack layer/);
  await withHub(site, site.configure({ movesImages: true }), async (pull, guest) => {
    assert.equal(await pull(image), '');
    assert.match(await guest.shell('chroot /run/bundle/rootfs node --version'), /^v\d/);
  });
}

/** The two ways in which a registry sends its client to another URL. */
const detoursTo = (url: string): readonly RequestListener[] => [
  (_request, response) => response.writeHead(302, { location: `${url}/redirect` }).end(),
  (_request, response) =>
    response.writeHead(401, { 'www-authenticate': `Bearer realm="${url}/token"` }).end(),
];

async function checkRedirects(site: Site): Promise<void> {
  const { registry, configure } = site;
  const calls = new Set<string>();
  // On the default port, in case a client takes the closed proxy's port 0 for none.
  const application = createServer(({ url = '', headers }, response) => {
    calls.add(`${headers.host}${url.split('?')[0]}`);
    response.end(JSON.stringify({ token: TOKEN }));
  });
  await once(application.listen(APPLICATION_PORT, '127.0.0.1'), 'listening');
  const hosts = ['127.0.0.1', 'localhost', 'registry.test'];
  const outcomeOf = (configuration: string): Promise<object> =>
    withHub(site, configuration, async (pull) => {
      calls.clear();
      const seen: string[] = [];
      for (const detour of hosts.flatMap((host) => detoursTo(`http://${host}`))) {
        registry.handler = detour;
        registry.requests.length = 0;
        await pull(site.image);
        assert.notEqual(registry.requests.length, 0, 'the hub asked the registry');
        seen.push(...registry.requests);
      }
      return { calls: [...calls], leaks: seen.join().includes(TOKEN) };
    });
  const openTo = (...names: readonly string[]): object => ({
    calls: names.flatMap((name) => [`${name}/redirect`, `${name}/token`]),
    leaks: names.length > 0,
  });
  await step('a registry reached no local port by redirect or as its token service', async () => {
    assert.deepEqual(await outcomeOf(configure()), openTo());
  });
  await step('without the closed proxy, it did, and got the token', async () => {
    assert.deepEqual(await outcomeOf(configure().replace(/^http_proxy.*/m, '')), openTo(...hosts));
  });
  await step('an exception allowed plain HTTP under that name only', async () => {
    assert.deepEqual(await outcomeOf(configure({ proxyExcept: '.test' })), openTo('registry.test'));
  });
  application.close();
}

export async function pullsScenario(rig: Rig): Promise<string | void> {
  const missing = missingComponents(rig);
  if (missing !== undefined) return missing;
  const images = new Registry(rig, { files: {}, coordinatorValues: [], workloadValues: [] });
  const file = { path: 'file', mode: 0o644, content: Buffer.from('content') };
  const image = await images.add('registry.test/small', [file], { entrypoint: ['/file'] });
  const registry = await serveTls(rig, images, '127.0.0.1');
  const registryCa = [readFileSync(registry.caFile, 'utf8')];
  const textOf = (settings: PullSettings): string =>
    pullTexts(settings, new Map())['cdh.toml'] ?? '';
  const site: Site = { rig, registry, image, configure: (more) => textOf({ registryCa, ...more }) };
  await step('a private CA was trusted only with the setting', async () => {
    const error = await withHub(site, textOf({ blocksHttp: true }), (pull) => pull(image));
    assert.match(error, /error sending request/);
    assert.equal(await pullWith(site, {}), '');
  });
  await step('the second mirror served the image while the first was down', () =>
    checkMirror(site),
  );
  await step('a pull used the proxy, unless the registry was an exception', () => checkProxy(site));
  await step("the initializer's image fitted only outside a small /run", () => checkRoom(site));
  await checkRedirects(site);
}
