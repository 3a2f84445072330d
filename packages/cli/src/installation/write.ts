/** Writes an installation's Kubernetes objects and reference values. */
import { isAbsolute, join } from 'node:path';
import { helmChart, type Installation } from '@witan/kubernetes';
import { writeOutput } from '../files.ts';
import { launchRecordFiles } from '../reference-values/guests.ts';
import { writeCoordinatorInitdata } from '../protections/documents.ts';
import { VERSION } from '../version.ts';
import { referenceValuesText } from './reference-values.ts';
import { shellWord } from '../output/shell-word.ts';
import { writeSimulatedKeys } from '../workspace/simulated-keys.ts';
import {
  keysFile,
  type InstallOptions,
  type PreparedInstallation,
  type ResolvedInstallation,
} from './resolve.ts';

/** Writes the reference values with `write`, and the initdata and keys that go with them. */
export async function writeValues(
  options: InstallOptions,
  { hardware, recorded, services, settings }: ResolvedInstallation,
  { installation: { hostData, initdata }, replaced }: PreparedInstallation,
  write: (file: { readonly path: string; readonly content: string }) => Promise<void>,
): Promise<void> {
  const { firstOwners, tee } = settings;
  const isSimulated = tee === 'simulated';
  const values = { ...hardware, replaced, services, firstOwners, isSimulated, hostData };
  const content = referenceValuesText({ ...values, options: recorded });
  // First, so that an interruption never leaves reference values without their initdata.
  for (const document of [initdata, ...launchRecordFiles(hardware.guests)]) {
    await writeCoordinatorInitdata(options.referenceValues, document);
  }
  await write({ path: options.referenceValues, content });
  if (isSimulated) await writeSimulatedKeys(keysFile(options), hardware.files);
}

/** The generated objects in the requested form. */
interface Rendered {
  /** The command that applies them. */
  readonly apply: string;
  /** For standard output, as JSON fields and as text. */
  readonly fields: { readonly yaml?: string; readonly overlay?: string; readonly chart?: string };
  readonly text: string;
}

/** Writes the chart or the kustomize files, if the options ask for them. */
export async function writeObjects(
  { helm, kustomize }: InstallOptions,
  made: PreparedInstallation,
): Promise<Rendered> {
  const { name, namespace, tee } = made.settings;
  const { yaml, files } = made.installation;
  if (helm !== undefined) {
    await writeFiles(helm, helmChart(made.settings, VERSION));
    // Helm takes a bare name for a chart in a repository.
    const chart = shellWord(isAbsolute(helm) || helm.startsWith('.') ? helm : `./${helm}`);
    const place = `--namespace ${namespace} --create-namespace`;
    const apply = `helm upgrade --install ${name} ${chart} ${place}`;
    return { apply, fields: { chart: helm }, text: `${apply}\n` };
  }
  if (kustomize !== undefined) {
    await writeFiles(kustomize, files);
    const overlay = join(kustomize, 'overlays', tee);
    const apply = `kubectl apply -k ${shellWord(overlay)}`;
    return { apply, fields: { overlay }, text: `${apply}\n` };
  }
  const apply = 'kubectl apply -f FILE    # the YAML that this command printed';
  return { apply, fields: { yaml }, text: yaml };
}

async function writeFiles(directory: string, files: Installation['files']): Promise<void> {
  for (const [path, content] of Object.entries(files)) {
    const mode = path.endsWith('/secret.yaml') ? 0o600 : 0o644;
    await writeOutput({ path: join(directory, path), content, mode });
  }
}
