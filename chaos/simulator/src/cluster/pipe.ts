/** One direction of a simulated stream: hands on what was pushed, in order, until it ends. */
export class Pipe<Item> implements AsyncIterable<Item> {
  readonly #items: Item[] = [];
  #end: Error | undefined;
  #wake: () => void = () => undefined;

  get isOver(): boolean {
    return this.#end !== undefined;
  }

  push(item: Item): void {
    if (this.#end !== undefined) return;
    this.#items.push(item);
    this.#wake();
  }

  /** Breaks it behind what was pushed. The first reason counts. */
  end(reason: Error): void {
    this.#end ??= reason;
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Item> {
    for (;;) {
      const item = this.#items.shift();
      if (item !== undefined) {
        yield item;
      } else if (this.#end === undefined) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      } else {
        throw this.#end;
      }
    }
  }
}
