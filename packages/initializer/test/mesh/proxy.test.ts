import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Hints } from '../../src/mesh/hints.ts';
import type { RelayLimits } from '../../src/mesh/proxy/relays.ts';
import { Authority, listen, NEEDS_FFI, newKey, TestPod, transcript, viewOf } from './support.ts';

const [SERVICE, MEMBER_0, MEMBER_1] = [21, 22, 23];
const PATIENT = { timeout: 20_000 };

interface Variation {
  readonly workload?: string;
  readonly isForeign?: boolean;
  readonly limits?: RelayLimits;
}

/** `web` calls `db`, whose member 0 echoes. The host sends every tunnel to `server`. */
async function fixture({ workload = 'db', isForeign = false, limits }: Variation = {}) {
  const authority = new Authority();
  const raw: Socket[] = [];
  const port: number = await listen((socket) => {
    raw.push(socket);
    void server.proxy.inbound.accept(socket, port);
  }, true);
  const section = (calls: readonly string[] = ['db.shop:80', 'other.shop:80']) => ({
    workloads: {
      web: { namespace: 'shop', address: 1, calls },
      db: { namespace: 'shop', address: 2 },
      other: { namespace: 'shop', address: 3 },
    },
    services: {
      'db.shop': {
        address: SERVICE,
        headless: 'db',
        ports: [{ port: 80, targets: [`db:${port}`] }],
        members: [MEMBER_0, MEMBER_1].map((address, at) => ({
          name: `db-${at}`,
          workload: 'db',
          address,
        })),
      },
      'other.shop': {
        address: 30,
        headless: 'other',
        ports: [{ port: 80, targets: [`other:${port}`] }],
      },
    },
  });
  const client = new TestPod(authority, viewOf(section(), 'web'), limits && { limits });
  const own = isForeign ? new Authority() : authority;
  const server: TestPod = new TestPod(
    own,
    viewOf(section(), workload),
    workload === 'db' && !isForeign ? { ordinal: 0 } : {},
  );
  const accepted: Socket[] = [];
  server.application = await listen((socket) => {
    accepted.push(socket);
    socket.write('hello ');
    socket.pipe(socket);
  });
  /** An established connection, and its transcript after the greeting. */
  const open = async () => {
    const socket = await client.connect(SERVICE, 80);
    await once(socket, 'data');
    return { socket, text: transcript(socket) };
  };
  const call = async (address = SERVICE) =>
    transcript((await client.connect(address, 80)).end('ping'));
  return { authority, client, server, section, accepted, raw, open, call };
}

