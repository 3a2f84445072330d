/** Peers that are slow, silent, many, or leave at any step (I10). */
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Clock, UnixMillis } from '@witan/core';
import type { StoredVerification } from '../src/handshake/exchange.ts';
import { encodeFrame } from '../src/handshake/frames.ts';
import { encodeHello } from '../src/handshake/hello.ts';
import { SERVER_LIMITS } from '../src/limits.ts';
import { Trust } from '../src/handshake/peer-trust.ts';
import {
  attackClients,
  attackServer,
  helloOf,
  type RawEnd,
  type RawServer,
} from './support/attacker.ts';
import { closeAll, codeOf, serve, stillServes } from './support/fixture.ts';
import { verifier, type Claims } from './support/hardware.ts';
import { makeIdentity } from './support/identity.ts';

const rawServers: RawServer[] = [];
afterEach(async () => {
  for (const one of rawServers.splice(0)) await one.close();
  await closeAll();
});

const { handshakeTimeoutMs } = SERVER_LIMITS;

describe('time and room', () => {
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  });

  it.each([
    [
      'before TLS',
      async (port: number) => void (await once(connectTcp(port, '127.0.0.1'), 'connect')),
    ],
    ['after TLS', async (port: number) => void (await attackServer(port, makeIdentity()))],
    [
      'after its HELLO',
      async (port: number) => {
        const end = await attackServer(port, makeIdentity());
        end.hello(helloOf('replica'));
        await end.expect('hello');
      },
    ],
  ])('end a peer that falls silent %s', async (_when, attack) => {
    const fixture = await serve();
    await attack(fixture.port);
    // Connections are accepted in order, so the silent one has its deadline after this.
    await fixture.connect('client');
    await vi.advanceTimersByTimeAsync(handshakeTimeoutMs - 1);
    expect(fixture.events.map(({ kind }) => kind)).not.toContain('handshake-failed');
    await vi.advanceTimersByTimeAsync(1);
    expect((await fixture.failure()).code).toBe('HANDSHAKE_DEADLINE_EXCEEDED');
    await stillServes(fixture);
  });

  it('end a peer that sends one byte at a time', async () => {
    const fixture = await serve();
    const end = await attackServer(fixture.port, makeIdentity());
    const bytes = encodeFrame({ type: 'hello', payload: encodeHello(helloOf('replica')) });
    for (const byte of bytes.subarray(0, 10)) {
      await new Promise((written) => end.socket.write(Uint8Array.of(byte), written));
      await vi.advanceTimersByTimeAsync(handshakeTimeoutMs / 10);
    }
    expect((await fixture.failure()).code).toBe('HANDSHAKE_DEADLINE_EXCEEDED');
    await end.drain();
  });

  it('end a peer that does not read, without aborting the process', async () => {
    // More than the kernel's buffers of a loopback connection hold.
    const big = new Uint8Array(24 * 1024 * 1024);
    const allProved = Promise.withResolvers<void>();
    let proofs = 0;
    const prove = async (): Promise<Uint8Array> => {
      if ((proofs += 1) === 8) setImmediate(allProved.resolve);
      return big;
    };
    const fixture = await serve({
      limits: { evidenceBytesMax: big.byteLength },
      prover: { evidenceTypes: ['fake'], prove },
    });
    const ends = await Promise.all(
      Array.from({ length: 8 }, () => attackServer(fixture.port, makeIdentity())),
    );
    for (const end of ends) {
      end.socket.pause();
      end.hello(helloOf('client'));
      end.verdict('accepted');
    }
    await allProved.promise;
    await vi.advanceTimersByTimeAsync(handshakeTimeoutMs);
    await fixture.event('handshake-failed', 8);
    for (const event of fixture.events) {
      expect(event).toMatchObject({ error: { code: 'HANDSHAKE_DEADLINE_EXCEEDED' } });
    }
    for (const end of ends) end.socket.destroy();
  });

  it('end a server that falls silent, on the client', async () => {
    const fixture = await serve();
    const server = await attackClients(makeIdentity(), async () => {
      await vi.advanceTimersByTimeAsync(200);
    });
    rawServers.push(server);
    expect(
      await codeOf(fixture.connect('client', { address: server.address, timeoutMs: 200 })),
    ).toBe('HANDSHAKE_DEADLINE_EXCEEDED');
  });

  it('default to the documented limits', () => {
    expect(SERVER_LIMITS).toMatchObject({
      handshakeTimeoutMs: 10_000,
      helloBytesMax: 64 * 1024,
      evidenceBytesMax: 1024 * 1024,
      perRole: {
        replica: { messageBytesMax: 64 * 1024 * 1024, keepaliveIdleMs: 2_000 },
        client: { messageBytesMax: 4 * 1024 * 1024 },
      },
    });
  });
});

