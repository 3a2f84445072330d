/** Names the Secrets and ConfigMaps whose values are filled in after `generate` has read them. */
import { CHANGING } from '../inject/volumes/pinned-contents.ts';
import type { Warning } from '../report.ts';
import { clip } from '../errors.ts';
import { containersOf, type Fields, type Located } from '../fields.ts';
import { secretsIn } from '../held/secrets.ts';
import { HOST_PREFIX, HELD_ANNOTATION } from '../objects/names.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { productsOf } from '../objects/producers.ts';
import { readContents } from '../policy/contents.ts';
import { fromEach, mapsAt, type NamedObject } from '../objects/named.ts';
import type { CheckedDeployment, CheckedPod } from './deployment.ts';
import {
  isFinal,
  KATA_SEALED,
  placeholdersOf,
  SOPS,
  VARIABLE_IN_LINE,
} from '../objects/placeholders.ts';
import type { Placeholder } from '../objects/placeholders.ts';

/** A pod's reference to a Secret or ConfigMap. */
interface Use {
  readonly user: CheckedPod;
  readonly kind: 'Secret' | 'ConfigMap';
  readonly name: unknown;
  /** Undefined: all keys. */
  readonly keys: readonly unknown[] | undefined;
  /** Undefined for environment variables. */
  readonly volume: string | undefined;
}

/** Annotations and labels that make a controller fill an object. */
const FILL_REQUESTS: readonly string[] = [
  'secret-generator.v1.mittwald.de/autogenerate',
  'replicator.v1.mittwald.de/replicate-from',
  'reflector.v1.k8s.emberstack.com/reflects',
  'sealedsecrets.bitnami.com/patch',
  'service.beta.openshift.io/inject-cabundle',
  'config.openshift.io/inject-trusted-cabundle',
];
const FLUX_SUBSTITUTE = 'kustomize.toolkit.fluxcd.io/substitute';
const HOLD = `mark it with ${HELD_ANNOTATION} and import the real values with witan secret set`;

/** Such a value is measured as it is in the files, so the pod refuses the real one. */
export function lateValues(deployment: CheckedDeployment): readonly Warning[] {
  const uses = fromEach(deployment.pods, usesOf);
  const usesOfObject = Map.groupBy(uses, ({ user, kind, name }) =>
    JSON.stringify([user.pod.namespace, kind, name]),
  );
  const used = (namespace: string, kind: string, name: unknown): readonly Use[] =>
    usesOfObject.get(JSON.stringify([namespace, kind, name])) ?? [];
  return fromEach(deployment.objects, (object) => {
    const { type, namespace, name } = object;
    const products = productsOf(object);
    const texts =
      products.length > 0
        ? products.flatMap((secret) =>
            ofProduct(deployment, object, secret, used(namespace, 'Secret', secret)),
          )
        : [...ofValues(deployment, object, used(namespace, type, name)), ...ofEncrypted(object)];
    return texts.map((text) => ({ path: object.top.path, text }));
  });
}

function usesOf(user: CheckedPod): readonly Use[] {
  const { spec } = user.pod;
  return (['Secret', 'ConfigMap'] as const).flatMap((kind) => {
    const key = kind === 'Secret' ? 'secret' : 'configMap';
    const use = ({ value, path }: Located<Fields>, volume?: string): Use => {
      const items = mapsAt({ value, path }, 'items[]').map((item) => item.value['key']);
      const keys = 'key' in value ? [value['key']] : items.length > 0 ? items : undefined;
      return { user, kind, name: value['name'] ?? value['secretName'], keys, volume };
    };
    const files = mapsAt(spec, 'volumes[]').flatMap((volume) => {
      const name = (textIn(volume, 'name') ?? '').replace(HOST_PREFIX, '');
      const sources = [key, `projected.sources[].${key}`].flatMap((path) => mapsAt(volume, path));
      return isChanging(user, name) ? [] : sources.map((source) => use(source, name));
    });
    const variables = containersOf(spec, 'init-last').flatMap((container) =>
      [`env[].valueFrom.${key}KeyRef`, `envFrom[].${key}Ref`].flatMap((path) =>
        mapsAt(container, path).map((source) => use(source)),
      ),
    );
    const isLeft = ({ name }: Use): boolean =>
      kind === 'Secret' && isChanging(user, `secret/${String(name)}`);
    return [...files, ...variables.filter((one) => !isLeft(one))];
  });
}

function isChanging({ pod }: CheckedPod, item: string): boolean {
  const listed = (textIn(pod.annotations, CHANGING.key) ?? '').split(/[\s,]+/);
  return listed.includes(item) || listed.includes('*');
}

