/** What tests of the engine alone share: engines over a network that can be cut, and one voter. */
import { RaftEngine, type Scheduler, type StateSubscriber } from '@witan/replica';
import { RecordingDisk, messageSink, seededRandom } from '@witan/testkit';
import { nodeId, type ConfState } from 'raft-ts';

/** The state that every engine begins with. */
export const STATE: Uint8Array = new Uint8Array(100);

export const ONE_VOTER: ConfState = {
  voters: [nodeId(1)],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/** What one engine runs on. */
export interface EnginePart {
  readonly scheduler: Scheduler;
  readonly subscriber?: StateSubscriber;
  readonly durable?: RecordingDisk;
}

/** Engines by node id. Number 1 campaigns. */
export function startEngines(
  voters: readonly number[],
  partOf: (id: number) => EnginePart,
  options: {
    readonly tuning: object;
    /** Nothing passes from or to these. */
    readonly cut: ReadonlySet<number>;
    /** The time that a message takes. Default: 1. */
    readonly delayMs?: number;
    readonly fatal?: (error: unknown) => void;
  },
): ReadonlyMap<number, RaftEngine> {
  const { delayMs = 1 } = options;
  const engines = new Map<number, RaftEngine>();
  for (const id of voters) {
    const { scheduler, subscriber = IDLE, durable = new RecordingDisk() } = partOf(id);
    const random = seededRandom(id);
    const engine = new RaftEngine({
      nodeId: id,
      bootstrap: {
        configuration: { voters, votersOutgoing: [], learners: [] },
        snapshot: STATE,
      },
      subscriber,
      durable,
      sink: messageSink(
        (to, messages) => {
          scheduler.after(delayMs, () => {
            if (options.cut.has(id) || options.cut.has(to)) return;
            for (const message of messages) engines.get(to)?.receive(id, message);
          });
          return true;
        },
        async (to, { message, state }) => {
          await new Promise<void>((resolve) => scheduler.after(delayMs, resolve));
          const receiver = options.cut.has(id) || options.cut.has(to) ? undefined : engines.get(to);
          receiver?.receiveSnapshot(id, message, state);
          return receiver !== undefined;
        },
      ),
      scheduler,
      randomInt: (bound) => (random.bytes(1)[0] ?? 0) % bound,
      snapshotOpensJournal: () => true,
      fatal:
        options.fatal ??
        ((error) => {
          throw error;
        }),
      tuning: options.tuning,
    });
    engines.set(id, engine);
  }
  engines.get(1)?.campaign();
  return engines;
}

const IDLE: StateSubscriber = {
  apply: () => undefined,
  advance: () => undefined,
  applyMembership: () => undefined,
  restore: () => undefined,
  snapshot: () => STATE,
};
