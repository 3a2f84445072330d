/** Removes the values of held Secrets from a deployment, and the charts' hashes of them. */
import { createHash } from 'node:crypto';
import { RUNTIME_CLASS_PREFIX } from '../custom-kinds.ts';
import type { Fields, Located } from '../fields.ts';
import { objectsOf, type KubernetesObject } from '../objects.ts';
import { mapIn, templatesOf, textIn } from '../pods.ts';
import { contentsOf, type FindContents } from '../policy/contents.ts';
import { attempt, type Report } from '../report.ts';
import { withChanges, type Change } from '../source-changes.ts';
import type { YamlPath } from '../yaml-edit.ts';
import type { DeploymentFile, Source } from '../yaml-source.ts';
import { heldIn, secretsIn, type FindHeld, type FoundSecret } from './secrets.ts';
import { heldInPod } from './uses.ts';

/** kubectl copies the whole object into this annotation. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
/** The output of Helm's `sha1sum`, `sha256sum` or `sha512sum`. */
const DIGEST = /^(sha\d+:)?([0-9a-f]{40}|[0-9a-f]{64}|[0-9a-f]{128})\s*$/;
/** Keys of such annotations, as opposed to one with a commit ID. */
const DIGEST_KEY = /checksum|hash|sha|secret|digest/i;
/** Shorter values occur in any text by chance. */
const SEARCHED_BYTES_MIN = 8;

/** A deployment without held values. */
export interface Cleaned {
  readonly sources: readonly Source[];
  /** The Secrets that have held keys, as they were in the input. */
  readonly held: readonly FoundSecret[];
  readonly warnings: readonly string[];
  /** Names of the files that had a value. */
  readonly emptiedFiles: readonly string[];
}

/** The pod-side lookups of a namespace. */
type Lookups = (namespace: string) => readonly [FindContents, FindHeld];

/** @param report receives the errors of malformed Secrets */
export function withoutHeldValues(
  sources: readonly Source[],
  namespace: string,
  report: Report,
): Cleaned {
  // The transformation reports malformed objects.
  const ignore = (): undefined => undefined;
  const objects = objectsOf(sources, ignore);
  const held = secretsIn(objects, namespace, report).filter((one) => one.held.size > 0);
  if (held.length === 0) return { sources, held, warnings: [], emptiedFiles: [] };
  const [contentsIn, findHeld] = [
    contentsOf(
      held.map(({ object }) => object),
      namespace,
    ),
    heldIn(held),
  ];
  const lookups: Lookups = (name) => [contentsIn(name), findHeld(name)];
  const warnings: string[] = [];
  const changes = [
    ...held.flatMap(emptied),
    ...objects.flatMap(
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
function emptied({ object, held }: FoundSecret): readonly Change[] {
  const { document, at, top } = object;
  const values = ['data', 'stringData'].flatMap((map) =>
    Object.entries(mapIn(top, map).value)
      .filter(([key, value]) => held.has(key) && value !== '')
      .map(([key]) => ({ document, path: [...at, map, key], value: '' })),
  );
  const isLeaking = (key: string, value: unknown): boolean =>
    key === LAST_APPLIED || isDigest(key, value);
  return [...values, ...withoutAnnotations(object, [], top, isLeaking).changes];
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
    const used = [...new Set(heldInPod(spec, ...lookups(namespace)))];
    if (used.length === 0) return [];
    if (textIn(spec, 'runtimeClassName')?.startsWith(RUNTIME_CLASS_PREFIX) !== true) {
      warnings.push(`${title} is not confidential, so it gets empty values for ${used.join(', ')}`);
    }
    const { keys, changes } = withoutAnnotations(object, path, template, isDigest);
    if (keys.length > 0) {
      warnings.push(`${title}: removed ${keys.join(', ')}, which may be a hash of a held Secret`);
    }
    return changes;
  });
}

function isDigest(key: string, value: unknown): boolean {
  return DIGEST_KEY.test(key) && typeof value === 'string' && DIGEST.test(value);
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

/** Warns of held values that the output still contains elsewhere, such as in a database URL. */
export function leftoverWarnings(
  held: readonly FoundSecret[],
  files: readonly DeploymentFile[],
): readonly string[] {
  return held.flatMap(({ contents, held: names }) =>
    [...names].flatMap(([key, name]) => {
      const value = Buffer.from(contents.get(key) ?? []);
      if (value.length < SEARCHED_BYTES_MIN) return [];
      const forms = [value.toString(), value.toString('base64')];
      const needles = [...forms, createHash('sha256').update(value).digest('hex')];
      return files
        .filter(({ text }) => needles.some((needle) => text.includes(needle)))
        .map((file) => `${file.name} has another copy of ${name} or its hash, which the host sees`);
    }),
  );
}
