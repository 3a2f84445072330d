/**
 * `witan connect`, `verify --exact` and the dialer against a real cluster. A TLS server stands for
 * the pod that the host chooses: it has a real certificate, and keeps it when that is revoked.
 */
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, stat, writeFile } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { run } from '@witan/cli';
import { demandDescribed } from '@witan/cli/testing';
import { ClientError, createDialer, type DialerOptions } from '@witan/client';
import { clientOf } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { certify, writeVersion } from '../../support/served-application.ts';

type Pod = Awaited<ReturnType<typeof certify>>;

const test = useDeployment({ slotCount: 1 });
const witan = (...argv: readonly string[]) => runWitan(...argv, ...test.current.options);
const exact = (...more: readonly string[]) => witan('verify', '--exact', '--manifest', v1, ...more);
const refused = (found: RegExp) => ({
  code: 'CLIENT_POD_REFUSED',
  fields: { found: expect.stringMatching(found) as unknown },
});
let [v1, v2] = ['', ''];
let first: Pod;
let second: Pod;

async function sign(...argv: readonly string[]): Promise<void> {
  const { code, stderr } = await witan(...argv, '--owner-key', test.current.ownerKeyFile);
  expect(code, stderr).toBe(0);
}

async function serve(pod: Pod, answer = (response: ServerResponse): unknown => response.end('hi')) {
  const sockets: TLSSocket[] = [];
  // With the pod's own certificate, a sidecar negotiates no protocol.
  const server = createServer(
    { ...pod, ALPNProtocols: [] },
    (_, response) => void answer(response),
  );
  server.on('secureConnection', (socket) => sockets.push(socket));
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const via = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { server, via, received: () => sockets.reduce((sum, one) => sum + one.bytesRead, 0) };
}

/** Resolves when the command listens or has exited. */
async function connect(via: string, ...more: readonly string[]) {
  const stop = new AbortController();
  const printed = Promise.withResolvers<string>();
  let notes = '';
  const exit = run({
    argv: ['connect', 'orders:8000', '--via', via, '--json', ...test.current.options, ...more],
    env: {},
    signal: stop.signal,
    stdout: printed.resolve,
    stderr: (text) => void (notes += text),
  });
  onTestFinished(async () => {
    stop.abort();
    await exit;
  });
  const output = await printed.promise;
  demandDescribed(output);
  const { address } = JSON.parse(output) as { address?: string };
  const url = `http://${address ?? '127.0.0.1:1'}/`;
  const get = async () => (await fetch(url, { headers: { connection: 'close' } })).text();
  return { exit, stop, url, get, output, notes: () => notes };
}

async function dialerTo(via: string, more: Partial<DialerOptions> = {}) {
  const client = await clientOf(test.current.cluster);
  const options = { client, workload: 'orders', port: 8000, via, accept: [await readFile(v1)] };
  const dialer = createDialer<TLSSocket>({ ...options, retryMs: 0, ...more });
  onTestFinished(() => [dialer, client].forEach((one) => one.close()));
  return { dialer, client };
}

beforeAll(async () => {
  [v1, v2] = [await writeVersion(test.current, 1), await writeVersion(test.current, 2)];
  await sign('set', '--manifest', v1);
  first = await certify(test.current, 1);
});

interface Whole {
  coordinators: object[];
  mesh: { workloads: { orders: { ingress: object[] } } };
}

async function setAndUndo(edit: (manifest: Whole) => void): Promise<void> {
  const { stdout } = await witan('manifest');
  const [edited, path] = [JSON.parse(stdout) as Whole, join(test.directory, 'undone.json')];
  edit(edited);
  const client = await clientOf(test.current.cluster);
  onTestFinished(() => client.close());
  for (const text of [JSON.stringify(edited), stdout]) {
    await writeFile(path, text);
    const { transitionHash } = await client.getDeployment();
    await sign('set', '--manifest', path, '--previous', transitionHash);
  }
}

