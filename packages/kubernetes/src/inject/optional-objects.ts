/** Warns of optional ConfigMaps and Secrets that the policy takes to be absent. */
import { clip } from '../errors.ts';
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { mapIn, textIn } from '../pods.ts';
import type { ContentKind, FindContents } from '../policy/contents.ts';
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
