/** Images from registries: the mirrors of a registry first, then the registry itself. */
import { createHttp, DownloadError, type Http, type HttpOptions } from '@witan/downloads';
import type { Env } from './credentials.ts';
import { ImageError, type ImageErrorCode } from '../errors.ts';
import { failureOf, type RetryPolicy } from './retry.ts';
import { HUB } from '../reference.ts';
import { Repository, type RepositoryLocation } from './repository.ts';
import type { ImageSource, Item, Use } from '../source.ts';

/** Connection options for registries. */
export interface RegistryOptions {
  readonly env: Env;
  /** Mirror URLs to try before each registry; a URL's path is prepended to the image name. */
  readonly mirrors: ReadonlyMap<string, readonly URL[]>;
  readonly patience: RetryPolicy;
  /** `environment` (default), `none` or a URL. */
  readonly proxy?: string;
  /** CA certificates in PEM, in addition to Node's. */
  readonly certificateAuthorities?: string;
  /** Idle timeout in milliseconds. */
  readonly silenceMsMax: number;
}

const HUB_SERVER = 'registry-1.docker.io';
/** Errors after which the next server is tried. */
const PASSED_ON: readonly ImageErrorCode[] = [
  'IMAGE_NOT_FOUND',
  'IMAGE_DENIED',
  'IMAGE_UNREACHABLE',
  'IMAGE_DIGEST_DIFFERS',
];
/** Error codes of a TLS handshake with a plain HTTP server. */
const PLAIN = /^(EPROTO|ECONNRESET|closed|ERR_SSL_.*)$/;

/**
 * Creates a source that caches its logins.
 * @throws ImageError IMAGE_SETTING_INVALID for an invalid proxy
 */
export function registrySource(options: RegistryOptions): ImageSource {
  const { env, patience, silenceMsMax, proxy, certificateAuthorities: ca } = options;
  const shared = {
    agent: 'witan',
    env,
    ...(ca === undefined ? {} : { certificateAuthorities: ca }),
  };
  // Local registries bypass the proxy, as in container engines.
  const near = createClient({ ...shared, proxy: 'none' });
  const far = createClient({ ...shared, ...(proxy === undefined ? {} : { proxy }) });
  const repositories = new Map<string, Repository>();
  const bases = new Map<string, Promise<URL>>();

  const repositoryAt = (place: RepositoryLocation): Repository => {
    const key = `${place.base.origin} ${place.repository} ${place.upstream ?? ''}`;
    const http = isLoopback(place.base) ? near : far;
    const known =
      repositories.get(key) ?? new Repository(place, { http, env, patience, silenceMsMax });
    repositories.set(key, known);
    return known;
  };
  const baseOf = (registry: string): Promise<URL> => {
    const known = bases.get(registry) ?? findBase(registry, near, silenceMsMax);
    bases.set(registry, known);
    return known;
  };
  return {
    read: async <Result>(item: Item, use: Use<Result>): Promise<Result> => {
      const { registry, repository } = item.image;
      for (const base of options.mirrors.get(registry) ?? []) {
        const prefix = base.pathname.replace(/^\/v2(?=\/|$)/, '').replace(/^\/|\/$/g, '');
        const path = prefix === '' ? repository : `${prefix}/${repository}`;
        try {
          // A path selects the upstream registry by itself.
          const upstream = prefix === '' && base.host !== registry ? { upstream: registry } : {};
          const place = { base, registry: base.host, repository: path, ...upstream };
          return await repositoryAt(place).read(item, use);
        } catch (error) {
          if (!(error instanceof ImageError) || !PASSED_ON.includes(error.code)) throw error;
        }
      }
      const base = await baseOf(registry);
      return repositoryAt({ base, registry, repository }).read(item, use);
    },
  };
}

function createClient(options: HttpOptions): Http {
  try {
    return createHttp(options);
  } catch (error) {
    throw failureOf(error).refusal;
  }
}

/** Registries must use TLS, except on localhost, as in container engines. */
async function findBase(registry: string, http: Http, silenceMsMax: number): Promise<URL> {
  const base = new URL(`https://${registry === HUB ? HUB_SERVER : registry}`);
  if (!isLoopback(base)) return base;
  try {
    (await http({ url: new URL('/v2/', base).href, silenceMsMax })).close();
  } catch (error) {
    const reason = error instanceof DownloadError ? String(error.fields['reason']) : '';
    if (PLAIN.test(reason)) return new URL(`http://${registry}`);
  }
  return base;
}

function isLoopback({ hostname }: URL): boolean {
  return /^(localhost|.*\.localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
}
