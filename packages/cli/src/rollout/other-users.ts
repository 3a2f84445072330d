/** Other applications and plain workloads that use a Secret which an application holds. */
import { fieldsOf, isObject } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { podOf, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import type { Steps } from '../kubernetes/steps.ts';
import { isNamed } from '../revisions/held-values.ts';
import { usersOf } from '../manifests/secret-users.ts';

const CONTROLLERS = ['deployments', 'statefulsets', 'daemonsets', 'cronjobs'];

/** @param names held values that go to the host @throws CliError CLI_HELD_VALUE_EXPOSED */
export function refuseExposingShared(
  manifest: ValidatedManifest,
  application: string,
  names: readonly string[],
  exposed: readonly string[] | undefined,
): void {
  const users = usersOf(manifest);
  for (const secret of names.filter((name) => !isNamed(name, exposed))) {
    const others =
      users
        .get(secret)
        ?.filter((one) => manifest.workloads.get(one)?.application !== application) ?? [];
    if (others.length === 0) continue;
    const message =
      'the host would read a value that another application uses; pass --expose-secret NAME';
    throw new CliError('CLI_HELD_VALUE_EXPOSED', message, {
      fields: { secret, workloads: others.join(', ') },
    });
  }
}

/**
 * The workloads in Kubernetes that read one of these keys from there. This catches mistakes, so a
 * user who may not list them is not stopped.
 */
export async function readersOf(
  steps: Steps,
  names: readonly string[],
): Promise<readonly string[]> {
  const namespaces = new Set(names.map((name) => name.slice(0, name.indexOf('/'))));
  const lists = [...namespaces].map((one) => controllersIn(steps, one));
  const isReader = (object: KubeObject): boolean => {
    const used = referencesIn(podOf(object)?.spec).map(
      (one) => `${object.metadata.namespace}/${one}`,
    );
    return names.some((name) => isNamed(name, used));
  };
  return (await Promise.all(lists)).flat().filter(isReader).map(titleOf);
}

/** One forbidden kind fails the whole request, and must not hide the others. */
async function controllersIn(
  steps: Steps,
  namespace: string,
  kinds: readonly string[] = CONTROLLERS,
): Promise<readonly KubeObject[]> {
  return await steps.get(namespace, [kinds.join()]).catch(async () => {
    if (kinds.length > 1)
      return (await Promise.all(kinds.map((one) => controllersIn(steps, namespace, [one])))).flat();
    steps.noteOnce(
      `Warning: cannot list all workloads in ${namespace} that may read a held Secret.`,
    );
    return [];
  });
}

/** `SECRET` or `SECRET/KEY` of each variable and volume. */
function referencesIn(value: unknown): readonly string[] {
  if (!isObject(value) && !Array.isArray(value)) return [];
  return Object.entries(value).flatMap(([field, one]) => {
    const { name, secretName, key } = fieldsOf(one);
    if (field === 'secretKeyRef') return `${String(name)}/${String(key)}`;
    return field === 'secret' || field === 'secretRef'
      ? String(secretName ?? name)
      : referencesIn(one);
  });
}
