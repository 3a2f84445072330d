/**
 * The host controls the contents of ConfigMap, Secret and downward API volumes. If the deployment
 * files determine the contents, only the initializer mounts the host's volume. The other containers
 * get an in-memory volume under the original name, into which the initializer copies the files that
 * match the expected digests. The files of a held Secret come from a Coordinator instead.
 */
import { scryptSync, createHash } from 'node:crypto';
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { textList } from '@witan/core';
import { annotation, readParts, type Annotation } from '../../annotations.ts';
import {
  asFields,
  asText,
  field,
  optionalList,
  requiredField,
  containersOf,
  type Fields,
  type Located,
} from '../../fields.ts';
import { KubernetesError } from '../../errors.ts';
import { heldInVolume, type FindHeld } from '../secret-uses.ts';
import { copyModes } from './file-modes.ts';
import { addVolume, type Injector, type PodDraft } from '../injector.ts';
import type { Volume } from '../../objects/api-types.ts';
import { hasVerifiedCopy } from './volume-uses.ts';
import { FILE_PREFIX } from '../../launcher/files.ts';
import { HOST_PREFIX } from '../../objects/names.ts';
import { mapIn, textIn, type ConfidentialPod } from '../../objects/pods.ts';
import type { ContentKind } from '../../policy/contents.ts';
import { fieldValue } from '../../policy/container/field-references.ts';
import type { PolicySource } from '../../policy/subject.ts';

const NAME_CHARACTERS_MAX = 63;
/** Starts the entry of a file that comes from a held Secret. */
export const IMPORTED = 'imported:';
/** Starts the name of a volume with the files that mixed-projections.ts has moved. */
export const LINKED_PREFIX = 'witan-link-';
/** The directory in which such volumes are mounted. */
export const LINKED_PATH = '/witan-links';
/** What a volume with a held Secret needs, by the reason why it cannot be replaced. */
const REMEDIES: Readonly<Record<HostVolume['reason'], string>> = {
  changing: 'a volume that is not in witan.dev/changing',
  missing: 'all objects and keys of the volume in the files',
  unknowable: 'a volume with a name of up to 52 characters',
  'sub-path': 'a mounted directory, or a subPath that names a key of an object in the files',
};

/** By volume and path: a digest, `imported:NAME` for a key of a held Secret, or `link:TARGET`. */
export type PinnedContents = Readonly<Record<string, Readonly<Record<string, string>>>>;

/** File modes by path, by volume. */
export type PinnedModes = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** A volume that remains host-controlled, with the reason. */
export interface HostVolume {
  readonly volume: string;
  /** `missing` where the files lack an object, so that adding it would help. */
  readonly reason: 'changing' | 'missing' | 'unknowable' | 'sub-path';
  readonly place: Located;
}

type Source = Omit<PolicySource, 'imageOf' | 'logs'> & {
  readonly findHeld: FindHeld;
  readonly isSimulated: boolean;
  readonly isEnforced: boolean;
};

interface File {
  readonly content: Uint8Array;
  readonly isSecret: boolean;
  /** The name of the imported secret that replaces the content. */
  readonly imported?: string | undefined;
  /** The mode of its entry in `items`. */
  readonly mode?: Located | undefined;
}

/** The contents of a volume by path. */
type Files = ReadonlyMap<string, File>;

/** Volumes whose contents the host decides, also while the pod runs. */
export const CHANGING: Annotation<ReadonlySet<string>> = annotation(
  'witan.dev/changing',
  readChanging,
);

/** Replaces the volumes whose contents are known, and records their digests. */
export const pinnedContents: Injector = { annotations: [CHANGING], inject };

/**
 * Adds a volume for this injector to replace, or updates the one that it has replaced earlier.
 *
 * @returns false, and adds nothing, if the files do not determine the volume's contents
 */
export function addMeasuredVolume(pod: PodDraft, volume: Volume): boolean {
  if (!isMeasurable(pod, { value: volume, path: pod.spec.path })) return false;
  const moved = HOST_PREFIX + volume.name;
  const isMoved = optionalList(pod.spec, 'volumes').some(
    (one) => textIn(asFields(one), 'name') === moved,
  );
  addVolume(pod, isMoved ? { ...volume, name: moved } : volume);
  return true;
}

/** Whether the files determine the contents of a volume, or of one source of a projected volume. */
export function isMeasurable(pod: PodDraft, volume: Located<Fields>): boolean {
  return typeof contentsOf(volume, sourceOf(pod)) !== 'string';
}

/** The paths that one source of a projected volume names. */
export function listedPaths(part: Located<Fields>): readonly string[] {
  return Object.keys(part.value)
    .map((kind) => mapIn(part, kind))
    .flatMap((source) => [source, ...optionalList(source, 'items').map(asFields)])
    .flatMap((item) => textIn(item, 'path') ?? [])
    .map((path) => posix.normalize(path));
}

