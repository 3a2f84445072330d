/** The ConfigMaps and Secrets defined in a deployment's files. */
import { Buffer } from 'node:buffer';
import { asText, field, type Fields, type Located } from '../fields.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import { isBuiltIn, mapIn, textIn } from '../objects/pods.ts';
import { announcedSecret } from './announced-secrets.ts';

/** An object's data by key. */
export type Contents = ReadonlyMap<string, Uint8Array>;

type Use = 'volume' | 'environment' | 'envFrom';
type ContentsByUse = Readonly<Partial<Record<Use, Contents>>>;

/** Kinds of objects that a pod can mount or take variables from. */
export type ContentKind = 'ConfigMap' | 'Secret';

/**
 * Finds an object by kind and name in the pod's namespace.
 *
 * @param use `environment` leaves out a ConfigMap's `binaryData`, which only volumes get.
 *   `envFrom` also finds a Secret of which only the keys are known; its values are empty.
 */
export type FindContents = (kind: ContentKind, name: string, use?: Use) => Contents | undefined;

/** The held keys of a Secret. */
export interface HeldKeys {
  readonly namespace: string;
  readonly name: string;
  /** The names of the imported secrets, by key. */
  readonly held: ReadonlyMap<string, string>;
}

/**
 * @param external held Secrets that are not in the files. A variable can name other keys of them,
 *   which the host supplies.
 * @returns a function that gives the lookup for a namespace
 */
export function contentsOf(
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
  external: readonly HeldKeys[] = [],
): (namespace: string) => FindContents {
  const found = new Map<string, ContentsByUse>();
  for (const { namespace, name, held } of external) {
    const empty = new Map([...held.keys()].map((key) => [key, new Uint8Array()]));
    found.set(keyOf('Secret', namespace, name), { volume: empty, envFrom: empty });
  }
  for (const object of objects) {
    const secret = announcedSecret(object);
    if (secret === undefined) continue;
    const namespace = textIn(mapIn(object.top, 'metadata'), 'namespace') || defaultNamespace;
    const envFrom = new Map(secret.keys.map((key) => [key, new Uint8Array()]));
    found.set(keyOf('Secret', namespace, secret.name), { envFrom });
  }
  for (const { kind, apiVersion, top } of objects) {
    if (!(kind === 'ConfigMap' || kind === 'Secret') || !isBuiltIn(apiVersion)) continue;
    // The cluster fills in the data of such a Secret.
    if (top.value['type'] === 'kubernetes.io/service-account-token') continue;
    const metadata = mapIn(top, 'metadata');
    const namespace = textIn(metadata, 'namespace') || defaultNamespace;
    const name = textIn(metadata, 'name') ?? '';
    found.set(keyOf(kind, namespace, name), readContents(kind, top));
  }
  return (namespace) =>
    (kind, name, use = 'volume') =>
      found.get(keyOf(kind, namespace, name))?.[use];
}

function keyOf(kind: string, namespace: string, name: string): string {
  return JSON.stringify([kind, namespace, name]);
}

/** Node.js decodes any text. Kubernetes skips only line breaks, and requires padding. */
export function isBase64(text: string): boolean {
  const joined = text.replaceAll(/[\r\n]/g, '');
  return joined.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(joined);
}

/** The data of one ConfigMap or Secret. */
export function readContents(kind: ContentKind, top: Located<Fields>): ContentsByUse {
  const [plain, encoded] = kind === 'ConfigMap' ? ['data', 'binaryData'] : ['stringData', 'data'];
  const textsOf = (key: string): readonly (readonly [string, string])[] => {
    const fields = mapIn({ ...top, isSecret: kind === 'Secret' }, key);
    return Object.keys(fields.value).map((name) => {
      const value = field(fields, name);
      return [name, value === undefined ? '' : asText(value)] as const;
    });
  };
  // Kubernetes rejects other text, so it is a placeholder that a tool such as SOPS replaces first.
  const decoded = textsOf(encoded).map(
    ([key, text]) => [key, Buffer.from(text, isBase64(text) ? 'base64' : 'utf8')] as const,
  );
  const texts = textsOf(plain).map(([key, text]) => [key, Buffer.from(text, 'utf8')] as const);
  // Where both have a key, stringData replaces data; a ConfigMap cannot have it in both.
  const volume = new Map([...decoded, ...texts]);
  const environment = kind === 'ConfigMap' ? new Map(texts) : volume;
  return { volume, environment, envFrom: environment };
}
