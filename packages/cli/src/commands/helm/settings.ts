/** The options of `generate` for a release. A forgotten flag must not remove a protection (I13). */
import { checkApplicationName } from '../../manifests/manifest-file.ts';
import { generateOptions } from '../deploy/rollout.ts';
import { CliError, missingOption } from '../../errors.ts';
import { readInstalled } from '../install/reference-values.ts';
import { readReferenceValues } from '../../reference-values/reference-values-file.ts';
import { isAccepted, type ReleaseRecord } from './record.ts';
import type { ReleaseJob } from './release.ts';
import type { GenerateSettings } from '../generate/config-file.ts';

/** How a release is generated. */
export interface Settings {
  readonly application: string;
  readonly generate: GenerateSettings;
  /** The options that later upgrades inherit, or in the case of `config` require. */
  readonly protective: readonly string[];
}

/** Switches that stay on until their `--no-` form is given. */
const INHERITED = ['mesh', 'holdSecrets', 'strict'] as const;

/** The application of a release. Helm allows dots in its names, and the manifest does not. */
export function applicationOf({ helm, options }: ReleaseJob, record?: ReleaseRecord): string {
  const name = options.application ?? record?.application ?? helm.release.replaceAll('.', '-');
  return checkApplicationName(name);
}

/** Whether the active manifest has the application. */
export function isInManifest({ session: { active } }: ReleaseJob, application: string): boolean {
  return [...(active?.manifest.workloads.values() ?? [])].some(
    (one) => one.application === application,
  );
}

/**
 * @param record of the revision that is upgraded
 * @throws CliError CLI_USAGE, CLI_APPLICATION_CLASH
 */
export async function chooseSettings(
  job: ReleaseJob,
  record: ReleaseRecord | undefined,
): Promise<Settings> {
  const { session, helm } = job;
  const {
    dryRun: _dryRun,
    timeout: _timeout,
    wait: _wait,
    upgradeDone: _done,
    trustLookup: _trust,
    ...options
  } = job.options;
  const application = applicationOf(job, record);
  if (record === undefined && options.application === undefined) await refuseNamesake(job);
  if (record?.options.includes('config') === true && options.config === undefined) {
    const expected = 'the configuration file, as for the previous revision';
    throw missingOption({ option: '--config', expected, found: 'nothing' });
  }
  const { workloads, mesh } = session.active?.manifest ?? {};
  // The host can remove the record or present an earlier one, but cannot change the manifest.
  const meshed = [...(mesh?.workloads ?? [])].flatMap(([name, one]) =>
    workloads?.get(name)?.application === application ? [one] : [],
  );
  const isCurrent = record !== undefined && isAccepted(session, record);
  const before = [...(record?.options ?? []), ...(!isCurrent && meshed.length > 0 ? ['mesh'] : [])];
  const hasOnlyOwnCalls =
    meshed.length > 0 && meshed.every(({ applicationCalls }) => applicationCalls === undefined);
  const switches = Object.fromEntries(
    INHERITED.map((key) => [key, options[key] ?? before.includes(key)]),
  );
  const isMeshed = switches['mesh'] === true;
  const selects = options.rules?.some(({ confidential }) => confidential === true) === true;
  const generate: GenerateSettings = {
    ...(!selects && options.selector === undefined && { all: true }),
    ...(await runtimeClassOf(job)),
    ...(isMeshed && !hasOnlyOwnCalls && { applicationCalls: true }),
    ...generateOptions(session, { ...options, ...switches }),
    application,
    namespace: helm.namespace,
    isForHelm: true,
    // Outside, they could neither call the application nor read its secrets.
    selectsTests: isMeshed || switches['holdSecrets'] === true,
  };
  const protective = [
    ...INHERITED.filter((key) => switches[key]),
    ...(options.config === undefined ? [] : ['config']),
  ];
  return { application, generate, protective };
}

/** On real hardware, pods use the runtime class of the Coordinators by default. */
async function runtimeClassOf({ session }: ReleaseJob): Promise<Partial<GenerateSettings>> {
  const path = session.workspace.referenceValues;
  const { simulated, coordinatorValues } = await readReferenceValues(path);
  if (simulated !== undefined) return {};
  const { runtimeClass } = await readInstalled(path);
  return { defaultRuntimeClass: runtimeClass ?? `kata-qemu-${coordinatorValues[0]?.tee ?? 'snp'}` };
}

/** Release names are unique only in a namespace, and this one would replace the other's pods. */
export async function refuseNamesake(job: ReleaseJob): Promise<void> {
  const { helm } = job;
  const application = applicationOf(job);
  if (!isInManifest(job, application)) return;
  const filter = `--filter=^${helm.release.replaceAll('.', '[.]')}$`;
  const states = ['--deployed', '--failed', '--pending'];
  const releases = await helm.json<readonly { readonly namespace: string }[]>([
    'list',
    '--all-namespaces',
    filter,
    ...states,
  ]);
  const other = releases.find(({ namespace }) => namespace !== helm.namespace);
  if (other === undefined) return;
  const message =
    'a release in another namespace has this name; pass --application with a name of its own';
  const fields = { application, namespace: other.namespace };
  throw new CliError('CLI_APPLICATION_CLASH', message, { fields });
}
