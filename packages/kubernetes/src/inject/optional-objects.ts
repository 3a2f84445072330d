/** Warns of optional ConfigMaps and Secrets whose presence decides whether the pod can start. */
import { clip } from '../errors.ts';
import { asFields, optionalList, requiredField, type Fields, type Located } from '../fields.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import type { ContentKind, FindContents } from '../policy/contents.ts';
import { splitEntry } from '../policy/container/environment.ts';
import type { Injector, PodDraft } from './injector.ts';

/** Changes nothing in the pod. */
export const optionalObjects: Injector = { inject };

function inject({ applications, source, isEnforced, warnings }: PodDraft): void {
  if (!isEnforced) return;
  const objects = applications.flatMap((one) => absentObjects(one, source.contents));
  for (const object of new Set(objects)) {
    warnings.push(
      `the optional ${object} is not in the files, so the policy allows no environment variables ` +
        'from it; if it exists in the cluster, the pod cannot start. Add it to the files',
    );
  }
  for (const name of new Set(applications.flatMap((one) => ambiguousReferences(one, source)))) {
    warnings.push(
      `$(${clip(name)}) refers to an optional Secret key, and the image or the runtime sets the ` +
        'same variable; if the key is missing, the pod cannot start. Rename the variable',
    );
  }
}

/**
 * Without the key, the kubelet leaves the reference unexpanded, while the policy expands it with
 * the value that the container has anyway.
 */
function ambiguousReferences(
  container: Located<Fields>,
  { contents, imageOf }: PodDraft['source'],
): readonly string[] {
  const optional = optionalList(container, 'env')
    .map(asFields)
    .filter((entry) => {
      const reference = mapIn(mapIn(entry, 'valueFrom'), 'secretKeyRef');
      if (reference.value['optional'] !== true) return false;
      return contents('Secret', textIn(reference, 'name') ?? '', 'environment') === undefined;
    });
  if (optional.length === 0) return [];
  const { environment } = imageOf(requiredField(container, 'image'));
  const preset = new Set(['PATH', 'HOSTNAME', ...environment.map((one) => splitEntry(one)[0])]);
  const text = JSON.stringify(['command', 'args', 'env'].map((key) => container.value[key]));
  return optional
    .map((entry) => textIn(entry, 'name') ?? '')
    .filter((name) => preset.has(name) && text.includes(`$(${name})`));
}

/** An optional `secretKeyRef` is not among them: the policy allows its name with any value. */
function absentObjects(container: Located<Fields>, contents: FindContents): readonly string[] {
  const absent = (kind: ContentKind, reference: Located<Fields>): readonly string[] => {
    if (reference.value['optional'] !== true) return [];
    const name = textIn(reference, 'name') ?? '';
    return contents(kind, name, 'envFrom') === undefined ? [`${kind} ${clip(name)}`] : [];
  };
  const entries = (key: string) => optionalList(container, key).map(asFields);
  return [
    ...entries('envFrom').flatMap((entry) => [
      ...absent('ConfigMap', mapIn(entry, 'configMapRef')),
      ...absent('Secret', mapIn(entry, 'secretRef')),
    ]),
    ...entries('env').flatMap((entry) =>
      absent('ConfigMap', mapIn(mapIn(entry, 'valueFrom'), 'configMapKeyRef')),
    ),
  ];
}
