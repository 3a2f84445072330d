/** Lets a pod start without the Kubernetes object of a held Secret that is not in the files. */
import { asFields, optionalList, type Fields, type Located } from '../../fields.ts';
import { mapIn, textIn } from '../../objects/pods.ts';
import type { Injector, PodDraft } from '../injector.ts';

/** Runs once the volumes and variables take their values from the Coordinators. */
export const externalSecrets: Injector = { inject };

function inject({ pod, spec, applications, settings }: PodDraft): void {
  const near = settings.externalSecrets?.filter(({ namespace }) => namespace === pod.namespace);
  const names = new Set(near?.map(({ name }) => name));
  if (names.size === 0) return;
  const isExternal = (reference: Located<Fields>): boolean =>
    names.has(textIn(reference, 'name') ?? textIn(reference, 'secretName') ?? '');
  for (const volume of optionalList(spec, 'volumes').map(asFields)) {
    const parts = [volume, ...optionalList(mapIn(volume, 'projected'), 'sources').map(asFields)];
    for (const reference of parts.map((part) => mapIn(part, 'secret')).filter(isExternal)) {
      Object.assign(reference.value, { optional: true });
    }
  }
  // The guest policy would refuse any further key that the host's object has.
  for (const container of applications) {
    const all = optionalList(container, 'envFrom').map(asFields);
    const kept = all.filter((entry) => !isExternal(mapIn(entry, 'secretRef')));
    if (kept.length === all.length) continue;
    Object.assign(container.value, { envFrom: kept.map(({ value }) => value) });
  }
}
