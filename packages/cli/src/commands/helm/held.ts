/** The held Secrets of a chart: which values to import, and what Kubernetes gets instead. */
import { createHash, randomBytes } from 'node:crypto';
import type { SecretStatus } from '@witan/client';
import { bytesEqual, fieldsOf, isObject } from '@witan/core';
import { objectsOf, readSources, secretKeysIn, toYaml } from '@witan/kubernetes';
import type { DeploymentFile, SecretKey } from '@witan/kubernetes';
import { isImportable } from '../deploy/secrets.ts';
import { CliError } from '../../errors.ts';
import { generatedValueWarnings } from '../../secrets/rendered-values.ts';
import type { Values } from '../../secrets/values.ts';
import type { Inputs } from './record.ts';

/** What is known about the values of the held keys. */
export interface HeldSources {
  readonly names: readonly string[];
  /** Two renderings without `lookup`, through which the host could choose a value. */
  readonly offline: readonly [Values, Values];
  /** The values that Kubernetes has now, from before they were held. */
  readonly inCluster: Values;
  readonly stored: ReadonlyMap<string, SecretStatus>;
  /** From the record of the previous revision. */
  readonly before: Inputs['held'];
  /** Whether the stored values are left over from an application that was removed. */
  readonly areLeftOver?: boolean;
}

/** What to do about them. */
export interface HeldPlan {
  readonly values: Values;
  /** The names whose values differ at each rendering. */
  readonly generated: ReadonlySet<string>;
  /** For the record, without the versions. */
  readonly digests: ReadonlyMap<string, string>;
  readonly notes: readonly string[];
}

/** Starts the value that a held key has in Kubernetes. */
const PLACEHOLDER = 'held-by-witan';
const GENERATED = 'generated';
/** Shorter values occur in any text by chance. */
const SEARCHED_BYTES_MIN = 8;
/** Keys whose values no other object may repeat. Secrets also hold user and host names. */
const SENSITIVE = /pass|secret|token|key|credential|cookie|auth/i;
const HARMLESS = /user(name)?$|name$|\.crt$|\.pub$/i;

/** The values in the Secrets of these files, except those that another tool has yet to fill in. */
export function secretValuesIn(files: readonly DeploymentFile[], namespace: string): Values {
  const keys = secretKeysIn(readSources(files), namespace, () => undefined);
  return new Map(keys.filter(isImportable).map(({ name, value }) => [name, value]));
}

/**
 * A generated value is imported once. A supplied one is imported again when it has changed since
 * the previous revision, so an upgrade does not undo `witan secret set` (I15).
 */
export function planImport(sources: HeldSources): HeldPlan {
  const { names, offline, inCluster, stored, before, areLeftOver = false } = sources;
  const values = new Map<string, Uint8Array>();
  const digests = new Map<string, string>();
  const generated = new Set<string>();
  const [kept, exposed]: [string[], string[]] = [[], []];
  const [first, second] = offline;
  const rendered = new Map([...first].filter(([name]) => names.includes(name)));
  const warnings = generatedValueWarnings(rendered, second, [...stored.keys()]);
  for (const [name, value] of rendered) {
    const again = second.get(name) ?? new Uint8Array();
    const [current, known] = [stored.get(name), before[name]];
    const isGenerated = !bytesEqual(value, again);
    if (isGenerated) generated.add(name);
    const digest = isGenerated ? GENERATED : createHash('sha256').update(value).digest('hex');
    digests.set(name, digest);
    const old = Buffer.from(inCluster.get(name) ?? []);
    const wasExposed = old.length > 0 && !old.includes(PLACEHOLDER);
    if (wasExposed) exposed.push(name);
    if (current === undefined) {
      // A new password would lock the application out of its data.
      if (!(isGenerated && wasExposed)) values.set(name, value);
    } else if (isGenerated || value.length === 0) continue;
    else if (areLeftOver) values.set(name, value);
    else if (known === undefined) kept.push(name);
    else if (known.digest !== digest) values.set(name, value);
    else if (known.version !== current.version) kept.push(name);
  }
  const notes = [
    [kept, 'These values were set elsewhere, and stay until witan secret set changes them'],
    [exposed, 'Warning: Kubernetes and earlier revisions have had these values; replace them'],
  ] as const;
  const lines = notes.flatMap(([list, text]) =>
    list.length > 0 ? `${text}: ${list.join(', ')}` : [],
  );
  return { values, generated, digests, notes: [...warnings, ...lines] };
}

