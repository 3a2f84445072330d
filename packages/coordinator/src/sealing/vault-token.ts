/**
 * A replica's Vault or OpenBao token: read from an externally managed file, or obtained by a login.
 * Renewal and login follow the Vault API documentation ("Token auth method", and each auth method's
 * login).
 *
 * It has no timer: the caller calls `renew` before expiry, and `replace` for a rejected token.
 */
import type { VaultLogin } from '@witan/keys';
import { CoordinatorError } from '../errors.ts';
import { fetchGuestJwt, readLoginSecret, readToken } from './credentials.ts';
import { statusError, unusable, type VaultAnswer, type VaultClient } from './vault-client.ts';

const SUCCESS = 200;
/** Status codes for a rejected token or login. They vary by auth method. */
const REFUSALS: readonly number[] = [400, 403, 404];

/** The remaining lifetime of a token. */
export interface TokenLife {
  /** Absent if the token never expires or the service does not report its TTL. */
  readonly secondsLeft?: number;
  /** Whether a later renewal, or a login, can prolong access. */
  readonly canBeRenewed: boolean;
}

interface Session {
  readonly token: string;
  /** The lease duration granted at login. */
  readonly leaseSeconds: number;
  readonly isRenewable: boolean;
}

/** One replica's token. */
export class VaultToken {
  readonly #client: Pick<VaultClient, 'ask'>;
  readonly #login: VaultLogin;
  /** The login session. A token from a file is read for each request instead. */
  #session: Promise<Session> | undefined;

  constructor(client: Pick<VaultClient, 'ask'>, login: VaultLogin) {
    this.#client = client;
    this.#login = login;
  }

  /**
   * The token to send now.
   *
   * @throws CoordinatorError COORDINATOR_SEALING_TOKEN_UNREADABLE,
   *   COORDINATOR_SEALING_LOGIN_REFUSED, and those of `VaultClient.ask`
   */
  async current(): Promise<string> {
    if (this.#login.method === 'token') return readToken(this.#login.tokenFile);
    return (await this.#loggedIn()).token;
  }

  /**
   * Gets a replacement for a rejected token.
   *
   * @returns undefined if there is none
   * @throws CoordinatorError as `current`
   */
  async replace(refused: string): Promise<string | undefined> {
    if (this.#login.method !== 'token' && (await this.#loggedIn()).token === refused) {
      this.#session = undefined;
    }
    const token = await this.current();
    return token === refused ? undefined : token;
  }

  /**
   * Renews the token, or logs in again if it cannot be renewed.
   *
   * @throws CoordinatorError as `current`; the current token then stays in use
   */
  async renew(): Promise<TokenLife> {
    if (this.#login.method === 'token') return this.#renewFromFile();
    const session = await this.#loggedIn();
    const renewed = session.isRenewable ? await this.#renewSelf(session.token) : undefined;
    // A renewal for less than half of the first lease has reached the token's maximum TTL.
    if (renewed !== undefined && renewed * 2 >= session.leaseSeconds) {
      return { secondsLeft: renewed, canBeRenewed: true };
    }
    const next = await this.#logIn();
    this.#session = Promise.resolve(next);
    return { ...secondsLeft(next.leaseSeconds), canBeRenewed: true };
  }

  async #renewFromFile(): Promise<TokenLife> {
    const token = await this.current();
    const answer = await this.#client.ask({ method: 'GET', path: 'auth/token/lookup-self', token });
    // A token without the `default` policy cannot look itself up, but may still be valid.
    if (REFUSALS.includes(answer.status)) return { canBeRenewed: false };
    if (answer.status !== SUCCESS) throw statusError(answer);
    const { ttl, creation_ttl: first, renewable } = answer.data;
    // Root tokens do not expire.
    if (typeof ttl !== 'number' || ttl <= 0) return { canBeRenewed: false };
    const renewed = renewable === true ? await this.#renewSelf(token) : undefined;
    if (renewed === undefined) return { secondsLeft: ttl, canBeRenewed: false };
    const isWhole = typeof first !== 'number' || renewed * 2 >= first;
    return { secondsLeft: renewed, canBeRenewed: isWhole };
  }

  /** @returns the new lease in seconds; undefined where the service refuses */
  async #renewSelf(token: string): Promise<number | undefined> {
    const path = 'auth/token/renew-self';
    const answer = await this.#client.ask({ method: 'POST', path, token, body: {} });
    if (REFUSALS.includes(answer.status)) return undefined;
    if (answer.status !== SUCCESS) throw statusError(answer);
    const { lease_duration: seconds } = answer.auth;
    return typeof seconds === 'number' ? seconds : undefined;
  }

  /** Several requests at once share one login. */
  #loggedIn(): Promise<Session> {
    if (this.#session !== undefined) return this.#session;
    const session = this.#logIn();
    this.#session = session;
    session.catch(() => {
      if (this.#session === session) this.#session = undefined;
    });
    return session;
  }

  async #logIn(): Promise<Session> {
    const login = this.#login;
    if (login.method === 'token') throw new Error('a token from a file needs no login');
    const body = await credentialsOf(login);
    const path = `auth/${login.mount}/login`;
    const answer = await this.#client.ask({ method: 'POST', path, body });
    if (REFUSALS.includes(answer.status)) throw loginRefused(login, answer);
    if (answer.status !== SUCCESS) throw statusError(answer);
    const { client_token: token, lease_duration: leaseSeconds, renewable } = answer.auth;
    if (typeof token !== 'string' || !/^[\x21-\x7e]+$/.test(token)) {
      throw unusable({ host: answer.host, expected: 'a token' });
    }
    const seconds = typeof leaseSeconds === 'number' ? leaseSeconds : 0;
    return { token, leaseSeconds: seconds, isRenewable: renewable === true };
  }
}

type Login = Exclude<VaultLogin, { readonly method: 'token' }>;

async function credentialsOf(login: Login): Promise<Readonly<Record<string, string>>> {
  if (login.method === 'approle') {
    return { role_id: login.roleId, secret_id: await readLoginSecret(login.secretIdFile) };
  }
  const { role, jwtFile, jwtUrl } = login;
  const jwt = jwtUrl === undefined ? readLoginSecret(jwtFile ?? '') : fetchGuestJwt(jwtUrl);
  return { role, jwt: await jwt };
}

function loginRefused(login: Login, { status, host }: VaultAnswer): CoordinatorError {
  return new CoordinatorError('COORDINATOR_SEALING_LOGIN_REFUSED', {
    fields: { host, method: login.method, mount: login.mount, status },
  });
}

/** A lease of 0 seconds never expires. */
function secondsLeft(leaseSeconds: number): Pick<TokenLife, 'secondsLeft'> {
  return leaseSeconds === 0 ? {} : { secondsLeft: leaseSeconds };
}
