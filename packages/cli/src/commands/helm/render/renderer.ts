/** Runs Helm's dry run against the local API. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { clip } from '@witan/core';
import { CliError } from '../../../errors.ts';
import { kubectlFailed } from '../../../kubectl/kubectl.ts';
import { titleOf, type KubeObject } from '../../../kubernetes/objects.ts';
import { isOn, wordsOf, type Flag } from '../arguments.ts';
import type { HelmResult } from '../client.ts';
import type { ReleaseJob } from '../release.ts';
import { resourcesDefinedBy, resourcesOfCluster, type Resource } from './discovery.ts';
import { documentsIn, fieldsIn, isSecret, ofKind, type Document } from './documents.ts';
import { downloaded } from './download.ts';
import { matches, withLocalApi, type Lookup } from './local-api.ts';
import { masked } from './masking.ts';
import type { ChartSource, RenderedRelease, RenderRequest } from './request.ts';

/** Everything in which two renderings of one command can differ, except for chance and time. */
export interface Scenario {
  readonly isUpgrade: boolean;
  /** The objects that `lookup` finds. */
  readonly documents: readonly Document[];
  /** More of them, which take precedence. */
  readonly objects: readonly KubeObject[];
  /** Values that replace those in the keys of these Secrets. */
  readonly keys: ReadonlyMap<string, string>;
  /** Flags that override the user's values. */
  readonly overrides: readonly Flag[];
}

/** The result of one run of Helm. */
export interface Rendering extends Omit<
  RenderedRelease,
  'files' | 'kept' | 'definitions' | 'held'
> {
  readonly scenario: Scenario;
  readonly documents: readonly Document[];
  readonly lookups: readonly Lookup[];
  /** The keys of the Secrets that the chart has looked up. */
  readonly served: ReadonlyMap<string, string>;
  /** Helm's messages, if it has failed. */
  readonly failure: string | undefined;
}

/** The output of `helm upgrade --output json`. */
interface Release {
  readonly manifest?: string;
  readonly hooks?: readonly { readonly path: string; readonly manifest: string }[] | null;
  readonly config?: Rendering['config'] | null;
  readonly info?: { readonly notes?: string };
  readonly chart?: Partial<Record<'metadata' | 'values', Rendering['config'] | null>>;
}

/** Renders one chart with one set of values, under different scenarios. */
export class Renderer {
  readonly #job: ReleaseJob;
  readonly #source: ChartSource;
  readonly #revision: number;
  readonly #repeated = new Map<Rendering, Rendering>();
  /** By ID. Renderings share equal documents, so each is parsed once. */
  readonly #documents = new Map<string, Document>();
  readonly #inCluster: readonly Resource[];
  /** Also those that the chart's definitions will add. */
  #resources: readonly Resource[];

  constructor(
    job: ReleaseJob,
    source: ChartSource,
    revision: number,
    resources: readonly Resource[],
  ) {
    this.#inCluster = resources;
    this.#resources = resources;
    this.#job = job;
    this.#source = source;
    this.#revision = revision;
  }

  /** @throws CliError CLI_HELM_FAILED, CLI_KUBECTL_FAILED */
  static async open(job: ReleaseJob, { source, revision }: RenderRequest): Promise<Renderer> {
    const local = await downloaded(job, source);
    return new Renderer(job, local, revision, await resourcesOfCluster(job.session.steps));
  }

  /** False for a kind that the chart has yet to define. */
  isInCluster({ apiVersion, kind }: Resource): boolean {
    return this.#inCluster.some((one) => one.apiVersion === apiVersion && one.kind === kind);
  }