/**
 * @param files the generated objects, in which the held keys are empty
 * @param values every rendering's values of the held keys
 * @throws CliError CLI_HELD_VALUE_EXPOSED
 */
export function refuseCopies(
  files: readonly DeploymentFile[],
  values: readonly (readonly [name: string, value: Uint8Array])[],
  generated: ReadonlySet<string>,
): void {
  const isSecret = (name: string): boolean => {
    const key = name.split('/').at(-1) ?? '';
    return generated.has(name) || (SENSITIVE.test(key) && !HARMLESS.test(key));
  };
  const searched = values
    .map(([name, value]) => [name, Buffer.from(value).toString().trim()] as const)
    .filter(([name, text]) => text.includes(PLACEHOLDER) || isSecret(name))
    .filter(([, text]) => text.length >= SEARCHED_BYTES_MIN);
  for (const source of readSources(files)) {
    const strings = objectsOf([source]).flatMap(({ top }) => stringsIn(top.value));
    const decoded = strings.map((one) => Buffer.from(one, 'base64').toString());
    const text = [source.file.text, ...strings, ...decoded].join('\0');
    const forms = (value: string): readonly string[] => [value, encodeURIComponent(value)];
    const [secret] =
      searched.find(([, one]) => forms(one).some((form) => text.includes(form))) ?? [];
    if (secret !== undefined)
      throw new CliError('CLI_HELD_VALUE_EXPOSED', { fields: { secret, path: source.file.name } });
  }
}

function stringsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value];
  return isObject(value) || Array.isArray(value) ? Object.values(value).flatMap(stringsIn) : [];
}

/**
 * The text is random, in case a pod outside of Witan takes it for its password. An upgrade keeps
 * it: the kubelet would send a new one to running pods, whose policies refuse that.
 */
export function placeholderFor(inCluster: Values): string {
  const texts = [...inCluster.values()].map((value) => Buffer.from(value).toString());
  const known = texts.find((text) => new RegExp(`^${PLACEHOLDER}-[0-9a-f]{24}$`).test(text));
  return known ?? `${PLACEHOLDER}-${randomBytes(12).toString('hex')}`;
}

/** Fills the held keys: charts that read their Secret with `lookup` refuse an empty value. */
export function withPlaceholders(
  files: readonly DeploymentFile[],
  namespace: string,
  held: readonly SecretKey[],
  text: string,
): readonly DeploymentFile[] {
  const names = new Set(held.map(({ name }) => name));
  const filled = (object: Readonly<Record<string, unknown>>): object => {
    const metadata = fieldsOf(object['metadata']);
    const own = metadata['namespace'];
    const home = typeof own === 'string' && own !== '' ? own : namespace;
    const prefix = `${home}/${String(metadata['name'])}/`;
    const maps = Object.entries({ data: btoa(text), stringData: text }).flatMap(([map, value]) => {
      const entries = Object.entries(fieldsOf(object[map]));
      const next = entries.map(([key, old]) => [key, names.has(prefix + key) ? value : old]);
      return entries.length === 0 ? [] : [[map, Object.fromEntries(next)] as const];
    });
    return { ...object, ...Object.fromEntries(maps) };
  };
  return readSources(files).map((source) => {
    const objects = objectsOf([source]);
    const isHeld = secretKeysIn([source], namespace, () => undefined).some((one) =>
      names.has(one.name),
    );
    if (!isHeld) return source.file;
    const documents = objects.map(({ kind, apiVersion, top }) => {
      const object = { apiVersion, kind, ...top.value };
      return toYaml(kind === 'Secret' ? filled(object) : object);
    });
    return { name: source.file.name, text: documents.join('---\n') };
  });
}

/** The chart's notes for the terminal, without the values of a rendering that was not imported. */
export function maskNotes(notes: string, values: readonly Uint8Array[]): string {
  const texts = values.map((value) => Buffer.from(value).toString().trim());
  return texts
    .filter((text) => text.length >= SEARCHED_BYTES_MIN)
    .reduce((masked, text) => masked.replaceAll(text, `<${PLACEHOLDER}>`), notes);
}
