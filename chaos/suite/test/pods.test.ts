/** Parts of the pod fixture that need no cluster; kubectl is the test's own. */
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { PortForward } from '../src/fixture/pods/port-forward.ts';
import { openPods } from '../src/open-pods.ts';
import { RemoteClock } from '../src/fixture/pods/remote-clock.ts';
import { NO_FILES, unpackVolume } from '../src/fixture/pods/volumes.ts';
import { temporary, useKubectl } from './support/kubectl.ts';

/** A server that says one word to everybody. @returns its port */
async function saying(word: string): Promise<number> {
  const server = createServer((socket) => socket.end(word));
  onTestFinished(() => {
    server.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

async function heardAt(address: string): Promise<string> {
  const [host = '', port] = address.split(':');
  return await text(connect(Number(port), host));
}

it('keeps one address for all pods that a slot has in turn', async () => {
  const directory = await temporary();
  const target = join(directory, 'port');
  await useKubectl(
    `echo "Forwarding from 127.0.0.1:$(cat '${target}') -> 7070"; while :; do sleep 0.1; done`,
  );
  const forward = await PortForward.open({ namespace: 'shop', pod: 'witan-0' });
  onTestFinished(() => {
    forward.close();
  });
  await writeFile(target, String(await saying('first')));
  expect(await heardAt(forward.address)).toBe('first');
  await writeFile(target, String(await saying('second')));
  expect(await heardAt(forward.address)).toBe('first');
  forward.renew();
  expect(await heardAt(forward.address)).toBe('second');
});

it('never makes a time of a pod shorter than it was, nor much longer', () => {
  const part = fc.double({ min: 0, max: 1, noNaN: true });
  const trips = fc.array(fc.tuple(part, part), { minLength: 1, maxLength: 20 });
  const ahead = fc.double({ min: -1e9, max: 1e9, noNaN: true });
  fc.assert(
    fc.property(
      ahead,
      fc.double({ min: -5e-4, max: 5e-4, noNaN: true }),
      trips,
      (by, skew, all) => {
        const clock = new RemoteClock();
        const remote = (ms: number): number => ms * (1 + skew) + by;
        let nowMs = 0;
        for (const [there, back] of all) {
          const askedMs = nowMs;
          const answeredMs = askedMs + there * 40;
          nowMs = answeredMs + back * 40;
          clock.heard(askedMs, remote(answeredMs), nowMs);
          nowMs += 500;
        }
        expect(clock.doubtMs).toBeLessThanOrEqual(80 + 1);
        const { startedMs, endedMs } = clock.ours(remote(nowMs), remote(nowMs + 100));
        const rounding = 1e-3;
        expect(startedMs).toBeLessThanOrEqual(nowMs + rounding);
        expect(endedMs).toBeGreaterThanOrEqual(nowMs + 100 - rounding);
        expect(endedMs - startedMs).toBeLessThan(100 + 2 * 80 + 5);
      },
    ),
  );
});

it('unpacks what a volume has', async () => {
  const directory = await temporary();
  await unpackVolume(NO_FILES, directory);
  const files = JSON.stringify([['./journal/1', Buffer.from('sealed').toString('base64')]]);
  await unpackVolume(gzipSync(files).toString('base64'), directory);
  expect(await readFile(join(directory, 'journal/1'), 'utf8')).toBe('sealed');
});

it('says that no cluster answers', async () => {
  const directory = await temporary();
  await useKubectl('echo "connection refused" >&2; exit 1');
  const open = openPods({ dist: directory });
  const settings = { needs: [], directory, seed: 1, signal: new AbortController().signal };
  await expect(open(settings)).rejects.toMatchObject({ code: 'SUITE_NO_KUBERNETES' });
});
