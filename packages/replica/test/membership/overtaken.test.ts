/** A leader's snapshot that arrives while a follower has other things to do. */
import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { encodeConfChangeV2, encodeMessage, makeMessage, nodeId, type Entry } from 'raft-ts';
import { LogChain, RaftEngine, replayDurableLog } from '@witan/replica';
import { RecordingDisk, VirtualScheduler, messageSink } from '@witan/testkit';
import { RecordingSubscriber } from '@witan/testkit/compliance';
import { encodeEnvelope } from '../../src/engine/envelope.ts';
import { joinLink, LINK_BYTES } from '../../src/engine/storage/log-chain.ts';
import type { RaftEngineOptions } from '../../src/engine/options.ts';

type Id = ReturnType<typeof nodeId>;

const [LEADER, SELF, OTHER, NEWCOMER] = [nodeId(1), nodeId(2), nodeId(3), nodeId(4)] as const;
const VOTERS = [LEADER, SELF, OTHER];
const LINK = new Uint8Array(LINK_BYTES).fill(7);
const STATE = new RecordingSubscriber().snapshot();
const SNAPSHOT_INDEX = 50_000;

function sha256(...parts: readonly Uint8Array[]): Uint8Array {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  return new Uint8Array(hash.digest());
}

/** Looking at the clock takes time, so that applying ends at every look. */
class SlowScheduler extends VirtualScheduler {
  #looks = 0;

  override monotonicMs(): number {
    this.#looks += 1;
    return super.monotonicMs() + this.#looks * 10;
  }
}

/** Appending takes 20 ms. */
class SlowDisk extends RecordingDisk {
  readonly #scheduler: VirtualScheduler;
  isBusy = false;

  constructor(scheduler: VirtualScheduler) {
    super();
    this.#scheduler = scheduler;
  }

  override async append(records: readonly Uint8Array[]): Promise<void> {
    this.isBusy = true;
    await new Promise<void>((resolve) => {
      this.#scheduler.after(20, resolve);
    });
    await super.append(records);
    this.isBusy = false;
  }
}

class Follower {
  readonly scheduler: SlowScheduler = new SlowScheduler();
  readonly disk: SlowDisk = new SlowDisk(this.scheduler);
  readonly subscriber: RecordingSubscriber = new RecordingSubscriber();
  readonly fatal: unknown[] = [];
  readonly engine: RaftEngine;

  constructor(start: Pick<RaftEngineOptions, 'bootstrap' | 'reused' | 'tuning'>) {
    this.engine = new RaftEngine({
      ...start,
      nodeId: SELF,
      subscriber: this.subscriber,
      durable: this.disk,
      sink: messageSink(() => true),
      scheduler: this.scheduler,
      randomInt: () => 0,
      snapshotOpensJournal: () => true,
      fatal: (error) => {
        this.fatal.push(error);
      },
      chain: new LogChain(sha256),
    });
  }

  append(index: number, logTerm: number, entries: readonly Entry[], commit: number): void {
    this.#receive({ type: 'MsgApp', index, logTerm, entries, commit });
  }

  snapshot(voters: readonly Id[] = VOTERS, learners: readonly Id[] = []): void {
    const confState = { voters, votersOutgoing: [], learners, learnersNext: [] };
    const metadata = {
      index: SNAPSHOT_INDEX,
      term: 2,
      confState: { ...confState, autoLeave: false },
    };
    const data = joinLink(STATE, LINK);
    this.#receive({ type: 'MsgSnap', snapshot: { data, metadata } });
  }

  #receive(message: Partial<Parameters<typeof makeMessage>[0]> & { readonly type: string }): void {
    const whole = { ...message, to: SELF, from: LEADER, term: 2 };
    this.engine.receive(LEADER, encodeMessage(makeMessage(whole)));
  }
}

function command(index: number, term = 2, byteLength = 8): Entry {
  const sequence = index;
  const envelope = { proposer: LEADER, sequence, command: new Uint8Array(byteLength) };
  const data = encodeEnvelope({ opensJournal: index === 2, ...envelope });
  return { index, term, type: 'EntryNormal', data };
}

/** One that is applying the first of many entries, while it writes one more. */
async function busyFollower(entries: readonly Entry[]): Promise<Follower> {
  const bootstrap = {
    configuration: { voters: VOTERS, votersOutgoing: [], learners: [] },
    snapshot: STATE,
  };
  const follower = new Follower({ bootstrap, tuning: { snapshotEntries: 100 } });
  follower.append(1, 1, entries, entries.length + 1);
  const { engine, scheduler, disk } = follower;
  await scheduler.run(1_000, () => engine.status().appliedIndex >= 60);
  follower.append(entries.length + 1, 2, [command(entries.length + 2)], entries.length + 1);
  await scheduler.run(1_000, () => disk.isBusy);
  expect(engine.status().appliedIndex).toBeLessThan(100);
  return follower;
}

it('is what the disk goes on from, although the journal was due in that moment (I3)', async () => {
  const follower = await busyFollower(Array.from({ length: 180 }, (_, at) => command(at + 2)));
  follower.snapshot();
  await follower.scheduler.run(1_000);
  expect(follower.fatal).toEqual([]);
  expect(follower.engine.status().appliedIndex).toBe(SNAPSHOT_INDEX);
  const { snapshot, records } = follower.disk.kept;
  expect(replayDurableLog(snapshot, records, sha256).mark?.index).toBe(SNAPSHOT_INDEX);
});

it('contains the changes of members that wait to be applied (I2)', async () => {
  const transition = 'auto' as const;
  const changes = [{ type: 'add-learner' as const, nodeId: OTHER }];
  const data = encodeConfChangeV2({ transition, changes, context: new Uint8Array(0) });
  const entries = Array.from({ length: 180 }, (_, at): Entry => {
    return at === 120 ? { index: 122, term: 2, type: 'EntryConfChangeV2', data } : command(at + 2);
  });
  const follower = await busyFollower(entries);
  follower.snapshot(VOTERS, [NEWCOMER]);
  await follower.scheduler.run(1_000);
  expect(follower.fatal).toEqual([]);
  const { configuration } = follower.engine.status();
  expect(configuration).toMatchObject({ voters: VOTERS, learners: [NEWCOMER] });
  expect(follower.subscriber.memberships).toEqual([]);
});

it('ends the wait of a newcomer for what it reuses of a former log', async () => {
  const confState = { voters: [LEADER, OTHER], votersOutgoing: [], learners: [], learnersNext: [] };
  const metadata = { index: 100, term: 2, confState: { ...confState, autoLeave: false } };
  const snapshot = { data: joinLink(STATE, LINK), metadata };
  const entries = Array.from({ length: 3_000 }, (_, at) => command(at + 101, 2, 1024));
  const chain = new LogChain(sha256);
  chain.reset(100, LINK);
  chain.append(entries);
  const mark = { index: 3_100, term: 2, link: chain.at(3_100) ?? expect.fail('no link') };
  const follower = new Follower({ bootstrap: undefined, reused: { snapshot, entries, mark } });
  follower.snapshot([LEADER, OTHER], [SELF]);
  await follower.scheduler.run(5_000);
  expect(follower.fatal).toEqual([]);
  expect(follower.engine.status().appliedIndex).toBe(SNAPSHOT_INDEX);
  const { kept } = follower.disk;
  expect(replayDurableLog(kept.snapshot, kept.records, sha256).mark?.index).toBe(SNAPSHOT_INDEX);
});
