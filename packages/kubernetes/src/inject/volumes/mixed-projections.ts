/**
 * A projected volume can combine ConfigMaps and Secrets with files that only the cluster knows,
 * such as a token. Those move to a volume of their own, which the host fills and updates. The rest
 * is then measured or held, and has links to the moved files at their original paths.
 */
import { asFields, field, optionalList, type Fields, type Located } from '../../fields.ts';
import { HOST_PREFIX } from '../../objects/names.ts';
import { mapIn, textIn } from '../../objects/pods.ts';
import { addMounts, addVolume, type Injector, type PodDraft } from '../injector.ts';
import { isMeasurable, LINKED_PATH, LINKED_PREFIX, listedPaths } from './pinned-contents.ts';
import { usesOf } from './volume-uses.ts';

const NAME_CHARACTERS_MAX = 63 - Math.max(HOST_PREFIX.length, LINKED_PREFIX.length);

/** Splits the projected volumes of which only a part can be measured. */
export const mixedProjections: Injector = { inject };

function inject(pod: PodDraft): void {
  for (const volume of optionalList(pod.spec, 'volumes').map(asFields)) {
    const name = textIn(volume, 'name') ?? '';
    const projected = mapIn(volume, 'projected');
    const parts = optionalList(projected, 'sources').map(asFields);
    const kept = parts.filter((part) => isMeasurable(pod, part));
    const moved = parts.filter((part) => !kept.includes(part));
    const isMixed = kept.some(isObjectSource) && moved.length > 0;
    if (!isMixed || pod.source.changing.has(name) || name.length > NAME_CHARACTERS_MAX) continue;
    if (moved.some((part) => listedPaths(part).length === 0)) continue;
    const uses = usesOf(pod, name);
    if (uses.length === 0 || uses.some(({ subPath }) => subPath !== '')) continue;
    const linked = LINKED_PREFIX + name;
    const sources = moved.map(({ value }) => value);
    addVolume(pod, { name: linked, projected: { ...projected.value, sources } });
    Object.assign(projected.value, { sources: kept.map(({ value }) => value) });
    for (const { container } of uses) {
      addMounts(container.value, {
        name: linked,
        mountPath: `${LINKED_PATH}/${linked}`,
        readOnly: true,
      });
    }
  }
}

function isObjectSource(part: Located<Fields>): boolean {
  return ['configMap', 'secret'].some((key) => field(part, key) !== undefined);
}
