/** The command line as a process: it ends when it has given up, whatever its addresses do. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { deafPort } from '@witan/testkit';
import { expect, it, vi } from 'vitest';
import { startKubectl } from '../src/kubectl/kubectl.ts';
import { useClusterDesk } from './support/cluster-desk.ts';
import { FakeKubectl } from './support/fake-kubectl.ts';

const test = useClusterDesk();
const MAIN = fileURLToPath(new URL('../src/main.ts', import.meta.url));

/** Fails a process whose event loop keeps turning after its error. Load adds no turns. */
const WATCHDOG = `data:text/javascript,
  let turns = 0;
  setInterval(() => process.exitCode && ++turns > 300 && process.exit(99), 10).unref();`;

/** `witan verify` at a Coordinator of Kubernetes that takes connections and says nothing. */
async function verifySilent(pod: { readonly runtime?: string } = {}): Promise<{
  readonly silent: Server;
  readonly kubectl: FakeKubectl;
  readonly child: ChildProcess;
}> {
  const silent = createServer(() => undefined);
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  const kubectl = await FakeKubectl.install(test.desk.path('bin'));
  await kubectl.has({ 'witan-0': (silent.address() as AddressInfo).port }, '', pod);
  const options = ['--endpoint', 'kubernetes:shop', '--config-dir', test.desk.path('config')];
  const manifest = ['--manifest', test.desk.path('manifest.json')];
  const child = spawn(process.execPath, [MAIN, 'verify', ...manifest, ...options], {
    stdio: 'ignore',
    env: { ...kubectl.env, NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] },
  });
  return { silent, kubectl, child };
}

async function connectionTo(silent: Server): Promise<void> {
  const connected = once(silent, 'connection');
  const [socket] = (await connected) as [Socket];
  socket.on('error', () => undefined);
}

it('ends with 1 soon after its time when an address drops packets', async () => {
  const deaf = await deafPort();
  const config = ['--config-dir', test.desk.path('config')];
  const options = ['--endpoint', deaf.address, '--timeout', '1', ...config];
  const files = ['--manifest', test.desk.path('manifest.json')];
  const key = ['--owner-key', test.desk.path('alice.key.pem')];
  const argv = ['--import', WATCHDOG, MAIN, 'set', ...files, ...key, ...options];
  const child = spawn(process.execPath, argv, {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const said = text(child.stderr);
  try {
    expect(await once(child, 'exit')).toEqual([1, null]);
    expect(await said).toContain('CLIENT_UNREACHABLE');
  } finally {
    child.kill('SIGKILL');
    await deaf.close();
  }
});

it.each(['SIGTERM', 'SIGINT', 'SIGKILL'] as const)(
  'takes its port-forwards with it when it is ended by %s',
  async (signal) => {
    const { silent, kubectl, child } = await verifySilent();
    try {
      await connectionTo(silent);
      expect((await kubectl.calls()).alive).toHaveLength(1);
      child.kill(signal);
      await vi.waitFor(async () => {
        expect((await kubectl.calls()).alive).toEqual([]);
      }, 30_000);
    } finally {
      child.kill('SIGKILL');
      for (const pid of (await kubectl.calls()).alive) process.kill(pid);
      silent.close();
    }
  },
);

it('has the pod removed that led to Coordinators, even where it is killed', async () => {
  const { silent, kubectl, child } = await verifySilent({ runtime: 'kata-qemu-snp' });
  try {
    await connectionTo(silent);
    expect((await kubectl.calls()).lines.join(' ')).not.toContain('delete pod');
    child.kill('SIGKILL');
    await vi.waitFor(async () => {
      expect((await kubectl.calls()).lines.join(' ')).toContain('delete pod witan-forwarder-');
    }, 30_000);
  } finally {
    child.kill('SIGKILL');
    silent.close();
  }
});

it('ends without a word when nobody reads on', async () => {
  const child = spawn(process.execPath, [MAIN, '--help'], { stdio: ['ignore', 'pipe', 'pipe'] });
  child.stdout.destroy();
  const said = text(child.stderr);
  expect(await once(child, 'close')).toEqual([141, null]);
  expect(await said).toBe('');
});

it('ends a port-forward with its input on Windows too, where no shell watches it', async () => {
  const kubectl = await FakeKubectl.install(test.desk.path('bin'));
  await kubectl.has({ 'witan-0': 1 });
  const child = startKubectl(kubectl.env, ['port-forward', 'pod/witan-0'], 'win32');
  await once(child.stdout ?? child, 'data');
  child.stdin?.end();
  expect(await once(child, 'exit')).toEqual([null, 'SIGTERM']);
});
