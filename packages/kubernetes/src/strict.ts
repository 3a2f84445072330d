/** `--strict`: whatever the host fills in a pod is measured, listed as changing, or refused. */
import { posix } from 'node:path';
import { KubernetesError, clip } from './errors.ts';
import { asFields, field, optionalList, type Fields, type Located } from './fields.ts';
import type { PodDraft } from './inject/injector.ts';
import { CHANGING, type HostVolume } from './inject/volumes/pinned-contents.ts';
import { hostInputsOf, type HostInput } from './host-inputs.ts';
import { lostWritesOf, podVolumeId } from './inject/volumes/lost-writes.ts';
import { readPolicyRego } from './policy/rego.ts';

/**
 * @param rego the pod's policy, if it gets one
 * @param accepted volumes that may stay the host's
 * @throws KubernetesError KUBERNETES_CONTENT_UNKNOWN, KUBERNETES_POLICY_IMPOSSIBLE
 */
export function checkStrict(
  pod: PodDraft,
  rego: string | undefined,
  accepted: ReadonlySet<string>,
): void {
  const written = lostWritesOf(pod.spec.value);
  const { simulatedClaims = [] } = pod.settings;
  const lost = written.find(
    ({ volume }) => !simulatedClaims.includes(podVolumeId(pod.pod, volume)),
  );
  if (lost !== undefined) {
    const expected = `a volume that keeps its data: ${lost.remedy}`;
    throw hostDecides(pod.spec.path, expected, `volume ${lost.volume}, whose writes are lost`);
  }
  refuseUnmeasured(pod.hostVolumes);
  const simulated = written.map(({ volume }) => volume);
  if (rego !== undefined) refuseHostInputs(rego, pod, new Set([...accepted, ...simulated]));
}

/**
 * Refuses ConfigMaps and Secrets that stay unmeasured without the owner's word. Tokens and fields
 * that only the cluster knows cannot be measured, and pass.
 */
function refuseUnmeasured(left: readonly HostVolume[]): void {
  for (const { volume, reason, place } of left) {
    const listed = `${CHANGING.key}: ${volume}`;
    if (reason === 'missing') {
      throw new KubernetesError('KUBERNETES_CONTENT_UNKNOWN', {
        path: place.path,
        expected: `the ConfigMap or Secret with its keys, or ${listed}`,
        found: 'no such object in the files',
      });
    }
    if (reason === 'changing' || !hasObjects(asFields(place))) continue;
    const remedy =
      reason === 'sub-path'
        ? 'a fixed subPath that names a key of a ConfigMap or Secret in the files'
        : 'the ConfigMap or Secret in a volume of its own, with a name of up to 52 characters';
    throw hostDecides(place.path, `${remedy}, or ${listed}`, `unmeasured volume ${volume}`);
  }
}

function hasObjects(volume: Located<Fields>): boolean {
  const projected = field(volume, 'projected');
  const parts = projected === undefined ? [volume] : optionalList(asFields(projected), 'sources');
  return parts.some((part) => ['configMap', 'secret'].some((key) => field(asFields(part), key)));
}

/** Refuses a policy under which the host chooses code, or fills a path without the owner's word. */
function refuseHostInputs(
  rego: string,
  { spec, applications }: PodDraft,
  accepted: ReadonlySet<string>,
): void {
  const pod = readPolicyRego(rego)?.pod;
  if (pod === undefined) throw hostDecides(spec.path, 'a policy that can be read back', 'another');
  for (const input of hostInputsOf(pod)) {
    const container = applications.find(({ value }) => value.name === input.container) ?? spec;
    const refusal = refusalOf(input, container, accepted);
    if (refusal !== undefined) throw hostDecides(container.path, ...refusal);
  }
}

function refusalOf(
  { kind, name }: HostInput,
  container: Located<Fields>,
  accepted: ReadonlySet<string>,
): readonly [expected: string, found: string] | undefined {
  const fixed = 'a value from the pod or a ConfigMap in the files';
  if (kind === 'command') {
    const expected = `${fixed}, or a program that reads the variable itself`;
    return [expected, `$(${clip(name)}) in a command, with a value that the host chooses`];
  }
  if (kind === 'loader') return [fixed, `${clip(name)} with a value that the host chooses`];
  if (kind === 'image-volume') {
    return [`an emptyDir or a measured volume mounted at ${name}`, `VOLUME ${name} of the image`];
  }
  const volume = kind === 'files' ? volumeAt(container, name) : undefined;
  if (volume === undefined || accepted.has(volume)) return undefined;
  return [
    `an emptyDir, a measured volume, a block device, or ${CHANGING.key}: ${volume}`,
    `volume ${volume}, which the host copies to ${name}`,
  ];
}

/** The name of the volume that is mounted at a path of a container. */
function volumeAt(container: Located<Fields>, path: string): string | undefined {
  const mount = optionalList(container, 'volumeMounts')
    .map((item) => asFields(item).value)
    .findLast(({ mountPath }) => posix.resolve('/', String(mountPath)) === path);
  return mount && String(mount['name']);
}

function hostDecides(path: string, expected: string, found: string): KubernetesError {
  return new KubernetesError('KUBERNETES_POLICY_IMPOSSIBLE', { path, expected, found });
}
