import { RaftEngine } from '@witan/replica';
import { messageSink, RecordingDisk, seededRandom, VirtualScheduler } from '@witan/testkit';
import {
  engineCompliance,
  RecordingSubscriber,
  type EngineGroup,
  type EngineMember,
} from '@witan/testkit/compliance';
import { describe } from 'vitest';

async function settleOn<Value>(
  scheduler: VirtualScheduler,
  promise: Promise<Value>,
): Promise<Value> {
  let done = false;
  const watched = promise.finally(() => {
    done = true;
  });
  watched.catch(() => undefined);
  await scheduler.run(20_000, () => done);
  return watched;
}

function raftGroup(nodeIds: readonly number[]): Promise<EngineGroup> {
  const scheduler = new VirtualScheduler();
  const random = seededRandom(7);
  const engines = new Map<number, RaftEngine>();
  const members: EngineMember[] = [];
  const start = (nodeId: number, isFounder: boolean): EngineMember => {
    const subscriber = new RecordingSubscriber();
    const configuration = { voters: nodeIds, votersOutgoing: [], learners: [] };
    const engine = new RaftEngine({
      nodeId,
      bootstrap: isFounder ? { configuration, snapshot: subscriber.snapshot() } : undefined,
      subscriber,
      durable: new RecordingDisk(),
      sink: messageSink(
        (to, messages) => {
          scheduler.after(1, () => {
            for (const message of messages) engines.get(to)?.receive(nodeId, message);
          });
          return engines.has(to);
        },
        async (to, { message, state }) => {
          await new Promise<void>((resolve) => scheduler.after(1, resolve));
          const receiver = engines.get(to);
          receiver?.receiveSnapshot(nodeId, message, state);
          return receiver !== undefined;
        },
      ),
      scheduler,
      randomInt: (bound) => (random.bytes(1)[0] ?? 0) % bound,
      snapshotOpensJournal: () => true,
      fatal: (error) => {
        throw error;
      },
    });
    engines.set(nodeId, engine);
    return { nodeId, engine, subscriber };
  };
  for (const nodeId of nodeIds) members.push(start(nodeId, true));
  return Promise.resolve({
    members,
    add: (nodeId) => start(nodeId, false),
    settle: (promise) => settleOn(scheduler, promise),
    until: (condition) => scheduler.run(20_000, condition),
    stop: async () => {
      await Promise.all([...engines.values()].map((engine) => engine.stop()));
    },
  });
}

describe('the Raft engine', () => {
  engineCompliance(raftGroup);
});