describe('the mesh proxy', NEEDS_FFI, () => {
  test('relays a server that speaks first, and a half-close, over one tunnel', async () => {
    const { call, raw, client } = await fixture();
    expect([await call(), await call(MEMBER_0)]).toEqual(['hello ping<end>', 'hello ping<end>']);
    expect(raw).toHaveLength(1);
    const edge = '{direction="outbound",caller="web",target="db.shop:80"}';
    expect(client.proxy.telemetry.render()).toContain(`witan_mesh_sent_bytes_total${edge} 8\n`);
  });

  test.for([
    [
      'another allowed workload',
      { workload: 'other' },
      SERVICE,
      'expected db at 127.0.0.1, found other',
    ],
    ['another member', {}, MEMBER_1, 'expected db (ordinal 1) at 127.0.0.1, found db (ordinal 0)'],
    ['another cluster', { isForeign: true }, SERVICE, 'was not issued by this cluster'],
  ] as const)('sends nothing to %s', async ([, variation, address, reason]) => {
    const { call, client, accepted } = await fixture(variation);
    expect(await call(address)).toBe('<reset>');
    expect(client.log).toContain(reason);
    expect(accepted).toEqual([]);
  });

  test.for(['client', 'server'] as const)('the %s alone enforces a removed edge', async (side) => {
    const { open, call, section, ...pods } = await fixture();
    const { text } = await open();
    pods[side].change({ mesh: viewOf(section([]), pods[side].current.workload) });
    expect([await text, await call()]).toEqual(['<reset>', '<reset>']);
    expect(pods[side].log).toMatch(
      /cut web -> db.*add "witan.dev\/calls: (db.shop:80|SERVICE:PORT)" to web/,
    );
    expect(pods.accepted).toHaveLength(1);
  });

  test('under the application rule, an outside server is a denial with advice', async () => {
    const web = { namespace: 'shop', address: 1, applicationCalls: 'any' };
    const pod = new TestPod(new Authority(), viewOf({ workloads: { web } }, 'web'));
    const port = await listen((socket) => void socket.end('220 mail\r\n'));
    // No call to a pod can go to loopback, so the route is redirected after it is chosen.
    const hints = vi.spyOn(Hints.prototype, 'addresses').mockResolvedValue(['127.0.0.1']);
    onTestFinished(() => hints.mockRestore());
    expect(await transcript(await pod.connect('192.0.2.1', port))).toBe('<reset>');
    expect(pod.reported).toEqual([{ kind: 'connection', name: '192.0.2.1', port }]);
    expect(pod.log).toContain(`"witan.dev/egress: 192.0.2.1:${port}"`);
  });

  test('a server asks for the newest manifest before it denies a call', async () => {
    const { call, section, server } = await fixture();
    server.change({ mesh: viewOf(section([]), 'db') });
    server.renewNow = async () => server.change({ mesh: viewOf(section(), 'db') });
    expect(await call()).toBe('hello ping<end>');
  });

  test('a handshake waits for the CRL of a new mesh CA', async () => {
    const { authority, call, client, server, raw } = await fixture();
    authority.addMeshCa();
    client.renew(authority);
    server.renewNow = async () => server.change(authority.trust());
    expect([await call(), raw.length]).toEqual(['hello ping<end>', 1]);
  });

  test('a pod asks for the CRL of a CA that its peer presents in a tunnel', PATIENT, async () => {
    const { authority, client, server, open } = await fixture();
    await open();
    const renewNow = vi.spyOn(server, 'renewNow');
    authority.addMeshCa();
    client.renew(authority);
    await vi.waitFor(() => expect(renewNow).toHaveBeenCalled(), { timeout: 10_000 });
  });

  test('a revoked peer keeps its tunnel only by renewing its own key', PATIENT, async () => {
    const outcomes = (['renews', 'does not renew', 'has another key'] as const).map(async (how) => {
      const { authority, client, server, open } = await fixture();
      const { socket, text } = await open();
      authority.revoked.push(client.serial);
      server.change(authority.trust());
      if (how !== 'does not renew')
        client.renew(authority, how === 'renews' ? client.key : newKey());
      return { socket, text };
    });
    const [renewed, ...others] = await Promise.all(outcomes);
    expect(await Promise.all(others.map(({ text }) => text))).toEqual(['<reset>', '<reset>']);
    // The grace period of the first tunnel is over too.
    await new Promise((resolve) => setTimeout(resolve, 300));
    renewed?.socket.end('alive');
    expect(await renewed?.text).toBe('alive<end>');
  });

  test('a client cuts the tunnel to a revoked server', PATIENT, async () => {
    const { authority, client, server, open } = await fixture();
    const { text } = await open();
    authority.revoked.push(server.serial);
    client.change(authority.trust());
    expect(await text).toBe('<reset>');
    expect(client.log).toContain('cut web -> db: the certificate is revoked');
  });

  test.for(['the tunnel closes', 'HTTP/2 closes with NO_ERROR', 'the application resets'] as const)(
    'a stream ends with a reset when %s',
    async (how) => {
      const { open, raw, accepted, server } = await fixture();
      const { text } = await open();
      if (how === 'the tunnel closes') raw[0]?.destroy();
      else if (how === 'the application resets')
        accepted[0]?.write('x', () => accepted[0]?.resetAndDestroy());
      else for (const { session } of server.proxy.inbound.tunnels) session.destroy();
      expect(await text).toMatch(/<reset>$/);
    },
  );

  test('a reset of the client reaches the server as a reset', async () => {
    const { open, accepted } = await fixture();
    const { socket } = await open();
    const text = transcript(accepted[0] as Socket);
    socket.resetAndDestroy();
    expect(await text).toBe('<reset>');
  });

  test('connections and buffered bytes are bounded (I10)', PATIENT, async () => {
    const { open, call, client, accepted } = await fixture({
      limits: { connections: 2, bufferedBytes: 100_000 },
    });
    const [stalled, idle] = [await open(), await open()];
    expect(await call()).toBe('<reset>');
    stalled.socket.pause();
    accepted[0]?.write(Buffer.alloc(32 * 1024 * 1024));
    await vi.waitFor(() => expect(client.log).toContain('slow receivers hold more'), PATIENT);
    idle.socket.end('alive');
    expect(await idle.text).toBe('alive<end>');
  });

  test('a draining pod finishes its connections and refuses new ones', async () => {
    const { open, call, server } = await fixture();
    const { socket, text } = await open();
    const drained = server.proxy.drain();
    expect(await call()).toBe('<reset>');
    socket.end('last');
    expect(await text).toBe('last<end>');
    await drained;
  });
});