it('refuses a pod that may still admit a client key, until it has renewed', async () => {
  const { cluster } = test.current;
  const output = join(test.directory, 'renewing');
  const initdata = await test.current.initdata('orders');
  await mkdir(output);
  const env = { WITAN_ENDPOINTS: cluster.endpoints.join(), WITAN_OUTPUT: output };
  const logs = { stdoutPath: `${output}.log`, stderrPath: `${output}.log` };
  await cluster.tee.launch({
    program: 'initializer',
    initdata,
    chip: 'chip-pod',
    args: ['--renew'],
    env,
    ...logs,
  });
  const read = (name: string): Promise<string> => readFile(join(output, name), 'utf8');
  const current = async (): Promise<Pod> => ({
    key: await read('key.pem'),
    cert: (await read('cert.pem')) + (await read('mesh-ca.pem')),
  });
  const { server, via } = await serve(await vi.waitFor(current, 60_000));
  const { dialer } = await dialerTo(via);
  const open = await dialer.dial();
  const entry = { port: 5432, mode: 'clients', clients: ['a'.repeat(64)] };
  await setAndUndo(({ mesh }) => mesh.workloads.orders.ingress.push(entry));
  await dialer.check();
  expect(open.errored).toMatchObject(refused(/may still have a rule/));
  await expect(dialer.dial()).rejects.toMatchObject(refused(/may still have a rule/));
  await vi.waitFor(
    async () => {
      server.setSecureContext((first = await current()));
      await dialer.dial();
    },
    { timeout: 30_000, interval: 500 },
  );
});

describe.each(['stable', 'per-update'])('with a %s mesh CA, a user of version 1', (policy) => {
  it('sends nothing after the owners have deployed version 2', async () => {
    if (policy !== 'stable') await sign('rotate', 'mesh-ca-policy', policy);
    const { server, via, received } = await serve(first);
    const [user, follower] = [
      await connect(via, '--manifest', v1),
      await connect(via, '--follow-owners'),
    ];
    expect(await user.get()).toBe('hi');
    expect(user.notes()).toContain('another port of orders instead: 8001/tls');
    const { dialer } = await dialerTo(via);
    const open = await dialer.dial();
    const before = received();
    await sign('set', '--manifest', v2);
    server.setSecureContext((second = await certify(test.current, 2)));
    await expect(user.get()).rejects.toThrow('fetch failed');
    expect([await user.exit, (await exact()).code, received()]).toEqual([3, 3, before]);
    await expect(dialer.check()).rejects.toMatchObject({ code: 'CLIENT_APPLICATION_DIFFERS' });
    expect(open.destroyed).toBe(true);
    expect(await follower.get()).toBe('hi');
    expect(received()).toBeGreaterThan(before);
    expect(follower.notes()).toMatch(/Generation \d+: added workload orders referenceValues/);
  });

  it('sends nothing while version 2 stays accepted beside version 1', async () => {
    await sign('set', '--manifest', v1);
    const { via, received } = await serve(second);
    expect((await witan('verify', '--manifest', v1)).code).toBe(0);
    const { exit } = await connect(via, '--manifest', v1);
    expect([await exit, (await exact()).code, received()]).toEqual([3, 3, 0]);
    expect((await exact('--manifest', v2)).code).toBe(0);
    expect(await (await connect(via, '--manifest', v1, '--manifest', v2)).get()).toBe('hi');
  });

  it('sends nothing to a retired pod, and waits for a current one', async () => {
    const { server, via, received } = await serve(second);
    const { dialer, client } = await dialerTo(via, { accept: 'follow-owners' });
    const [open, lists] = [await dialer.dial(), await client.getRevocations()];
    await sign('application', 'retire', 'shop');
    expect((await exact()).code).toBe(0);
    // As after the Coordinators' clocks ran ahead, the CRL lacks the certificate.
    vi.spyOn(client, 'getRevocations').mockResolvedValue(lists);
    await dialer.check();
    expect(open.errored).toMatchObject(refused(/revoked/));
    first = await certify(test.current, 1);
    const answer = (await connect(via, '--manifest', v1)).get();
    await once(server, 'secureConnection');
    await once(server, 'secureConnection');
    expect(received()).toBe(0);
    server.setSecureContext(first);
    expect(await answer).toBe('hi');
  });
});

