/**
 * The test's registry. The node pulls images from it. The data hub's stand-in asks it which
 * unpacked layers make up an image, and gets the simulated build in place of a production image.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { simulatedInstallFiles, type InstallFiles } from '@witan/tee-sim';
import { digestOf, layerCache, makeLayer, type Layer } from '../../scripts/images/layer.ts';
import { assembleImage, type ImageContent } from '../../scripts/images/layout.ts';
import type { TarEntry } from '../../scripts/images/tar.ts';
import { compile } from './guest-root.ts';
import { NODE_ADDRESS, REPOSITORY, type Workspace } from './rig.ts';

export const PAUSE_IMAGE = 'registry.test/pause:1';
export const REGISTRY_URL: string = `http://${NODE_ADDRESS}:5000`;
export const DIST: string = join(REPOSITORY, 'dist');

const MANIFEST_TYPE = 'application/vnd.oci.image.manifest.v1+json';
/** The directory of the simulated hardware's keys in Witan's containers. */
export const KEYS = '/opt/witan/simulated-keys';
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

interface Manifest {
  readonly config: { readonly digest: string };
  readonly layers: readonly { readonly digest: string }[];
}

/** Serves `dist/images` and the images that scenarios add. */
export class Registry {
  /** The keys and reference values of the simulated hardware in all guests. */
  readonly hardware: InstallFiles;
  /** The images that guests have asked for, in order. */
  readonly pulls: string[] = [];
  /** Of the added images, for `--image-configurations`. Simulated pods need it to get a policy. */
  readonly configurations: Record<string, unknown> = {};
  /** While this is set, guests' pulls are redirected to that URL. */
  redirect: string | undefined;
  readonly #workspace: Workspace;
  readonly #blobs = new Map<string, Uint8Array>();
  /** Manifest digests, by repository without its registry. */
  readonly #digests = new Map<string, string>();

  constructor(workspace: Workspace, hardware: InstallFiles) {
    this.#workspace = workspace;
    this.hardware = hardware;
    const { images } = JSON.parse(readFileSync(join(DIST, 'images.json'), 'utf8')) as {
      readonly images: Readonly<Record<string, { readonly digest: string }>>;
    };
    for (const [name, { digest }] of Object.entries(images)) {
      this.#digests.set(`witan/${name}`, digest);
    }
  }

