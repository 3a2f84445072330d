/**
 * Rules that change at any step of a real handshake (I1): whoever they no longer accept is not
 * served from then on, wherever the handshake was. All steps are tried, not some at random.
 */
import { afterEach, expect, it, vi } from 'vitest';
import { PeerService } from '@witan/protocol';
import type * as Exchange from '../src/handshake/exchange.ts';
import { serviceRegistration } from '../src/index.ts';
import { Steps } from '../testing/steps.ts';
import { prover, verifier } from './support/hardware.ts';

const LONG_MS = 120_000;

afterEach(() => {
  vi.doUnmock('../src/handshake/exchange.ts');
  vi.resetModules();
});

interface Played {
  readonly steps: readonly string[];
  /** Whether a call was answered. */
  readonly isServed: boolean;
  /** Whether one was, after the rules had changed. */
  readonly isServedLate: boolean;
}

/**
 * One handshake with a call behind it.
 *
 * @param again the step at which all peers are judged again, by the same rules
 * @param changed the step at which they are judged by rules that do not accept the peer any more
 */
async function play(changed: number, again = 0): Promise<Played> {
  // Loaded anew where a test has put something else in the place of a part.
  const { serve, closeAll, peerHandlers } = await import('./support/fixture.ts');
  const replica = verifier();
  const seen = { isChanged: false, isServed: false, isServedLate: false };
  const judgeAll = (): Promise<number> => fixture.server.reverifyConnections();
  const change = async (): Promise<void> => {
    replica.allowed = ['newer'];
    await judgeAll();
    seen.isChanged = true;
  };
  const steps = new Steps(
    new Map<number, () => Promise<unknown>>([
      [again, judgeAll],
      [changed, change],
    ]),
  );
  const join = (): Promise<object> => {
    seen.isServed = true;
    seen.isServedLate ||= seen.isChanged;
    return Promise.resolve({});
  };
  const fixture = await serve({
    prover: steps.watchProver('server', prover()),
    verifiers: { replica: steps.watchVerifier('server', replica) },
    services: () => [serviceRegistration(PeerService, { ...peerHandlers, join })],
  });
  const { port, close } = await steps.relay(fixture.port);
  try {
    const connection = await fixture.connect('replica', {
      address: `127.0.0.1:${port}`,
      prover: steps.watchProver('client', prover()),
      verifier: steps.watchVerifier('client', verifier()),
    });
    await connection.unary(PeerService.method.join, {});
  } catch {
    // Refused, or closed: what the server did is what counts.
  } finally {
    close();
    await closeAll();
  }
  return { ...seen, steps: steps.names };
}

it(
  'serves nobody whom new rules refuse, at whichever step they come',
  { timeout: LONG_MS },
  async () => {
    const { steps, isServed } = await play(0);
    expect(isServed).toBe(true);
    const judged = steps.indexOf('server has judged') + 1;
    expect(judged).toBeGreaterThan(0);
    for (let changed = 1; changed <= steps.length; changed += 1) {
      expect(await play(changed), `step ${changed}`).toMatchObject({ isServedLate: false });
      // Once more while the peer is judged again, for which there is a reason from here on.
      for (let again = judged; again < changed; again += 1) {
        const what = `steps ${again} and ${changed}`;
        expect(await play(changed, again), what).toMatchObject({ isServedLate: false });
      }
    }
  },
);

it('notices a server that does not judge again', { timeout: LONG_MS }, async () => {
  vi.resetModules();
  vi.doMock('../src/handshake/exchange.ts', async (importOriginal) => ({
    ...(await importOriginal<typeof Exchange>()),
    reverifyPeer: (result: unknown) => Promise.resolve(result),
  }));
  const { steps } = await play(0);
  const late: string[] = [];
  for (let changed = 1; changed <= steps.length; changed += 1) {
    if ((await play(changed)).isServedLate) late.push(steps[changed - 1] ?? '');
  }
  expect(late).toContain('client judges');
});
