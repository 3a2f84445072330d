/**
 * Gathers the policy inputs of one confidential pod: the owner's settings, the expected volume
 * contents and the guest policy.
 */
import { DEFAULT_CLUSTER_DOMAIN } from '@witan/manifest';
import type { ImageConfiguration, WantedImage } from '@witan/oci';
import { KubernetesError, clip } from '../errors.ts';
import { asFields, asText, optionalList, type Fields, type Located } from '../fields.ts';
import { isOwnContainer, ownContainers } from './index.ts';
import type { PodDraft, Requested } from './injector.ts';
import { mapIn, type ConfidentialPod } from '../objects/pods.ts';
import { podPolicy } from '../policy/build.ts';
import type { FindContents } from '../policy/contents.ts';
import type { PodPolicy } from '../policy/document.ts';
import { ownImage } from '../policy/own-images.ts';
import type { PolicySource } from '../policy/subject.ts';
import { subdomainOf } from '../services.ts';
import { LOGS } from './launcher.ts';
import { MESH } from './mesh.ts';
import { CHANGING } from './volumes/pinned-contents.ts';

/** Image configurations by reference. */
export type Images = ReadonlyMap<string, ImageConfiguration>;

/** Images of a pod's containers, without those that an earlier run has added. */
export function imagesIn(spec: Located<Fields>): readonly WantedImage[] {
  const isUserIn = (owner: Located<Fields>): boolean =>
    (mapIn(owner, 'securityContext').value['runAsUser'] ?? null) !== null;
  return ['initContainers', 'containers'].flatMap((list) =>
    optionalList(spec, list)
      .map(asFields)
      .filter(({ value }) => !isOwnContainer(value))
      .map((container) => ({
        reference: String(container.value['image']),
        isUserWanted: !isUserIn(container) && !isUserIn(spec),
      })),
  );
}

/** The annotations that the guest policy depends on. */
export function policyAnnotations(requested: Requested): Parameters<typeof sourceOf>[1] {
  const [logs = new Set<string>(), changing = new Set<string>()] = [LOGS, CHANGING].map(requested);
  return { logs, changing, isMeshed: requested(MESH) !== undefined };
}

/** @param images undefined where they do not matter yet */
export function sourceOf(
  pod: ConfidentialPod,
  requested: Pick<PolicySource, 'logs' | 'changing'> & { readonly isMeshed?: boolean },
  contents: FindContents,
  images: Images = new Map(),
  clusterDomain: string = DEFAULT_CLUSTER_DOMAIN,
): PolicySource {
  const hasDomain = requested.isMeshed === true && pod.spec.value['setHostnameAsFQDN'] === true;
  const subdomain = hasDomain ? subdomainOf(pod) : undefined;
  const { name, namespace } = pod.object.top.value['metadata'] as Fields;
  const { top, at } = pod.object;
  const parentKeys = pod.templatePath.slice(at.length, -1);
  const parent = parentKeys.reduce<Fields>((fields, key) => fields[key] as Fields, top.value);
  return {
    kind: pod.object.kind,
    name: pod.name,
    isNameGenerated: typeof name !== 'string',
    isIndexed: parent['completionMode'] === 'Indexed',
    // kubectl apply can choose another namespace where the files name none.
    namespace: typeof namespace === 'string' ? namespace : undefined,
    spec: pod.spec,
    labels: pod.labels,
    annotations: pod.annotations.value,
    imageOf: (reference) => imageIn(images, reference),
    contents,
    logs: new Set([...ownContainers().keys(), ...requested.logs]),
    injected: new Set(ownContainers().keys()),
    changing: requested.changing,
    isMeshed: requested.isMeshed === true,
    domain: subdomain && `${subdomain}.${pod.namespace}.svc.${clusterDomain}`,
  };
}

function imageIn(images: Images, reference: Located): ImageConfiguration {
  const found = images.get(asText(reference));
  if (found !== undefined) return found;
  throw new KubernetesError('KUBERNETES_IMAGE_UNKNOWN', {
    path: reference.path,
    expected: 'an image whose configuration was read',
    found: clip(asText(reference)),
  });
}

/**
 * The data of a pod's guest policy, after injection.
 *
 * @param changing volumes that the host may update while the pod runs
 */
export function agentPolicyOf(
  { source, own, settings }: PodDraft,
  changing: ReadonlySet<string>,
): PodPolicy {
  const programs = new Map([...ownContainers()].map(([name, one]) => [own.get(name)?.image, one]));
  const imageOf: PolicySource['imageOf'] = (reference) => {
    const program = programs.get(asText(reference));
    return program === undefined ? source.imageOf(reference) : ownImage(program);
  };
  return podPolicy({ ...source, changing, imageOf, containerRuntime: settings.containerRuntime });
}
