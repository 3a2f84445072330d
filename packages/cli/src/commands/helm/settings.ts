/** The options of `generate` for a release. */
import { partOf } from '../../applications/parts.ts';
import { readReferenceValues } from '../../reference-values/reference-values-file.ts';
import { RENDERING_FILE, type Revisions } from '../../revisions/store.ts';
import {
  generateOptions,
  withInherited,
  type RevisionOptions,
} from '../../rollout/next-revision.ts';
import type { GenerateSettings } from '../../generator/generate.ts';
import { readInstalled } from '../../installation/reference-values.ts';
import type { ReleaseJob } from './release.ts';

/** How a release is generated. */
export type Settings = RevisionOptions & { readonly namespace: string };

/** @throws CliError CLI_USAGE */
export async function chooseSettings(
  job: ReleaseJob,
  { application, current, inherited }: Revisions,
): Promise<Settings> {
  const { session, helm, isDryRun } = job;
  const options = await withInherited(job.options, inherited);
  // Nothing shows that the host has replayed an older record with the same pods.
  if (current?.helm && !current.files.has(RENDERING_FILE)) {
    session.steps.noteOnce(
      `Options in the record of version 0.3.0: ${current.options.join(' ') || 'none'}. ` +
        'If one is missing, such as --strict, pass it again.',
    );
  }
  const { active } = session;
  const meshed =
    active === undefined ? [] : [...partOf(active.manifest, application).meshWorkloads.values()];
  const hasOnlyOwnCalls =
    meshed.length > 0 && meshed.every(({ applicationCalls }) => applicationCalls === undefined);
  const isMeshed = options.mesh === true;
  const selects = options.rules?.some(({ confidential }) => confidential === true) === true;
  return {
    ...(!selects && options.selector === undefined && { all: true }),
    ...(await runtimeClassOf(job)),
    ...(isMeshed && !hasOnlyOwnCalls && { applicationCalls: true }),
    ...generateOptions(session, options),
    application,
    namespace: helm.namespace,
    dryRun: isDryRun,
    isForHelm: true,
    allowsNoPods: true,
    // Outside, they could neither call the application nor read its secrets.
    selectsTests:
      isMeshed || options.holdSecrets === true || (options.secretRules ?? []).length > 0,
  };
}

/** On real hardware, pods use the runtime class of the Coordinators by default. */
async function runtimeClassOf({ session }: ReleaseJob): Promise<Partial<GenerateSettings>> {
  const path = session.workspace.referenceValues;
  const { simulated, coordinatorValues } = await readReferenceValues(path);
  if (simulated !== undefined) return {};
  const { runtimeClass } = await readInstalled(path);
  return { defaultRuntimeClass: runtimeClass ?? `kata-qemu-${coordinatorValues[0]?.tee ?? 'snp'}` };
}
