/**
 * Authenticates to a registry with Basic or with a token from the service that it names
 * (https://distribution.github.io/distribution/spec/auth/token). The password is sent only to the
 * registry or that service. Neither it nor the token ever appears in an error.
 */
import { fromUtf8, Secret, utf8 } from '@witan/core';
import { collect, type Http } from '@witan/downloads';
import { parseChallenges } from './challenge.ts';
import type { Credential } from './credentials.ts';
import { ImageError } from '../errors.ts';
import { parseJson, textOf } from '../json.ts';
import { CREDENTIALS_BYTES_MAX } from '../limits.ts';
import { refuseBusy } from './retry.ts';

/** Parameters of a login. */
export interface LoginRequest {
  readonly http: Http;
  readonly silenceMsMax: number;
  /** The WWW-Authenticate header of the registry's 401 response. */
  readonly header: string;
  /** Whether a password may be sent without TLS: only to localhost or if the user allows it. */
  readonly allowPlain: boolean;
  /** The image's repository on this registry. */
  readonly repository: string;
  readonly credential: Credential | undefined;
}

const CLIENT = 'witan';

/**
 * @returns the Authorization header value; undefined if no challenge can be met
 * @throws DownloadError, ImageError IMAGE_UNREACHABLE
 */
export async function logIn(request: LoginRequest): Promise<Secret | undefined> {
  const { credential, header } = request;
  if (credential?.kind === 'bearer') return bearerOf(fromUtf8(credential.secret.expose()));
  const challenges = parseChallenges(header);
  const token = challenges.find(({ scheme }) => scheme === 'bearer');
  if (token !== undefined) return fetchToken(request, token.parameters);
  const basic = challenges.some(({ scheme }) => scheme === 'basic');
  return basic && credential?.kind === 'password' ? basicOf(credential) : undefined;
}

async function fetchToken(
  { http, silenceMsMax, allowPlain, repository, credential }: LoginRequest,
  parameters: ReadonlyMap<string, string>,
): Promise<Secret | undefined> {
  const realm = URL.parse(parameters.get('realm') ?? '');
  const isSafe = realm?.protocol === 'https:' || (allowPlain && realm?.protocol === 'http:');
  if (realm === null || !isSafe) return undefined;
  const query = new URLSearchParams();
  const service = parameters.get('service');
  if (service !== undefined) query.set('service', service);
  query.set('scope', parameters.get('scope') ?? `repository:${repository}:pull`);
  const isIdentity = credential?.kind === 'identity';
  if (isIdentity) {
    query.set('grant_type', 'refresh_token');
    query.set('client_id', CLIENT);
    query.set('refresh_token', fromUtf8(credential.secret.expose()));
  } else {
    for (const [name, value] of query) realm.searchParams.set(name, value);
  }
  const authorization =
    credential?.kind === 'password' ? fromUtf8(basicOf(credential).expose()) : undefined;
  const response = await http({
    url: realm.href,
    silenceMsMax,
    headers: {
      accept: 'application/json',
      ...(authorization === undefined ? {} : { authorization }),
      ...(isIdentity ? { 'content-type': 'application/x-www-form-urlencoded' } : {}),
    },
    ...(isIdentity ? { body: utf8(query.toString()) } : {}),
  });
  await refuseBusy(response, credential ? [credential.secret, basicOf(credential)] : []);
  if (response.status !== 200) {
    response.close();
    return undefined;
  }
  return bearerOf(tokenIn(response.host, await collect(response, CREDENTIALS_BYTES_MAX)));
}

/** @throws ImageError IMAGE_UNREACHABLE for the page of a proxy or portal */
function tokenIn(host: string, body: Uint8Array): string {
  try {
    const answer = parseJson(host, body);
    return textOf(answer, 'token') || textOf(answer, 'access_token');
  } catch (error) {
    if (!(error instanceof ImageError)) throw error;
    const fields = { what: host, expected: 'a token', found: 'something else' };
    throw new ImageError('IMAGE_UNREACHABLE', fields);
  }
}

/** Returns undefined if the token is not a valid header value. */
function bearerOf(token: string): Secret | undefined {
  return /^[\x21-\x7e]+$/.test(token) ? new Secret(utf8(`Bearer ${token}`)) : undefined;
}

function basicOf({ username, secret }: Credential): Secret {
  const pair = Buffer.concat([utf8(`${username}:`), secret.expose()]);
  return new Secret(utf8(`Basic ${pair.toString('base64')}`));
}
