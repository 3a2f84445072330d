/** Recognizes values of Secrets and ConfigMaps that another tool replaces later. */
import { mapIn } from './pods.ts';
import type { Fields, Located } from '../fields.ts';

/** A value that stands for another one. */
export interface Placeholder {
  /** Completes "the value is …". */
  readonly description: string;
  /** False if an application could also want this very text. */
  readonly isCertain: boolean;
  /** A command that prints FILE with the real values. */
  readonly command?: string;
}

/** The ciphertext of SOPS, which is the same in YAML, JSON, dotenv and INI files. */
export const SOPS: Placeholder = {
  description: 'encrypted with SOPS',
  isCertain: true,
  command: 'sops decrypt FILE',
};
/** Kata's agent unseals the variables and the top-level files of a volume that start like this. */
export const KATA_SEALED: Placeholder = { description: "sealed for Kata's agent", isCertain: true };
/** Programs and shells expand the same syntax. */
export const VARIABLE_IN_LINE: Placeholder = {
  description: 'text with a placeholder that Flux or envsubst may substitute',
  isCertain: false,
};
/** The same in several lines, which are usually a script or a program's own template. */
export const VARIABLE_IN_FILE: Placeholder = { ...VARIABLE_IN_LINE };

const ARGO_VAULT: Placeholder = {
  description: 'a placeholder of argocd-vault-plugin',
  isCertain: true,
  command: 'argocd-vault-plugin generate FILE',
};
const VALS: Placeholder = {
  description: 'a reference of vals',
  isCertain: true,
  command: 'vals eval -f FILE',
};
const VARIABLE: Placeholder = {
  description: 'a placeholder for variable substitution, as by Flux',
  isCertain: true,
  command: 'flux envsubst < FILE',
};
const WEBHOOK: Placeholder = {
  description: "a reference that Vault's secrets webhook replaces",
  isCertain: true,
};

/** Repetitions are bounded, so that a long value takes linear time. */
const PATTERNS: readonly (readonly [RegExp, Placeholder])[] = [
  [/ENC\[AES256_GCM,data:/, SOPS],
  [/^sealed\./, KATA_SEALED],
  [/<path:[^#<>\n]{1,512}#[^<>\n]{1,512}>/, ARGO_VAULT],
  [/\b(?:secret)?ref\+[a-z0-9]{1,32}:\/\//, VALS],
  [/(?:^(?:>>)?|\$\{(?:>>)?)(?:vault|bao):(?:v\d+:|[^\s#]{1,512}#)/, WEBHOOK],
  [/^\$\{[A-Za-z_]\w*(?:[:=-][^}\n]*)?\}\n?$/, VARIABLE],
  [/(?<!\$)\$\{[A-Za-z_]\w{0,128}(?::?[=-][^}\n]{0,512})?\}/, VARIABLE_IN_LINE],
];
/** With the annotation `avp.kubernetes.io/path`, any `<key>` is a placeholder. */
const ARGO_KEY = /<[^<>\n]{1,512}>/;

/** Undefined for an ordinary value. */
export function placeholderIn(text: string): Placeholder | undefined {
  const found = PATTERNS.find(([pattern]) => pattern.test(text))?.[1];
  return found === VARIABLE_IN_LINE && text.trimEnd().includes('\n') ? VARIABLE_IN_FILE : found;
}

/** False for a value that is empty or a placeholder, because it is probably filled in later. */
export function isFinal(value: Uint8Array = new Uint8Array()): boolean {
  return value.length > 0 && placeholderIn(Buffer.from(value).toString()) === undefined;
}

/** The placeholders of a Secret or ConfigMap, by key. They may stand in `data` without base64. */
export function placeholdersOf(
  kind: string,
  top: Located<Fields>,
): ReadonlyMap<string, Placeholder> {
  const annotations = mapIn(mapIn(top, 'metadata'), 'annotations').value;
  const hasArgoPath = 'avp.kubernetes.io/path' in annotations;
  const [encoded, plain] = kind === 'Secret' ? ['data', 'stringData'] : ['binaryData', 'data'];
  const find = (text: string): Placeholder | undefined => {
    const found = hasArgoPath && ARGO_KEY.test(text) ? ARGO_VAULT : placeholderIn(text);
    const isIgnored = found === ARGO_VAULT && annotations['avp.kubernetes.io/ignore'] === 'true';
    return isIgnored ? undefined : found;
  };
  const found = new Map<string, Placeholder>();
  for (const name of [encoded, plain]) {
    for (const [key, value] of Object.entries(mapIn(top, name).value)) {
      const text = typeof value === 'string' ? value : '';
      const decoded = name === encoded ? Buffer.from(text, 'base64').toString() : '';
      const placeholder = find(text) ?? find(decoded);
      if (placeholder === undefined) found.delete(key);
      else found.set(key, placeholder);
    }
  }
  return found;
}
