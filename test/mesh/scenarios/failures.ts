/** Parts of the mesh fail. Programs see refusals and resets, never a shorter stream. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { HOST_IPV4, MARKER } from '../host.ts';
import { shell, until } from '../machine.ts';
import { call, download, startEcho } from '../servers.ts';
import type { Plan, Scenario, MeshFixture } from '../fixture.ts';

const PAIR: Plan = {
  workloads: { client: { calls: ['server:7000', 'server:7001'] }, server: {} },
  services: { server: { ports: { 7000: 'server:7000', 7001: 'server:7001' } } },
};
const RESET = /Connection reset by peer/;

async function gate(fixture: MeshFixture): Promise<string> {
  await fixture.set(PAIR);
  const { tee } = fixture.deployment.cluster;
  const pod = fixture.createPod('client');
  const hasFirewall = (): boolean => shell('ip netns exec client nft list tables') !== '';
  const { exitCode: code } = await tee.wait((await pod.launchInitializer('')).guestId);
  assert.deepEqual([code, pod.isGateOpen, hasFirewall()], [2, false, false], 'without NET_ADMIN');
  assert.match(pod.log, /INITIALIZER_MESH_FAILED/);
  let kills = 0;
  for (let delayMs = 50; !pod.isGateOpen; delayMs *= 1.3) {
    const { guestId } = await pod.launchInitializer();
    await sleep(delayMs);
    await tee.signal(guestId, 'SIGKILL').catch(() => undefined);
    await tee.wait(guestId);
    kills += 1;
    const hasKey = existsSync(join(pod.output, 'key.pem'));
    assert.ok(hasFirewall() || !(pod.isGateOpen || hasKey), `killed after ${delayMs} ms`);
  }
  const rules = shell('ip netns exec client nft list ruleset');
  await pod.initialize();
  assert.equal(shell('ip netns exec client nft list ruleset'), rules, 'a second initializer');
  assert.match((await pod.try(call(`${HOST_IPV4}:7070`))).output, /Connection refused/);
  return `${kills} initializers killed`;
}

async function kills(fixture: MeshFixture): Promise<void> {
  await fixture.set(PAIR);
  const [client, server] = await Promise.all([fixture.pod('client'), fixture.pod('server')]);
  await startEcho(server, 7000);
  // Each connection records how its input ended.
  await server.serve(
    7001,
    'exec socat TCP-LISTEN:7001,fork,reuseaddr SYSTEM:"echo hi; cat 2>> ends",nofork',
  );
  const ends = join(server.directory, 'ends');
  for (const [round, victim] of [client, server].entries()) {
    const reader = client.start(download('server:7001'));
    await until('the greeting', () => reader.output.includes('hi'));
    await victim.stopSidecar();
    assert.match((await reader.finish()).output, RESET, `the client, when ${victim.name} dies`);
    await until(
      "the server's reset",
      () => readFileSync(ends, 'utf8').split(RESET).length === round + 2,
    );
    assert.ok(!(await client.try(call('server:7000'))).output.includes(MARKER));
    await victim.startSidecar();
    assert.equal(await client.run(call('server:7000')), `server\n${MARKER}`);
  }
}

/** The host ends the tunnel's TCP connection cleanly after a random number of bytes. */
async function truncation(fixture: MeshFixture): Promise<string> {
  const [total, rounds] = [2_000_000, 20];
  await fixture.set(PAIR);
  const [client, server] = await Promise.all([fixture.pod('client'), fixture.pod('server')]);
  await server.run(`yes ${MARKER} | head -c ${total} > data`);
  await server.serve(7000, 'exec socat -U TCP-LISTEN:7000,fork,reuseaddr OPEN:data');
  let budget = Infinity;
  const forwarder = createServer((near) => {
    const far = connect(7000, server.ipv4).on('error', () => near.destroy());
    near.on('error', () => far.destroy()).pipe(far);
    far.on('data', (chunk: Buffer) => {
      if (near.writableEnded) return;
      if (chunk.length < budget) near.write(chunk);
      else near.end(chunk.subarray(0, budget));
      budget = near.writableEnded ? Infinity : budget - chunk.length;
    });
  });
  await once(forwarder.listen(7000, HOST_IPV4), 'listening');
  fixture.point('server', HOST_IPV4);
  try {
    for (let round = 0; round < rounds; round += 1) {
      assert.equal(await client.run(`${download('server:7000')} | wc -c`), String(total));
      budget = randomInt(100_000, total);
      const { code, output } = await client.try(`${download('server:7000')} > part`);
      assert.ok(code !== 0 && RESET.test(output), `a truncated stream ended with: ${output}`);
    }
  } finally {
    forwarder.close();
  }
  return `${rounds} cuts, all resets`;
}