  /** The layers of Witan's images that have Node and its libraries. */
  nodeLayers(): readonly Layer[] {
    const { config, layers } = this.#manifest(this.#digests.get('witan/coordinator') ?? '');
    const { rootfs } = this.#json<{ readonly rootfs: { diff_ids: string[] } }>(config.digest);
    return layers.slice(0, 2).map(({ digest }, index) => {
      return { diffId: rootfs.diff_ids[index] ?? '', blob: this.#blob(digest), purpose: 'Node' };
    });
  }

  /**
   * @param name with its registry
   * @returns the reference with the image's digest
   */
  async add(
    name: string,
    files: readonly TarEntry[],
    content: Pick<ImageContent, 'entrypoint'> & Partial<ImageContent>,
  ): Promise<string> {
    const own = await makeLayer(name, files, layerCache(join(this.#workspace.directory, 'blobs')));
    const defaults = { title: name, version: '1', licence: 'Apache-2.0', user: '0:0' };
    const { manifest, blobs } = assembleImage(name, '1', {
      ...defaults,
      path: PATH,
      directory: '/',
      ...content,
      layers: [...(content.layers ?? []), own],
    });
    for (const blob of blobs) this.#blobs.set(digestOf(blob), blob);
    this.#digests.set(name.slice(name.indexOf('/') + 1), manifest.digest);
    const reference = `${name}@${manifest.digest}`;
    this.configurations[reference] = this.#json(this.#manifest(manifest.digest).config.digest);
    return reference;
  }

  /** Adds a copy of an image with changed layers, and returns its reference. */
  copy(
    image: string,
    name: string,
    change: (layer: Uint8Array) => { readonly blob: Uint8Array; readonly descriptor: object },
  ): string {
    const store = (blob: Uint8Array): string => {
      this.#blobs.set(digestOf(blob), blob);
      return digestOf(blob);
    };
    const manifest = this.#manifest(image.slice(image.indexOf('@') + 1));
    const layers = manifest.layers.map(({ digest }) => {
      const { blob, descriptor } = change(this.#blob(digest));
      return { ...descriptor, digest: store(blob), size: blob.length };
    });
    const reference = `${name}@${store(Buffer.from(JSON.stringify({ ...manifest, layers })))}`;
    this.configurations[reference] = this.configurations[image];
    return reference;
  }

  answer(url: URL, response: ServerResponse): void {
    const [, image] = /^\/layers\/(.+)/.exec(decodeURIComponent(url.pathname)) ?? [];
    if (image !== undefined) {
      this.pulls.push(image);
      if (this.redirect === undefined) response.end(JSON.stringify(this.layersOf(image)));
      else response.writeHead(302, { location: this.redirect }).end();
      return;
    }
    const [, name = '', kind, last = ''] = /^\/v2\/(.+)\/(\w+)\/(.+)/.exec(url.pathname) ?? [];
    const digest = last.startsWith('sha256:') ? last : (this.#digests.get(name) ?? '');
    const blob = kind === undefined ? Buffer.from('{}') : this.#blob(digest);
    const type = kind === 'manifests' ? MANIFEST_TYPE : 'application/octet-stream';
    const headers = { 'content-type': type, 'content-length': blob.length };
    response.writeHead(200, { ...headers, 'docker-content-digest': digest }).end(blob);
  }

  #blob(digest: string): Uint8Array {
    const file = join(DIST, 'images/blobs/sha256', digest.replace(/^sha256:|\W/g, ''));
    return this.#blobs.get(digest) ?? readFileSync(file);
  }

  #json<Value>(digest: string): Value {
    return JSON.parse(Buffer.from(this.#blob(digest)).toString()) as Value;
  }

  #manifest(digest: string): Manifest {
    return this.#json<Manifest>(digest);
  }

  /** Unpacks an image, and returns the names of its directories in `layers`, the lowest first. */
  layersOf(image: string): readonly string[] {
    const [, program] = /\/witan\/(coordinator|initializer)[@:]/.exec(image) ?? [];
    const digest = program && this.#digests.get(`witan/simulated-${program}`);
    const { layers } = this.#manifest(digest ?? image.slice(image.indexOf('@') + 1));
    const names = layers.map(({ digest: layer }) =>
      this.#directory(layer.slice(7, 23), (directory) => {
        execFileSync('tar', ['-xz', '-C', directory], { input: this.#blob(layer) });
      }),
    );
    return program === undefined ? names : [...names, this.#simulatedEntry(program)];
  }

  /** A layer in which the production command starts the simulated build, with its keys. */
  #simulatedEntry(program: string): string {
    return this.#directory(program, (directory) => {
      const bin = join(directory, 'opt/witan/dist/bin');
      for (const path of [bin, directory + KEYS]) mkdirSync(path, { recursive: true });
      for (const [name, text] of Object.entries(this.hardware.files)) {
        writeFileSync(join(directory + KEYS, name), text);
      }
      const start = `import('../simulated/${program}.js');`;
      writeFileSync(
        join(bin, `witan-${program}.js`),
        `process.env.WITAN_SIM_KEYS = '${KEYS}';\n${start}\n`,
      );
    });
  }

  #directory(name: string, fill: (directory: string) => void): string {
    const directory = join(this.#workspace.directory, 'layers', name);
    if (existsSync(directory)) return name;
    mkdirSync(directory, { recursive: true });
    fill(directory);
    return name;
  }
}

/** Listens on the node's address, which exists only in the test's network namespace. */
export async function startRegistry(workspace: Workspace): Promise<Registry> {
  const registry = new Registry(workspace, await simulatedInstallFiles({}));
  const pause = join(workspace.directory, 'pause');
  compile('guest/pause.c', pause);
  const content = readFileSync(pause);
  await registry.add('registry.test/pause', [{ path: 'pause', mode: 0o755, content }], {
    entrypoint: ['/pause'],
    user: '65535:65535',
  });
  const server = createServer((request, response) => {
    try {
      registry.answer(new URL(request.url ?? '', REGISTRY_URL), response);
    } catch (error) {
      response.writeHead(404).end(String(error));
    }
  });
  await once(server.listen(Number(new URL(REGISTRY_URL).port), NODE_ADDRESS), 'listening');
  return registry;
}
