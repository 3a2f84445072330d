/** Calls between replicas, each with one answer that may never come. */
import type { Answer, PeerCalls } from '@witan/replica';
import { peerCalls } from '@witan/replica/testing';
import type { SimProcess } from './process.ts';
import type { World } from './world.ts';

const CALL_TIMEOUT_MS = 2_000;

/** What a process can ask of the others; it reaches whomever a slot's name leads to. */
export function callsOf(world: World, process: SimProcess): PeerCalls {
  return peerCalls(
    process.self,
    (slot, handle) => call(process, world.names.get(world.slotNames.indexOf(slot)), handle),
    { onGenesis: ({ nodeId }, genesis) => world.geneses.set(nodeId, genesis) },
  );
}

async function call<Value>(
  from: SimProcess,
  to: SimProcess | undefined,
  run: (to: SimProcess) => Value | Promise<Value>,
): Promise<Answer<Value>> {
  const { network } = from.world;
  from.called();
  return new Promise((resolve, reject) => {
    from.after(CALL_TIMEOUT_MS, () => {
      reject(new Error('timed out'));
    });
    if (to === undefined) return;
    const answer = (value: Value): void => {
      network.carry(to, from, () => {
        resolve({ from: to.self.incarnation, value });
      });
    };
    network.carry(from, to, () => {
      Promise.resolve()
        .then(() => run(to))
        .then(answer, (error: unknown) => {
          network.carry(to, from, () => {
            reject(error instanceof Error ? error : new Error(String(error)));
          });
        });
    });
  });
}