async function memory(fixture: MeshFixture): Promise<string> {
  const readers = 100;
  await fixture.set(PAIR);
  const [client, server] = await Promise.all([fixture.pod('client'), fixture.pod('server')]);
  await startEcho(server, 7000);
  await server.serve(
    7001,
    'exec socat -U -b 65536 TCP-LISTEN:7001,fork,backlog=512 OPEN:/dev/zero',
  );
  const stalled = client.start(
    `for i in $(seq ${readers}); do exec {fd}<>/dev/tcp/server/7001; done; echo open; sleep 600`,
  );
  await until('the connections', () => stalled.output.includes('open'));
  const bridged = (): string =>
    shell('ip -n client -s -j link show eth0 | grep -o \'"bytes":[0-9]*\' | head -1').slice(0, -6);
  await until('the transfers to stall', async () => {
    const before = bridged();
    await sleep(2000);
    return bridged() === before;
  });
  assert.equal(
    await client.run(call('server:7000')),
    `server\n${MARKER}`,
    'beside stalled streams',
  );
  const peaks = [client, server].map(({ sidecar }) => {
    const status = readFileSync(`/proc/${sidecar?.pid}/status`, 'utf8');
    return Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1024);
  });
  assert.ok(Math.max(...peaks) < 320, `peak memory: ${peaks.join(' and ')} MiB`);
  return `${readers} stalled readers: the sidecars peaked at ${peaks.join(' and ')} MiB`;
}

async function shutdown(fixture: MeshFixture): Promise<void> {
  await fixture.set(PAIR);
  const [client, old, next] = await Promise.all([
    fixture.pod('client'),
    fixture.pod('server-0'),
    fixture.pod('server-1'),
  ]);
  await Promise.all([startEcho(old, 7000), startEcho(next, 7000)]);
  fixture.point('server', old.ipv4);
  const slow = client.start(
    `(until [ -e go ]; do sleep 0.1; done; echo ${MARKER}) | socat -t 60 - TCP:server:7000`,
  );
  await until('the greeting', () => slow.output.includes('server-0'));
  fixture.publish();
  const exit = old.stopSidecar('SIGTERM');
  await old.logged('waiting for open connections');
  for (let count = 0; count < 4; count += 1) {
    assert.equal(await client.run(call('server:7000')), `server-1\n${MARKER}`);
  }
  await client.run('touch go');
  assert.deepEqual(await slow.finish(), { code: 0, output: `server-0\n${MARKER}\n` });
  assert.equal((await exit)?.exitCode, 0);
}

export const FAILURES: Readonly<Record<string, Scenario>> = {
  gate: { summary: 'the start gate never opens before the firewall stands', run: gate },
  kills: { summary: 'either sidecar is killed and restarted', run: kills },
  truncation: { summary: 'the host cuts a tunnel at random places', run: truncation },
  memory: { summary: 'stalled readers use bounded memory and block nobody', run: memory },
  shutdown: {
    summary: 'a terminating pod finishes its connections and takes no new ones',
    run: shutdown,
  },
};
