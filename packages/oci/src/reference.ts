/**
 * Parses image references as Docker and containerd do (github.com/distribution/reference). The
 * default registry is Docker Hub, where single-component names are under `library`.
 */
import { ImageError } from './errors.ts';

/** The parts of a reference. */
export interface ImageReference {
  /** Host, with its port where one is given; `docker.io` for Docker Hub. */
  readonly registry: string;
  readonly repository: string;
  readonly tag?: string;
  /** `sha256:` and 64 hex digits. */
  readonly digest?: string;
}

/** Docker Hub, as references and credentials name it. */
export const HUB = 'docker.io';
const REFERENCE_LENGTH_MAX = 1024;
const REPOSITORY_LENGTH_MAX = 255;
const LABEL = '[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?';
const REGISTRY = new RegExp(`^(?:${LABEL}(?:\\.${LABEL})*|\\[[0-9A-Fa-f:]+\\])(?::[0-9]{1,5})?$`);
const PART = /^[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*$/;
const TAG = /^\w[\w.-]{0,127}$/;
/** A digest as it names documents and blobs. */
export const DIGEST: RegExp = /^sha256:[0-9a-f]{64}$/;

/** @throws ImageError IMAGE_REFERENCE_INVALID */
export function parseReference(text: string): ImageReference {
  if (text.length > REFERENCE_LENGTH_MAX) throw invalid(text, `${text.length} characters`);
  const at = text.indexOf('@');
  const digest = at < 0 ? undefined : text.slice(at + 1);
  if (digest !== undefined && !DIGEST.test(digest)) throw invalid(text, `the digest ${digest}`);
  const named = at < 0 ? text : text.slice(0, at);
  // A colon after the last slash starts a tag; one before it starts a port.
  const colon = named.indexOf(':', named.lastIndexOf('/') + 1);
  const tag = colon < 0 ? undefined : named.slice(colon + 1);
  if (tag !== undefined && !TAG.test(tag)) throw invalid(text, `the tag ${tag}`);
  const { registry, path } = splitName(colon < 0 ? named : named.slice(0, colon));
  if (!REGISTRY.test(registry) || !URL.canParse(`https://${registry}`))
    throw invalid(text, `the registry ${registry}`);
  const repository = registry === HUB && !path.includes('/') ? `library/${path}` : path;
  if (repository.length > REPOSITORY_LENGTH_MAX || !repository.split('/').every(isPart)) {
    throw invalid(text, `the name ${path}`);
  }
  return {
    registry,
    repository,
    ...(tag === undefined ? {} : { tag }),
    ...(digest === undefined ? {} : { digest }),
  };
}

/** The registry of a reference, which need not be valid. */
export function registryOf(reference: string): string {
  return splitName(reference).registry;
}

/** The first component is a registry if it cannot be a Docker Hub namespace. */
function splitName(name: string): { readonly registry: string; readonly path: string } {
  const slash = name.indexOf('/');
  const first = name.slice(0, Math.max(slash, 0));
  const isHost = /[.:A-Z]/.test(first) || first === 'localhost';
  if (!isHost) return { registry: HUB, path: name };
  return { registry: first === `index.${HUB}` ? HUB : first, path: name.slice(slash + 1) };
}

function isPart(part: string): boolean {
  return PART.test(part);
}

function invalid(image: string, found: string): ImageError {
  const shown = image.length > 200 ? `${image.slice(0, 197)}...` : image;
  return new ImageError('IMAGE_REFERENCE_INVALID', {
    what: 'reference',
    image: shown,
    expected: 'registry/name:tag@sha256:<64 hex digits>, in small letters',
    found: found.length > 200 ? `${found.slice(0, 197)}...` : found,
  });
}

/** Whether two references name the same repository and tag. An invalid one names nothing. */
export function isSameTag(left: string, right: string): boolean {
  const nameOf = (text: string): string => {
    const { registry, repository, tag = 'latest' } = parseReference(text);
    return `${registry}/${repository}:${tag}`;
  };
  try {
    return nameOf(left) === nameOf(right);
  } catch (error) {
    if (error instanceof ImageError) return false;
    throw error;
  }
}
