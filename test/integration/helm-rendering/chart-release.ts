/** Renders the revisions of a release with real Helm, and keeps what the Coordinators would. */
import { mkdirSync, mkdtempSync, writeFileSync, symlinkSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import {
  holdAll,
  readSources,
  secretKeysIn,
  withoutHeld,
  type DeploymentFile,
} from '@witan/kubernetes';
import type { ApiServer } from '../../../packages/kubernetes/test/support/api-server.ts';
import {
  parseArguments,
  renderingFlags,
} from '../../../packages/cli/src/commands/helm/arguments.ts';
import { Helm } from '../../../packages/cli/src/commands/helm/client.ts';
import type { HelmOptions, ReleaseJob } from '../../../packages/cli/src/commands/helm/release.ts';
import {
  renderChart,
  type RenderedRelease,
  type RenderRequest,
} from '../../../packages/cli/src/commands/helm/render/index.ts';
import type { CommandContext } from '../../../packages/cli/src/context.ts';
import { objectsIn } from '../../../packages/cli/src/kubernetes/objects.ts';
import { Steps } from '../../../packages/cli/src/kubernetes/steps.ts';

/** How one command differs from a plain upgrade. Keys are named without their namespace. */
export interface Command extends Partial<HelmOptions> {
  readonly holds?: boolean;
  readonly replace?: string;
  readonly keepStored?: string;
  readonly expose?: string;
  /** As with a threshold that the command's keys do not meet. */
  readonly isUnreadable?: boolean;
}

let count = 0;
const discovery = new Map<string, ReturnType<Steps['query']>>();

/** Asks for the cluster's kinds only once, because no test changes them. */
class CachingSteps extends Steps {
  override query(argv: readonly string[]): ReturnType<Steps['query']> {
    const [verb = ''] = argv;
    const result = discovery.get(verb) ?? super.query(argv);
    if (verb.startsWith('api-')) discovery.set(verb, result);
    return result;
  }
}

export class ChartRelease {
  readonly namespace: string = `render-${(count += 1)}`;
  readonly directory: string;
  /** The held values of this application and of others, by `SECRET/KEY`. */
  readonly stored: Map<string, string> = new Map();
  readonly others: Map<string, string> = new Map();
  chart: string;
  revision = 0;
  last: RenderedRelease | undefined;
  /** What the last command printed, read from the Coordinators, and ran. */
  printed = '';
  read: string[] = [];
  renderings = 0;
  readonly #server: ApiServer;
  readonly #helm: string;

  /** @param helm the path of the program */
  constructor(server: ApiServer, helm: string, template: string) {
    this.#server = server;
    this.#helm = helm;
    this.directory = mkdtempSync(join(server.directory, 'release-'));
    this.chart = join(this.directory, 'chart');
    this.write('Chart.yaml', '{ apiVersion: v2, name: shop, version: 1.0.0 }');
    this.write('templates/all.yaml', template);
  }

  write(name: string, text: string): string {
    const path = join(this.directory, 'chart', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode: 0o700 });
    return path;
  }

  /** Puts objects into the real cluster. */
  apply(text: string): void {
    const head = `apiVersion: v1\nkind: Namespace\nmetadata: { name: ${this.namespace} }\n---\n`;
    const argv = ['apply', '--server-side', '--validate=false', '-n', this.namespace, '-f', '-'];
    const { status, stderr } = this.#server.run('kubectl', argv, head + text);
    if (status !== 0) throw new Error(stderr);
  }

  async up(argv = '', command: Command = {}): Promise<RenderedRelease> {
    [this.printed, this.read, this.renderings] = ['', [], 0];
    const job = this.job(argv, command);
    this.last = await renderChart(job, this.#request(job, command));
    this.revision += 1;
    for (const [name, { origin }] of this.last.held) {
      const key = this.#short(name);
      const old = this.stored.get(key) ?? this.others.get(key);
      this.stored.set(key, (origin === 'kept' ? old : this.value(key)) ?? '');
      this.others.delete(key);
    }
    return this.last;
  }

  /** The value of `SECRET/KEY` in the last result. */
  value(key: string): string {
    const keys = secretKeysIn(readSources(this.#files()), this.namespace, () => undefined);
    const found = keys.find(({ name }) => this.#short(name) === key);
    if (found === undefined) throw new Error(`no key ${key}`);
    return Buffer.from(found.value).toString('latin1');
  }

  origin(key: string): string | undefined {
    return this.last?.held.get(`${this.namespace}/${key}`)?.origin;
  }

  /** The data of the first ConfigMap. */
  settings(): Readonly<Record<string, string>> {
    const found = objectsIn(this.#files(), this.namespace).find(({ kind }) => kind === 'ConfigMap');
    return (found as unknown as { data: Record<string, string> }).data;
  }

  job(argv: string, options: Command = {}): ReleaseJob {
    const home = this.#server.directory;
    // The program may have another name, such as helm3.
    const bin = mkdtempSync(join(home, 'bin-'));
    symlinkSync(this.#helm, join(bin, 'helm'));
    const PATH = bin + delimiter + (process.env['PATH'] ?? '');
    const context = {
      env: { PATH, HOME: home, KUBECONFIG: join(home, 'kubeconfig') },
      printer: { note: (text: string) => (this.printed += text) },
      signal: new AbortController().signal,
      kubernetes: {},
    } as unknown as CommandContext;
    const helm = new Helm(context, 'shop', this.namespace, this.directory);
    const against = helm.against.bind(helm);
    helm.against = (path) => {
      this.renderings += 1;
      return against(path);
    };
    const session = { steps: new CachingSteps(context, 60_000), version: { full: 'v1.34.3' } };
    const given = parseArguments(argv.split(' ').filter(Boolean), 'upgrade');
    return { session, helm, given, options, scratch: this.directory } as unknown as ReleaseJob;
  }

  #request({ given }: ReleaseJob, command: Command): RenderRequest {
    const { namespace, last } = this;
    const bytes = (key: string): Buffer =>
      Buffer.from(this.stored.get(key) ?? this.others.get(key) ?? '', 'latin1');
    const names = (option: string | undefined) => (name: string) =>
      `${this.#short(name)}/`.startsWith(`${option}/`);
    const stored = [...this.stored.keys()].map(
      (key) => [`${namespace}/${key}`, command.isUnreadable ? undefined : bytes(key)] as const,
    );
    return {
      source: { chart: this.chart, flags: renderingFlags(given) },
      revision: this.revision + 1,
      isUpgrade: this.revision > 0,
      previous: last && withoutHeld(this.#files(), namespace, new Set(last.held.keys())),
      stored: new Map(stored),
      otherHeld: [...this.others.keys()].map((key) => `${namespace}/${key}`),
      readStored: (wanted) => {
        this.read.push(...wanted.map((name) => this.#short(name)));
        return Promise.resolve(new Map(wanted.map((name) => [name, bytes(this.#short(name))])));
      },
      heldIn: (files) => {
        const { sources } = holdAll(readSources(command.holds === false ? [] : files), namespace);
        const keys = secretKeysIn(sources, namespace, () => undefined);
        return new Set(keys.filter(({ isHeld }) => isHeld).map(({ name }) => name));
      },
      isReplaced: names(command.replace),
      isKept: names(command.keepStored),
      isExposed: names(command.expose),
      previousInputs: new Map([...(last?.held ?? [])].map(([name, { inputs }]) => [name, inputs])),
      previousConfig: command.isUnreadable ? undefined : last?.config,
    };
  }

  #files(): readonly DeploymentFile[] {
    return [...(this.last?.files ?? []), ...(this.last?.kept ?? [])];
  }

  #short(name: string): string {
    return name.slice(this.namespace.length + 1);
  }
}
