/**
 * Client for one repository on one server, using the distribution API
 * (https://github.com/opencontainers/distribution-spec). It authenticates on demand and follows
 * redirects.
 *
 * Blobs are often redirected to storage on another server. Credentials go only to the server that
 * challenged for them, and a TLS request is never downgraded to plain HTTP.
 */
import { fromUtf8, type Secret } from '@witan/core';
import type { Http, HttpResponse } from '@witan/downloads';
import { findCredential, type Env } from './credentials.ts';
import { ImageError } from '../errors.ts';
import { logIn } from './login.ts';
import { MANIFEST_TYPES } from '../manifest.ts';
import { withRetries, refuseBusy, type RetryPolicy } from './retry.ts';
import { readReason } from './reason.ts';
import type { Item, Use } from '../source.ts';

/** Where a repository is. */
export interface RepositoryLocation {
  /** Only the scheme and host are used. */
  readonly base: URL;
  /** As credentials name it. */
  readonly registry: string;
  readonly repository: string;
  /** For a mirror of several registries: the registry that is meant. */
  readonly upstream?: string;
}

/** Request options. */
export interface Asking {
  readonly http: Http;
  readonly env: Env;
  readonly patience: RetryPolicy;
  /** Idle timeout in milliseconds. */
  readonly silenceMsMax: number;
}

const REDIRECTS_MAX = 5;
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];

/** Caches its login for its lifetime. */
export class Repository {
  readonly #place: RepositoryLocation;
  readonly #asking: Asking;
  #authorization: Secret | undefined;
  /** Every credential and token that was sent, which no error may repeat. */
  readonly #secrets: Secret[] = [];
  /** Describes the login for access-denied errors. */
  #told = 'without credentials';

  constructor(place: RepositoryLocation, asking: Asking) {
    this.#place = place;
    this.#asking = asking;
  }

  /** @throws ImageError IMAGE_NOT_FOUND, IMAGE_DENIED, IMAGE_UNREACHABLE; and what `use` throws */
  async read<Result>({ kind, name }: Item, use: Use<Result>): Promise<Result> {
    const { base, repository, upstream } = this.#place;
    const url = new URL(`/v2/${repository}/${kind}/${name}`, base);
    if (upstream !== undefined) url.searchParams.set('ns', upstream);
    return withRetries(this.#asking.patience, async () => {
      let response = await this.#get(url);
      // Never send credentials to a redirect target, even if it asks for them.
      const demands = response.status === 401 && response.host === url.host;
      if (demands && (await this.#logIn(response))) response = await this.#get(url);
      if (response.status === 200) return use(response.body);
      const reason = await readReason(response, this.#secrets);
      throw this.#refusalOf(response, `${repository}, ${kind} ${name}`, reason);
    });
  }

  async #get(start: URL): Promise<HttpResponse> {
    let url = start;
    for (let redirects = 0; ; redirects += 1) {
      const authorization = url.origin === start.origin ? this.#authorization : undefined;
      const response = await this.#asking.http({
        url: url.href,
        silenceMsMax: this.#asking.silenceMsMax,
        headers: {
          accept: [...MANIFEST_TYPES, '*/*;q=0.1'].join(', '),
          ...(authorization === undefined
            ? {}
            : { authorization: fromUtf8(authorization.expose()) }),
        },
      });
      await refuseBusy(response, this.#secrets);
      const next = REDIRECTS.includes(response.status)
        ? URL.parse(response.headers['location'] ?? '', url.href)
        : null;
      const isSafe = next?.protocol === 'https:' || next?.protocol === start.protocol;
      if (next === null || !isSafe || redirects === REDIRECTS_MAX) return response;
      response.close();
      url = next;
    }
  }

  async #logIn({ headers, close }: HttpResponse): Promise<boolean> {
    close();
    const { http, env, silenceMsMax } = this.#asking;
    const { repository, base } = this.#place;
    const { credential, told } = await findCredential(this.#place, env);
    this.#told = told;
    this.#authorization = await logIn({
      http,
      silenceMsMax,
      header: headers['www-authenticate'] ?? '',
      allowPlain: base.protocol === 'http:',
      repository,
      credential,
    });
    this.#secrets.push(...[credential?.secret, this.#authorization].flatMap((one) => one ?? []));
    return this.#authorization !== undefined;
  }

  #refusalOf({ status, host }: HttpResponse, item: string, reason: string): ImageError {
    const found = `HTTP ${status} from ${host}${reason}`;
    if (status === 401 || status === 403) {
      const expected = 'permission to pull';
      return new ImageError('IMAGE_DENIED', {
        what: item,
        expected,
        found: `${found}, ${this.#told}`,
      });
    }
    const isMissing = status === 404 || status === 410;
    return new ImageError(isMissing ? 'IMAGE_NOT_FOUND' : 'IMAGE_UNREACHABLE', {
      what: item,
      expected: 'the document',
      found,
    });
  }
}
