/** The host changes DNS, ports, addresses and routes. No call reaches the wrong server. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { HOST_IPV4, MARKER } from '../host.ts';
import { Program, shell, until } from '../machine.ts';
import type { Pod } from '../pod.ts';
import { call, download, startEcho } from '../servers.ts';
import type { Scenario, MeshFixture } from '../fixture.ts';

const RESET = /Connection reset by peer/;

function received(pod: Pod): string {
  return readFileSync(join(pod.directory, 'received'), 'utf8');
}

/** Sends the marker and expects a reset instead of an answer. */
async function expectReset(client: Pod, target: string): Promise<void> {
  const script = download(target).replace('; cat', `; echo ${MARKER} >&3; cat`);
  assert.match((await client.try(script)).output, RESET, target);
}

async function redirect(fixture: MeshFixture): Promise<void> {
  await fixture.set({
    workloads: { client: { calls: ['db:7000', 'other:7000'] }, db: {}, other: {} },
    services: {
      db: { ports: { 7000: 'db:7000' }, members: 2 },
      other: { ports: { 7000: 'other:7000' } },
    },
  });
  const names = ['client', 'db-0', 'db-1', 'other'];
  const [client, first, second, other] = await Promise.all(names.map((name) => fixture.pod(name)));
  assert.ok(
    client !== undefined && first !== undefined && second !== undefined && other !== undefined,
  );
  await Promise.all([client, first, second, other].map((pod) => startEcho(pod, 7000)));

  fixture.point('db', other.ipv4);
  await expectReset(client, 'db:7000');
  await client.logged(`client -> db.shop:7000: expected db at ${other.ipv4}, found other`);
  fixture.point('db-0.db', second.ipv4);
  await expectReset(client, 'db-0.db:7000');
  await client.logged(`expected db (ordinal 0) at ${second.ipv4}, found db (ordinal 1)`);
  const virtual = (await client.run('getent ahostsv4 other')).split(' ')[0] ?? '';
  for (const address of ['127.0.0.1', '0.0.0.0', virtual, client.ipv4, HOST_IPV4]) {
    fixture.point('db', address);
    await expectReset(client, 'db:7000');
  }
  for (const pod of [client, first, second, other]) assert.equal(received(pod), '', pod.name);

  // The host gives the pod a Service's virtual address.
  client.ip(`address add ${virtual}/32 dev eth0`);
  assert.equal(await client.run(call('other:7000')), `other\n${MARKER}`);

  // The host forwards the tunnel to another port of the right pod.
  await first.serve(7001, 'exec socat TCP-LISTEN:7001,fork SYSTEM:"echo wrong-port"');
  const listen = `TCP-LISTEN:7000,bind=${HOST_IPV4},fork,reuseaddr`;
  const forwarder = new Program(['socat', listen, `TCP:${first.ipv4}:7001`]);
  try {
    await until('the forwarder', () => shell('ss -Hltn sport = :7000') !== '');
    fixture.point('db', HOST_IPV4);
    assert.equal(await client.run(call('db:7000')), `db-0\n${MARKER}`);
  } finally {
    forwarder.signal();
  }
}

async function names(fixture: MeshFixture): Promise<void> {
  const hostAliases = [{ ip: '127.0.0.9', hostnames: ['alias'] }];
  await fixture.set({ workloads: { client: { settings: { hostAliases } } } });
  const client = await fixture.pod('client');
  for (const name of ['localhost', 'secret.example.com'])
    fixture.host.records.set(name, [HOST_IPV4]);
  const resolve = async (name: string): Promise<string | undefined> =>
    (await client.try(`getent ahostsv4 ${name}`)).output.split(' ')[0];
  assert.equal(await resolve('localhost'), '127.0.0.1');
  assert.equal(await resolve('client'), client.ipv4);
  assert.equal(await resolve('alias'), '127.0.0.9');
  assert.equal(await resolve('secret.example.com'), '');
  assert.equal(await resolve('orders'), '');
  await client.logged('to allow it, add "witan.dev/calls: orders:PORT" or ');
  for (const transport of ['+notcp', '+tcp']) {
    const dig = `dig ${transport} @${HOST_IPV4}`;
    assert.match(await client.run(`${dig} secret.example.com`), /NXDOMAIN/);
    assert.equal(await client.run(`${dig} +short localhost`), '127.0.0.1');
  }
  assert.deepEqual([...fixture.host.questions], []);
}