function ofValues(
  deployment: CheckedDeployment,
  object: NamedObject,
  uses: readonly Use[],
): readonly string[] {
  if (uses.length === 0) return [];
  const held = heldKeysOf(object);
  const request = FILL_REQUESTS.find(
    (key) => key in object.annotations.value || key in object.labels,
  );
  if (request !== undefined && held.size === 0) {
    return [`a controller fills ${object.title} (${request}), ${consequence(object, uses)}`];
  }
  const found = [...placeholdersOf(object.kind, object.top)].flatMap(([key, placeholder]) => {
    const users = uses.filter(
      ({ keys, volume }) =>
        (keys?.includes(key) ?? true) && (placeholder !== KATA_SEALED || volume !== undefined),
    );
    const counts = users.length > 0 && isReplaced(deployment, object, placeholder);
    return counts ? [{ key, placeholder, users }] : [];
  });
  const open = found.filter(({ key }) => !held.has(key));
  const [first] = open.length > 0 ? open : found;
  if (first === undefined) return [];
  const { description, command } = first.placeholder;
  const start = `${object.title}: the value of ${clip(first.key)} is ${description}, `;
  const users = open.flatMap((one) => one.users.map((use) => ({ ...use, keys: [one.key] })));
  if (open.length > 0) return [start + consequence(object, users)];
  const pipe = command === undefined ? '' : `${command} | `;
  return [`${start}so import the real values: ${pipe}witan secret set -f -`];
}

function heldKeysOf(object: NamedObject): ReadonlyMap<string, string> {
  return secretsIn([object], object.namespace, () => undefined)[0]?.held ?? new Map();
}

/** Rules out the forms that a ConfigMap's scripts and files usually have for their own purposes. */
function isReplaced(
  { find }: CheckedDeployment,
  object: NamedObject,
  placeholder: Placeholder,
): boolean {
  const { kind, top, annotations, labels } = object;
  if (placeholder === SOPS) return kind === 'Secret' || 'sops' in top.value;
  if (placeholder.isCertain) return true;
  const choice = annotations.value[FLUX_SUBSTITUTE] ?? labels[FLUX_SUBSTITUTE];
  if (choice !== undefined) return choice !== 'disabled';
  const isSubstituted = find('Kustomization.kustomize.toolkit.fluxcd.io').some(
    (one) => 'postBuild' in mapIn(one.top, 'spec').value,
  );
  return isSubstituted || (kind === 'Secret' && placeholder === VARIABLE_IN_LINE);
}

function consequence(object: NamedObject, uses: readonly Use[]): string {
  const isSecret = object.kind === 'Secret';
  const measured = uses.filter((use) => isMeasured(object, use));
  if (measured.length === 0) {
    return `and the host sees and can change what ${titlesOf(uses)} gets; ${HOLD}`;
  }
  const items = measured.flatMap(
    ({ volume }) => volume ?? (isSecret ? `secret/${object.name}` : []),
  );
  const changing = [...new Set(items)].join(', ');
  const ways = [
    isSecret ? HOLD : 'run generate on the final values',
    ...(changing === '' ? [] : [`let the host supply them with "${CHANGING.key}: ${changing}"`]),
  ];
  return `but ${titlesOf(measured)} accepts only the contents in the files; ${ways.join(', or ')}`;
}

/** A variable from a Secret stays with the host unless its value looks final. */
function isMeasured({ kind, top }: NamedObject, { volume, keys }: Use): boolean {
  if (kind !== 'Secret' || volume !== undefined) return true;
  const values = [...(readContents(kind, top).environment ?? [])];
  return values.some(([key, value]) => (keys?.includes(key) ?? true) && isFinal(value));
}

function titlesOf(uses: readonly Use[]): string {
  return [...new Set(uses.map(({ user }) => user.title))].join(', ');
}

function ofProduct(
  { find }: CheckedDeployment,
  producer: NamedObject,
  secret: string,
  uses: readonly Use[],
): readonly string[] {
  if (uses.length === 0) return [];
  const start = `${producer.title} fills Secret ${secret}`;
  const stub = find('Secret', producer.namespace).find(({ name }) => name === secret);
  if (stub !== undefined && heldKeysOf(stub).size === 0) {
    return [`${start}, ${consequence(stub, uses)}`];
  }
  const remedy =
    stub === undefined
      ? `replace it with a Secret that lists the keys with empty values, ${HOLD}`
      : 'remove it, because the Secret is held';
  return [`${start} outside the guest, where the host sees the values; ${remedy}`];
}

/** SOPS encrypts every value of a document unless it is given `encrypted_regex`. */
function ofEncrypted({ top, kind, name }: NamedObject): readonly string[] {
  const isData = (kind === 'Secret' || kind === 'ConfigMap') && !name.startsWith('ENC[');
  if (isData || !('sops' in top.value)) return [];
  return [
    'this document is encrypted with SOPS, so generate cannot read it; encrypt only the values ' +
      'of Secrets, with --encrypted-regex "^(data|stringData)$"',
  ];
}
