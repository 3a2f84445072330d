/** Requests JWT-SVIDs, with a short timeout because an application is waiting. */
import { ClientError, type PodClient } from '@witan/client';
import { clientFor, podInstance, SHORT_ATTEMPT_MS, type Pod } from '../pod.ts';

type PodRequest = Omit<Parameters<PodClient['issueToken']>[0], 'audiences'>;
type Send<Value> = (client: PodClient, pod: PodRequest) => Promise<Value>;

export class TokenSource {
  readonly #pod: Pod;
  #client: PodClient | undefined;
  /** Requests take turns, to leave room on the connection for the renewer's calls. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(pod: Pod) {
    this.#pod = pod;
  }

  /** @throws ClientError */
  issue(audiences: readonly string[]): Promise<string> {
    return this.#inTurn((client, pod) => client.issueToken({ ...pod, audiences }));
  }

  /** The same with a second token, signed with RS256. @throws ClientError */
  issueRsa(audiences: readonly string[]): ReturnType<PodClient['issueTokenPair']> {
    return this.#inTurn((client, pod) => client.issueTokenPair({ ...pod, audiences }));
  }

  /** Waiting requests share the failure of the one before them. */
  #inTurn<Value>(send: Send<Value>): Promise<Value> {
    const token = this.#last.then(() => this.#ask(send));
    this.#last = token;
    token.catch(() => {
      if (this.#last === token) this.#last = Promise.resolve();
    });
    return token;
  }

  async #ask<Value>(send: Send<Value>): Promise<Value> {
    // The renewer may have seen a newer state since this client was created (I6).
    const pod = { ...(await podInstance(this.#pod)), floor: this.#pod.cluster.floor };
    this.#client ??= await clientFor(this.#pod, SHORT_ATTEMPT_MS);
    try {
      return await send(this.#client, pod);
    } catch (error) {
      // A new client starts from the keys and the floor that the renewer has verified by then.
      if (!(error instanceof ClientError && error.code === 'CLIENT_REQUEST_REFUSED'))
        this.#client = undefined;
      throw error;
    }
  }
}
