/**
 * Changes a Deployment to the strategy `Recreate`, which an encrypted volume needs. A server-side
 * apply cannot: it keeps the `rollingUpdate` that the API server added, and then rejects it.
 */
import { isKind, type KubeObject } from '../kubernetes/objects.ts';
import type { Steps } from '../kubernetes/steps.ts';

const PATCH = JSON.stringify({ spec: { strategy: { type: 'Recreate', rollingUpdate: null } } });

function isRecreated(object: KubeObject): boolean {
  return isKind(object, 'Deployment') && object.spec?.strategy?.type === 'Recreate';
}

/** The object as a dry run can check it before `switchToRecreate`. */
export function withoutRecreate(object: KubeObject): KubeObject {
  if (!isRecreated(object)) return object;
  const { strategy: _strategy, ...spec } = object.spec ?? {};
  return { ...object, spec };
}

/** Restarts no pod. @throws CliError CLI_KUBECTL_FAILED */
export async function switchToRecreate(
  steps: Steps,
  objects: readonly KubeObject[],
): Promise<void> {
  for (const live of await steps.live(objects.filter(isRecreated))) {
    if (live.spec?.strategy?.type !== 'RollingUpdate') continue;
    const { name, namespace } = live.metadata;
    const target = [`deployment/${name}`, '--namespace', namespace];
    await steps.kubectl(['patch', ...target, '--type=merge', '--patch', PATCH]);
  }
}