describe('a peer whose collateral ends', () => {
  const YEAR_MS = 365 * 24 * 3_600_000;
  let nowMs = Date.now() + YEAR_MS;
  /** Only the tests advance it, so the collateral cannot expire during a slow handshake. */
  const ahead: Clock = { now: () => nowMs as UnixMillis };
  const EXPIRED = { kind: 'closed-here', reason: 'evidence no longer accepted: EXPIRED' };

  it('is closed by the server then, by the clock that was given', async () => {
    const replica = verifier({ validUntilMs: ahead.now() + 400 });
    const fixture = await serve({ clock: ahead, verifiers: { replica } });
    const connection = await fixture.connect('replica');
    nowMs += 400;
    expect(await connection.closed).toEqual({ kind: 'lost' });
    expect((await fixture.event('connection-closed')).reason).toEqual(EXPIRED);
    // It was asked once more before that: newer collateral would have kept the connection.
    expect(replica.asked).toBe(2);
    expect(await codeOf(fixture.connect('replica'))).toBe('PEER_REFUSED');
  });

  it('is closed by the client then, by the clock that was given', async () => {
    const fixture = await serve();
    const own = verifier({ validUntilMs: ahead.now() + 400 });
    const connection = await fixture.connect('client', { clock: ahead, verifier: own });
    nowMs += 400;
    expect(await connection.closed).toEqual(EXPIRED);
  });

  it('is judged again as soon as a clock that was set forward is looked at', async () => {
    let offsetMs = 0;
    const settable: Clock = { now: () => (Date.now() + offsetMs) as UnixMillis };
    const validUntilMs = Date.now() + YEAR_MS;
    const claims = { measurement: 'good' };
    const { spkiDer } = makeIdentity();
    const judged: StoredVerification<Claims> = {
      verifier: { verify: async () => ({ ok: true, claims, validUntilMs }) },
      request: {
        evidence: new Uint8Array(),
        expectedReportData: new Uint8Array(64),
        role: 'replica',
        spkiDer,
      },
      claims,
      validUntilMs,
    };
    const channelBinding = new Uint8Array(32);
    const result = {
      role: 'replica',
      spkiDer,
      clusterId: undefined,
      channelBinding,
      judged,
    } as const;
    const lost: string[] = [];
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const trust = new Trust(result, '127.0.0.1:1', settable, (reason) => lost.push(reason));
    await vi.advanceTimersByTimeAsync(120_000);
    expect(lost).toEqual([]);
    offsetMs = 2 * YEAR_MS;
    await vi.advanceTimersByTimeAsync(30_000);
    vi.useRealTimers();
    trust.stop();
    expect(lost).toEqual(['evidence no longer accepted: EXPIRED']);
  });
});

describe('a peer that breaks off', () => {
  const steps: Record<string, (end: RawEnd) => Promise<unknown>> = {
    'after TLS': async () => undefined,
    'inside its HELLO': async (end) => end.socket.write(Uint8Array.of(1, 0, 0)),
    'after its HELLO': async (end) => end.hello(helloOf('replica')),
    'after the HELLO of the server': async (end) => {
      end.hello(helloOf('replica'));
      await end.expect('hello');
    },
    'after the evidence of the server': async (end) => {
      end.hello(helloOf('client'));
      await end.expect('hello');
      await end.expect('evidence');
    },
    'inside its evidence': async (end) => {
      end.hello(helloOf('replica'));
      await end.expect('hello');
      end.socket.write(Uint8Array.of(2, 0, 0, 1, 0, 7, 7));
    },
    'with its verdict': async (end) => {
      end.hello(helloOf('client'));
      await end.expect('hello');
      await end.expect('evidence');
      end.verdict('accepted');
    },
    'after all verdicts': async (end) => {
      end.hello(helloOf('client'));
      await end.expect('hello');
      await end.expect('evidence');
      end.verdict('accepted');
      await end.expect('verdict');
    },
    'inside HTTP/2': async (end) => {
      end.hello(helloOf('client'));
      await end.expect('hello');
      await end.expect('evidence');
      end.verdict('accepted');
      await end.expect('verdict');
      end.socket.write('PRI * HTTP/2.0\r\n\r\nSM');
    },
    'with garbage for HTTP/2': async (end) => {
      end.hello(helloOf('client'));
      await end.expect('hello');
      await end.expect('evidence');
      end.verdict('accepted');
      await end.expect('verdict');
      end.socket.write('garbage'.repeat(100));
      await end.drain();
    },
  };
  const leave: Record<string, (end: RawEnd) => void> = {
    'a FIN': ({ socket }) => void socket.end(),
    'a close': ({ socket }) => void socket.destroy(),
    'a reset': (end) => end.reset(),
  };
  for (const [when, step] of Object.entries(steps)) {
    for (const [how, go] of Object.entries(leave)) {
      it(`${when} by ${how} does no harm`, async () => {
        const fixture = await serve();
        const end = await attackServer(fixture.port, makeIdentity());
        await step(end);
        go(end);
        if (how === 'a FIN') end.socket.resume();
        await Promise.race([fixture.event('handshake-failed'), fixture.event('connection-closed')]);
        await stillServes(fixture);
        expect(fixture.server.connections()).toHaveLength(1);
      });
    }
  }

  it('before TLS does no harm', async () => {
    const fixture = await serve();
    const tcp = connectTcp(fixture.port, '127.0.0.1');
    await once(tcp, 'connect');
    tcp.resetAndDestroy();
    expect(['PEER_CLOSED', 'TLS_HANDSHAKE_FAILED']).toContain((await fixture.failure()).code);
    await stillServes(fixture);
  });
});
