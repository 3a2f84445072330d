/** Flattens the state of a namespace, so that two states can be compared entry by entry. */
import type { Installation } from './installation.ts';
import { dataOf, podOf, titleOf, type KubeObject } from './objects.ts';
import { StartFailure, viewOf, volumesOf } from './pod.ts';

/**
 * Values by place:
 *
 * - `Service/db spec.ports[sql].port` is a field of an object.
 * - `revision db 2` is a status in Helm's history.
 * - `pod StatefulSet/db app variable PASSWORD` is what a new pod finds.
 */
export type Snapshot = ReadonlyMap<string, string>;

/** The API server chooses these, so they also differ between two runs of plain Helm. */
const ASSIGNED =
  / (status|metadata\.(uid|resourceVersion|generation|managedFields)|spec\.clusterIPs?)$/;
const ASSIGNED_ANYWHERE = /(creationTimestamp|nodePort|controller-uid|template\.generation)$/;

export function* fieldsOf(object: KubeObject): Generator<[string, string]> {
  const { data: _data, stringData: _text, binaryData: _binary, ...rest } = object;
  if (object.type === 'helm.sh/release.v1') {
    const { name, version, status = '' } = object.metadata.labels ?? {};
    yield [`revision ${name} ${version}`, status];
    return;
  }
  const title = titleOf(object);
  for (const [key, value] of Object.entries(rest)) yield* flatten(`${title} ${key}`, value);
  for (const [key, bytes] of dataOf(object))
    yield [`${title} data.${key}`, bytes.toString('latin1')];
}

function* flatten(place: string, value: unknown): Generator<[string, string]> {
  if (value === null || ASSIGNED.test(place) || ASSIGNED_ANYWHERE.test(place)) return;
  if (Array.isArray(value)) {
    for (const [index, item] of (value as readonly ({ name?: string } | null)[]).entries()) {
      yield* flatten(`${place}[${item?.name ?? index}]`, item);
    }
  } else if (typeof value === 'object') {
    for (const [key, item] of Object.entries(value)) yield* flatten(`${place}.${key}`, item);
  } else yield [place, typeof value === 'string' ? value : JSON.stringify(value)];
}

/** Starts a new pod of an object, if it has pods. */
export async function startPod(
  owner: KubeObject,
  objects: readonly KubeObject[],
  installation?: Installation,
): Promise<readonly (readonly [string, string])[]> {
  const [pod, place] = [podOf(owner), `pod ${titleOf(owner)}`];
  if (pod === undefined) return [];
  try {
    const fromHost = volumesOf(pod, objects);
    const volumes = await installation?.initialize(`${owner.metadata.name}-0`, pod, fromHost);
    const view = [...viewOf(pod, objects, volumes ?? fromHost)];
    return [[place, 'starts'], ...view.map(([key, value]) => [`${place} ${key}`, value] as const)];
  } catch (error) {
    if (error instanceof StartFailure) return [[place, error.message]];
    throw error;
  }
}
