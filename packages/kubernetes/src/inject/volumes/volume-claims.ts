/** Turns the claims of encrypted volumes into block devices that one pod uses at a time. */
import { VOLUMES_PER_WORKLOAD_MAX } from '@witan/manifest';
import { annotation, readLabels, type Annotation } from '../../annotations.ts';
import { KubernetesError } from '../../errors.ts';
import { asFields, asText, field, invalid, optionalList, requiredField } from '../../fields.ts';
import type { Fields, Located } from '../../fields.ts';
import { isBuiltIn, mapIn, textIn } from '../../objects/pods.ts';
import { numberIn } from '../../policy/container/security.ts';
import { asMillis } from '../../objects/quantity.ts';
import type { PodDraft } from '../injector.ts';

/** Access modes with which several nodes use a claim. */
export const SHARED_MODES: readonly string[] = ['ReadWriteMany', 'ReadOnlyMany'];
/** The smallest disk that the sidecar formats. */
export const DISK_MIB_MIN = 128;
const ONE_POD = 'a StatefulSet with volumeClaimTemplates gives each replica its own volume';

/** The claims that the guest encrypts, by the names of their volumes. */
export const ENCRYPTED_VOLUMES: Annotation<readonly string[]> = {
  ...annotation('witan.dev/encrypted-volumes', (found) =>
    readLabels(found, 'volume', VOLUMES_PER_WORKLOAD_MAX),
  ),
  needsNativeSidecars: true,
};

/**
 * Two kernels must not write to one disk, so a controller has to end a pod before it starts the
 * next one.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID for a controller that cannot
 */
export function keepToOnePod({ object, source, warnings }: PodDraft): void {
  const kind = isBuiltIn(textIn(object, 'apiVersion') ?? '') ? source.kind : 'custom';
  const spec = mapIn(object, 'spec');
  if (kind === 'Deployment') {
    requireSingle(spec, 'replicas');
    const type = textIn(mapIn(spec, 'strategy'), 'type');
    if (type !== undefined && type !== 'Recreate') {
      warnings.push(
        `strategy Recreate replaces ${type}: two pods cannot share an encrypted volume`,
      );
    }
    Object.assign(spec.value, { strategy: { type: 'Recreate' } });
  } else if (kind === 'Job') {
    requireSingle(spec, 'parallelism');
    Object.assign(spec.value, { podReplacementPolicy: 'Failed' });
  } else if (kind !== 'Pod' && kind !== 'StatefulSet') {
    const expected = 'a StatefulSet, Deployment, Job or Pod for encrypted volumes';
    throw invalid(requiredField(object, 'kind'), expected);
  }
}

function requireSingle(spec: Located<Fields>, key: string): void {
  if ((numberIn(spec, key) ?? 1) <= 1) return;
  throw invalid(requiredField(spec, key), `at most 1 with encrypted volumes; ${ONE_POD}`);
}

/**
 * Sets `volumeMode: Block` in the claim or claim template behind a volume.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function convertClaim(pod: PodDraft, name: string): void {
  const claim = claimTemplateOf(pod, name) ?? claimOf(pod, name);
  if (claim === undefined) return;
  const spec = asFields(requiredField(claim, 'spec'));
  for (const mode of optionalList(spec, 'accessModes')) {
    if (!SHARED_MODES.includes(asText(mode))) continue;
    throw invalid(mode, 'ReadWriteOnce or ReadWriteOncePod; pods cannot share an encrypted volume');
  }
  // Only a warning, because many storage classes round the size up.
  if (isTooSmall(spec)) {
    pod.warnings.push(`encrypted volume ${name} needs at least ${DISK_MIB_MIN}Mi of storage`);
  }
  Object.assign(spec.value, { volumeMode: 'Block' });
}

/** Whether the specification of a claim requests less than the sidecar can format. */
export function isTooSmall(spec: Located<Fields>): boolean {
  const size = field(mapIn(mapIn(spec, 'resources'), 'requests'), 'storage');
  return size !== undefined && asMillis(size) / 1000 < DISK_MIB_MIN * 2 ** 20;
}

/** The claim template of a StatefulSet with this name. */
export function claimTemplateOf(
  { object, source }: PodDraft,
  name: string,
): Located<Fields> | undefined {
  if (source.kind !== 'StatefulSet') return undefined;
  return optionalList(mapIn(object, 'spec'), 'volumeClaimTemplates')
    .map(asFields)
    .find((template) => textIn(mapIn(template, 'metadata'), 'name') === name);
}

/** @returns undefined if the files do not define the claim */
function claimOf(pod: PodDraft, name: string): Located<Fields> | undefined {
  const reference = claimReferenceOf(pod, name);
  if (pod.source.kind === 'StatefulSet') requireSingle(mapIn(pod.object, 'spec'), 'replicas');
  if (reference.value['readOnly'] === true) {
    throw invalid(
      requiredField(reference, 'readOnly'),
      'false; set readOnly on the mounts instead',
    );
  }
  const claimName = requiredField(reference, 'claimName');
  const { object, users } = pod.findClaim(asText(claimName));
  if (users.length > 1) {
    throw new KubernetesError('KUBERNETES_FIELD_INVALID', {
      path: claimName.path,
      expected: 'a claim that no other volume uses, because only this workload gets its key',
      found: `${asText(claimName)}, used by ${users.join(', ')}`,
    });
  }
  if (object === undefined) {
    pod.warnings.push(
      `claim ${asText(claimName)} is not in the files; create it with volumeMode: Block`,
    );
  }
  return object;
}

function claimReferenceOf({ spec, template }: PodDraft, name: string): Located<Fields> {
  const volume = optionalList(spec, 'volumes')
    .map(asFields)
    .find(({ value }) => value['name'] === name);
  if (volume === undefined) {
    const annotations = mapIn(mapIn(template, 'metadata'), 'annotations');
    const { path } = field(annotations, ENCRYPTED_VOLUMES.key) ?? annotations;
    throw invalid({ path, value: name }, "names of the pod's volumes or volumeClaimTemplates");
  }
  const reference = field(volume, 'persistentVolumeClaim');
  if (reference !== undefined) return asFields(reference);
  const [type = 'emptyDir'] = Object.keys(volume.value).filter((key) => key !== 'name');
  const expected =
    'a persistentVolumeClaim; for temporary data use an emptyDir, which is encrypted';
  throw invalid({ path: volume.path, value: type }, expected);
}
