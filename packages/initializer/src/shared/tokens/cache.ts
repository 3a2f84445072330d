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

export class TokenCache {
  readonly #issue: IssueToken;
  #cached = new Map<string, Token & { readonly refreshAt: number }>();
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
    if (Date.now() < (this.#cached.get(key)?.refreshAt ?? 0)) return usable();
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
        cached.set(key, { ...token, refreshAt });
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
