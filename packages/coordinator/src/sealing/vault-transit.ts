/**
 * Encrypts keys with the transit engine of Vault or OpenBao (Vault API documentation, "Transit
 * secrets engine": encrypt, decrypt and read key). The transit key must have `derived=true`, so
 * that the service derives a separate key for each context.
 *
 * Errors are classified by status code and, if that is ambiguous, by the key's metadata. Error
 * messages are never parsed.
 */
import { randomInt } from 'node:crypto';
import { explainError, unixMillis, type UnixMillis } from '@witan/core';
import { systemClock, type TransitSettings, type VaultLogin } from '@witan/keys';
import type { Scheduler } from '@witan/replica';
import { CoordinatorError } from '../errors.ts';
import type { KeyWrapper, ProviderState } from './envelope.ts';
import {
  VaultClient,
  statusError,
  unusable,
  type VaultAnswer,
  type VaultRequest,
} from './vault-client.ts';
import { VaultToken, type TokenLife } from './vault-token.ts';

const NAME = 'vault-transit';
const SUCCESS = 200;
const KEY_BYTES = 32;
/** Timeout for each address of the service, in milliseconds. */
const TIMEOUT_MS = 5_000;
const CIPHERTEXT = /^vault:v([1-9]\d{0,8}):[A-Za-z0-9+/=]{16,2048}$/;

/** Maximum interval between access checks, in milliseconds. */
const CHECK_MS_MAX = 60 * 60 * 1000;
const CHECK_MS_MIN = 1_000;
/** Retry delay after a failed check, in milliseconds. */
const RETRY_MS = 30_000;
/** Fraction of a token's TTL after which it is renewed, and the jitter of that fraction. */
const RENEWED_AT = 0.6;
const JITTER = 0.2;

/** Further options of `vaultTransit`. */
export interface VaultTransitOptions {
  readonly scheduler: Scheduler;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string>>) => void;
  /** Timeout for each address, in milliseconds. Default 5000. */
  readonly timeoutMs?: number;
}

/** Encrypts keys by the service that the measured configuration names. */
export function vaultTransit(settings: TransitSettings, options: VaultTransitOptions): KeyWrapper {
  return new VaultTransit(settings, options);
}

class VaultTransit implements KeyWrapper {
  readonly name = NAME;
  readonly limits: string;
  readonly #settings: TransitSettings;
  readonly #options: VaultTransitOptions;
  readonly #client: VaultClient;
  readonly #token: VaultToken;
  #state: ProviderState = {};
  /** Cancels the next check; set once the service has answered for the first time. */
  #cancelCheck: (() => void) | undefined;
  #isClosed = false;

  constructor(settings: TransitSettings, options: VaultTransitOptions) {
    this.limits = limitsOf(settings.login);
    this.#settings = settings;
    this.#options = options;
    this.#client = new VaultClient(settings, options.timeoutMs ?? TIMEOUT_MS);
    this.#token = new VaultToken(this.#client, settings.login);
  }

