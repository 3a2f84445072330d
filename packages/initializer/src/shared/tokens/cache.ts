/**
 * Gets the pod's JWT-SVIDs from the Coordinators, and caches them by audience. A token is replaced
 * after half of its lifetime, and covers an outage until shortly before it expires.
 */
import { ClientError, pause } from '@witan/client';

/** A validated token. */
export interface Token {
  readonly text: string;
  /** Unix milliseconds. */
  readonly notAfter: number;
}

/** Requests a new token. @throws ClientError, KeysError */
export type IssueToken = (audiences: readonly string[]) => Promise<Token>;

/** Maximum number of cached tokens; the oldest is evicted. */
const CACHED_MAX = 256;
/** Maximum number of different audience lists that wait for a Coordinator. */
export const PENDING_MAX = 64;
/** A cached token is not served in its last milliseconds, which the caller needs to use it. */
const MARGIN_MS = 10_000;
/** How long a caller waits for a replacement while the cached token is still usable. */
const PATIENCE_MS = 1_000;

/** The period in which a token is not replaced, in Unix milliseconds. */
export interface Freshness {
  readonly receivedAt: number;
  readonly refreshAt: number;
}

/** After the clock was set back, a token appears to be issued in the future. */
export function isFresh(period: Freshness | undefined): boolean {
  const now = Date.now();
  return period !== undefined && period.receivedAt <= now && now < period.refreshAt;
}

export class TokenCache {
  readonly #issue: IssueToken;
  #cached = new Map<string, Token & Freshness>();
  readonly #pending = new Map<string, Promise<Token>>();

  constructor(issue: IssueToken) {
    this.#issue = issue;
  }

  /**
   * @returns undefined if too many requests are pending
   * @throws as `IssueToken`
   */
  async get(audiences: readonly string[]): Promise<Token | undefined> {
    const key = JSON.stringify(audiences);
    const usable = (): Token | undefined => {
      const token = this.#cached.get(key);
      return token !== undefined && Date.now() < token.notAfter - MARGIN_MS ? token : undefined;
    };
    if (isFresh(this.#cached.get(key))) return usable();
    if (!this.#pending.has(key) && this.#pending.size >= PENDING_MAX) return usable();
    const fresh = this.#pending.get(key) ?? this.#refresh(key, audiences);
    if (usable() === undefined) return await fresh;
    await Promise.race([fresh.catch(() => undefined), pause(PATIENCE_MS, undefined)]);
    return usable() ?? (await fresh);
  }

  /** Discards all tokens, and caches none that is already requested. */
  clear(): void {
    this.#cached = new Map();
  }

  #refresh(key: string, audiences: readonly string[]): Promise<Token> {
    const cached = this.#cached;
    const fresh = this.#issue(audiences)
      .then((token) => {
        cached.delete(key);
        const refreshAt = Math.min((Date.now() + token.notAfter) / 2, token.notAfter - MARGIN_MS);
        cached.set(key, { ...token, receivedAt: Date.now(), refreshAt });
        const [oldest = key] = cached.keys();
        if (cached.size > CACHED_MAX) cached.delete(oldest);
        return token;
      })
      .catch((error: unknown) => {
        if (isRefused(error)) this.clear();
        throw error;
      })
      .finally(() => this.#pending.delete(key));
    this.#pending.set(key, fresh);
    return fresh;
  }
}

/** Whether the Coordinators have refused this pod, rather than failed to answer. */
export function isRefused(error: unknown): boolean {
  const codes: readonly string[] = ['CLIENT_EVIDENCE_REFUSED', 'CLIENT_REQUEST_REFUSED'];
  return error instanceof ClientError && codes.includes(error.code);
}
