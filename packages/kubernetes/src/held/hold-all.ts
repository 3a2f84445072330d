/** `--hold-secrets`: marks every Secret of a deployment that only pods need to read. */
import { isObject } from '@witan/core';
import { objectsOf, type KubernetesObject } from '../objects.ts';
import { mapIn, textIn } from '../pods.ts';
import { attempt } from '../report.ts';
import { withChanges } from '../source-changes.ts';
import type { Source } from '../yaml-source.ts';
import { HELD_ANNOTATION, NODE_TYPES, secretsIn, type FoundSecret } from './secrets.ts';

/** The fields in which objects for a proxy outside the pods name its certificate. */
const CERTIFICATE_FIELDS: Readonly<Record<string, readonly string[]>> = {
  Ingress: ['secretName'],
  IngressRoute: ['secretName'],
  Gateway: ['certificateRefs', 'credentialName'],
};

/** The transformation reports malformed objects. */
const ignore = (): undefined => undefined;

/** A Secret that is already marked keeps its mark, including `false`. */
export function holdAll(
  sources: readonly Source[],
  namespace: string,
): { readonly sources: readonly Source[]; readonly warnings: readonly string[] } {
  const objects = objectsOf(sources, ignore);
  const secrets = secretsIn(objects, namespace, ignore)
    .filter(({ object, contents }) => contents.size > 0 && !isMarked(object))
    .map((secret) => ({ ...secret, reader: outsideReader(secret, objects, namespace) }));
  const changes = secrets
    .filter(({ reader }) => reader === undefined)
    .map(({ object: { document, at } }) => ({
      document,
      path: [...at, 'metadata', 'annotations', HELD_ANNOTATION],
      value: 'true',
    }));
  const warnings = secrets.flatMap(({ namespace: own, name, reader }) =>
    reader === undefined
      ? []
      : `Secret ${own}/${name} is not held, because ${reader} reads it; the host sees its values`,
  );
  return { sources: withChanges(sources, changes), warnings };
}

function isMarked({ top }: KubernetesObject): boolean {
  return Boolean(textIn(mapIn(mapIn(top, 'metadata'), 'annotations'), HELD_ANNOTATION));
}

function outsideReader(
  secret: FoundSecret,
  objects: readonly KubernetesObject[],
  namespace: string,
): string | undefined {
  if (NODE_TYPES.test(textIn(secret.object.top, 'type') ?? '')) return 'Kubernetes';
  const proxy = objects.find(({ kind, top }) =>
    attempt(
      ignore,
      () =>
        Object.hasOwn(CERTIFICATE_FIELDS, kind) &&
        (textIn(mapIn(top, 'metadata'), 'namespace') ?? namespace) === secret.namespace &&
        namesIn(top.value['spec'], CERTIFICATE_FIELDS[kind] ?? []).includes(secret.name),
    ),
  );
  return proxy && `the controller of ${proxy.kind} ${textIn(mapIn(proxy.top, 'metadata'), 'name')}`;
}

/** The values of these fields at any depth, where each is a name or a list of references. */
function namesIn(value: unknown, fields: readonly string[]): readonly unknown[] {
  if (!isObject(value) && !Array.isArray(value)) return [];
  return Object.entries(value).flatMap(([key, item]) =>
    fields.includes(key)
      ? [item].flat().map((one: unknown) => (isObject(one) ? one['name'] : one))
      : namesIn(item, fields),
  );
}
