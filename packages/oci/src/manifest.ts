/**
 * Parses image manifests, indexes and configurations in the OCI and Docker (schema 2) formats. Only
 * the structure is validated here; authenticity comes from the digest.
 */
import { ImageError } from './errors.ts';
import {
  listOf,
  malformed,
  memberObjectOf,
  memberOf,
  objectOf,
  parseJson,
  textOf,
  textsOf,
  type Json,
} from './json.ts';
import { LAYERS_MAX } from './limits.ts';
import { DIGEST } from './reference.ts';

/** A reference from one document to another. */
export interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

/** An entry of an index. */
export interface IndexEntry extends Descriptor {
  /** `os/architecture`, with `/variant` where one is named; empty where the index says nothing. */
  readonly platform: string;
  readonly annotations: Json;
}

/** An image manifest or an index. */
export type Manifest =
  | { readonly kind: 'index'; readonly entries: readonly IndexEntry[] }
  | {
      readonly kind: 'image';
      readonly configuration: Descriptor;
      /** The lowest first. */
      readonly layers: readonly Descriptor[];
    };

/** An image's configuration, with the user not yet resolved. */
export interface RawConfiguration {
  readonly user: string;
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  readonly environment: readonly string[];
  readonly workingDirectory: string;
  readonly volumes: readonly string[];
}

/** The one platform that confidential guests have. */
export const PLATFORM = 'linux/amd64';
const OCI = 'application/vnd.oci.image';
const DOCKER = 'application/vnd.docker';
const INDEX_TYPES = [`${OCI}.index.v1+json`, `${DOCKER}.distribution.manifest.list.v2+json`];
const IMAGE_TYPES = [`${OCI}.manifest.v1+json`, `${DOCKER}.distribution.manifest.v2+json`];
const CONFIGURATION_TYPES = [`${OCI}.config.v1+json`, `${DOCKER}.container.image.v1+json`];
/** Media types accepted from a registry. */
export const MANIFEST_TYPES: readonly string[] = [...INDEX_TYPES, ...IMAGE_TYPES];

/**
 * @param what for errors, such as `manifest sha256:…`
 * @throws ImageError IMAGE_MALFORMED, IMAGE_TYPE_UNKNOWN
 */
export function parseManifest(what: string, bytes: Uint8Array): Manifest {
  const json = parseJson(what, bytes);
  const type = textOf(json, 'mediaType');
  const [isIndex, isImage] = ['manifests', 'layers'].map(
    (name) => memberOf(json, name) !== undefined,
  );
  // A document that is both could resolve to different images here and in the guest.
  if (isIndex === true && isImage === true) {
    throw malformed(what, 'an index or an image', 'both in one');
  }
  if (INDEX_TYPES.includes(type) || (type === '' && isIndex === true)) {
    return { kind: 'index', entries: listOf(json, 'manifests').map((one) => entryOf(what, one)) };
  }
  if (!IMAGE_TYPES.includes(type) && (type !== '' || isImage !== true)) {
    const schema = memberOf(json, 'schemaVersion') === 1 ? 'a manifest of Docker schema 1' : type;
    throw unknownType(what, 'an image or index of OCI or Docker', schema);
  }
  const configuration = descriptorOf(what, memberOf(json, 'config'));
  if (!CONFIGURATION_TYPES.includes(configuration.mediaType)) {
    throw unknownType(what, 'the configuration of a container image', configuration.mediaType);
  }
  const layers = listOf(json, 'layers').map((one) => descriptorOf(what, one));
  if (layers.length > LAYERS_MAX) {
    const expected = `at most ${LAYERS_MAX} layers`;
    throw new ImageError('IMAGE_TOO_LARGE', { what, expected, found: String(layers.length) });
  }
  return { kind: 'image', configuration, layers };
}

/**
 * Selects the index entry for linux/amd64. As in containerd, the baseline is preferred over
 * variants for newer CPUs. A guest's image client skips entries without a platform.
 * @throws ImageError IMAGE_TYPE_UNKNOWN
 */
export function chooseEntry(what: string, entries: readonly IndexEntry[]): IndexEntry {
  const plain = entries.find(({ platform }) => [PLATFORM, `${PLATFORM}/v1`].includes(platform));
  const chosen = plain ?? entries.find(({ platform }) => platform.startsWith(`${PLATFORM}/`));
  if (chosen !== undefined) return chosen;
  const names = entries.map(
    ({ platform, digest }) => platform || `${digest} without a platform (use this digest)`,
  );
  const found = [...new Set(names)].slice(0, 20).join(', ');
  throw unknownType(what, `an image for ${PLATFORM}`, found === '' ? 'no image' : found);
}

/** @throws ImageError IMAGE_MALFORMED, IMAGE_TYPE_UNKNOWN */
export function parseConfiguration(what: string, bytes: Uint8Array): RawConfiguration {
  const json = parseJson(what, bytes);
  const platform = `${textOf(json, 'os')}/${textOf(json, 'architecture')}`;
  if (platform !== PLATFORM) throw unknownType(what, `an image for ${PLATFORM}`, platform);
  const config = memberObjectOf(json, 'config');
  return {
    user: textOf(config, 'User'),
    entrypoint: textsOf(config, 'Entrypoint'),
    command: textsOf(config, 'Cmd'),
    environment: textsOf(config, 'Env'),
    workingDirectory: textOf(config, 'WorkingDir'),
    volumes: Object.keys(memberObjectOf(config, 'Volumes').members),
  };
}

function entryOf(what: string, value: unknown): IndexEntry {
  const json = objectOf(what, value);
  const platform = memberObjectOf(json, 'platform');
  const parts = ['os', 'architecture', 'variant'].map((name) => textOf(platform, name));
  return {
    ...descriptorOf(what, value),
    platform: parts.filter((part) => part !== '').join('/'),
    annotations: memberObjectOf(json, 'annotations'),
  };
}

function descriptorOf(what: string, value: unknown): Descriptor {
  const json = objectOf(`${what}, descriptor`, value);
  const [mediaType, digest, size] = [
    textOf(json, 'mediaType'),
    textOf(json, 'digest'),
    memberOf(json, 'size'),
  ];
  if (!DIGEST.test(digest)) throw malformed(json.what, 'a sha256 digest', digest.slice(0, 100));
  if (typeof size !== 'number' || !Number.isSafeInteger(size) || size < 0) {
    throw malformed(json.what, 'a size in bytes', String(size).slice(0, 100));
  }
  return { mediaType, digest, size };
}

function unknownType(what: string, expected: string, found: string): ImageError {
  const shown = found === '' ? 'no type' : found.slice(0, 200);
  return new ImageError('IMAGE_TYPE_UNKNOWN', { what, expected, found: shown });
}
