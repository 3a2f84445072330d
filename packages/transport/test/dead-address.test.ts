/** Addresses that drop packets, as those of machines that are gone do. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { deafPort, type DeafPort } from '@witan/testkit';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { connectAttested } from '../src/index.ts';
import { closeAll, serve } from './support/fixture.ts';
import { clock, verifier } from './support/hardware.ts';
import { makeIdentity } from './support/identity.ts';

const found = vi.hoisted(() => ({ addresses: [] as string[] }));
vi.mock('node:dns/promises', () => ({
  lookup: async () => found.addresses.map((address) => ({ address, family: 4 })),
}));

let deaf: DeafPort;
beforeAll(async () => {
  deaf = await deafPort();
});
afterAll(() => deaf.close());
afterEach(closeAll);

const pendingConnects = (): number =>
  process.getActiveResourcesInfo().filter((name) => name.endsWith('ConnectWrap')).length;

describe('an address that drops packets', () => {
  it('keeps no process alive once its attempt is over', async () => {
    const script = fileURLToPath(new URL('support/dial-and-end.ts', import.meta.url));
    const child = spawn(process.execPath, [script, deaf.address], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const output: Buffer[] = [];
    child.stdout.on('data', (part: Buffer) => output.push(part));
    try {
      expect(await once(child, 'close')).toEqual([0, null]);
      expect(Buffer.concat(output).toString()).toBe('HANDSHAKE_DEADLINE_EXCEEDED');
    } finally {
      child.kill('SIGKILL');
    }
  });

  it('is left without a pending connect when the caller has others to try', async () => {
    const before = pendingConnects();
    const attempt = connectAttested({
      role: 'client',
      verifier: verifier(),
      clock,
      timeoutMs: 60_000,
      reachTimeoutMs: 100,
      address: deaf.address,
      identity: makeIdentity(),
    });
    await expect(attempt).rejects.toMatchObject({ code: 'CONNECT_FAILED' });
    await expect.poll(pendingConnects).toBe(before);
  });

  it('holds up the other addresses of its name for a moment only', async () => {
    const fixture = await serve();
    const other = await deafPort({ host: '127.0.0.2', port: fixture.port });
    found.addresses = ['127.0.0.2', '127.0.0.1'];
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    try {
      const connecting = fixture.connect('client', { address: `name:${fixture.port}` });
      await vi.advanceTimersByTimeAsync(100);
      const connection = await connecting;
      expect(connection.peer.remoteAddress).toBe(`127.0.0.1:${fixture.port}`);
    } finally {
      await other.close();
    }
  });
});
