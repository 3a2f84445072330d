/** Finds where a pod uses Secrets: in volumes and in environment variables. */
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { hasPlaceholder, keysIn } from '../launcher/placeholders.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import type { FindContents } from '../policy/contents.ts';
import { expandStatic } from '../policy/container/expansion.ts';

/** An environment variable whose value comes from a Secret. */
export interface SecretVariable {
  readonly path: string;
  /** `PREFIX*` for an `envFrom` whose keys are unknown. */
  readonly name: string;
  readonly secret: string;
  readonly key: string;
  /** Its entry in `env`; undefined if it comes from `envFrom`. */
  readonly entry?: Record<string, unknown>;
}

/** The variables of a container that come from `secretKeyRef`, or from a Secret in `envFrom`. */
export function secretVariables(
  container: Located<Fields>,
  contents: FindContents,
): readonly SecretVariable[] {
  const entries = (list: string) => optionalList(container, list).map(asFields);
  const whole = new Map<string, SecretVariable>();
  for (const entry of entries('envFrom')) {
    const prefix = textIn(entry, 'prefix') ?? '';
    const map = textIn(mapIn(entry, 'configMapRef'), 'name') ?? '';
    for (const key of contents('ConfigMap', map, 'envFrom')?.keys() ?? [])
      whole.delete(prefix + key);
    const secret = textIn(mapIn(entry, 'secretRef'), 'name');
    if (secret === undefined) continue;
    for (const key of contents('Secret', secret, 'envFrom')?.keys() ?? ['*']) {
      whole.set(prefix + key, { path: entry.path, name: prefix + key, secret, key });
    }
  }
  const single = entries('env').flatMap((entry) => {
    const reference = mapIn(mapIn(entry, 'valueFrom'), 'secretKeyRef');
    const [secret, key = ''] = [textIn(reference, 'name'), textIn(reference, 'key')];
    const name = textIn(entry, 'name') ?? '';
    return secret === undefined
      ? []
      : [{ path: entry.path, name, secret, key, entry: entry.value }];
  });
  return [...whole.values(), ...single];
}

/** The imported secrets that a volume contains. */
export function heldInVolume(volume: Located<Fields>, findHeld: FindHeld): readonly string[] {
  const parts = [volume, ...optionalList(mapIn(volume, 'projected'), 'sources').map(asFields)];
  return parts.flatMap((part) => {
    const reference = mapIn(part, 'secret');
    const held = findHeld(textIn(reference, 'name') ?? textIn(reference, 'secretName') ?? '');
    const keys = optionalList(reference, 'items').map((item) => textIn(asFields(item), 'key'));
    const chosen = [...(held ?? [])].filter(([key]) => keys.length === 0 || keys.includes(key));
    return chosen.map(([, name]) => name);
  });
}

/** The imported secrets that a pod specification refers to in any way. */
export function heldInPod(
  spec: Located<Fields>,
  contents: FindContents,
  findHeld: FindHeld,
): readonly string[] {
  const items = (list: string) => optionalList(spec, list).map(asFields);
  const variables = [...items('initContainers'), ...items('containers')].flatMap((container) => [
    ...secretVariables(container, contents),
    ...[...variablesToFill(container).values()].flatMap(keysIn),
  ]);
  return [
    ...items('volumes').flatMap((volume) => heldInVolume(volume, findHeld)),
    ...variables.flatMap(({ secret, key }) => findHeld(secret)?.get(key) ?? []),
  ];
}

/** The variables of a container that have placeholders once the kubelet has expanded them. */
export function variablesToFill(container: Located<Fields>): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  for (const entry of optionalList(container, 'env').map(asFields)) {
    const { name, value: text } = entry.value;
    if (typeof name !== 'string') continue;
    // The policy and the API server report values that are not strings.
    const value = typeof text === 'string' ? expandStatic(text, (other) => values.get(other)) : '';
    if (hasPlaceholder(value)) values.set(name, value);
    else values.delete(name);
  }
  return values;
}

/** Finds the held keys of a Secret in a pod's namespace, with their imported secrets. */
export type FindHeld = (secret: string) => ReadonlyMap<string, string> | undefined;
