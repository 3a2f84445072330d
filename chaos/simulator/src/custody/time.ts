/**
 * Simulated time for code that uses Node's own timers and clocks. Every timer and every promise
 * belongs to the actor that started it, so the simulation knows whose code is running, and an actor
 * that was killed never runs again.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { EventQueue } from '@witan/testkit';

/** A process or a person. */
export interface Actor {
  readonly name: string;
  isAlive: boolean;
}

const running = new AsyncLocalStorage<Actor | undefined>();
const realNow = Date.now;

/** The actor whose code is running; undefined for the simulation itself. */
export function currentActor(): Actor | undefined {
  return running.getStore();
}

/** Runs `body`, and everything that it starts, as this actor. */
export function runAs<Value>(actor: Actor | undefined, body: () => Value): Value {
  return running.run(actor, body);
}

export class Time extends EventQueue {
  /** Work in Node's thread pool. Time stands still until it is done. */
  readonly #pooled: Promise<unknown>[] = [];

  /** Sets a timer of this actor. @returns a function that cancels it */
  afterAs(actor: Actor | undefined, delayMs: number, callback: () => void): () => void {
    return this.after(delayMs, () => {
      if (actor?.isAlive !== false) runAs(actor, callback);
    });
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.afterAs(currentActor(), delayMs, resolve));
  }

  /** Fires timers in order until `story` has settled. */
  async play(story: Promise<void>): Promise<void> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    story.then(end, end);
    await Promise.resolve();
    for (;;) {
      // A tick that is queued from a microtask runs after all microtasks.
      await new Promise((resolve) => process.nextTick(resolve));
      if (this.#pooled.length > 0) await Promise.allSettled(this.#pooled.splice(0));
      const timer = isOver ? undefined : this.advance();
      if (timer === undefined) break;
      timer.callback();
    }
    if (!isOver) throw new Error('the story waits, and no timer is left');
    await story;
  }

  /** Makes this the time of the whole thread. */
  install(): void {
    const startMs = realNow();
    Date.now = () => startMs + Math.floor(this.nowMs);
    performance.now = () => this.nowMs;
    const once = (callback: () => void, delayMs = 0): Handle =>
      new Handle(this.afterAs(currentActor(), delayMs, callback));
    const repeat = (callback: () => void, delayMs: number): Handle => {
      const again = (): void => {
        handle.cancel = once(again, delayMs).cancel;
        callback();
      };
      const handle = once(again, delayMs);
      return handle;
    };
    const clear = (handle?: Handle): void => handle?.cancel();
    Object.assign(globalThis, {
      setTimeout: once,
      setImmediate: (callback: () => void) => once(callback),
      setInterval: repeat,
      clearTimeout: clear,
      clearImmediate: clear,
      clearInterval: clear,
    });
    Object.assign(timers, { setTimeout: (delayMs: number) => this.sleep(delayMs) });
    syncBuiltinESMExports();
    this.#holdForWebCrypto();
  }

  /** Results of the thread pool arrive in the order of the calls, however long each takes. */
  #holdForWebCrypto(): void {
    const { subtle } = globalThis.crypto;
    const real = Object.getPrototypeOf(subtle) as Record<string, Pooled>;
    for (const name of Object.keys(real)) {
      const held: Pooled = async (...args) => {
        const result = Promise.resolve(real[name]?.apply(subtle, args));
        this.#pooled.push(result.catch(() => undefined));
        await this.sleep(0);
        return await result;
      };
      Object.assign(subtle, { [name]: held });
    }
  }
}

type Pooled = (...args: unknown[]) => Promise<unknown>;

/** What `setTimeout` returns. */
class Handle {
  cancel: () => void;

  constructor(cancel: () => void) {
    this.cancel = cancel;
  }

  unref(): this {
    return this;
  }
}
