/** The objects in a chart's `crds` directories. They are created once, and never changed. */
import { fieldsOf } from '@witan/core';
import type { DeploymentFile } from '@witan/kubernetes';
import { CliError } from '../../errors.ts';
import { kubectlFailed } from '../../kubectl/kubectl.ts';
import { objectsIn, podOf, titleOf, type KubeObject } from '../../kubernetes/objects.ts';
import { SERVER_SIDE, type Steps } from '../../kubernetes/steps.ts';
import {
  applyPrerequisites,
  isPrerequisite,
  missingPrerequisites,
} from '../../rollout/prerequisites.ts';
import { isOn } from './arguments.ts';
import type { ReleaseJob } from './release.ts';

/** @returns none unless this is the first installation @throws CliError CLI_USAGE */
export async function definitionsToCreate(
  { session, helm, given }: ReleaseJob,
  files: readonly DeploymentFile[],
): Promise<readonly KubeObject[]> {
  if (files.length === 0 || isOn(given, '--skip-crds')) return [];
  const last = (await helm.history()).at(-1);
  if (last !== undefined && last.status !== 'uninstalled') return [];
  const objects = objectsIn(files, helm.namespace);
  const workloads = objects.filter((one) => podOf(one) !== undefined);
  if (workloads.length > 0) {
    const message =
      'pods from a crds directory would not be confidential; move them to templates, or apply ' +
      'that directory yourself and pass --skip-crds';
    const fields = { objects: workloads.map(titleOf).join(', ') };
    throw new CliError('CLI_USAGE', message, { fields });
  }
  const missing = await missingPrerequisites(session.steps, objects);
  return [...missing, ...objects.filter((one) => !isPrerequisite(one))];
}

/** @throws CliError CLI_KUBECTL_FAILED */
export async function createDefinitions(
  steps: Steps,
  objects: readonly KubeObject[],
): Promise<void> {
  await applyPrerequisites(steps, objects, SERVER_SIDE);
  const others = objects.filter((one) => !isPrerequisite(one));
  if (others.length === 0) return;
  const argv = ['create', '--validate=false', '--filename=-'];
  const { ok, stdout, errors, allErrors = errors } = await steps.query(argv, others);
  steps.context.printer.note(stdout);
  const failures = allErrors.filter((line) => !line.includes('(AlreadyExists)'));
  if (!ok && (failures.length > 0 || errors.length === 0)) throw kubectlFailed(argv, failures);
}

/** Whether one of the definitions introduces the object's kind. */
export function isDefinedBy(object: KubeObject, definitions: readonly KubeObject[]): boolean {
  return definitions.some(({ spec }) => {
    const { group, names } = fieldsOf(spec);
    return object.apiVersion.split('/')[0] === group && object.kind === fieldsOf(names)['kind'];
  });
}