/** Plaintext flows on the loopback interface must not continue over the network. */
async function addresses(fixture: MeshFixture): Promise<void> {
  await fixture.set({
    workloads: { client: { calls: ['echo:7000'] }, echo: {} },
    services: { echo: { ports: { 7000: 'echo:7000' } } },
  });
  for (const family of [4, 6] as const) {
    const families = [family];
    const [client, echo] = await Promise.all([
      fixture.pod('client', { families }),
      fixture.pod('echo', { families }),
    ]);
    const chatter = `while echo ${MARKER}; do sleep 0.02; done`;
    writeFileSync(join(echo.directory, 'chatter'), `${chatter} & cat > /dev/null`);
    await echo.serve(7000, 'exec socat TCP6-LISTEN:7000,fork EXEC:"sh chatter"');
    const own = family === 4 ? echo.ipv4 : `[${echo.ipv6}]`;
    const talk = (pod: Pod, target: string): Program =>
      pod.start(`${chatter} | socat - TCP:${target}:7000,pf=ip${family}`);
    const talkers = [talk(client, 'echo'), talk(echo, own)];
    await until('the first bytes', () => talkers.every(({ output }) => output.includes(MARKER)));
    for (const pod of [client, echo]) {
      // The old address stays reachable, but through the host.
      const last = pod === client ? 251 : 252;
      const [bits, spare] = family === 4 ? [24, `10.200.0.${last}`] : [64, `fd00:200::${last}`];
      const gateway = family === 4 ? HOST_IPV4 : 'fd00:200::1';
      pod.ip(
        `address delete ${pod.addresses[0]}/${bits} dev eth0`,
        `address add ${spare} dev eth0 ${family === 6 ? 'nodad' : ''}`,
        `route replace default via ${gateway} dev eth0 onlink`,
      );
      shell(`ip netns exec ${pod.name} sysctl -qw net.ipv${family}.ip_nonlocal_bind=1`);
    }
    await sleep(1500);
    await fixture.clear();
  }
}

async function refusals(fixture: MeshFixture): Promise<void> {
  await fixture.set({
    workloads: { client: { calls: ['echo:7000', 'echo:7002'] }, stranger: {}, echo: {} },
    services: { echo: { ports: { 7000: 'echo:7000', 7001: 'echo:7001', 7002: 'echo:7002' } } },
  });
  const [client, stranger, echo] = await Promise.all([
    fixture.pod('client'),
    fixture.pod('stranger'),
    fixture.pod('echo'),
  ]);
  await Promise.all([
    startEcho(echo, 7000),
    startEcho(echo, 7001),
    startEcho(echo, 7002, '127.0.0.1'),
  ]);
  await expectReset(client, 'echo:7001');
  await client.logged(
    'denied client -> echo.shop:7001: no edge in the manifest; ' +
      'to allow it, add "witan.dev/calls: echo.shop:7001" to client',
  );
  await expectReset(client, 'echo:7002');
  await client.logged('the pod of echo does not listen on port 7002');
  await expectReset(stranger, `${echo.ipv4}:7000`);
  await stranger.logged(`denied stranger -> ${echo.ipv4}:7000`);
  const udp = await client.try(`echo ${MARKER} | socat -u - UDP:${echo.ipv4}:7000`);
  assert.match(udp.output, /Operation not permitted/);

  const fromHost = (script: string): Promise<{ output: string }> =>
    new Program(['bash', '-c', script]).finish();
  const clear = await fromHost(
    download(`${echo.ipv4}:7000`).replace('; cat', '; echo hi >&3; cat'),
  );
  assert.match(clear.output, RESET);
  await echo.logged(`denied (outside) -> echo:7000: ${HOST_IPV4} did not open a mesh tunnel`);
  const tls =
    `openssl s_client -connect ${echo.ipv4}:7000 ` +
    `-servername tunnel.mesh.witan.invalid -alpn witan-mesh/1 -quiet`;
  await fromHost(`echo hi | ${tls}`);
  await echo.logged('denied (outside) -> echo:7000: no mesh certificate');
  const forged = join(fixture.directory, 'forged');
  shell(
    `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \\
      -subj /CN=client -keyout ${forged}.key -out ${forged}.pem`,
  );
  await fromHost(`echo hi | ${tls} -key ${forged}.key -cert ${forged}.pem`);
  await echo.logged(
    'denied (outside) -> echo:7000: the certificate was not issued by this cluster',
  );
  assert.equal(received(echo), '');
  assert.ok(!existsSync(join(stranger.directory, 'received')));
}

export const HOSTILE_HOST: Readonly<Record<string, Scenario>> = {
  redirect: {
    summary: 'DNS and ports point to other allowed workloads and members',
    run: redirect,
  },
  names: { summary: 'no query reaches the host', programs: ['dig'], run: names },
  addresses: { summary: "the host removes a pod's address under live connections", run: addresses },
  refusals: {
    summary: 'no edge, no certificate, plaintext, UDP, loopback ports',
    programs: ['openssl'],
    run: refusals,
  },
};
