/**
 * Settings for reading images, from options or environment variables. An image is verified by its
 * digest, whatever its source; only the lookup of a tag trusts the source.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { decodeTextFile, textList } from '@witan/core';
import { errnoOf } from '@witan/downloads';
import type { Env } from './registry/credentials.ts';
import { ImageError } from './errors.ts';
import { PATIENCE } from './registry/retry.ts';
import { createImageReader, type ImageReader } from './reader.ts';

/** Explicit settings; each defaults to the environment variable in its comment. */
export interface ImageSettings {
  /** Layouts, directories or tar files, that are looked into first (WITAN_IMAGE_LAYOUT). */
  readonly layouts?: readonly string[];
  /** `REGISTRY=URL`, asked before that registry (WITAN_IMAGE_MIRROR). */
  readonly mirrors?: readonly string[];
  /** A proxy's URL, or `none`; else HTTPS_PROXY and NO_PROXY count (WITAN_IMAGE_PROXY). */
  readonly proxy?: string;
  /** PEM file with additional CA certificates for registries (WITAN_IMAGE_CA). */
  readonly authorities?: string;
  /** Cache directory, or `none` (WITAN_IMAGE_CACHE). */
  readonly cache?: string;
  /** Ask no registry (WITAN_IMAGE_OFFLINE=true). */
  readonly offline?: boolean;
}

const SILENCE_MS_MAX = 30_000;

/**
 * Makes a reader of images.
 *
 * @throws ImageError IMAGE_SETTING_INVALID
 */
export async function imageReaderFrom(settings: ImageSettings, env: Env): Promise<ImageReader> {
  const set = (name: string): string | undefined => (env[name] === '' ? undefined : env[name]);
  const proxy = settings.proxy ?? set('WITAN_IMAGE_PROXY');
  const authorities = settings.authorities ?? set('WITAN_IMAGE_CA');
  const cache = settings.cache ?? set('WITAN_IMAGE_CACHE') ?? defaultCache(env);
  const offline = set('WITAN_IMAGE_OFFLINE') ?? 'false';
  if (!['true', 'false'].includes(offline)) {
    throw invalid('WITAN_IMAGE_OFFLINE', 'true or false', offline);
  }
  return createImageReader({
    env,
    layouts: settings.layouts ?? textList(set('WITAN_IMAGE_LAYOUT') ?? ''),
    mirrors: mirrorsOf(settings.mirrors ?? textList(set('WITAN_IMAGE_MIRROR') ?? '')),
    offline: settings.offline ?? offline === 'true',
    patience: PATIENCE,
    silenceMsMax: SILENCE_MS_MAX,
    ...(proxy === undefined ? {} : { proxy }),
    ...(authorities === undefined
      ? {}
      : { certificateAuthorities: await readAuthorities(authorities) }),
    ...(cache === 'none' ? {} : { cacheDirectory: cache }),
  });
}

/** XDG Base Directory Specification. */
function defaultCache(env: Env): string {
  const home = env['XDG_CACHE_HOME'] || join(env['HOME'] || env['USERPROFILE'] || '.', '.cache');
  return join(home, 'witan', 'images');
}

function mirrorsOf(items: readonly string[]): ReadonlyMap<string, readonly URL[]> {
  const mirrors = new Map<string, readonly URL[]>();
  for (const item of items) {
    const equals = item.indexOf('=');
    const registry = item.slice(0, Math.max(equals, 0)).trim();
    const url = URL.parse(item.slice(equals + 1).trim());
    const isPlain = url !== null && url.username + url.password + url.search + url.hash === '';
    if (registry === '' || !isPlain || !['https:', 'http:'].includes(url.protocol)) {
      // The URL may contain a password.
      const expected = 'REGISTRY=URL, http or https, with credentials in their own file';
      throw invalid(
        'mirror',
        expected,
        registry === '' ? 'no registry' : `another for ${registry}`,
      );
    }
    mirrors.set(registry, [...(mirrors.get(registry) ?? []), url]);
  }
  return mirrors;
}

async function readAuthorities(path: string): Promise<string> {
  const bytes = await readFile(path).catch((error: unknown) => {
    throw invalid(`authorities ${path}`, 'a readable file', errnoOf(error) ?? 'a failure');
  });
  // Comments between the certificates may have any encoding.
  const text = decodeTextFile(bytes) ?? bytes.toString('latin1');
  if (text.includes('-----BEGIN CERTIFICATE-----')) return text;
  throw invalid(`authorities ${path}`, 'certificates in PEM', 'none');
}

function invalid(what: string, expected: string, found: string): ImageError {
  return new ImageError('IMAGE_SETTING_INVALID', { what, expected, found: found.slice(0, 200) });
}