describe('the dialer', () => {
  it('refuses another workload, a broken chain, a closed port and a dead address', async () => {
    const { server, via } = await serve(await certify(test.current, 'storefront'));
    const { dialer } = await dialerTo(via);
    await expect(dialer.dial()).rejects.toMatchObject(refused(/workload storefront/));
    server.setSecureContext({ ...first, cert: /^[^]*?END CERTIFICATE-+/.exec(first.cert)?.[0] });
    await expect(dialer.dial()).rejects.toMatchObject(refused(/no mesh certificate/));
    const closed = await dialerTo(via, { port: 22 });
    await expect(closed.dialer.check()).rejects.toMatchObject({ code: 'CLIENT_PORT_CLOSED' });
    server.prependListener('connection', (socket: TLSSocket) => {
      process.nextTick(() => socket.destroy());
    });
    await expect(dialer.dial()).rejects.toMatchObject({ code: 'CLIENT_POD_UNREACHABLE' });
  });

  it('needs a CRL and a matching record', async () => {
    const { dialer, client } = await dialerTo((await serve(first)).via);
    const lists = { ...(await client.getRevocations()), revocationLists: [] };
    vi.spyOn(client, 'getRevocations').mockResolvedValueOnce(lists);
    await expect(dialer.dial()).rejects.toMatchObject(refused(/no CRL/));
    const real = client.getIdentities.bind(client);
    const dialWith = (change: object) => {
      client.getIdentities = async (serials) =>
        (await real(serials)).map((one) => ({ ...one, ...change }));
      return dialer.dial();
    };
    await expect(dialWith({ serial: '' })).rejects.toMatchObject(refused(/no record/));
    await expect(dialWith({ spkiSha256: '' })).rejects.toMatchObject(refused(/no record/));
    await expect(dialWith({ generation: 99 })).rejects.toMatchObject(refused(/generation 99/));
    const older = { isRevoked: undefined };
    await expect(dialWith({ ...older, generation: 1 })).rejects.toMatchObject(
      refused(/generation 1,/),
    );
    const open = await dialWith(older);
    // A crowded cluster merges the record into that of the pod's next certificate.
    await dialWith({ serial: '' });
    await dialer.check();
    expect(open.destroyed).toBe(false);
  });

  it.each(['running', 'suspended'])(
    'stops after five minutes without a Coordinator: %s',
    async (state) => {
      const { dialer, client } = await dialerTo((await serve(first)).via);
      await client.getDeployment();
      vi.useFakeTimers({
        toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date'],
      });
      onTestFinished(() => void vi.useRealTimers());
      const open = await dialer.dial();
      const asked = vi
        .spyOn(client, 'getDeployment')
        .mockRejectedValue(new ClientError('CLIENT_UNREACHABLE'));
      await vi.advanceTimersByTimeAsync(299_000);
      expect([asked.mock.calls.length, open.destroyed]).toEqual([9, false]);
      if (state === 'running') await vi.advanceTimersByTimeAsync(1_000);
      else vi.setSystemTime(Date.now() + 2_000);
      await expect(dialer.dial()).rejects.toMatchObject({ code: 'CLIENT_UNREACHABLE' });
      expect(open.destroyed).toBe(true);
    },
  );
});

