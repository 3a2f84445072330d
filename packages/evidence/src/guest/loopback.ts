/**
 * A peer pod's forwarder sets up the network from unmeasured settings, so no guest policy protects
 * the loopback interface. Evidence travels over it, and so does the mesh's plaintext.
 */
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { AttesterError } from './errors.ts';

type Interfaces = Readonly<Record<string, readonly { readonly address: string }[] | undefined>>;

const LOOPBACK = /^(?:::1$|(?:::(?:ffff:)?)?127\.)/;

/**
 * The forwarder finishes before it accepts a request, so one check at startup is enough.
 *
 * @param routes the main IPv4 table, which has none of the kernel's own loopback routes
 * @throws AttesterError ATTESTER_LOOPBACK_EXPOSED
 */
export function requirePrivateLoopback(
  interfaces: Interfaces = networkInterfaces(),
  routes: string = readFileSync('/proc/net/route', 'latin1'),
): void {
  const problems = Object.entries(interfaces).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ address }) => name !== 'lo' && LOOPBACK.test(address))
      .map(({ address }) => `${address} on ${name}`),
  );
  if (interfaces['lo']?.some(({ address }) => address === '127.0.0.1') !== true)
    problems.push('no 127.0.0.1 on lo');
  if (/^lo\t/m.test(routes)) problems.push('a route through lo');
  if (problems.length === 0) return;
  const expected = 'loopback addresses only on lo, and no routes through it';
  const fields = { expected, found: problems.join(', ') };
  throw new AttesterError('ATTESTER_LOOPBACK_EXPOSED', { fields });
}
