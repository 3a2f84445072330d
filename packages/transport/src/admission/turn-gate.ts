/**
 * Limits the work that starts in one iteration of the event loop. Node reads every ready socket
 * before it runs a timer, so thousands of callers at once would delay Raft's heartbeats.
 */
export class TurnGate {
  readonly #perTurn: number;
  readonly #waiting: (() => void)[] = [];
  #passed = 0;

  constructor(perTurn: number) {
    this.#perTurn = perTurn;
  }

  /** Resolves in order of arrival, and at once while this iteration has room. */
  pass(): Promise<void> {
    if (this.#passed === 0) setImmediate(() => this.#nextTurn());
    if (this.#passed === this.#perTurn) return new Promise((go) => this.#waiting.push(go));
    this.#passed += 1;
    return Promise.resolve();
  }

  #nextTurn(): void {
    const next = this.#waiting.splice(0, this.#perTurn);
    this.#passed = next.length;
    if (next.length > 0) setImmediate(() => this.#nextTurn());
    for (const go of next) go();
  }
}
