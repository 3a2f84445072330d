/**
 * Computes a container's environment variables as Kubernetes and containerd do: the image's, then
 * `envFrom`, then `env`. Later entries override earlier ones with the same name.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ImageConfiguration } from '@witan/oci';
import {
  asFields,
  asText,
  field,
  invalid,
  optionalList,
  requiredField,
  type Fields,
  type Located,
} from '../../fields.ts';
import { textIn } from '../../objects/pods.ts';
import type { ContentKind } from '../contents.ts';
import type { HostVariable, PolicyText } from '../document.ts';
import { expand, joined, type LookUp, type StaticLookUp } from './expansion.ts';
import { fieldValue } from './field-references.ts';
import type { PolicySource } from '../subject.ts';

/** containerd's default if the image sets no PATH. */
export const DEFAULT_PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** CRI-O sets this in every container, also without a terminal. */
export const TERMINAL = 'TERM=xterm';

/** Names of the variables that the kubelet makes for Services. */
export const SERVICE_VARIABLE: RegExp =
  /^[A-Z][A-Z0-9_]*_(SERVICE_(HOST|PORT(_\w+)?)|PORT(_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)?)$/;
/** Matches any value: the name is declared, but the host supplies the value. */
const ANY = '^';
/** The environment variable with the index of a pod in an indexed Job. */
export const JOB_INDEX: string = 'JOB_COMPLETION_INDEX';

type Variable = { readonly text: PolicyText } | Omit<HostVariable, 'name'>;

/** Environment variables of one container. */
export interface Environment {
  readonly fixed: readonly PolicyText[];
  /** Entries of the image that containerd sends although a later one replaces them. */
  readonly shadowed: readonly string[];
  readonly fromHost: readonly HostVariable[];
  /** For references in its command. */
  readonly lookUp: LookUp;
  /** Lookup for probes, which see only literal values from the pod spec. */
  readonly lookUpStatic: StaticLookUp;
}

/** @throws KubernetesError for a variable that the guest could not check */
export function environmentOf(
  container: Located<Fields>,
  image: ImageConfiguration,
  source: PolicySource,
): Environment {
  // CRI-O sends its defaults first, even those that a later entry replaces.
  const defaults = source.containerRuntime === 'cri-o' ? [DEFAULT_PATH, TERMINAL] : [];
  const entries = [...defaults, ...image.environment];
  const ofImage = new Map([DEFAULT_PATH, ...entries].map(splitEntry));
  const declared = new Map<string, Variable>();
  const statics = new Map<string, string>();
  const hasLinks = field(source.spec, 'enableServiceLinks')?.value !== false;
  /** Variables from the host that a value refers to. */
  const referenced = new Set<string>();
  const lookUp: LookUp = (name) => {
    const variable = declared.get(name);
    if (variable !== undefined && 'text' in variable) return variable.text;
    const isLink = SERVICE_VARIABLE.test(name) && (hasLinks || name.startsWith('KUBERNETES_'));
    if (variable === undefined && !isLink) return undefined;
    referenced.add(name);
    // The image's value is written into the pod unless a later entry sets the name.
    return variable === undefined && ofImage.has(name) ? undefined : [{ variable: name }];
  };
  for (const item of optionalList(container, 'envFrom')) {
    for (const [name, variable] of variablesFrom(asFields(item), source)) {
      declared.set(name, variable);
    }
  }
  for (const item of optionalList(container, 'env')) {
    const entry = asFields(item);
    const name = asText(requiredField(entry, 'name'));
    const variable = variableOf(entry, source, lookUp);
    if (variable !== undefined) {
      if (referenced.has(name) && !isDeepStrictEqual(variable, declared.get(name)))
        throw redefined(entry, name);
      declared.set(name, variable);
    }
    // For probes the kubelet looks at `value` alone, which is empty beside `valueFrom`.
    statics.set(name, textIn(entry, 'value') ?? '');
  }
  // The Job controller appends this entry to `env`.
  if (source.isIndexed === true && !statics.has(JOB_INDEX)) {
    declared.set(JOB_INDEX, { form: '^[0-9]+$', optional: false });
    statics.set(JOB_INDEX, '');
  }
  const names = entries.map((entry) => splitEntry(entry)[0]);
  // With a terminal, it sends TERM twice.
  if (defaults.length > 0 && container.value['tty'] === true) names.push('TERM');
  return {
    ...merged(ofImage, declared),
    shadowed: entries.filter((entry, index) => {
      const [name] = splitEntry(entry);
      return declared.has(name) || names.lastIndexOf(name) > index;
    }),
    lookUp,
    lookUpStatic: (name) => statics.get(name),
  };
}