  /** Returns a failure instead of throwing it. */
  async render(scenario: Scenario): Promise<Rendering> {
    const { release, namespace } = this.#job.helm;
    const lookups = new Map<string, Lookup>();
    const served = new Map<string, string>();
    const find = (lookup: Lookup): readonly KubeObject[] => {
      lookups.set(JSON.stringify(lookup), lookup);
      const found = this.#answer(scenario, lookup);
      for (const { name, text } of found.filter(isSecret).flatMap((one) => fieldsIn(one)))
        if (name !== '') served.set(name, text);
      return found;
    };
    const verb = scenario.isUpgrade ? ['upgrade', '--reset-values'] : ['install'];
    const flags = wordsOf(withOverrides(this.#source.flags, scenario.overrides));
    const argv = [...verb, release, this.#source.chart, ...flags, '--output=json'];
    const { ok, stdout, stderr } = await this.#run(argv, scenario.isUpgrade, find);
    const result = ok ? releaseIn(stdout) : undefined;
    const hooks = (result?.hooks ?? []).map((one) => ({ name: one.path, text: one.manifest }));
    const files = [{ name: 'manifest.yaml', text: result?.manifest ?? '' }, ...hooks];
    return {
      scenario,
      documents: documentsIn(files, namespace).map((one) => this.#shared(one)),
      lookups: [...lookups.values()],
      served,
      failure: result ? undefined : ok ? 'the output is not JSON' : stderr,
      metadata: result?.chart?.metadata ?? {},
      config: result?.config ?? {},
      defaults: result?.chart?.values ?? {},
      notes: result?.info?.notes ?? '',
    };
  }

  /** A second rendering of the same scenario, made once. What differs in it is generated. */
  async repeat(first: Rendering): Promise<Rendering> {
    const second = this.#repeated.get(first) ?? this.require(await this.render(first.scenario));
    this.#repeated.set(first, second);
    return second;
  }

  /** @throws CliError CLI_HELM_FAILED if Helm has failed */
  require(rendering: Rendering): Rendering {
    if (rendering.failure === undefined) return rendering;
    // A chart's error message can quote what it has looked up.
    const text = masked(rendering.failure, rendering.scenario.keys);
    throw this.#failed(rendering.scenario.isUpgrade ? 'upgrade' : 'install', text);
  }

  /**
   * Reads the `crds` directories of the enabled charts. Later renderings see their kinds, as they
   * would in Helm, which creates the definitions first.
   *
   * @param rendered makes a rendering, for a chart that fails without the objects of its scenario
   */
  async addDefinitions(rendered: () => Promise<Rendering>): Promise<readonly Document[]> {
    const { helm, given } = this.#job;
    const { chart, flags } = this.#source;
    if (isOn(given, '--skip-crds')) return [];
    const all = await helm.attempt(['show', 'crds', chart]);
    const mayGrow = flags.some(({ name }) => name === '--dependency-update');
    if (all.stdout.trim() === '' && !mayGrow) return [];
    // `helm show` includes disabled subcharts, and does not separate the files.
    let result = await this.#template(undefined);
    if (!result.ok) {
      const text = all.stdout.replaceAll(/^(?=apiVersion:)/gm, '---\n');
      this.#define(documentsIn([{ name: 'crds', text }], helm.namespace));
      result = await this.#template((await rendered()).scenario);
    }
    if (!result.ok) throw this.#failed('template', result.stderr);
    const definitions = documentsIn([{ name: '', text: result.stdout }], helm.namespace).filter(
      ({ file }) => /^[^/]+\/(?:charts\/[^/]+\/)*crds\//.test(file),
    );
    this.#define(definitions);
    return definitions;
  }

  #define(definitions: readonly Document[]): void {
    const all = [...resourcesDefinedBy(definitions), ...this.#inCluster];
    this.#resources = [...new Map(all.map((one) => [one.apiVersion + one.kind, one])).values()];
  }

  /** Without a scenario, Helm does not ask the API, and so accepts kinds that it does not know. */
  async #template(scenario: Scenario | undefined): Promise<HelmResult> {
    const { helm } = this.#job;
    const { chart, flags } = this.#source;
    const kinds = this.#resources.flatMap(({ apiVersion: api, kind }) => [api, `${api}/${kind}`]);
    const argv = [
      'template',
      helm.release,
      chart,
      '--include-crds',
      `--kube-version=${this.#version()}`,
      ...[...new Set(kinds)].map((name) => `-a${name}`),
      ...wordsOf(flags.filter(({ name }) => !name.startsWith('--post-render'))),
    ];
    if (scenario === undefined) return await helm.attempt(argv);
    return await this.#run(argv, false, (lookup) => this.#answer(scenario, lookup));
  }

  async #run(
    argv: readonly string[],
    isUpgrade: boolean,
    find: (lookup: Lookup) => readonly KubeObject[],
  ): Promise<HelmResult> {
    const { helm, scratch } = this.#job;
    const deployed = { name: helm.release, namespace: helm.namespace, version: this.#revision - 1 };
    const release = isUpgrade ? deployed : undefined;
    const cluster = { version: this.#version(), resources: this.#resources, release, find };
    return await withLocalApi(cluster, async (server) => {
      const path = join(scratch, 'local-kubeconfig');
      const kubeconfig = {
        clusters: [{ name: 'local', cluster: { server } }],
        contexts: [{ name: 'local', context: { cluster: 'local' } }],
        'current-context': 'local',
      };
      await writeFile(path, JSON.stringify(kubeconfig), { mode: 0o600 });
      // The cluster validates the objects later, without the held values.
      const dryRun = ['--dry-run=server', '--disable-openapi-validation'];
      return await helm.against(path).attempt([...argv, ...dryRun]);
    });
  }

  #answer({ documents, objects, keys }: Scenario, lookup: Lookup): readonly KubeObject[] {
    const { release, namespace } = this.#job.helm;
    const recorded = ofKind(documents, lookup.kind)
      .flatMap((one) => one.objects)
      .filter((one) => matches(lookup, one))
      .map((one) => withOwner(one, release, namespace));
    const all = [...recorded, ...objects.filter((one) => matches(lookup, one))];
    const keyOf = (one: KubeObject): string =>
      lookup.isNamespaced ? titleOf(one) : one.metadata.name;
    const distinct = [...new Map(all.map((one) => [keyOf(one), one])).values()];
    return distinct.map((one) => (isSecret(one) ? asStored(one, keys) : one));
  }

  #shared(document: Document): Document {
    const first = this.#documents.get(document.id) ?? document;
    this.#documents.set(document.id, first);
    return first.text === document.text ? first : document;
  }

  #version(): string {
    const { version } = this.#job.session;
    if (version === undefined) throw kubectlFailed(['version'], ['no version of the API server']);
    return version.full;
  }

  #failed(verb: string, stderr: string): CliError {
    this.#job.session.steps.context.printer.note(stderr);
    const lines = stderr.trim().split('\n');
    const found = clip(lines.findLast((line) => line.startsWith('Error:')) ?? lines.at(-1) ?? '');
    return new CliError('CLI_HELM_FAILED', { fields: { command: `helm ${verb}`, found } });
  }
}

