/** What the driver cannot do, each with its code. */
import { describe, expect, it } from 'vitest';
import { incarnationId, slotName, utf8 } from '@witan/core';
import { nodeIdOf } from '@witan/state-machine';
import { type ReplicaError } from '@witan/replica';
import { VirtualScheduler } from '@witan/testkit';
import {
  decodeMembershipContext,
  encodeMembershipContext,
} from '../src/membership/membership-context.ts';
import { decodeEnvelope, encodeEnvelope } from '../src/engine/envelope.ts';
import { Waiters } from '../src/engine/waiters.ts';
import { World } from '../testing/world.ts';

async function founded(): Promise<World> {
  const world = new World(['witan-0', 'witan-1', 'witan-2']);
  for (const slot of ['witan-0', 'witan-1', 'witan-2']) world.start(slot);
  const all = (): boolean =>
    world.live().every((node) => (node.replica.cluster?.status().leaderId ?? 0) !== 0);
  await world.scheduler.run(10_000, all);
  return world;
}

describe('an engine', () => {
  it('gives REPLICA_NOT_LEADER with the leader’s id to whoever proposes elsewhere', async () => {
    const world = await founded();
    const follower = world.live().find((node) => node !== world.leader());
    const proposal = follower?.replica.cluster?.propose(utf8('x'), false, 100);
    await expect(proposal).rejects.toMatchObject({
      code: 'REPLICA_NOT_LEADER',
      fields: { leaderId: world.leader()?.self.nodeId },
    });
  });

  it('gives REPLICA_OUTCOME_UNKNOWN when leadership is lost meanwhile', async () => {
    const world = await founded();
    const leader = world.leader();
    for (const node of world.live()) if (node !== leader) node.paused = true;
    const proposal = leader?.replica.cluster?.propose(utf8('x'), false, 10_000);
    const outcome = proposal?.catch((error: unknown) => error);
    await world.scheduler.run(9_000);
    expect(await outcome).toMatchObject({ code: 'REPLICA_OUTCOME_UNKNOWN' });
  });

  it('gives REPLICA_STOPPED once it has stopped', async () => {
    const world = await founded();
    const cluster = world.leader()?.replica.cluster;
    await cluster?.stop();
    await expect(cluster?.propose(utf8('x'), false, 100)).rejects.toMatchObject({
      code: 'REPLICA_STOPPED',
    });
  });

  it('gives REPLICA_MEMBERSHIP_REFUSED for a change beside another', async () => {
    const world = await founded();
    const engine = world.leader()?.replica.cluster?.engine;
    const change = (digit: string) => {
      const incarnation = incarnationId(digit.repeat(64));
      const nodeId = nodeIdOf(incarnation);
      const added = { nodeId, slot: slotName('witan-0'), incarnation, address: 'host:1' };
      const context = encodeMembershipContext([added]);
      const whole = { addLearners: [nodeId], promote: [], remove: [], context };
      return engine?.changeMembership(whole, { timeoutMs: 5_000 }) ?? Promise.reject(new Error());
    };
    const both = Promise.allSettled([change('a'), change('b')]);
    await world.scheduler.run(6_000);
    const reasons = (await both).flatMap((one) =>
      one.status === 'rejected' ? [(one.reason as ReplicaError).code] : [],
    );
    expect(reasons).toEqual(['REPLICA_MEMBERSHIP_REFUSED']);
  });
});

describe('waiting', () => {
  it('is bounded in number: REPLICA_BUSY', async () => {
    const waiters = new Waiters<number, number>(new VirtualScheduler(), 1);
    void waiters.wait(1, 1_000, 'REPLICA_TIMED_OUT').catch(() => undefined);
    await expect(waiters.wait(2, 1_000, 'REPLICA_TIMED_OUT')).rejects.toMatchObject({
      code: 'REPLICA_BUSY',
    });
    waiters.rejectAll();
    expect(waiters.size).toBe(0);
  });
});

describe('encodings of the driver', () => {
  it('give back an envelope, and nothing for what is none', () => {
    const envelope = { opensJournal: true, proposer: 7, sequence: 9, command: utf8('c') };
    expect(decodeEnvelope(encodeEnvelope(envelope))).toEqual(envelope);
    for (const bytes of [new Uint8Array(0), new Uint8Array(40), utf8('x'.repeat(40))]) {
      expect(decodeEnvelope(bytes)).toBeUndefined();
    }
  });

  it('take no context for no records', () => {
    expect(decodeMembershipContext(new Uint8Array(0))).toEqual([]);
    expect(() => decodeMembershipContext(Uint8Array.of(1, 0, 0))).toThrow('value ends too early');
  });
});
