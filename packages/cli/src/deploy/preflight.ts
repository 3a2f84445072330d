/** Checks a deployment against the cluster before the manifest is changed. */
import type { ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { kubectlFailed } from '../kubernetes/kubectl.ts';
import { configurationOf } from '../protections/documents.ts';
import { subjectsOf } from '../protections/subjects.ts';
import { initdataOf, isActive, isKind, podOf, titleOf, type KubeObject } from './objects.ts';
import type { Plan } from './plan.ts';
import type { Steps } from './steps.ts';

/** The API server can validate other objects only if these exist. None of them starts a pod. */
const PREREQUISITES = [
  'Namespace',
  'CustomResourceDefinition',
  'PriorityClass',
  'RuntimeClass',
  'ServiceAccount',
];
/** Rejections of a sample pod that would also apply to the pods of its controller. */
const POD_REJECTED = /violates PodSecurity|RuntimeClass .* not found|no PriorityClass with name/;
/** Errors of kubectl's connection, which say nothing about the objects. */
const UNREACHABLE = /connection refused|was refused|Unable to connect|must be logged in|^timed out/;
const DRY_RUN = ['--dry-run=server', '--filename=-'];

/**
 * Applies the prerequisites, and validates everything else with server-side dry runs.
 *
 * @param namespace kubectl's `--namespace` flag, if the user gave one
 * @throws CliError CLI_DEPLOYMENT_REJECTED, CLI_KUBECTL_FAILED
 */
export async function dryRunOnServer(
  steps: Steps,
  { apply, recreate }: Plan,
  namespace: readonly string[],
): Promise<void> {
  await applyPrerequisites(steps, apply, namespace);
  const check = async (verb: string, objects: readonly object[]): Promise<readonly string[]> => {
    if (objects.length === 0) return [];
    const argv = [verb, ...namespace, ...DRY_RUN];
    steps.show('kubectl', argv);
    const { ok, errors, warnings } = await steps.query(argv, objects);
    if (ok) {
      for (const warning of warnings) steps.noteOnce(warning);
      return [];
    }
    if (errors.some((line) => UNREACHABLE.test(line))) throw kubectlFailed(argv, errors);
    return errors.length === 0 ? ['kubectl failed without a message'] : errors;
  };
  const updated = apply.filter((object) => !recreate.includes(object));
  const problems = [
    ...(await check('apply', updated)),
    ...(await check('create', recreate.map(renamed))),
    ...(await check('create', apply.flatMap(samplePod))).filter((line) => POD_REJECTED.test(line)),
  ];
  if (problems.length === 0) return;
  steps.context.printer.note(problems.map((line) => `${line}\n`).join(''));
  throw new CliError('CLI_DEPLOYMENT_REJECTED', { fields: { found: problems[0] ?? '' } });
}

async function applyPrerequisites(
  steps: Steps,
  objects: readonly KubeObject[],
  namespace: readonly string[],
): Promise<void> {
  const ordered = PREREQUISITES.flatMap((kind) => objects.filter((one) => isKind(one, kind)));
  if (ordered.length > 0) await steps.kubectl(['apply', ...namespace, '--filename=-'], ordered);
  const definitions = ordered.filter((one) => isKind(one, 'CustomResourceDefinition'));
  if (definitions.length === 0) return;
  const names = definitions.map(({ metadata }) => `customresourcedefinition/${metadata.name}`);
  await steps.kubectl(['wait', '--for=condition=Established', ...names]);
}

/** The old object still has the name during the dry run. */
function renamed(object: KubeObject): object {
  const { name, ...metadata } = object.metadata;
  return { ...object, metadata: { ...metadata, generateName: `${name}-` } };
}

/**
 * A pod as a controller would create it. The API server accepts a controller whose pods it will
 * reject, for example under Pod Security admission.
 */
function samplePod(object: KubeObject): readonly object[] {
  const template = podOf(object);
  if (template === undefined || template === object || object.spec?.replicas === 0) return [];
  const claims = listIn(object.spec?.volumeClaimTemplates).map((claim) => {
    const name = claim?.metadata?.name;
    return { name, persistentVolumeClaim: { claimName: name } };
  });
  const { name, namespace } = object.metadata;
  const volumes = [...listIn(template?.spec?.volumes), ...claims];
  const metadata = { ...template?.metadata, name: `${name}-dry-run`, namespace };
  return [{ apiVersion: 'v1', kind: 'Pod', metadata, spec: { ...template?.spec, volumes } }];
}

/** The files have not been validated yet, so a field may have any type. */
function listIn<Item>(value: readonly Item[] | undefined): readonly (Item | undefined)[] {
  return Array.isArray(value) ? (value as readonly Item[]) : [];
}

/**
 * Refuses to finish an upgrade while a pod depends on reference values that would be dropped.
 * Workloads that leave the manifest are not checked: removing them is meant to revoke them.
 *
 * @throws CliError CLI_OLD_PODS_RUNNING
 */
export function refuseOldPods(
  pods: readonly KubeObject[],
  before: ValidatedManifest,
  after: ValidatedManifest,
): void {
  const next = subjectsOf(after);
  const kept = new Set([...next.values()].flat().map(configurationOf));
  const dropped = [...subjectsOf(before)]
    .flatMap(([subject, values]) => (next.has(subject) ? values.map(configurationOf) : []))
    .filter((digest) => !kept.has(digest));
  const old = pods.filter(
    (pod) => isActive(pod) && dropped.includes(initdataOf(pod)?.digest ?? ''),
  );
  if (old.length === 0) return;
  const fields = { pods: old.map(titleOf).join(', ') };
  throw new CliError('CLI_OLD_PODS_RUNNING', { fields });
}
