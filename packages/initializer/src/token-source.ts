/**
 * Requests JWT-SVIDs over a connection of their own, with a short timeout, so that they neither
 * wait for a renewal nor disturb one. A pod that uses no tokens never opens it.
 */
import { ClientError, type Client } from '@witan/client';
import { clientFor, podInstance, type Pod } from './session.ts';

const TIMEOUT_MS = 10_000;
/** The connection outlasts the interval at which a token in use is replaced. */
const IDLE_MS = 300_000;

export class TokenSource {
  readonly #pod: Pod;
  #client: Client | undefined;
  #idle: NodeJS.Timeout | undefined;
  /** Requests take turns: concurrent ones would each attest a new connection after a failure. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(pod: Pod) {
    this.#pod = pod;
  }

  /** Waiting requests share the failure of the one before them. @throws ClientError */
  issue(audiences: readonly string[]): Promise<string> {
    const token = this.#last.then(() => this.#ask(audiences));
    this.#last = token;
    token.catch(() => {
      if (this.#last === token) this.#last = Promise.resolve();
    });
    return token;
  }

  close(): void {
    clearTimeout(this.#idle);
    this.#client?.close();
    this.#client = undefined;
  }

  async #ask(audiences: readonly string[]): Promise<string> {
    clearTimeout(this.#idle);
    this.#idle = setTimeout(() => this.close(), IDLE_MS).unref();
    // The renewer may have seen a newer state since this client was created (I6).
    const request = {
      ...(await podInstance(this.#pod)),
      audiences,
      floor: this.#pod.cluster.floor,
    };
    this.#client ??= await clientFor(this.#pod, TIMEOUT_MS);
    try {
      return await this.#client.issueToken(request);
    } catch (error) {
      // A new client starts from the keys and the floor that the renewer has verified by then.
      if (!(error instanceof ClientError && error.code === 'CLIENT_REQUEST_REFUSED')) this.close();
      throw error;
    }
  }
}