describe('witan connect', () => {
  it(
    'serves curl on a private Unix socket',
    skipUnless(spawnSync('curl', ['-V']).status === 0, 'curl is not installed'),
    async () => {
      const [path, body] = [join(test.directory, 'socket'), 'abc'.repeat(2 ** 21)];
      const { via } = await serve(first, (response) => response.end(body));
      await connect(via, '--manifest', v1, '--listen', `unix:${path}`);
      expect((await stat(path)).mode & 0o777).toBe(0o600);
      const argv = ['-sS', '--noproxy', '*', '--unix-socket', path, 'http://localhost/'];
      const { stdout } = await promisify(execFile)('curl', argv, { maxBuffer: 2 ** 24 });
      expect(stdout === body).toBe(true);
    },
  );

  it('passes on each event of a stream before the next one exists', async () => {
    let stream: ServerResponse | undefined;
    const { via } = await serve(first, (response) => (stream = response).flushHeaders());
    const { url, stop, exit } = await connect(via, '--manifest', v1);
    const reader = (await fetch(url)).body?.pipeThrough(new TextDecoderStream()).getReader();
    for (const event of ['data: 1\n\n', 'data: 2\n\n', 'data: 3\n\n']) {
      stream?.write(event);
      expect((await reader?.read())?.value).toBe(event);
    }
    stop.abort();
    await expect(reader?.read()).rejects.toThrow('terminated');
    expect(await exit).toBe(0);
  });

  it('needs the current owners and Coordinators on first contact', async () => {
    const { via } = await serve(first);
    const stale = join(test.directory, 'stale.json');
    await writeFile(stale, (await readFile(v1, 'utf8')).replace('"alice"', '"bob"'));
    const fresh = ['--config-dir', join(test.directory, 'fresh')];
    const { exit, notes } = await connect(via, '--manifest', stale, '--follow-owners', ...fresh);
    expect([await exit, notes()]).toEqual([
      3,
      expect.stringContaining('stale after witan upgrade'),
    ]);
    expect(await (await connect(via, '--manifest', stale, ...fresh)).exit).toBe(3);
    expect(await (await connect(via, '--manifest', v1, ...fresh)).get()).toBe('hi');
  });

  it('trusts no pinned Coordinator build that its files lack', async () => {
    const stale = join(test.directory, 'other-build.json');
    const file = JSON.parse(await readFile(v1, 'utf8')) as { coordinators: object[] };
    const coordinators = [{ ...file.coordinators[0], hostData: 'e'.repeat(64) }];
    await writeFile(stale, JSON.stringify({ ...file, coordinators }));
    const { via } = await serve(first);
    const { output, notes } = await connect(via, '--manifest', stale);
    expect(output + notes()).toMatch(/CLIENT_COORDINATOR_REFUSED.*stale after witan upgrade/s);
    const { dialer } = await dialerTo(via, { accept: [await readFile(stale)] });
    await expect(dialer.dial()).rejects.toMatchObject({ code: 'CLIENT_APPLICATION_DIFFERS' });
  });

  it('sends nothing once another application has its secret, name and a call', async () => {
    type Entries = { workloads: Record<string, object> };
    const all = JSON.parse((await witan('manifest')).stdout) as Entries & { mesh: Entries };
    const { referenceValues } = (
      JSON.parse(await readFile(await writeVersion(test.current, 3), 'utf8')) as Entries
    ).workloads['orders'] as { referenceValues: unknown };
    all.workloads['copy'] = { ...all.workloads['orders'], referenceValues, application: 'other' };
    all.mesh.workloads['copy'] = { namespace: 'shop', address: 999, callsPods: ['orders:8000'] };
    await writeFile(join(test.directory, 'shared.json'), JSON.stringify(all));
    await sign('set', '--manifest', join(test.directory, 'shared.json'));
    const { via, received } = await serve(first);
    const { exit, output } = await connect(via, '--manifest', v1);
    expect([await exit, (await exact()).code, received()]).toEqual([3, 3, 0]);
    expect(output).toMatch(
      /DNS name llm.shop.svc.*secret model-key.*call from copy to orders:8000/,
    );
    const { code, stdout } = await exact('--allow-shared', 'other', '--verbose');
    expect([code, stdout]).toEqual([0, expect.stringMatching(/both\s+valid\s+for\s+llm.shop.svc/)]);
    const { get, notes } = await connect(via, '--manifest', v1, '--allow-shared', 'other');
    expect([await get(), notes()]).toEqual(['hi', expect.stringContaining('not compared: copy')]);
  });
});

it('refuses a cluster that has accepted another Coordinator build', async () => {
  const { via } = await serve(first);
  const { dialer } = await dialerTo(via, { allowShared: ['other'] });
  await dialer.check();
  await setAndUndo(({ coordinators: all }) => all.push({ ...all[0], hostData: 'e'.repeat(64) }));
  await expect(dialer.check()).rejects.toMatchObject({ code: 'CLIENT_APPLICATION_DIFFERS' });
  const flags = ['--allow-shared', 'other', '--config-dir', join(test.directory, 'newcomer')];
  expect(await (await connect(via, '--manifest', v1, ...flags)).exit).toBe(3);
  const { code, stdout } = await exact(...flags);
  const added = Number(/--trust-builds-until (\d+)/.exec(stdout)?.[1]);
  const until = async (last: number) =>
    (await exact(...flags, `--trust-builds-until=${last}`)).code;
  expect([code, await until(added - 1), await until(added)]).toEqual([3, 3, 0]);
});