function linksTo(volume: Located<Fields> | undefined): Readonly<Record<string, string>> {
  if (volume === undefined) return {};
  const parts = optionalList(mapIn(volume, 'projected'), 'sources').map(asFields);
  const directory = `${LINKED_PATH}/${String(volume.value['name'])}`;
  return Object.fromEntries(
    parts.flatMap(listedPaths).map((path) => [path, `link:${directory}/${path}`]),
  );
}

function sourceOf({ source, findHeld, settings, isEnforced }: PodDraft): Source {
  return { ...source, findHeld, isEnforced, isSimulated: settings.simulated !== undefined };
}

function inject(pod: PodDraft): void {
  const { spec, measured, hostVolumes, findHeld } = pod;
  const source = sourceOf(pod);
  const volumes = optionalList(spec, 'volumes').map(asFields);
  const nameOf = ({ value }: Located<Fields>): string => String(value['name']);
  const byName = new Map(volumes.map((volume) => [nameOf(volume), volume]));
  const contents: Record<string, Readonly<Record<string, string>>> = {};
  const wanted: Fields[] = [];
  const added: Fields[] = [];
  for (const volume of volumes) {
    const name = nameOf(volume);
    if (name.startsWith(HOST_PREFIX) && byName.has(name.slice(HOST_PREFIX.length))) continue;
    // The host's volume, if an earlier run has already renamed it.
    const moved = byName.get(HOST_PREFIX + name);
    const original = moved === undefined ? volume : { ...moved, value: { ...moved.value, name } };
    const found = isMounted(spec, name) ? filesOf(original, name, source) : undefined;
    if (typeof found === 'string') refuseHeld(original, found, findHeld);
    if (found === undefined || typeof found === 'string') {
      if (found !== undefined) hostVolumes.push({ volume: name, reason: found, place: original });
      wanted.push(original.value);
      continue;
    }
    const isEmpty = [...found.values()].every(
      (file) => file.content.length === 0 && !file.imported,
    );
    if (isEmpty && !name.startsWith(FILE_PREFIX)) {
      pod.warnings.push(
        `volume ${name} is measured as empty; if a controller or a Job fills its ConfigMap or ` +
          `Secret later, list the volume in ${CHANGING.key}`,
      );
    }
    contents[name] = { ...linksTo(byName.get(LINKED_PREFIX + name)), ...digestsOf(name, found) };
    measured.modes = { ...measured.modes, [name]: copyModes(pod, original, found) };
    wanted.push({ name, emptyDir: { medium: 'Memory' } });
    added.push({ ...original.value, name: HOST_PREFIX + name });
  }
  const after = [...wanted, ...added];
  const before = volumes.map(({ value }) => value);
  if (!sameItems(before, after)) spec.value.volumes = after as Volume[];
  if (added.length > 0) measured.contents = contents;
}

/** The application would read the host's empty files, or files of the host's choice. */
function refuseHeld(volume: Located<Fields>, reason: HostVolume['reason'], find: FindHeld): void {
  const [name] = heldInVolume(volume, find);
  if (name === undefined) return;
  const found = `${name} in a volume that the host fills`;
  const fields = { path: volume.path, expected: REMEDIES[reason], found };
  throw new KubernetesError('KUBERNETES_SECRET_NOT_HELD', fields);
}

/** The imported secrets in a pod's volumes, by volume. */
export function importedFiles(contents: PinnedContents = {}): ReadonlyMap<string, string[]> {
  const entries = Object.entries(contents).map(([volume, files]): [string, string[]] => {
    const held = Object.values(files).filter((one) => one.startsWith(IMPORTED));
    return [volume, held.map((one) => one.slice(IMPORTED.length))];
  });
  return new Map(entries.filter(([, names]) => names.length > 0));
}

/** Compares volumes regardless of order, because others may have been added between them. */
function sameItems(before: readonly unknown[], after: readonly unknown[]): boolean {
  const isIn = (list: readonly unknown[], item: unknown): boolean =>
    list.some((one) => isDeepStrictEqual(one, item));
  return before.length === after.length && before.every((item) => isIn(after, item));
}

/** The application's mounts of a volume, except the single files that the launcher checks. */
function mountsOf(spec: Located<Fields>, name: string): readonly Fields[] {
  return containersOf(spec)
    .flatMap((container) => {
      const mounts = optionalList(container, 'volumeMounts').map(asFields);
      return mounts.filter((one) => one.value['name'] === name && !hasVerifiedCopy(one, mounts));
    })
    .map(({ value }) => value);
}

function isMounted(spec: Located<Fields>, name: string): boolean {
  return mountsOf(spec, name).length > 0;
}

/** @returns undefined for a volume whose files do not come from Kubernetes */
function filesOf(
  volume: Located<Fields>,
  name: string,
  source: Source,
): Files | HostVolume['reason'] | undefined {
  const kinds = ['configMap', 'secret', 'downwardAPI', 'projected'];
  if (!kinds.some((kind) => field(volume, kind) !== undefined)) return undefined;
  if (source.changing.has(name)) return 'changing';
  const mounts = mountsOf(source.spec, name);
  // Simulated pods run as ordinary containers, where subPath works.
  const keepsSubPath = source.isSimulated && (!source.isEnforced || name.startsWith(FILE_PREFIX));
  const hasSubPath = mounts.some((mount) => mount['subPath'] || mount['subPathExpr']);
  if (hasSubPath && !keepsSubPath) return 'sub-path';
  if (name.length + HOST_PREFIX.length > NAME_CHARACTERS_MAX) return 'unknowable';
  return contentsOf(volume, source);
}

