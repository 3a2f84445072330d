/** Has Helm check and then install the approved objects. */
import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { DeploymentFile } from '@witan/kubernetes';
import { CliError } from '../../errors.ts';
import { objectsIn, type KubeObject } from '../../kubernetes/objects.ts';
import { previewOnServer } from '../../rollout/preflight.ts';
import { applyingFlags, wordsOf } from './arguments.ts';
import { writeChart, type RenderedChart } from './chart.ts';
import { createDefinitions, definitionsToCreate, isDefinedBy } from './definitions.ts';
import type { ReleaseJob } from './release.ts';
import { jsonForHelm, type ChartValues } from './values.ts';

/** A revision for Helm to install. */
interface Installation extends RenderedChart {
  /** Stored for `helm get values`. The chart does not use them. */
  readonly config: ChartValues;
  /** The files in the chart's `crds` directories. */
  readonly definitions: readonly DeploymentFile[];
}

/** The final Helm command. */
interface PreparedInstall {
  /** Changes nothing. @throws CliError CLI_HELM_FAILED, CLI_HELM_RELEASE_TOO_LARGE */
  check(): Promise<void>;
  /** @throws CliError CLI_HELM_FAILED, CLI_KUBECTL_FAILED */
  run(): Promise<void>;
}

/** A Secret's 1 MiB, less a margin, because Helm compresses differently and adds its status. */
const RELEASE_BYTES_MAX = 1000 * 1024;

/** Lets Helm parse the flags of its final command. @throws CliError CLI_HELM_FAILED */
export async function checkFlags({ helm, given }: ReleaseJob, verb: string): Promise<void> {
  const isUpgrade = !['rollback', 'uninstall', 'test'].includes(verb);
  const flags = wordsOf(isUpgrade ? applyingFlags(given) : given.flags);
  if (flags.length > 0) await helm.output([isUpgrade ? 'upgrade' : verb, '--help', ...flags]);
}

/** Changes nothing. @throws CliError CLI_USAGE, CLI_HELM_FAILED, CLI_KUBECTL_FAILED */
export async function prepareInstall(
  job: ReleaseJob,
  installation: Installation,
): Promise<PreparedInstall> {
  const { session, helm, given } = job;
  const { steps } = session;
  const definitions = await definitionsToCreate(job, installation.definitions);
  const values = await helm.files.add(jsonForHelm(installation.config));
  const flags = [`--values=${values}`, job.timeout, ...wordsOf(applyingFlags(given))];
  const commandFor = async (files: readonly DeploymentFile[]): Promise<readonly string[]> => {
    const chart = await mkdtemp(join(job.scratch, 'chart-'));
    await writeChart(chart, { ...installation, files });
    return ['upgrade', '--install', helm.release, chart, '--reset-values', ...flags];
  };
  const command = await commandFor(installation.files);
  return {
    async check() {
      const mode = { namespace: [], isForHelm: true, mayRecreate: false };
      await previewOnServer(steps, definitions, mode);
      // Helm's dry run fails for a kind that the cluster does not know yet.
      const { known, unknown } = splitByKind(installation.files, helm.namespace, definitions);
      const argv = unknown.length === 0 ? command : await commandFor(known);
      const release = await helm.output([...argv, '--dry-run=server', '--output=json']);
      if (steps.context.env['HELM_DRIVER'] !== 'sql') checkSize(release + JSON.stringify(unknown));
    },
    async run() {
      await createDefinitions(steps, definitions);
      await helm.show(command);
    },
  };
}

/** Takes the objects whose kinds the definitions introduce out of the files. */
function splitByKind(
  files: readonly DeploymentFile[],
  namespace: string,
  definitions: readonly KubeObject[],
): { readonly known: readonly DeploymentFile[]; readonly unknown: readonly KubeObject[] } {
  if (definitions.length === 0) return { known: files, unknown: [] };
  const parts = files.map((file) => {
    const groups = Map.groupBy(objectsIn([file], namespace), (one) =>
      isDefinedBy(one, definitions),
    );
    const [known = [], unknown = []] = [groups.get(false), groups.get(true)];
    const text = unknown.length === 0 ? file.text : known.map(jsonForHelm).join('---\n');
    return { file: { name: file.name, text }, unknown };
  });
  return { known: parts.map(({ file }) => file), unknown: parts.flatMap((one) => one.unknown) };
}

/** Helm stores a revision as JSON, compressed and in base64. */
function checkSize(release: string): void {
  const bytes = (gzipSync(release, { level: 9 }).length * 4) / 3;
  if (bytes <= RELEASE_BYTES_MAX) return;
  const expected = `at most ${RELEASE_BYTES_MAX / 1024} KiB`;
  const fields = { expected, found: `${Math.ceil(bytes / 1024)} KiB` };
  throw new CliError('CLI_HELM_RELEASE_TOO_LARGE', { fields });
}
