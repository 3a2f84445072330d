/**
 * Kubernetes Secrets that Witan holds. An annotation marks them. Their values are imported into the
 * cluster, and the generated Secret keeps only the keys.
 */
import { isObject, textList } from '@witan/core';
import { heldName, isHeldName } from '@witan/manifest';
import { KubernetesError } from '../errors.ts';
import { asText, field, invalid, keyPath, type Fields, type Located } from '../fields.ts';
import type { FindHeld } from '../inject/secret-uses.ts';
import { annotationKeys } from '../inject/index.ts';
import { HELD_ANNOTATION } from '../objects/names.ts';
import { objectsOf, type KubernetesObject } from '../objects/objects.ts';
import { isBuiltIn, mapIn, textIn } from '../objects/pods.ts';
import { readContents, type Contents, type HeldKeys } from '../policy/contents.ts';
import { attempt, type Position, type Report } from '../report.ts';
import { withChanges, type Change } from '../yaml/source-changes.ts';
import type { Source } from '../yaml/source.ts';

/** The node or the control plane reads these, so they cannot be empty. */
export const NODE_TYPES: RegExp =
  /^(kubernetes\.io\/(docker|service-account-token)|bootstrap\.kubernetes\.io\/)/;
/** The suffix that kustomize computes from the values. */
const HASH_SUFFIX = /-[24-9bcdfghkmt]{10}$/;
/** The annotation, also with a misspelt prefix. */
const LIKE_HELD = /^w[\w.]*[/._-]held$/i;

/** A Secret in a deployment's files. */
export interface FoundSecret {
  readonly object: KubernetesObject;
  readonly namespace: string;
  readonly name: string;
  readonly contents: Contents;
  /** The names of the imported secrets, by held key. Empty unless the Secret is marked. */
  readonly held: ReadonlyMap<string, string>;
}

/** One item of `secrets` in the configuration file. */
export interface SecretRule {
  readonly path: string;
  readonly position: Position | undefined;
  readonly matches: (secret: Pick<FoundSecret, 'namespace' | 'name'>) => boolean;
  /** The value of the annotation. */
  readonly held: string;
}

/** @param report receives the errors of malformed Secrets, which are left out */
export function secretsIn(
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
  report: Report,
): readonly FoundSecret[] {
  return objects
    .filter(({ kind, apiVersion }) => kind === 'Secret' && isBuiltIn(apiVersion))
    .flatMap((object) => attempt(report, () => readSecret(object, defaultNamespace)) ?? []);
}

function readSecret(object: KubernetesObject, defaultNamespace: string): FoundSecret {
  const { top } = object;
  const metadata = mapIn(top, 'metadata');
  const namespace = textIn(metadata, 'namespace') || defaultNamespace;
  const name = textIn(metadata, 'name') ?? '';
  const contents: Contents = readContents('Secret', top).volume ?? new Map();
  refuseMisplaced(metadata);
  const keys = heldKeys(mapIn(metadata, 'annotations'), contents);
  const held = new Map(keys.map((key) => [key, heldName(namespace, name, key)]));
  const refuse = (key: string, expected: string, found: string): KubernetesError =>
    new KubernetesError('KUBERNETES_SECRET_NOT_HELD', {
      path: keyPath(top.path, key),
      expected,
      found,
    });
  const type = textIn(top, 'type') ?? '';
  if (held.size > 0 && NODE_TYPES.test(type)) {
    throw refuse('type', 'a Secret that only pods read', type);
  }
  if (type === 'kubernetes.io/ssh-auth' && held.has('ssh-privatekey')) {
    throw refuse('type', 'type Opaque, because Kubernetes rejects an empty ssh-privatekey', type);
  }
  if (held.size > 0 && HASH_SUFFIX.test(name)) {
    const expected = "a name without kustomize's hash of the values; set disableNameSuffixHash";
    throw refuse('metadata', expected, 'a name with a hash suffix');
  }
  const unfit = [...held.values()].find((one) => !isHeldName(one));
  if (unfit !== undefined) {
    throw refuse('metadata', 'NAMESPACE/NAME/KEY with at most 253 characters', unfit.slice(0, 80));
  }
  return { object, namespace, name, contents, held };
}

