/** `--hold-secrets`: marks every Secret of a deployment that only pods need to read. */
import { isObject } from '@witan/core';
import { HELD_ANNOTATION } from '../objects/names.ts';
import { objectsOf, type KubernetesObject } from '../objects/objects.ts';
import { mapIn, templatesOf, textIn } from '../objects/pods.ts';
import { contentsOf } from '../policy/contents.ts';
import { attempt } from '../report.ts';
import { withChanges } from '../yaml/source-changes.ts';
import type { Source } from '../yaml/source.ts';
import { heldIn, NODE_TYPES, secretsIn, type FoundSecret } from './secrets.ts';
import { heldInPod } from '../inject/secret-uses.ts';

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
  const used = usedByPods(secrets, objects, namespace);
  const warnings = secrets.flatMap((secret) => {
    const title = titleOf(secret);
    if (secret.reader !== undefined) {
      return `${title} is not held, because ${secret.reader} reads it; the host sees its values`;
    }
    return used.has(title)
      ? []
      : `${title} is held, but no pod in the files uses it; if a program reads it from ` +
          `Kubernetes, annotate the Secret with ${HELD_ANNOTATION}: "false"`;
  });
  return { sources: withChanges(sources, changes), warnings };
}

function titleOf({ namespace, name }: FoundSecret): string {
  return `Secret ${namespace}/${name}`;
}

/** The titles of the Secrets of which some pod mounts a key, or has one in a variable. */
function usedByPods(
  secrets: readonly FoundSecret[],
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
): ReadonlySet<string> {
  const titles = (one: FoundSecret): FoundSecret['held'] =>
    new Map([...one.contents.keys()].map((key) => [key, titleOf(one)]));
  const titlesIn = heldIn(secrets.map((one) => ({ ...one, held: titles(one) })));
  const contentsIn = contentsOf(
    secrets.map(({ object }) => object),
    defaultNamespace,
  );
  const usedBy = (object: KubernetesObject): readonly string[] => {
    const namespace = textIn(mapIn(object.top, 'metadata'), 'namespace') || defaultNamespace;
    return templatesOf(object).flatMap(({ template }) =>
      heldInPod(mapIn(template, 'spec'), contentsIn(namespace), titlesIn(namespace)),
    );
  };
  return new Set(objects.flatMap((object) => attempt(ignore, () => usedBy(object)) ?? []));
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
  return proxyReading(secret, objects, namespace);
}

/** Names the proxy outside the pods that takes its certificate from a Secret, if there is one. */
export function proxyReading(
  secret: Pick<FoundSecret, 'namespace' | 'name'>,
  objects: readonly KubernetesObject[],
  namespace: string,
): string | undefined {
  const proxy = objects.find(({ kind, top }) =>
    attempt(
      ignore,
      () =>
        Object.hasOwn(CERTIFICATE_FIELDS, kind) &&
        (textIn(mapIn(top, 'metadata'), 'namespace') || namespace) === secret.namespace &&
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
