/**
 * Reads image configurations from a file, for use without a registry. The file is a JSON object
 * that maps each reference to what a container tool prints for it, or the output of
 * `docker inspect` for several images. Anything else is refused, because an entry that is read as
 * an empty image gives a policy under which the container cannot start.
 */
import { isObject } from '@witan/core';
import {
  PLATFORM,
  isSameTag,
  type ImageConfiguration,
  type ImageUser,
  type ReadImage,
} from '@witan/oci';
import { KubernetesError, clip } from '../errors.ts';
import { asFields, asList, asText, field, invalid, keyPath } from '../fields.ts';
import type { Fields, Located } from '../fields.ts';

/** The images of a file. */
export interface KnownImages extends ReadImage {
  /** The digest of a tag that the file lists as `name:tag@sha256:…`. */
  readonly digestOfTag: (reference: string) => string | undefined;
}

/** Members of `config` in the OCI image specification and in Docker, in lower case. */
const CONFIG_MEMBERS: ReadonlySet<string> = new Set(
  `user exposedports env entrypoint cmd volumes workingdir labels stopsignal argsescaped size
  healthcheck onbuild shell hostname`.split(/\s+/),
);
const SHAPES = 'the output of skopeo inspect --config or docker inspect, or its member config';

/** @throws KubernetesError KUBERNETES_FIELD_INVALID, KUBERNETES_FIELD_WRONG_TYPE */
export function knownImages(text: string, name: string): KnownImages {
  const path = `${name}:`;
  const images = new Map(entriesOf({ value: parse(text, path), path }));
  const byDigest = new Map([...images].map(([reference, image]) => [digestOf(reference), image]));
  const read: ReadImage = (reference) => {
    const found = images.get(reference) ?? byDigest.get(digestOf(reference));
    if (found !== undefined) return Promise.resolve(found).then(configurationIn);
    const expected = 'the configuration of every image of a confidential pod';
    const fields = { path: name, expected, found: `none of ${clip(reference)}` };
    return Promise.reject(new KubernetesError('KUBERNETES_IMAGE_UNKNOWN', fields));
  };
  const digestOfTag = (reference: string): string | undefined =>
    [...images.keys()]
      .map((key) => key.split('@'))
      .find(
        ([tagged = '', digest]) => digest && hasTag(tagged) && isSameTag(tagged, reference),
      )?.[1];
  return Object.assign(read, { digestOfTag });
}

function parse(text: string, path: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch (cause) {
    const fields = { path, expected: 'a JSON object', found: clip(text) };
    throw new KubernetesError('KUBERNETES_FIELD_INVALID', fields, cause);
  }
}

function entriesOf(file: Located): readonly (readonly [string, Located])[] {
  if (Array.isArray(file.value)) {
    return asList(file).flatMap((image) =>
      referencesOf(asFields(image)).map((one) => [one, image]),
    );
  }
  return Object.entries(asFields(file).value).map(([reference, value]) => [
    reference,
    { value, path: keyPath(file.path, reference) },
  ]);
}

/** The names of an image in the output of `docker inspect`. */
function referencesOf(image: Located<Fields>): readonly string[] {
  const [tags, digests] = [textsIn(image, 'RepoTags'), textsIn(image, 'RepoDigests')];
  if (tags.length + digests.length === 0) throw invalid(image, 'an image with RepoDigests');
  const pinned = digests.flatMap((one) =>
    tags
      .filter((tag) => tag.replace(/:[^:/]*$/, '') === one.split('@')[0])
      .map((tag) => `${tag}@${digestOf(one)}`),
  );
  return [...tags, ...digests, ...pinned];
}

function hasTag(name: string): boolean {
  return /:[^/]*$/.test(name);
}

/** The digest identifies the image regardless of its registry. */
function digestOf(reference: string): string {
  return reference.split('@')[1] ?? reference;
}

function configurationIn(entry: Located): ImageConfiguration {
  // `docker inspect` prints a list, and `docker buildx imagetools inspect` a map by platform.
  const [only, ...others] = Array.isArray(entry.value) ? asList(entry) : [entry];
  if (only === undefined || others.length > 0) throw invalid(entry, 'one image');
  const whole = asFields(field(asFields(only), PLATFORM) ?? only);
  const config = member(whole, 'config');
  if (config === undefined) return configurationOf(whole);
  const platform = ['os', 'architecture']
    .map((key) => asText(member(whole, key) ?? { ...whole, value: '' }))
    .join('/');
  if (![PLATFORM, '/', 'linux/', '/amd64'].includes(platform)) {
    throw invalid({ ...whole, value: platform }, `an image for ${PLATFORM}`);
  }
  return Object.assign(configurationOf(asFields(config)), sizeOf(whole));
}

/** @param image `config` of the image, under the names of the OCI image specification */
export function configurationOf(image: Located<Fields>): ImageConfiguration {
  checkMembers(image);
  const [directory, volumes] = [member(image, 'WorkingDir'), member(image, 'Volumes')];
  return {
    entrypoint: textsIn(image, 'Entrypoint'),
    command: textsIn(image, 'Cmd'),
    environment: textsIn(image, 'Env'),
    workingDirectory: directory === undefined ? '' : asText(directory),
    // Resolved lazily: the pod may override a user whose id is unknown.
    get user() {
      return userOf(image);
    },
    volumes: volumes === undefined ? [] : Object.keys(asFields(volumes).value),
    ...sizeOf(image),
  };
}

/** Docker adds flags of its own. An unknown list or map means that this is another document. */
function checkMembers(image: Located<Fields>): void {
  const entries = Object.entries(image.value);
  const unknown = entries.filter(([key]) => !CONFIG_MEMBERS.has(key.toLowerCase()));
  const [key] =
    unknown.find(
      ([name, value]) => name === 'mediaType' || Array.isArray(value) || isObject(value),
    ) ??
    (unknown.length === entries.length ? unknown[0] : undefined) ??
    [];
  if (key !== undefined) throw invalid({ ...image, value: `the member ${key}` }, SHAPES);
}

/** Container tools match member names without regard to case. */
function member(parent: Located<Fields>, name: string): Located | undefined {
  const key = Object.keys(parent.value).findLast((one) => one.toLowerCase() === name.toLowerCase());
  return key === undefined ? undefined : field(parent, key);
}

function textsIn(parent: Located<Fields>, name: string): readonly string[] {
  const found = member(parent, name);
  return found === undefined ? [] : asList(found).map(asText);
}

function sizeOf({ value }: Located<Fields>): { readonly bytes?: number } {
  return typeof value['Size'] === 'number' ? { bytes: value['Size'] } : {};
}

/** User names are defined in the image's files, which are not available here. */
function userOf(image: Located<Fields>): ImageUser {
  const user = member(image, 'User');
  const text = user === undefined ? '' : asText(user);
  const numbered = text.replaceAll(/(?<=^|:)root(?=:|$)/g, '0');
  const numbers = /^([0-9]{1,10})(?::([0-9]{1,10}))?$/.exec(numbered);
  if (text === '') return { uid: 0, gid: 0, groups: [] };
  if (user === undefined || numbers === null) {
    throw invalid(user ?? image, 'a user by number, or runAsUser and runAsGroup in the pod');
  }
  return { uid: Number(numbers[1]), gid: Number(numbers[2] ?? 0), groups: [] };
}