/** A mark among the labels, or with the wrong indentation, would leave the values in the output. */
function refuseMisplaced(metadata: Located<Fields>): void {
  const inner = Object.keys(metadata.value).filter((key) => isObject(metadata.value[key]));
  for (const { path, value } of [metadata, ...inner.map((key) => mapIn(metadata, key))]) {
    const isRight = (key: string): boolean =>
      key === HELD_ANNOTATION && path === keyPath(metadata.path, 'annotations');
    const wrong = Object.keys(value).find((key) => LIKE_HELD.test(key) && !isRight(key));
    if (wrong === undefined) continue;
    const expected = `${HELD_ANNOTATION} in metadata.annotations`;
    throw invalid({ path: keyPath(path, wrong), value: wrong }, expected);
  }
}

/**
 * A forgotten configuration file must not give a held value to the host (I13).
 *
 * @param former the imported secrets that the active manifest grants
 * @throws KubernetesError KUBERNETES_SECRET_NOT_HELD
 */
export function refuseUnmarked(
  { object: { top }, namespace, name, contents }: FoundSecret,
  former: ReadonlySet<string>,
): void {
  if (textIn(mapIn(mapIn(top, 'metadata'), 'annotations'), HELD_ANNOTATION)) return;
  const names = [...contents.keys()].map((key) => heldName(namespace, name, key));
  const lost = names.find((one) => former.has(one));
  if (lost === undefined) return;
  throw new KubernetesError('KUBERNETES_SECRET_NOT_HELD', {
    path: keyPath(top.path, 'metadata'),
    expected: `${HELD_ANNOTATION} or --config; the value "false" gives the Secret to the host`,
    found: `no mark, although the active manifest holds ${lost}`,
  });
}

/** A misspelt annotation or key is an error, because it would leave a value in the output. */
function heldKeys(annotations: Located<Fields>, contents: Contents): readonly string[] {
  // Charts copy common annotations to every object.
  const known: readonly string[] = [HELD_ANNOTATION, ...annotationKeys()];
  const wrong = Object.keys(annotations.value).find(
    (key) => /^witan\b/i.test(key) && !known.includes(key),
  );
  if (wrong !== undefined) {
    throw invalid({ path: keyPath(annotations.path, wrong), value: wrong }, HELD_ANNOTATION);
  }
  const marked = field(annotations, HELD_ANNOTATION);
  const text = marked === undefined ? '' : asText(marked);
  if (marked === undefined || text === '' || text === 'false') return [];
  const keys = text === 'true' ? [...contents.keys()] : textList(text);
  if (keys.length > 0 && keys.every((key) => contents.has(key))) return keys;
  const listed = [...contents.keys()].join(', ') || 'none; list them with empty values';
  throw invalid(marked, `"true", or some keys of the Secret (${listed})`);
}

/** @returns a function that gives the lookup for a namespace */
export function heldIn(secrets: readonly HeldKeys[]): (namespace: string) => FindHeld {
  const byName = new Map(secrets.map((one) => [`${one.namespace}/${one.name}`, one.held]));
  return (namespace) => (secret) => byName.get(`${namespace}/${secret}`);
}

/**
 * Annotates the Secrets that the rules match, and reports a rule that matches none.
 *
 * @param isUsedElsewhere whether a rule applies to a Secret that is not in the files
 */
export function markHeld(
  sources: readonly Source[],
  rules: readonly SecretRule[],
  namespace: string,
  report: Report,
  isUsedElsewhere: (rule: SecretRule) => boolean = () => false,
): readonly Source[] {
  if (rules.length === 0) return sources;
  const secrets = secretsIn(objectsOf(sources, report), namespace, report);
  const changes = rules.flatMap((rule): readonly Change[] => {
    const { path, position, matches, held } = rule;
    const matching = secrets.filter(matches);
    if (matching.length === 0 && !isUsedElsewhere(rule)) {
      const fields = { path, expected: 'a match for at least one Secret', found: 'no match' };
      report(new KubernetesError('KUBERNETES_FIELD_INVALID', fields), position);
    }
    return matching.map(({ object: { document, at } }) => ({
      document,
      path: [...at, 'metadata', 'annotations', HELD_ANNOTATION],
      value: held,
    }));
  });
  return withChanges(sources, changes);
}
