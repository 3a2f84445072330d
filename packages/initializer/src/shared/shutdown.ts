/** Delays the end of the renewer until the proxy has drained, so that its rules stay current. */
export class Shutdown {
  readonly #stop = new AbortController();
  #drain: (() => Promise<void>) | undefined;
  /** Aborts when the program should stop. */
  readonly signal: AbortSignal = this.#stop.signal;

  waitFor(drain: () => Promise<void>): void {
    this.#drain = drain;
  }

  /** A second request stops the program at once. */
  request(): void {
    const drain = this.#drain;
    this.#drain = undefined;
    if (drain === undefined) this.#stop.abort();
    else void drain().finally(() => this.#stop.abort());
  }
}