  async encrypt(key: Uint8Array, context: Uint8Array): Promise<string> {
    return this.#noting(async () => {
      // Encrypting under a name that does not exist may make a key of that name, so read it first.
      await this.#readKey();
      const body = { plaintext: base64(key), context: base64(context) };
      const answer = await this.#ask('POST', 'encrypt', body);
      if (answer.status !== SUCCESS) throw this.#failure(answer);
      const { ciphertext } = answer.data;
      if (typeof ciphertext === 'string' && CIPHERTEXT.test(ciphertext)) return ciphertext;
      throw unusable({ host: answer.host, expected: 'a ciphertext' });
    });
  }

  async decrypt(ciphertext: string, context: Uint8Array): Promise<Uint8Array> {
    const version = Number(CIPHERTEXT.exec(ciphertext)?.[1]);
    if (!Number.isSafeInteger(version)) throw wrongCiphertext('form');
    return this.#noting(async () => {
      const answer = await this.#ask('POST', 'decrypt', { ciphertext, context: base64(context) });
      if (answer.status === 400) throw await this.#whyRefused(version);
      if (answer.status !== SUCCESS) throw this.#failure(answer);
      const { plaintext } = answer.data;
      const key = Buffer.from(typeof plaintext === 'string' ? plaintext : '', 'base64');
      if (key.byteLength === KEY_BYTES) return new Uint8Array(key);
      throw unusable({ host: answer.host, expected: `a plaintext of ${KEY_BYTES} bytes` });
    });
  }

  state(): ProviderState {
    return this.#state;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelCheck?.();
    this.#client.close();
  }

  /** Records the result of an operation. The first success starts the periodic checks. */
  async #noting<Result>(operation: () => Promise<Result>): Promise<Result> {
    try {
      const result = await operation();
      const { failure: _, ...state } = this.#state;
      this.#state = { ...state, succeededAtMs: systemClock.now() };
      if (this.#cancelCheck === undefined) this.#checkAfter(0);
      return result;
    } catch (error) {
      const failure = error instanceof CoordinatorError ? error.code : 'unknown';
      this.#state = { ...this.#state, failure };
      throw error;
    }
  }

  #checkAfter(delayMs: number): void {
    if (this.#isClosed) return;
    this.#cancelCheck = this.#options.scheduler.after(delayMs, () => void this.#check());
  }

  /**
   * Renews the token and reads the key with it. This detects broken access early: the next total
   * loss, when the seed must be unwrapped, may be years away.
   */
  async #check(): Promise<void> {
    const { onEvent } = this.#options;
    try {
      const life = await this.#token.renew();
      await this.#noting(() => this.#readKey());
      const renewsToken = life.canBeRenewed;
      this.#state = { ...this.#state, tokenEndsAtMs: endOf(life), renewsToken };
      if (life.secondsLeft !== undefined && !life.canBeRenewed) {
        const reason = 'it cannot be renewed; write a new one to its file';
        onEvent('sealing provider token expires soon', { provider: NAME, reason });
      }
      this.#checkAfter(nextCheckMs(life));
    } catch (error) {
      if (this.#isClosed) return;
      onEvent('sealing provider not ready', { provider: NAME, error: explainError(error) });
      this.#checkAfter(RETRY_MS);
    }
  }

  /**
   * Reads the key's metadata.
   *
   * @throws CoordinatorError also if the key is not derived
   */
  async #readKey(): Promise<{ readonly minimum: number }> {
    const answer = await this.#ask('GET', 'keys');
    if (answer.status !== SUCCESS) throw this.#failure(answer);
    const { data } = answer;
    if (data['derived'] !== true) {
      const fields = { key: this.#settings.key, expected: 'derived=true' };
      throw new CoordinatorError('COORDINATOR_SEALING_KEY_UNSUITABLE', { fields });
    }
    const least = [data['min_decryption_version'], data['min_available_version']];
    const numbers = least.filter((value) => typeof value === 'number');
    return { minimum: Math.max(0, ...numbers) };
  }

  async #whyRefused(version: number): Promise<CoordinatorError> {
    try {
      const { minimum } = await this.#readKey();
      if (version >= minimum) return wrongCiphertext('not of this key and context');
      return new CoordinatorError('COORDINATOR_SEALING_KEY_VERSION_ARCHIVED', {
        fields: { expected: `at least ${minimum}`, found: version },
      });
    } catch (error) {
      if (error instanceof CoordinatorError) return error;
      throw error;
    }
  }

  /** A rejected token may have expired or been revoked, so this retries once with another. */
  async #ask(
    method: VaultRequest['method'],
    operation: 'encrypt' | 'decrypt' | 'keys',
    body?: Readonly<Record<string, string>>,
  ): Promise<VaultAnswer> {
    const { mount, key } = this.#settings;
    const path = `${mount}/${operation}/${key}`;
    const request = { method, path, ...(body === undefined ? {} : { body }) };
    const token = await this.#token.current();
    const answer = await this.#client.ask({ ...request, token });
    if (answer.status !== 403) return answer;
    const other = await this.#token.replace(token);
    return other === undefined ? answer : this.#client.ask({ ...request, token: other });
  }

  #failure(answer: VaultAnswer): CoordinatorError {
    const { status, host } = answer;
    const { mount, key } = this.#settings;
    const fields = { host, mount, key, status };
    if (status === 403) {
      return new CoordinatorError('COORDINATOR_SEALING_FORBIDDEN', { fields });
    }
    if (status === 404) {
      return new CoordinatorError('COORDINATOR_SEALING_KEY_MISSING', { fields });
    }
    return statusError(answer);
  }
}

/** The security limits of a provider with this login method, for operators. */
function limitsOf({ method }: VaultLogin): string {
  const freshness =
    'The service controls who can decrypt the seed, but cannot detect a rollback: if the ' +
    'host restores old copies of all disks, that state is unsealed in a new epoch, and ' +
    'only clients with a floor notice. ';
  return method === 'kubernetes'
    ? `${freshness}The host can read service account tokens, and decrypt the seed with a ` +
        'token and a disk.'
    : `${freshness}Anyone with the credential and a disk can decrypt the seed, so the ` +
        'credential must reach the guest through a channel that the host cannot read.';
}

function endOf({ secondsLeft }: TokenLife): UnixMillis | undefined {
  if (secondsLeft === undefined) return undefined;
  return unixMillis(systemClock.now() + secondsLeft * 1000);
}

/** Adds jitter, so that replicas that started together do not check together. */
function nextCheckMs({ secondsLeft }: TokenLife): number {
  const lifeMs = secondsLeft === undefined ? Infinity : secondsLeft * 1000;
  const part = RENEWED_AT + (JITTER * randomInt(1000)) / 1000;
  return Math.max(CHECK_MS_MIN, Math.min(CHECK_MS_MAX, lifeMs) * part);
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}

function wrongCiphertext(reason: string): CoordinatorError {
  const fields = { reason };
  return new CoordinatorError('COORDINATOR_SEALING_CIPHERTEXT_REFUSED', { fields });
}