function contentsOf(volume: Located<Fields>, source: Source): Files | HostVolume['reason'] {
  const projected = field(volume, 'projected');
  const parts = projected === undefined ? [volume] : optionalList(asFields(projected), 'sources');
  const files = new Map<string, File>();
  for (const part of parts) {
    const found = filesOfPart(asFields(part), source);
    if (typeof found === 'string') return found;
    for (const [path, file] of found) files.set(posix.normalize(path), file);
  }
  return files;
}

function filesOfPart(part: Located<Fields>, source: Source): Files | HostVolume['reason'] {
  const map = field(part, 'configMap');
  if (map !== undefined) return filesOfObject('ConfigMap', asFields(map), source);
  const secret = field(part, 'secret');
  if (secret !== undefined) return filesOfObject('Secret', asFields(secret), source);
  const downward = field(part, 'downwardAPI');
  // Tokens and certificates of the cluster are new for every pod.
  if (downward === undefined) return 'unknowable';
  const files = new Map<string, File>();
  for (const item of optionalList(asFields(downward), 'items').map(asFields)) {
    const reference = field(item, 'fieldRef');
    const path = reference && field(asFields(reference), 'fieldPath');
    const isMap = /^metadata\.(labels|annotations)$/.test(String(path?.value));
    if (path === undefined || isMap) return 'unknowable';
    const value = fieldValue(path, source);
    if (!('text' in value)) return 'unknowable';
    const content = Buffer.from(value.text);
    files.set(asText(requiredField(item, 'path')), {
      content,
      isSecret: false,
      mode: field(item, 'mode'),
    });
  }
  return files;
}

function filesOfObject(
  kind: ContentKind,
  reference: Located<Fields>,
  source: Source,
): Files | HostVolume['reason'] {
  const name = textIn(reference, 'name') ?? textIn(reference, 'secretName') ?? '';
  const contents = source.contents(kind, name);
  if (contents === undefined) return 'missing';
  const items = optionalList(reference, 'items').map(asFields);
  const isSecret = kind === 'Secret';
  const held = isSecret ? source.findHeld(name) : undefined;
  const all = new Map(
    [...contents].map(([key, content]) => [key, { content, isSecret, imported: held?.get(key) }]),
  );
  if (items.length === 0) return all;
  const isOptional = reference.value['optional'] === true;
  const present = items.filter((item) => !isOptional || contents.has(textIn(item, 'key') ?? ''));
  return chosen(present, all);
}

function chosen(items: readonly Located<Fields>[], byKey: Files): Files | HostVolume['reason'] {
  const files = new Map<string, File>();
  for (const item of items) {
    const file = byKey.get(asText(requiredField(item, 'key')));
    if (file === undefined) return 'missing';
    files.set(asText(requiredField(item, 'path')), {
      ...file,
      mode: field(item, 'mode'),
    });
  }
  return files;
}

/**
 * Anyone who can read the pod can read these digests. A short secret is easy to guess from a plain
 * digest, so Secrets use a memory-hard hash that costs 16 MiB per guess.
 */
function digestsOf(volume: string, files: Files): Readonly<Record<string, string>> {
  const entries = [...files].map(([path, { content, isSecret, imported }]) => {
    if (imported !== undefined) return [path, IMPORTED + imported] as const;
    const digest = isSecret
      ? slowDigestOf(content, `${volume}/${path}`)
      : createHash('sha256').update(content).digest();
    return [path, `${isSecret ? 'scrypt' : 'sha256'}:${digest.toString('hex')}`] as const;
  });
  return Object.fromEntries(entries);
}

/** By value and salt. Many workloads of a chart often take the same keys from one Secret. */
const slowDigests = new WeakMap<Uint8Array, Map<string, Buffer>>();

function slowDigestOf(content: Uint8Array, salt: string): Buffer {
  const known = slowDigests.get(content) ?? new Map<string, Buffer>();
  const digest = known.get(salt) ?? scryptSync(content, salt, 32);
  slowDigests.set(content, known.set(salt, digest));
  return digest;
}

/** `secret/NAME` stands for the variables from a Secret, and `secret/*` for those from any. */
function readChanging(found: Located, pod: ConfidentialPod): ReadonlySet<string> {
  const names = textList(asText(found));
  const secrets = names.includes('*')
    ? ['secret/*']
    : names.filter((one) => /^secret\/./.test(one));
  const volumes = [...readParts(found, pod, ['volumes'], secrets)];
  // `*` must not include the volumes that an earlier run added.
  const isAdded = (name: string): boolean => names.includes('*') && /^witan(-|$)/.test(name);
  return new Set([...volumes.filter((name) => !isAdded(name)), ...secrets]);
}
