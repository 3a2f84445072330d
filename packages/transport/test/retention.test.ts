/** A process that retries for days must retain nothing of its connections and attempts (I10). */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { UserService } from '@witan/protocol';
import { afterEach, expect, it, vi } from 'vitest';
import { connectAttested, type ConnectOptions } from '../src/index.ts';
import { closeAll, codeOf, serve } from './support/fixture.ts';
import { clock, prover, verifier, type Claims } from './support/hardware.ts';
import { makeIdentity } from './support/identity.ts';

afterEach(closeAll);

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

it('releases an outgoing connection, however it has ended', async () => {
  const busy = await serve({ limits: { queuedMax: 0 } });
  const { signal } = new AbortController();
  // Every part of a connection can reach its identity.
  const identities = new Map<string, WeakRef<object>>();
  const connect = (name: string, more: Partial<ConnectOptions<Claims>> = {}) => {
    const identity = makeIdentity();
    identities.set(name, new WeakRef(identity));
    const common = { address: busy.address, clock, signal, timeoutMs: 20_000 };
    const party = { identity, prover: prover(), verifier: verifier() };
    return connectAttested<Claims>({ role: 'initializer', ...common, ...party, ...more });
  };
  const silent = { ...prover(), prove: () => new Promise<never>(() => undefined) };
  const forged = { ...prover(), prove: () => Promise.resolve(new Uint8Array(8)) };
  for (const [code, options] of Object.entries({
    CONNECT_FAILED: { address: '127.0.0.1:1' },
    PEER_OVERLOADED: { asksAdmission: true },
    PEER_REFUSED: { prover: forged },
    HANDSHAKE_DEADLINE_EXCEEDED: { prover: silent, timeoutMs: 200 },
  })) {
    expect(await codeOf(connect(code, options))).toBe(code);
  }
  for (let microtasks = 0; microtasks < 12; microtasks += 1) {
    const abort = new AbortController();
    const code = codeOf(connect(`aborted after ${microtasks}`, { signal: abort.signal }));
    for (let count = 0; count < microtasks; count += 1) await Promise.resolve();
    abort.abort('test');
    expect(await code).toBe('CONNECT_ABORTED');
  }
  for (const side of ['client', 'server']) {
    await connect(`closed by the ${side}`).then(async (connection) => {
      const call = () => connection.unary(UserService.method.getStatus, {});
      await call();
      const running = codeOf(call());
      if (side === 'client') connection.close();
      else busy.server.closeConnections(() => true, 'test');
      await Promise.all([running, connection.closed]);
    });
  }
  await vi.waitFor(
    () => {
      collectGarbage();
      expect([...identities].flatMap(([name, one]) => (one.deref() ? [name] : []))).toEqual([]);
    },
    { timeout: 15_000, interval: 500 },
  );
});
