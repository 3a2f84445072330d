/** Racing connects, in virtual time. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { raceDials, type RacedDial } from '../src/client/dial-race.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** @param fates for each dial: refused, silent, or the milliseconds until it connects */
async function race(
  hosts: readonly string[],
  fates: readonly (number | 'refused' | 'silent')[],
  reachMs = 5_000,
) {
  const dials: RacedDial[] = [];
  const fromMs = Date.now();
  const dial = (one: RacedDial): Promise<number> =>
    new Promise((resolve, reject) => {
      const index = dials.push(one) - 1;
      const fate = fates[index] ?? 'silent';
      one.signal.addEventListener('abort', () => reject(new Error('aborted')));
      if (fate === 'refused') reject(new Error(fate));
      else if (fate === 'silent') setTimeout(() => reject(new Error(fate)), one.reachMs);
      else {
        setTimeout(one.onReached, fate);
        // The handshake takes longer than the delay between connects.
        setTimeout(() => resolve(index), fate + 1_000);
      }
    });
  const addresses = hosts.map((host) => ({ host, port: 1 }));
  const ended = raceDials(addresses, { reachMs, signal: new AbortController().signal }, dial)
    .catch((error: unknown) => String(error))
    .then((result) => ({ result, tenths: Math.round((Date.now() - fromMs) / 100) }));
  await vi.advanceTimersByTimeAsync(20_000);
  return { ...(await ended), open: dials.map(({ signal }) => !signal.aborted), dials };
}

it('dials once where the address answers, however long the handshake takes', async () => {
  expect(await race(['a'], [10])).toMatchObject({ result: 0, open: [true] });
});

it('dials a silent address again every 100 ms, and aborts the losers', async () => {
  const seen = await race(['a'], ['silent', 'silent', 0]);
  expect(seen).toMatchObject({ result: 2, tenths: 12, open: [false, false, true] });
});

it('lets the first dial win on a slow network', async () => {
  expect(await race(['a'], [250, 250, 250])).toMatchObject({
    result: 0,
    open: [true, false, false],
  });
});

it('goes on to the next address at once after a refusal', async () => {
  const { result, tenths, dials } = await race(['a', 'b'], ['refused', 0]);
  expect([result, tenths, dials[1]?.address.host]).toEqual([1, 10, 'b']);
});

it('gives up when the first dial of each address has failed', async () => {
  expect(await race(['a', 'b'], ['refused', 'refused'])).toMatchObject({
    tenths: 0,
    result: 'Error: refused',
  });
  expect(await race(['a'], [], 280)).toMatchObject({ tenths: 3, open: [true, false, false] });
});
