/** Renders a chart with Helm, without changing the release. */
import type { DeploymentFile } from '@witan/kubernetes';
import type { Session } from '../deploy/session.ts';
import { wordsOf, type Flag } from './arguments.ts';
import type { Helm } from './client.ts';
import type { ChartValues } from './record.ts';

/** A chart, and the flags that determine what it renders. */
export interface ChartSource {
  readonly chart: string;
  readonly flags: readonly Flag[];
}

/** A release as Helm would install it. */
export interface Rendering {
  /** The objects, hooks included, by template. */
  readonly files: readonly DeploymentFile[];
  /** The contents of Chart.yaml. */
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly config: ChartValues;
  readonly defaults: ChartValues;
  readonly notes: string;
}

/** The output of `helm upgrade --output json`. */
interface Release {
  readonly manifest?: string;
  readonly hooks?: readonly { readonly path: string; readonly manifest: string }[] | null;
  readonly config?: ChartValues | null;
  readonly info?: { readonly notes?: string };
  readonly chart?: { readonly metadata?: ChartValues; readonly values?: ChartValues | null };
}

/** Helm starts the output of each template with these two lines. */
const SOURCE = /^---\r?\n# Source: (.*?)\r?\n/m;

/** With the cluster's capabilities, and with `lookup`. @throws CliError CLI_HELM_FAILED */
export async function renderRelease(helm: Helm, { chart, flags }: ChartSource): Promise<Rendering> {
  const argv = ['upgrade', '--install', helm.release, chart, '--dry-run=server', '--reset-values'];
  const release = await helm.json<Release>([...argv, ...wordsOf(flags)]);
  const hooks = (release.hooks ?? []).map(({ path, manifest }) => ({ name: path, text: manifest }));
  return {
    files: byTemplate([...documentsIn(release.manifest ?? ''), ...hooks]),
    metadata: release.chart?.metadata ?? {},
    config: release.config ?? {},
    defaults: release.chart?.values ?? {},
    notes: release.info?.notes ?? '',
  };
}

/** A rendering that no object in the cluster can influence. */
export interface OfflineRendering {
  readonly files: readonly DeploymentFile[];
  /** The files in the `crds` directories of the enabled charts. */
  readonly definitions: readonly DeploymentFile[];
}

/** As for a first installation, and without `lookup`. @returns undefined if the chart fails so */
export async function renderOffline(
  { steps, version }: Session,
  helm: Helm,
  { chart, flags }: ChartSource,
): Promise<OfflineRendering | undefined> {
  const groups = (await steps.query(['api-versions'])).stdout.split(/\s+/).filter(Boolean);
  const { ok, stdout, stderr } = await helm.attempt([
    'template',
    helm.release,
    chart,
    '--include-crds',
    ...(version === undefined ? [] : [`--kube-version=1.${version.server}.0`]),
    ...groups.map((group) => `--api-versions=${group}`),
    ...wordsOf(flags),
  ]);
  if (!ok) {
    const reason = stderr.split('\n').find((line) => line.startsWith('Error:')) ?? '';
    steps.noteOnce(`Warning: the chart does not render without the cluster. ${reason}`);
    return undefined;
  }
  const isDefinition = ({ name }: DeploymentFile): boolean =>
    /(?:^|\/)crds\//.test(name) && !name.includes('/templates/');
  const all = byTemplate(documentsIn(stdout));
  return { files: all.filter((one) => !isDefinition(one)), definitions: all.filter(isDefinition) };
}

/** Splits the output of Helm. Text before the first template is a download's progress. */
export function documentsIn(text: string): readonly DeploymentFile[] {
  const [, ...parts] = text.split(new RegExp(SOURCE, 'gm'));
  return parts.flatMap((name, at) => (at % 2 === 0 ? [{ name, text: parts[at + 1] ?? '' }] : []));
}

function byTemplate(documents: readonly DeploymentFile[]): readonly DeploymentFile[] {
  return [...Map.groupBy(documents, ({ name }) => name)].map(([name, own]) => ({
    name,
    text: own.map(({ text }) => (text.endsWith('\n') ? text : `${text}\n`)).join('---\n'),
  }));
}
