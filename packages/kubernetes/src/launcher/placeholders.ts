/**
 * A placeholder stands for a key of a Secret in environment variables and commands. The kubelet
 * copies it wherever `$(NAME)` refers to the variable, and the launcher replaces it in the guest.
 */
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { expandStatic } from '../policy/expansion.ts';

/** Where the launcher reads the values, each from the file SECRET/KEY. */
export const VARIABLES_PATH = '/witan-variables';
/** Starts the name of each volume that is mounted there. */
export const VARIABLES_PREFIX = 'witan-variables-';

const START = '<witan-secret:';
const PLACEHOLDER = /<witan-secret:([^/>]+)\/([^/>]+)>/g;

/** One key of a Secret in the pod's namespace. */
export interface SecretKeyName {
  readonly secret: string;
  readonly key: string;
}

/** The text that stands for a key. */
export function placeholderOf({ secret, key }: SecretKeyName): string {
  return `${START}${secret}/${key}>`;
}

/** Whether the launcher would find something to replace in a text. */
export function hasPlaceholder(text: string): boolean {
  return text.includes(START);
}

/** The keys that a text stands for. */
export function keysIn(text: string): readonly SecretKeyName[] {
  return [...text.matchAll(PLACEHOLDER)].map(([, secret = '', key = '']) => ({ secret, key }));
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