/** Helm applies `--set-literal` last, wherever it is on the command line. */
function withOverrides(flags: readonly Flag[], overrides: readonly Flag[]): readonly Flag[] {
  const pathOf = ({ value = '' }: Flag): string => value.split('=', 1)[0] ?? '';
  const paths = new Set(overrides.map(pathOf));
  const others = flags.filter((one) => one.name !== '--set-literal' || !paths.has(pathOf(one)));
  return [...others, ...overrides];
}

/** The progress of a download can come before the JSON. */
function releaseIn(stdout: string): Release | undefined {
  try {
    return JSON.parse(stdout.slice(Math.max(0, stdout.search(/^\{/m)))) as Release;
  } catch {
    return undefined;
  }
}

/** Helm marks the objects that it installs. */
function withOwner(object: KubeObject, release: string, namespace: string): KubeObject {
  const labels = { ...object.metadata.labels, 'app.kubernetes.io/managed-by': 'Helm' };
  const annotations = {
    ...object.metadata.annotations,
    'meta.helm.sh/release-name': release,
    'meta.helm.sh/release-namespace': namespace,
  };
  return { ...object, metadata: { ...object.metadata, labels, annotations } };
}

/** The API server merges `stringData` into `data`. */
function asStored(secret: KubeObject, keys: Scenario['keys']): KubeObject {
  const { stringData: _merged, ...rest } = secret as KubeObject & { stringData?: unknown };
  const entries = fieldsIn(secret)
    .filter(({ name }) => name !== '')
    .toSorted((left, right) => String(left.path[0]).localeCompare(String(right.path[0])))
    .map(({ name, path, text }) => [String(path[1]), btoa(keys.get(name) ?? text)] as const);
  const stored = { type: 'Opaque', ...rest, data: Object.fromEntries(entries) };
  return stored;
}
