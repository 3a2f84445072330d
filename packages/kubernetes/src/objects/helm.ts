/** The marks that Helm leaves on the objects that it renders. */
import { isObject, textList } from '@witan/core';
import type { KubernetesObject } from './objects.ts';

const HOOK = 'helm.sh/hook';
/** Helm 4 adds it for post-renderers. */
const FILE_NAME = 'postrenderer.helm.sh/postrender-filename';
/** `helm template` and Helm 3 start each document with this comment. */
const SOURCE = /^\s*# Source: (\S+)/;

/** The template that rendered an object, if it is named. */
export function helmTemplateOf(object: KubernetesObject): string | undefined {
  return (
    metadataOf(object, 'annotations', FILE_NAME) ?? SOURCE.exec(object.document.chunk.text)?.[1]
  );
}

/** Whether an object shows any sign of having been rendered by Helm. */
export function isFromHelm(object: KubernetesObject): boolean {
  const manager = metadataOf(object, 'labels', 'app.kubernetes.io/managed-by');
  return manager === 'Helm' || helmTemplateOf(object) !== undefined;
}

/** The events at which Helm creates an object; empty unless it is a hook. */
export function helmHooksOf(object: KubernetesObject): readonly string[] {
  return textList((metadataOf(object, 'annotations', HOOK) ?? '').toLowerCase());
}

/** Whether only `helm test` creates the object. */
export function isHelmTest(object: KubernetesObject): boolean {
  const hooks = helmHooksOf(object);
  return hooks.length > 0 && hooks.every((hook) => hook.startsWith('test'));
}

/** Whether the object is on its way back to Helm 4, which runs the hooks itself. */
export function isPostRendered(object: KubernetesObject): boolean {
  return metadataOf(object, 'annotations', FILE_NAME) !== undefined;
}

function metadataOf({ top }: KubernetesObject, map: string, key: string): string | undefined {
  const value = ['metadata', map, key].reduce<unknown>(
    (parent, name) => (isObject(parent) ? parent[name] : undefined),
    top.value,
  );
  return typeof value === 'string' ? value : undefined;
}
