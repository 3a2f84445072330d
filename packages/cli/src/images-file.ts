/**
 * `images.json`, the list of the container images that belong to this very build, so that commands
 * name them by digest without being told.
 */
import { join } from 'node:path';
import { isObject } from '@witan/core';
import { CliError, wrongOption } from './errors.ts';
import { readText } from './files.ts';

/** An image that was built together with this program. */
export interface ImageEntry {
  readonly name: string;
  /** `sha256:` and 64 hex digits. */
  readonly digest: string;
  /** `name@digest`. */
  readonly reference: string;
}

/** Images by what they are for: `initializer`, `simulated-initializer`, `coordinator`, … */
export type Images = ReadonlyMap<string, ImageEntry>;

/** Registry prefix of the built images; the user's registry replaces it. */
export const BUILT_REGISTRY = 'localhost/witan';

const DIGEST = /^sha256:[0-9a-f]{64}$/;
const NAME = /^[a-z0-9][a-zA-Z0-9._:/-]*$/;

/**
 * Reads the list: the one that `WITAN_IMAGES` names, else that of the installed package or of the
 * checkout.
 *
 * @param env `WITAN_IMAGES` is looked up in it, and then in the environment of the process
 * @param registry put in place of `localhost/witan`, for images that were pushed elsewhere
 * @returns undefined where images were never built
 * @throws CliError CLI_FILE_UNREADABLE, CLI_IMAGES_INVALID, CLI_USAGE
 */
export async function readImages(
  env: Readonly<Record<string, string | undefined>>,
  registry: string = BUILT_REGISTRY,
): Promise<Images | undefined> {
  const prefix = registry.replace(/\/+$/, '');
  if (!NAME.test(prefix)) {
    const expected = 'a registry with its path, for example registry.example.com/witan';
    const fields = { option: '--registry', expected, found: registry };
    throw wrongOption(fields);
  }
  const named = env['WITAN_IMAGES'] ?? process.env['WITAN_IMAGES'];
  const path = named === undefined || named === '' ? defaultPath() : named;
  try {
    return entriesOf(await readText(path, 'list of images'), path, prefix);
  } catch (error) {
    if (path !== named && isAbsent(error)) return undefined;
    throw error;
  }
}

/** Built programs are in a directory of the package (`bin`, …); sources are in a checkout. */
function defaultPath(): string {
  const isSource = import.meta.filename.endsWith('.ts');
  return join(import.meta.dirname, isSource ? '../../../dist/images.json' : '../images.json');
}

function isAbsent(error: unknown): boolean {
  const cause: unknown = error instanceof CliError ? error.cause : undefined;
  return cause instanceof Error && 'code' in cause && cause.code === 'ENOENT';
}

function entriesOf(text: string, path: string, prefix: string): Images {
  const { images } = objectIn(parse(text, path), path, 'an object with the field images');
  const entries = Object.entries(objectIn(images, path, 'images: an object'));
  return new Map(
    entries.map(([key, value]) => {
      const { name, digest } = objectIn(value, path, `images.${key}: name and digest`);
      if (typeof name !== 'string' || !NAME.test(name)) {
        throw invalid(path, `images.${key}.name: a name without a tag`, name);
      }
      if (typeof digest !== 'string' || !DIGEST.test(digest)) {
        throw invalid(path, `images.${key}.digest: sha256: and 64 hex digits`, digest);
      }
      const own = name.startsWith(`${BUILT_REGISTRY}/`);
      const full = own ? prefix + name.slice(BUILT_REGISTRY.length) : name;
      return [key, { name: full, digest, reference: `${full}@${digest}` }];
    }),
  );
}

function parse(text: string, path: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    const fields = { path, expected: 'JSON' };
    throw new CliError('CLI_IMAGES_INVALID', { fields, cause });
  }
}

function objectIn(
  value: unknown,
  path: string,
  expected: string,
): Readonly<Record<string, unknown>> {
  if (isObject(value)) return value;
  throw invalid(path, expected, value);
}

function invalid(path: string, expected: string, value: unknown): CliError {
  const found = typeof value === 'string' ? value : typeof value;
  const fields = { path, expected, found };
  return new CliError('CLI_IMAGES_INVALID', { fields });
}
