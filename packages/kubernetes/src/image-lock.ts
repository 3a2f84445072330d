/**
 * The lock file: the digest of each tag and the configuration of each image, as an earlier run read
 * them. Like the deployment's own files, it belongs to the owners and is trusted.
 */
import { DIGEST, type ImageConfiguration, type ImageUser, type WantedImage } from '@witan/oci';
import { canonicalJson } from './canonical-json.ts';
import { KubernetesError } from './errors.ts';
import { asFields, asList, asText, field, invalid, membersOf, requiredField } from './fields.ts';
import type { Fields, Located } from './fields.ts';

const API_VERSION = 'witan.dev/v1';
const KIND = 'ImageLock';
const ROOT: ImageUser = { uid: 0, gid: 0, groups: [] };

/** Without `user` if no pod ran as the image's user, so that no layer was read. */
type LockedImage = Omit<ImageConfiguration, 'user'> & { readonly user?: ImageUser | undefined };

/** The contents of a lock file. Entries that a run does not use are kept for other deployments. */
export class ImageLock {
  /** Digests by reference, as the deployment writes it. */
  readonly #tags: Map<string, string> = new Map();
  /** By digest. */
  readonly #images: Map<string, LockedImage> = new Map();

  /** @throws KubernetesError KUBERNETES_FIELD_INVALID and others, with the file's name */
  static parse(text: string, name: string): ImageLock {
    const file = asFields({ value: parseJson(text, name), path: `${name}:` });
    for (const [key, wanted] of Object.entries({ apiVersion: API_VERSION, kind: KIND })) {
      const found = requiredField(file, key);
      if (found.value !== wanted) throw invalid(found, wanted);
    }
    const lock = new ImageLock();
    for (const [tag, digest] of membersOf(asFields(requiredField(file, 'tags'))))
      lock.#tags.set(tag, asDigest(digest));
    for (const [digest, image] of membersOf(asFields(requiredField(file, 'images')))) {
      lock.#images.set(asDigest({ ...image, value: digest }), readImage(asFields(image)));
    }
    return lock;
  }

  get hasTags(): boolean {
    return this.#tags.size > 0;
  }

  digestOfTag(reference: string): string | undefined {
    return this.#tags.get(reference);
  }

  /** Also drops the configuration of the tag's previous digest, unless another tag has it. */
  setTag(reference: string, digest: string): void {
    const previous = this.#tags.get(reference);
    this.#tags.set(reference, digest);
    if (previous === undefined || [...this.#tags.values()].includes(previous)) return;
    this.#images.delete(previous);
  }

  configurationOf({ reference, isUserWanted }: WantedImage): ImageConfiguration | undefined {
    const found = this.#images.get(digestIn(reference));
    if (found === undefined || (isUserWanted && found.user === undefined)) return undefined;
    return { ...found, user: found.user ?? ROOT };
  }

  setConfiguration({ reference, isUserWanted }: WantedImage, image: ImageConfiguration): void {
    const digest = digestIn(reference);
    const user = isUserWanted ? image.user : this.#images.get(digest)?.user;
    this.#images.set(digest, { ...image, user });
  }

  /** The file's text, which does not depend on the order of the lookups. */
  toString(): string {
    const [tags, images] = [Object.fromEntries(this.#tags), Object.fromEntries(this.#images)];
    return canonicalJson({ apiVersion: API_VERSION, kind: KIND, tags, images });
  }
}

function digestIn(reference: string): string {
  return reference.split('@')[1] ?? '';
}

function parseJson(text: string, path: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch (cause) {
    const expected = 'a lock file that witan generate wrote; delete it to look up all tags again';
    const fields = { path, expected, found: 'invalid JSON' };
    throw new KubernetesError('KUBERNETES_FIELD_INVALID', fields, cause);
  }
}

function readImage(image: Located<Fields>): LockedImage {
  const texts = (key: string): readonly string[] => asList(requiredField(image, key)).map(asText);
  const [user, bytes] = [field(image, 'user'), field(image, 'bytes')];
  return {
    entrypoint: texts('entrypoint'),
    command: texts('command'),
    environment: texts('environment'),
    workingDirectory: asText(requiredField(image, 'workingDirectory')),
    volumes: texts('volumes'),
    user: user && readUser(asFields(user)),
    bytes: bytes && asCount(bytes),
    ...(field(image, 'warnings') && { warnings: texts('warnings') }),
  };
}

function readUser(user: Located<Fields>): ImageUser {
  return {
    uid: asCount(requiredField(user, 'uid')),
    gid: asCount(requiredField(user, 'gid')),
    groups: asList(requiredField(user, 'groups')).map(asCount),
  };
}

function asCount(located: Located): number {
  const { value } = located;
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw invalid(located, 'a non-negative integer');
}

function asDigest(located: Located): string {
  const text = asText(located);
  if (DIGEST.test(text)) return text;
  throw invalid(located, 'sha256:<64 hex digits>');
}
