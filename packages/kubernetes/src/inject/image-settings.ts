/**
 * Writes into a pod what its containers would otherwise get from their images in a way that depends
 * on the cluster. A policy allows one value, so every node has to send the same.
 */
import { field, optionalList, requiredField, type Fields, type Located } from '../fields.ts';
import { mapIn } from '../objects/pods.ts';
import { environmentOf, SERVICE_VARIABLE, splitEntry } from '../policy/container/environment.ts';
import type { PolicySource } from '../policy/subject.ts';
import type { Injector, PodDraft } from './injector.ts';
import type { EnvVar } from '../objects/api-types.ts';

/** Writes users and environment variables of the images into the pod. */
export const imageSettings: Injector = { inject };

function inject(pod: PodDraft): void {
  const { applications, source, isEnforced } = pod;
  if (!isEnforced) return;
  addImageGroups(pod);
  for (const container of applications) {
    const user = missingUser(container, source);
    const variables = replaceableVariables(container, source);
    if (Object.keys(user).length > 0) Object.assign((container.value.securityContext ??= {}), user);
    // They come first, so that the pod's own variables can refer to them.
    if (variables.length > 0) (container.value.env ??= []).unshift(...variables);
  }
}

/** A container's own setting, else the pod's. */
function settingOf(container: Located<Fields>, spec: Located<Fields>, name: string): unknown {
  const own = field(mapIn(container, 'securityContext'), name);
  return (own ?? field(mapIn(spec, 'securityContext'), name))?.value;
}

/**
 * Where the guest pulls an image, the node has no /etc/passwd to look up a user's name or group,
 * and takes the group of root. A node that also unpacks the image takes the group from there.
 */
function missingUser(container: Located<Fields>, { spec, imageOf }: PolicySource): Fields {
  const named = settingOf(container, spec, 'runAsUser');
  const { uid, gid } =
    named === undefined ? imageOf(requiredField(container, 'image')).user : { uid: named, gid: 0 };
  if (uid === 0 && gid === 0) return {};
  return {
    ...(named === undefined && { runAsUser: uid }),
    ...(settingOf(container, spec, 'runAsGroup') === undefined && { runAsGroup: gid }),
  };
}

/**
 * The node has no /etc/group either. `supplementalGroups` applies to the whole pod, so a group is
 * written only if that gives no container more than its image does. The others are named.
 */
function addImageGroups({ applications, spec, source, warnings }: PodDraft): void {
  const context = mapIn(spec, 'securityContext');
  const ofImages = applications.map((container) => {
    const uid = settingOf(container, spec, 'runAsUser');
    if (uid === undefined) return source.imageOf(requiredField(container, 'image')).user.groups;
    if (uid !== 0 && settingOf(container, spec, 'runAsGroup') === undefined) {
      warnings.push(
        `container ${container.value.name} sets runAsUser only, so it gets group 0 and none of ` +
          "the groups in its image's /etc/group; set runAsGroup and supplementalGroups",
      );
    }
    return [];
  });
  if (context.value['supplementalGroupsPolicy'] === 'Strict') return;
  const given = optionalList(context, 'supplementalGroups').map(({ value }) => value);
  const missing = [...new Set(ofImages.flat())].filter(
    (group) => !given.includes(group) && group !== context.value['fsGroup'],
  );
  for (const group of missing) {
    const members = applications.filter((_one, index) => ofImages[index]?.includes(group));
    if (members.length === applications.length) {
      ((spec.value.securityContext ??= {}).supplementalGroups ??= []).push(group);
      continue;
    }
    warnings.push(
      `container ${members.map(({ value }) => value.name).join(', ')} loses its image's group ` +
        `${group}; add it to supplementalGroups if every container of the pod may have it`,
    );
  }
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
