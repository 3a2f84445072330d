/** The thread that plays. Its timers, clocks and randomness are the simulation's. */
import { parentPort } from 'node:worker_threads';
import type { OperatorsTask } from './operators/task.ts';
import type { CustodyTask } from './custody/names.ts';
import { hookModules } from './custody/stand-ins.ts';

hookModules();
const { playCustody } = await import('./custody/run.ts');
const { playOperators } = await import('./operators/run.ts');

parentPort?.on('message', (task: CustodyTask | OperatorsTask) => {
  const played = 'steps' in task ? playOperators(task) : playCustody(task);
  void played.then((result) => parentPort?.postMessage(result));
});
