/**
 * A placeholder stands for a key of a Secret in environment variables and commands. The kubelet
 * copies it wherever `$(NAME)` refers to the variable, and the launcher replaces it in the guest.
 */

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
