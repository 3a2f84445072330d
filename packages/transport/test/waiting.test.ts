/** Handshakes that wait for their turn at a server with too much to do (I10). */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { untilWithin } from '@witan/suite/until';
import type { ChannelProver, Role } from '../src/index.ts';
import { attackServer, helloOf } from './support/attacker.ts';
import { closeAll, codeOf, serve, type Fixture } from './support/fixture.ts';
import { prover } from './support/hardware.ts';
import { makeIdentity } from './support/identity.ts';

// Whatever this machine does meanwhile, no time passes but what a test lets pass.
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(async () => {
  vi.useRealTimers();
  await closeAll();
});

/** A prover whose evidence comes when a test says so. */
function slowProver(): ChannelProver & { asked: number; go: () => void } {
  const honest = prover();
  const waiting = Promise.withResolvers<void>();
  const self = {
    evidenceTypes: honest.evidenceTypes,
    asked: 0,
    go: () => waiting.resolve(),
    prove: async (reportData: Uint8Array, signal: AbortSignal) => {
      self.asked += 1;
      await waiting.promise;
      return honest.prove(reportData, signal);
    },
  };
  return self;
}

/** Until the sockets of this process have nothing more to say. */
async function quiet(): Promise<void> {
  for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
}

const until = untilWithin(30_000, 1);

/** Connects, and says when this end has heard the HELLO of the server. */
function come(
  fixture: Fixture,
  role: Role,
  more: Parameters<Fixture['connect']>[1] = {},
): { greeted: () => boolean; connected: ReturnType<Fixture['connect']> } {
  const own = prover();
  let isGreeted = false;
  const connected = fixture.connect(role, {
    ...more,
    prover: {
      evidenceTypes: own.evidenceTypes,
      prove: (reportData, signal) => {
        isGreeted = true;
        return own.prove(reportData, signal);
      },
    },
  });
  connected.catch(() => undefined);
  return { greeted: () => isGreeted, connected };
}

describe('a server with too much to do', () => {
  it('lets pods wait for pods, and replicas for none of them', async () => {
    const slow = slowProver();
    const fixture = await serve({ prover: slow, limits: { turnsAtOnceMax: 1 } });
    const pods = [come(fixture, 'initializer'), come(fixture, 'initializer')];
    await until('all HELLOs', () => pods.every(({ greeted }) => greeted()));
    await quiet();
    expect(slow.asked).toBe(1);
    const replica = come(fixture, 'replica');
    await until('two proofs', () => slow.asked === 2);
    slow.go();
    await Promise.all([...pods, replica].map(({ connected }) => connected));
    expect(slow.asked).toBe(3);
  });

  it('makes no evidence for who has gone, or who owes some and is silent', async () => {
    const slow = slowProver();
    const fixture = await serve({ prover: slow, limits: { turnsAtOnceMax: 1 } });
    const silent = await attackServer(fixture.port, makeIdentity());
    silent.hello(helloOf('initializer'));
    await silent.expect('hello');
    const first = come(fixture, 'initializer');
    await until('a proof', () => slow.asked === 1);
    const leaving = new AbortController();
    const second = come(fixture, 'initializer', { signal: leaving.signal });
    await until('a HELLO', second.greeted);
    await quiet();
    leaving.abort();
    expect(await codeOf(second.connected)).toBe('CONNECT_ABORTED');
    await until('a failure', () => fixture.events.some(({ kind }) => kind === 'handshake-failed'));
    slow.go();
    await first.connected;
    await come(fixture, 'initializer').connected;
    expect(slow.asked).toBe(2);
  });

  it('does not count the wait as the time of the peer, nor does a patient peer', async () => {
    const slow = slowProver();
    const fixture = await serve({ prover: slow, limits: { turnsAtOnceMax: 0 } });
    const patient = come(fixture, 'initializer', { timeoutMs: 5_000, turnTimeoutMs: 70_000 });
    const hasty = come(fixture, 'initializer', { timeoutMs: 5_000 });
    await until('both HELLOs', () => patient.greeted() && hasty.greeted());
    const waited = async (seconds: number): Promise<void> => {
      for (let second = 0; second < seconds; second += 1) {
        await quiet();
        await vi.advanceTimersByTimeAsync(1_000);
      }
    };
    await waited(50);
    expect(await codeOf(hasty.connected)).toBe('HANDSHAKE_DEADLINE_EXCEEDED');
    expect(fixture.events).toMatchObject([{ error: { code: 'PEER_CLOSED' } }]);
    await waited(15);
    expect(await codeOf(patient.connected)).toBe('PEER_CLOSED');
    expect(fixture.events.at(-1)).toMatchObject({
      error: { code: 'HANDSHAKE_DEADLINE_EXCEEDED', fields: { timeoutMs: 60_000 } },
    });
    expect(slow.asked).toBe(0);
  });
});
