/** Calls between replicas, each with one answer that may never come. */
import type { SlotName } from '@witan/core';
import type { Answer, PeerCalls } from '@witan/replica';
import type { SimProcess } from './process.ts';
import type { World } from './world.ts';

const CALL_TIMEOUT_MS = 2_000;

/** What a process can ask of the others; it reaches whomever a slot's name leads to. */
export function peerCalls(world: World, process: SimProcess): PeerCalls {
  const target = (slot: SlotName): SimProcess | undefined =>
    world.names.get(world.slotNames.indexOf(slot));
  const from = process.self.incarnation;
  return {
    greet: (slot, own) => call(process, target(slot), (to) => to.replica.greeted(own)),
    deliverGenesis: async (slot, receiver, genesis) => {
      world.geneses.set(process.self.nodeId, genesis);
      const answer = await call(process, target(slot), (to) => {
        if (to.self.incarnation !== receiver) throw new Error('another incarnation');
        world.geneses.set(to.self.nodeId, genesis);
        return to.replica.genesisDelivered(genesis, from);
      });
      return answer.value;
    },
    join: (slot, request) =>
      call(process, target(slot), (to) => to.replica.joinAsked(request, from)),
    confirmLog: (slot, request) =>
      call(process, target(slot), async ({ replica: { cluster } }) =>
        cluster === undefined ? { kind: 'not-leader' as const } : cluster.confirmLog(request, from),
      ),
    deliverSeed: async (slot, receiver, delivery) => {
      const answer = await call(process, target(slot), ({ self, replica: { cluster } }) => {
        if (self.incarnation !== receiver) throw new Error('another incarnation');
        const taken = cluster?.seedRotation.delivered(delivery, from);
        return taken ?? { accepted: false, code: 'NO_CLUSTER' };
      });
      return answer.value;
    },
    holdStop: async (slot, receiver, forMs) => {
      const answer = await call(process, target(slot), ({ self, replica: { cluster } }) => {
        const isIts = cluster !== undefined && self.incarnation === receiver;
        if (!isIts) throw new Error('another incarnation');
        return { heldMs: cluster.stopMark.hold(forMs) };
      });
      return answer.value;
    },
    recover: (slot, receiver, notice) =>
      call(process, target(slot), (to) => {
        if (to.self.incarnation !== receiver) throw new Error('another incarnation');
        return to.replica.recoveryNoticed(notice, from);
      }),
  };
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
