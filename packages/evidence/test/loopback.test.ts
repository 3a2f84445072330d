/** A peer pod does not start if the host has tampered with its loopback interface. */
import { networkInterfaces } from 'node:os';
import { expect, it, vi } from 'vitest';
import { requirePrivateLoopback } from '../src/guest/loopback.ts';
import { requireLocalConfigId } from '../src/guest/td-measurements.ts';

vi.mock('node:os', { spy: true });

const lo = [{ address: '127.0.0.1' }, { address: '::1' }];
const eth0 = [{ address: '10.127.0.1' }, { address: 'fe80::1' }];
const ROUTES = 'Iface\tDestination\neth0\t00000000\n';
const EXPOSED = expect.objectContaining({ code: 'ATTESTER_LOOPBACK_EXPOSED' }) as Error;

it('accepts the usual network', () => {
  expect(() => requirePrivateLoopback({ lo, eth0 }, ROUTES)).not.toThrow();
});

it.each(['127.0.0.6', '::1', '::ffff:127.0.0.1'])('refuses %s on the tunnel', (address) => {
  expect(() => requirePrivateLoopback({ lo, eth0: [{ address }] }, ROUTES)).toThrow(EXPOSED);
});

it('refuses a route through lo', () => {
  expect(() => requirePrivateLoopback({ lo, eth0 }, `${ROUTES}lo\t0000000A\n`)).toThrow(EXPOSED);
});

it('is checked with the initdata, and only on Azure', async () => {
  vi.mocked(networkInterfaces).mockReturnValue({});
  await expect(requireLocalConfigId({}, 'az-snp', false)).rejects.toThrow(EXPOSED);
  await expect(requireLocalConfigId({}, 'snp', false)).resolves.toBeUndefined();
});
