/** Removes the values of held Secrets from a deployment, and the charts' hashes of them. */
import type { Fields, Located } from '../fields.ts';
import { objectsOf, type KubernetesObject } from '../objects/objects.ts';
import { mapIn, templatesOf, textIn } from '../objects/pods.ts';
import { contentsOf, type FindContents } from '../policy/contents.ts';
import { attempt, type Report } from '../report.ts';
import { withChanges, type Change } from '../yaml/source-changes.ts';
import type { YamlPath } from '../yaml/edit.ts';
import type { Source } from '../yaml/source.ts';
import { isDigest } from './leftovers.ts';
import { heldIn, refuseUnmarked, secretsIn, type FoundSecret } from './secrets.ts';
import { heldInPod, type FindHeld } from '../inject/secret-uses.ts';

/** kubectl copies the whole object into this annotation. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
/** Keys of checksums that cover a Secret, even on a pod that does not use it. */
const OF_SECRET = /secret|password|credential/i;

/** The transformation reports malformed objects. */
const ignore = (): undefined => undefined;

/** A deployment without held values. */
export interface Cleaned {
  readonly sources: readonly Source[];
  /** The Secrets that have held keys, as they were in the input. */
  readonly held: readonly FoundSecret[];
  readonly warnings: readonly string[];
  /** Names of the files that had a value. */
  readonly emptiedFiles: readonly string[];
}

/** The pod-side lookups, by namespace. */
interface Lookups {
  readonly contents: (namespace: string) => FindContents;
  /** All keys of the Secrets that have a held key. */
  readonly anyKey: (namespace: string) => FindHeld;
}

/**
 * @param formerHeld the imported secrets that the active manifest grants
 * @param report receives the errors of malformed Secrets
 */
export function withoutHeldValues(
  sources: readonly Source[],
  namespace: string,
  formerHeld: readonly string[],
  report: Report,
): Cleaned {
  const secrets = secretsIn(objectsOf(sources, ignore), namespace, report);
  const former = new Set(formerHeld);
  for (const secret of secrets) attempt(report, () => refuseUnmarked(secret, former));
  const held = secrets.filter((one) => one.held.size > 0);
  return removeValues(sources, namespace, held);
}

/** Empties the held keys of these Secrets, which are among the sources. */
export function removeValues(
  sources: readonly Source[],
  namespace: string,
  held: readonly FoundSecret[],
): Cleaned {
  if (held.length === 0) return { sources, held, warnings: [], emptiedFiles: [] };
  const heldObjects = held.map(({ object }) => object);
  const allKeys = ({ contents }: FoundSecret) => new Map([...contents].map(([key]) => [key, key]));
  const lookups: Lookups = {
    contents: contentsOf(heldObjects, namespace),
    anyKey: heldIn(held.map((one) => ({ ...one, held: allKeys(one) }))),
  };
  const warnings: string[] = [];
  const changes = [
    ...held.flatMap(emptied),
    ...objectsOf(sources, ignore).flatMap(
      (object) => attempt(ignore, () => podChanges(object, namespace, lookups, warnings)) ?? [],
    ),
  ];
  const filled = new Set(
    changes.filter(({ value }) => value === '').map(({ document }) => document),
  );
  const emptiedFiles = sources
    .filter(({ documents }) => documents.some((one) => filled.has(one)))
    .map(({ file }) => file.name);
  return { sources: withChanges(sources, changes), held, warnings, emptiedFiles };
}

/** The keys stay, so that the kubelet can mount the Secret and `generate` can run again. */
function emptied({ object, contents, held }: FoundSecret): readonly Change[] {
  const { document, at, top } = object;
  const values = ['data', 'stringData'].flatMap((map) =>
    Object.entries(mapIn(top, map).value)
      .filter(([key, value]) => held.has(key) && value !== '')
      .map(([key]) => ({ document, path: [...at, map, key], value: '' })),
  );
  const isLeaking = (key: string, value: unknown): boolean =>
    key === LAST_APPLIED || isDigest(key, value);
  // Nothing is left to decrypt, and neither SOPS nor kubectl would accept the object.
  const { sops, ...plain } = top.value;
  const dropsSops = sops !== undefined && held.size === contents.size;
  return [
    ...(dropsSops ? [{ document, path: at, value: plain }] : []),
    ...values,
    ...withoutAnnotations(object, [], top, isLeaking).changes,
  ];
}

function podChanges(
  object: KubernetesObject,
  defaultNamespace: string,
  lookups: Lookups,
  warnings: string[],
): readonly Change[] {
  const metadata = mapIn(object.top, 'metadata');
  const namespace = textIn(metadata, 'namespace') ?? defaultNamespace;
  const title = `${object.kind} ${namespace}/${textIn(metadata, 'name') ?? ''}`;
  return templatesOf(object).flatMap(({ path, template }) => {
    const spec = mapIn(template, 'spec');
    const contents = lookups.contents(namespace);
    // A chart hashes the whole Secret, whichever keys the pod uses.
    const usesAnyKey = heldInPod(spec, contents, lookups.anyKey(namespace)).length > 0;
    const isRemoved = (key: string, value: unknown): boolean =>
      isDigest(key, value) && (usesAnyKey || OF_SECRET.test(key));
    const { keys, changes } = withoutAnnotations(object, path, template, isRemoved);
    if (keys.length > 0) {
      warnings.push(`${title}: removed ${keys.join(', ')}, which may be a hash of a held Secret`);
    }
    return changes;
  });
}

function withoutAnnotations(
  { document, at }: KubernetesObject,
  path: YamlPath,
  owner: Located<Fields>,
  isRemoved: (key: string, value: unknown) => boolean,
): { readonly keys: readonly string[]; readonly changes: readonly Change[] } {
  const all = Object.entries(mapIn(mapIn(owner, 'metadata'), 'annotations').value);
  const keys = all.filter(([key, value]) => isRemoved(key, value)).map(([key]) => key);
  const value = Object.fromEntries(all.filter(([key]) => !keys.includes(key)));
  const change = { document, path: [...at, ...path, 'metadata', 'annotations'], value };
  return { keys, changes: keys.length === 0 ? [] : [change] };
}