/** The guest sees only a variable's final value, so it could not check a use of an earlier one. */
function redefined({ path }: Located, name: string): Error {
  const expected = `another name: $(${name}) is used before this entry or in it`;
  return invalid({ path, value: name }, expected);
}

/** Name and value of `NAME=value`. */
export function splitEntry(entry: string): readonly [string, string] {
  const at = entry.indexOf('=');
  return at === -1 ? [entry, ''] : [entry.slice(0, at), entry.slice(at + 1)];
}

function merged(
  ofImage: ReadonlyMap<string, string>,
  declared: ReadonlyMap<string, Variable>,
): Pick<Environment, 'fixed' | 'fromHost'> {
  const fixed: PolicyText[] = [];
  const fromHost: HostVariable[] = [];
  const all = new Map<string, Variable>([
    ...[...ofImage].map(([name, text]) => [name, { text }] as const),
    ...declared,
  ]);
  for (const [name, variable] of all) {
    if (!('text' in variable)) fromHost.push({ name, ...variable });
    else if (typeof variable.text === 'string') fixed.push(`${name}=${variable.text}`);
    else fixed.push(joined([`${name}=`, ...variable.text]));
  }
  return { fixed, fromHost };
}

function variableOf(
  entry: Located<Fields>,
  source: PolicySource,
  lookUp: LookUp,
): Variable | undefined {
  const from = field(entry, 'valueFrom');
  if (from === undefined) return { text: expand(textIn(entry, 'value') ?? '', lookUp) };
  const fields = asFields(from);
  const ofPod = field(fields, 'fieldRef');
  if (ofPod !== undefined) {
    const value = fieldValue(requiredField(asFields(ofPod), 'fieldPath'), source);
    return 'text' in value ? value : { ...value, optional: false };
  }
  if (field(fields, 'resourceFieldRef') !== undefined) return { form: '^[0-9]+$', optional: false };
  const ofMap = field(fields, 'configMapKeyRef');
  if (ofMap !== undefined) return valueIn('ConfigMap', asFields(ofMap), source);
  const ofSecret = field(fields, 'secretKeyRef');
  if (ofSecret !== undefined) return valueIn('Secret', asFields(ofSecret), source);
  throw invalid(from, 'fieldRef, resourceFieldRef, configMapKeyRef or secretKeyRef');
}

function valueIn(
  kind: ContentKind,
  reference: Located<Fields>,
  source: PolicySource,
): Variable | undefined {
  const contents = source.contents(kind, textIn(reference, 'name') ?? '', 'environment');
  const key = asText(requiredField(reference, 'key'));
  const isOptional = field(reference, 'optional')?.value === true;
  const value = contents?.get(key);
  if (value !== undefined) return valueOf(kind, value);
  if (kind === 'Secret' && contents === undefined) return { form: ANY, optional: isOptional };
  if (isOptional) return undefined;
  throw invalid(reference, `a ${kind} in the files that has the key ${key}`);
}

/** The host can read the policy, so it must not contain a Secret's value unless that is sealed. */
function valueOf(kind: ContentKind, value: Uint8Array): Variable {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(value);
  const isPublic = kind === 'ConfigMap' || text.startsWith('sealed.');
  return isPublic ? { text } : { form: ANY, optional: false };
}

function variablesFrom(
  entry: Located<Fields>,
  source: PolicySource,
): readonly (readonly [string, Variable])[] {
  const prefix = textIn(entry, 'prefix') ?? '';
  return (['ConfigMap', 'Secret'] as const).flatMap((kind) => {
    const found = field(entry, kind === 'ConfigMap' ? 'configMapRef' : 'secretRef');
    if (found === undefined) return [];
    const reference = asFields(found);
    const contents = source.contents(kind, textIn(reference, 'name') ?? '', 'envFrom');
    if (contents === undefined) {
      if (field(reference, 'optional')?.value === true) return [];
      const other = kind === 'Secret' ? '; or list them in env with secretKeyRef' : '';
      throw invalid(reference, `a ${kind} in the files, so that its keys are known${other}`);
    }
    return [...contents].map(([key, value]) => [prefix + key, valueOf(kind, value)] as const);
  });
}
