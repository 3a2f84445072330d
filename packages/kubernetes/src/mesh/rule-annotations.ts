/** Keeps the rules of the mesh out of pod templates, because any change there restarts the pods. */
import { textList } from '@witan/core';
import { asText, field } from '../fields.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import { mapIn, templatesOf, type ConfidentialPod } from '../objects/pods.ts';
import { RULE_ANNOTATIONS } from './annotations.ts';

/** Whether the object's own annotations can stand for those of its pod template. */
export function hasOneTemplate(object: KubernetesObject): boolean {
  const [only, other] = templatesOf(object);
  return only !== undefined && only.path.length > 0 && other === undefined;
}

/**
 * Moves the rules from the template to its object.
 * @param pod a draft, which is changed in place
 */
export function moveRulesToObject({ object, template }: ConfidentialPod): void {
  if (!hasOneTemplate(object)) return;
  const annotations = mapIn(mapIn(template, 'metadata'), 'annotations');
  for (const key of Object.values(RULE_ANNOTATIONS)) {
    if (!Object.hasOwn(annotations.value, key)) continue;
    const ofObject = mapIn(mapIn(object.top, 'metadata'), 'annotations');
    const items = [ofObject, annotations].flatMap((map) => {
      const found = field(map, key);
      return found === undefined ? [] : textList(asText(found));
    });
    Reflect.deleteProperty(annotations.value, key);
    if (items.length === 0) continue;
    const moved = { ...ofObject.value, [key]: [...new Set(items)].join(', ') };
    const metadata = { ...mapIn(object.top, 'metadata').value, annotations: moved };
    Object.assign(object.top.value, { metadata });
  }
}
