/** Leave to stop over real attested channels: members alone hand it out, old builds know none. */
import { afterEach, expect, it } from 'vitest';
import { slotName, type IncarnationId } from '@witan/core';
import { createIncarnationIdentity, systemClock, type IncarnationIdentity } from '@witan/keys';
import { StopMark } from '@witan/replica';
import { connectAttested, createAttestedServer, type ChannelVerifier } from '@witan/transport';
import type { PeerClaims } from '../../src/evidence/rules.ts';
import { holdStop } from '../../src/peers/calls.ts';
import { nodeScheduler } from '../../src/scheduler.ts';
import type { ServiceContext } from '../../src/services/context.ts';
import { stopService } from '../../src/services/peer/peer.ts';
import { channelOf } from '../support/peers.ts';

const SLOT = slotName('witan-1');
const prover = { evidenceTypes: ['snp'], prove: () => Promise.resolve(Uint8Array.of(1)) };
const verifier: ChannelVerifier<PeerClaims> = {
  verify: () => Promise.resolve({ ok: true, claims: {} as PeerClaims, validUntilMs: 4e12 }),
};
const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

/** A line to a replica whose cluster has these members. */
async function lineTo(members: readonly IncarnationId[], caller: IncarnationIdentity, old = false) {
  const identity = createIncarnationIdentity();
  const cluster = {
    members: () => members.map((incarnation) => ({ incarnation })),
    stopMark: new StopMark(nodeScheduler),
  };
  const context = { replica: { cluster } } as unknown as ServiceContext;
  const server = createAttestedServer<PeerClaims>({
    identity: channelOf(identity),
    prover,
    verifiers: { replica: verifier },
    helloClusterId: () => undefined,
    services: () => (old ? [] : [stopService(context)]),
    clock: systemClock,
    onEvent: () => undefined,
  });
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  const connection = await connectAttested<PeerClaims>({
    address: `127.0.0.1:${port}`,
    role: 'replica',
    identity: channelOf(caller),
    prover,
    verifier,
    clock: systemClock,
    timeoutMs: 10_000,
  });
  ends.push(
    () => connection.close(),
    () => server.close(0),
  );
  return { connection, incarnation: identity.id };
}

it('has a member hold it, says for how long it did before, and ends it', async () => {
  const caller = createIncarnationIdentity();
  const line = await lineTo([caller.id], caller);
  const hold = (forMs: number | 'release') => holdStop(line, SLOT, line.incarnation, forMs);
  expect(await hold(0)).toMatchObject({ heldMs: 0 });
  expect(await hold(5_000)).toMatchObject({ heldMs: 0 });
  // No caller makes it last for longer than its limit.
  const first = await hold(4_000_000_000);
  expect(first).toMatchObject({ heldMs: expect.any(Number) as number });
  expect((first as { heldMs: number }).heldMs).toBeGreaterThan(0);
  expect(((await hold('release')) as { heldMs: number }).heldMs).toBeLessThanOrEqual(30_000);
  expect(await hold(0)).toMatchObject({ heldMs: 0 });
});

it('refuses whoever is no member', async () => {
  const line = await lineTo([], createIncarnationIdentity());
  const asked = holdStop(line, SLOT, line.incarnation, 5_000);
  await expect(asked).rejects.toMatchObject({ detail: { code: 'NOT_A_MEMBER' } });
});

it('asks nobody but the incarnation that was meant', async () => {
  const caller = createIncarnationIdentity();
  const line = await lineTo([caller.id], caller);
  const asked = holdStop(line, SLOT, caller.id, 5_000);
  await expect(asked).rejects.toMatchObject({ code: 'COORDINATOR_PEER_UNREACHABLE' });
});

it('knows a build that cannot tell', async () => {
  const caller = createIncarnationIdentity();
  const line = await lineTo([caller.id], caller, true);
  expect(await holdStop(line, SLOT, line.incarnation, 0)).toBe('unknown');
});
