/** The PersistentVolumeClaims in a deployment's files, and the objects that use them. */
import { isObject } from '@witan/core';
import { objectDraftOf, type Drafts } from './drafts.ts';
import type { Fields, Located } from '../fields.ts';
import type { KubernetesObject } from './objects.ts';
import { isBuiltIn, mapIn, textIn } from './pods.ts';

/** What the files say about a claim. */
export interface KnownClaim {
  /** A mutable copy of the claim; undefined if the files do not define it. */
  readonly object: Located<Fields> | undefined;
  /** For each volume that refers to it, kind and name of the object that has the volume. */
  readonly users: readonly string[];
}

/** Finds a claim by name in the pod's namespace. */
export type FindClaim = (name: string) => KnownClaim;

/** @returns a function that gives the lookup for a namespace */
export function claimsOf(
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
  drafts: Drafts,
): (namespace: string) => FindClaim {
  const metadata = ({ top }: KubernetesObject, key: string): string | undefined =>
    textIn(mapIn(top, 'metadata'), key);
  return (namespace) => (name) => {
    const near = objects.filter(
      (one) => (metadata(one, 'namespace') ?? defaultNamespace) === namespace,
    );
    const claim = near.findLast(
      (one) =>
        one.kind === 'PersistentVolumeClaim' &&
        isBuiltIn(one.apiVersion) &&
        metadata(one, 'name') === name,
    );
    const users = near.flatMap((one) =>
      claimNamesIn(one.top.value)
        .filter((found) => found === name)
        .map(() => `${one.kind} ${metadata(one, 'name') ?? ''}`),
    );
    return { object: claim && objectDraftOf(claim, drafts), users };
  };
}

/** Searches the whole object, because custom kinds keep their pods anywhere. */
function claimNamesIn(value: unknown): readonly unknown[] {
  if (Array.isArray(value)) return value.flatMap(claimNamesIn);
  if (!isObject(value)) return [];
  const source = value['persistentVolumeClaim'];
  return isObject(source) ? [source['claimName']] : Object.values(value).flatMap(claimNamesIn);
}
