/** A directory with everything that `witan generate` needs, and a registry on loopback. */
import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname } from 'node:path';
import { toYaml } from '@witan/kubernetes';
import type { TestImage } from '@witan/oci/testing';
import {
  generate,
  type GenerateOptions,
  type GenerateResult,
} from '../../src/generator/generate.ts';
import type { CommandContext } from '../../src/context.ts';
import { VALUES } from '../../testing/reference-values.ts';
import { Desk, type Said } from './desk.ts';

export const IMAGE: string = `registry.invalid/app@sha256:${'1'.repeat(64)}`;
export const INITIALIZER: string = `registry.invalid/initializer@sha256:${'2'.repeat(64)}`;

type Fields = Readonly<Record<string, unknown>>;

/** An item of `error.problems`. */
export interface Problem {
  readonly code: string;
  readonly file?: string;
  readonly line?: number;
  readonly template?: string;
  readonly description: string;
}

/** The JSON output of a run, with the exit code. */
export interface Outcome extends Said {
  readonly workloads: readonly (Fields & { readonly name: string; readonly hostData: string })[];
  readonly outside: readonly string[];
  readonly warnings: readonly string[];
  readonly error?: Problem & { readonly problems: readonly Problem[] };
}

/** A Deployment whose pod has the label `app: NAME`. */
export function deployment(
  name: string,
  spec: Fields = {},
  more: { readonly object?: Fields; readonly pod?: Fields } = {},
): string {
  const template = {
    metadata: { labels: { app: name }, ...more.pod },
    spec: {
      runtimeClassName: 'kata-qemu-snp',
      containers: [{ name: 'app', image: IMAGE }],
      ...spec,
    },
  };
  const metadata = { name, ...more.object };
  const whole = { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: { template } };
  return `---\n${toYaml(JSON.parse(JSON.stringify(whole)))}`;
}

export class GenerateFixture {
  readonly desk: Desk;
  /** No registry is contacted unless a test starts its own. */
  readonly env: Record<string, string> = { WITAN_IMAGE_CACHE: 'none', WITAN_IMAGE_OFFLINE: 'true' };

  private constructor(desk: Desk) {
    this.desk = desk;
  }

  static async open(): Promise<GenerateFixture> {
    const desk = await Desk.open();
    await desk.write('values.json', VALUES);
    await desk.write('images.json', { [IMAGE]: { Entrypoint: ['/app'] } });
    await desk.witan(['owner', 'create', '--name', 'alice', '--out', desk.directory]);
    return new GenerateFixture(desk);
  }

  /** The options of every run. */
  get options(): readonly string[] {
    const { desk } = this;
    return [
      ['--reference-values', desk.path('values.json'), '--owner', desk.path('alice.pub.pem')],
      ['--initializer-image', INITIALIZER, '--lock', desk.path('witan.lock')],
    ].flat();
  }

  async write(name: string, content: unknown): Promise<string> {
    await mkdir(dirname(this.desk.path(name)), { recursive: true });
    return await this.desk.write(name, content);
  }

  /** Generates `in.yaml` into `made`, with the configurations in `images.json`. */
  async generate(text: string, ...more: readonly string[]): Promise<Outcome> {
    const images = ['--image-configurations', this.desk.path('images.json')];
    return await this.run('-f', await this.write('in.yaml', text), ...images, ...more);
  }

  /** Calls `generate` as the commands that apply do. */
  async forRollout(
    text: string,
    options: Partial<GenerateOptions> = {},
  ): Promise<GenerateResult & { readonly notes: string }> {
    const { desk, env } = this;
    const notes: string[] = [];
    const printer = {
      format: 'json',
      isVerbose: true,
      note: (line: string) => notes.push(line),
      result: () => undefined,
    };
    const result = await generate({ env, printer } as unknown as CommandContext, {
      file: [],
      input: [{ name: 'in.yaml', text }],
      out: desk.path('made'),
      configDir: desk.path('config'),
      referenceValues: desk.path('values.json'),
      owner: [desk.path('alice.pub.pem')],
      imageConfigurations: desk.path('images.json'),
      lock: desk.path('witan.lock'),
      initializerImage: INITIALIZER,
      policy: true,
      shares: true,
      application: 'shop',
      isApplied: true,
      storedSecrets: [],
      ...options,
    });
    return { ...result, notes: notes.join('') };
  }

  async run(...more: readonly string[]): Promise<Outcome> {
    const argv = ['generate', ...this.options, '--out', this.desk.path('made'), '--json', ...more];
    const said = await this.desk.witan(argv, undefined, this.env);
    return { ...(JSON.parse(said.stdout) as Outcome), ...said };
  }
}

/** A registry whose tags a test can move. */
export interface TagRegistry extends Disposable {
  readonly host: string;
  /** Images by `repository:tag`. */
  readonly tags: Map<string, TestImage>;
  readonly requests: string[];
}

export async function tagRegistry(
  images: Readonly<Record<string, TestImage>>,
): Promise<TagRegistry> {
  const tags = new Map(Object.entries(images));
  const requests: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    requests.push(url);
    const [, repository, name = ''] = /^\/v2\/(.+)\/(?:manifests|blobs)\/([^/?]+)/.exec(url) ?? [];
    const blob = [...tags.values()].find(({ blobs }) => blobs.has(name))?.blobs.get(name);
    const bytes = blob ?? tags.get(`${repository}:${name}`)?.manifest;
    response.writeHead(bytes === undefined ? 404 : 200).end(bytes);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const close = (): void => {
    server.closeAllConnections();
    server.close();
  };
  return { host, tags, requests, [Symbol.dispose]: close };
}
