/**
 * Writes into a pod what its containers would otherwise get from their images in a way that depends
 * on the cluster. A policy allows one value, so every node has to send the same.
 */
import { field, requiredField, type Fields, type Located } from '../fields.ts';
import { mapIn } from '../pods.ts';
import { environmentOf, SERVICE_VARIABLE, splitEntry } from '../policy/environment.ts';
import type { PolicySource } from '../policy/subject.ts';
import type { Injector, PodDraft } from './injector.ts';
import type { EnvVar } from './types.ts';

/** Writes users and environment variables of the images into the pod. */
export const imageSettings: Injector = { inject };

function inject({ applications, source, isEnforced }: PodDraft): void {
  if (!isEnforced) return;
  for (const container of applications) {
    const user = missingUser(container, source);
    const variables = replaceableVariables(container, source);
    if (Object.keys(user).length > 0) Object.assign((container.value.securityContext ??= {}), user);
    // They come first, so that the pod's own variables can refer to them.
    if (variables.length > 0) (container.value.env ??= []).unshift(...variables);
  }
}

/**
 * Where the guest pulls an image, the node has no /etc/passwd to look up a user's name or group,
 * and takes the group of root. A node that also unpacks the image takes the group from there.
 */
function missingUser(container: Located<Fields>, { spec, imageOf }: PolicySource): Fields {
  const setting = (name: string): unknown =>
    (
      field(mapIn(container, 'securityContext'), name) ??
      field(mapIn(spec, 'securityContext'), name)
    )?.value;
  const named = setting('runAsUser');
  const { uid, gid } =
    named === undefined ? imageOf(requiredField(container, 'image')).user : { uid: named, gid: 0 };
  if (uid === 0) return {};
  return {
    ...(named === undefined && { runAsUser: uid }),
    ...(setting('runAsGroup') === undefined && { runAsGroup: gid }),
  };
}

/**
 * A Service named `cache` replaces an image's `CACHE_PORT`, so creating one would stop the pod from
 * starting. The kubelet replaces no variable that the pod sets.
 */
function replaceableVariables(container: Located<Fields>, source: PolicySource): readonly EnvVar[] {
  const image = source.imageOf(requiredField(container, 'image'));
  const hasLinks = field(source.spec, 'enableServiceLinks')?.value !== false;
  const { lookUp } = environmentOf(container, image, source);
  return [...new Map(image.environment.map(splitEntry))]
    .filter(([name]) => SERVICE_VARIABLE.test(name) && (hasLinks || name.startsWith('KUBERNETES_')))
    .filter(([name]) => lookUp(name) === undefined)
    .map(([name, text]) => ({ name, value: text.replaceAll('$', () => '$$') }));
}
