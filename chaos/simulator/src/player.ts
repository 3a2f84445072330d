/** Plays runs in a worker thread, because they replace the globals and modules of their thread. */
import { once } from 'node:events';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import type { OperatorsResult, OperatorsTask } from './operators/task.ts';
import type { CustodyResult, CustodyTask } from './custody/names.ts';

/** Starts its thread with the first run. An idle thread does not keep the process alive. */
export class CustodyPlayer {
  #worker: Worker | undefined;

  /** One run at a time. @throws Error if the thread fails */
  play(task: CustodyTask): Promise<CustodyResult> {
    return this.#ask(task);
  }

  /** The same for a sequence of operator actions. */
  operate(task: OperatorsTask): Promise<OperatorsResult> {
    return this.#ask(task);
  }

  async #ask<Result>(task: CustodyTask | OperatorsTask): Promise<Result> {
    const worker = (this.#worker ??= new Worker(join(import.meta.dirname, 'player-main.ts')));
    worker.ref();
    worker.postMessage(task);
    const [result] = (await once(worker, 'message')) as [Result];
    worker.unref();
    return result;
  }
}

/** What went wrong in a run, and the command that replays it. */
export function describeFailure({ seed, attack, setup, failures }: CustodyResult): string {
  const replay = `npm run -s sim -- custody --seeds 1 --from ${seed} --attack ${attack} --trace`;
  const lines = [...failures, `replay: ${replay}`].join('\n  ');
  return `seed ${seed} failed at ${[attack, ...setup].join(', ')}: ${lines}`;
}
