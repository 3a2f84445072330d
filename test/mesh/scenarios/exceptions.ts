/** Traffic that crosses the boundary of the mesh: only what is declared passes. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { MESH_GROUP, MESH_PORTS } from '@witan/manifest';
import { HOST_IPV4, MARKER } from '../host.ts';
import { Program, shell, until } from '../machine.ts';
import { call, startEcho, startNginx, withOutsideServer } from '../servers.ts';
import type { Scenario, MeshFixture } from '../fixture.ts';

/** Runs a script on the host and returns its trimmed output. */
async function onHost(script: string): Promise<string> {
  return (await new Program(['bash', '-c', script]).finish()).output.trim();
}

async function probes(fixture: MeshFixture): Promise<void> {
  const common = { timeoutSeconds: 10, port: 8080 };
  const settings = {
    probes: [
      { kind: 'http', ...common, path: '/moved', failureThreshold: 1 },
      { kind: 'tcp', ...common },
      { kind: 'grpc', ...common, port: 2379 },
      { kind: 'grpc', ...common, port: 2379, service: 'unknown' },
    ],
  };
  await fixture.set({
    workloads: { client: { calls: ['web:80'] }, web: { settings } },
    services: { web: { ports: { 80: 'web:8080' } } },
  });
  const [client, web] = await Promise.all([fixture.pod('client'), fixture.pod('web')]);
  const statuses = (): Promise<unknown[]> =>
    Promise.all(
      [0, 1, 2, 3, 4].map(async (index) => {
        const response = await web.get(MESH_PORTS.status, `/probes/${index}`);
        assert.equal(response?.text, '');
        return response.status;
      }),
    );
  assert.deepEqual(await statuses(), [503, 503, 503, 503, 404]);
  await startNginx(web);
  web.start(
    'exec etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://web:2379',
  );
  await until('the gRPC probe', async () => (await statuses())[2] === 200);
  assert.deepEqual(await statuses(), [503, 200, 200, 503, 404]);
  assert.notEqual((await client.try('curl -sS http://web')).code, 0, 'an unready pod');
  await web.run(`echo ${MARKER} > ready`);
  assert.deepEqual(await statuses(), [200, 200, 200, 503, 404]);
  assert.match(await client.run('curl -sS http://web'), /^web /);
  assert.equal(await web.get(8080, '/'), undefined);
}

async function ingress(fixture: MeshFixture): Promise<void> {
  const ports = [
    { port: 7000, mode: 'open' },
    { port: 7001, mode: 'tls' },
  ] as const;
  await fixture.set({
    workloads: {
      client: { calls: ['echo:7000', 'echo:7001'], callsPods: ['echo:7002'] },
      echo: { ingress: ports, firewall: { metrics: true } },
    },
    services: { echo: { ports: { 7000: 'echo:7000', 7001: 'echo:7001' } } },
  });
  const families = [4, 6] as const;
  const [client, echo] = await Promise.all([
    fixture.pod('client', { families }),
    fixture.pod('echo', { families }),
  ]);
  await Promise.all([7000, 7001, 7002].map((port) => startEcho(echo, port)));
  for (const address of [echo.ipv4, `[${echo.ipv6}]`]) {
    assert.equal(await onHost(`echo hi | socat -t 60 - TCP:${address}:7000`), 'echo\nhi');
    assert.equal(await client.run(call(`${address}:7002`)), `echo\n${MARKER}`);
  }
  assert.equal(
    await onHost(`head -1 < /dev/tcp/${echo.ipv4}/7000`),
    'echo',
    'the server speaks first',
  );
  const tls = `OPENSSL:${echo.ipv4}:7001,cafile=${echo.output}/ca.pem,commonname=echo`;
  assert.equal(await onHost(`echo ${MARKER} | socat -t 60 - ${tls}`), `echo\n${MARKER}`);
  assert.doesNotMatch(await onHost(`echo hi | socat -t 60 - TCP:${echo.ipv4}:7001`), /echo/);
  for (const port of [7000, 7001]) {
    assert.equal(await client.run(call(`echo:${port}`)), `echo\n${MARKER}`, 'through a tunnel');
  }
  const metrics = (await echo.get(MESH_PORTS.metrics, '/metrics'))?.text ?? '';
  assert.equal(await client.get(MESH_PORTS.metrics, '/metrics'), undefined);
  const edge = '{direction="inbound",caller="client",target="echo:7000"}';
  assert.ok(metrics.includes(`witan_mesh_connections_total${edge} 1\n`), metrics);
  assert.ok(
    metrics.includes(`witan_mesh_received_bytes_total${edge} ${MARKER.length + 1}\n`),
    metrics,
  );
}

async function egress(fixture: MeshFixture): Promise<void> {
  const firewall = { udpIn: [8125], udpOut: [8126] };
  await fixture.set({
    workloads: { client: { egress: ['api.example.com:8443', '*.cdn.example:8443'], firewall } },
  });
  const client = await fixture.pod('client');
  for (const name of ['api.example.com', 'a.cdn.example', 'other.example.com']) {
    fixture.host.records.set(name, [HOST_IPV4]);
  }
  fixture.host.records.set('local.cdn.example', ['127.0.0.1']);
  await client.serve(8443, 'exec socat TCP-LISTEN:8443,bind=127.0.0.1,fork SYSTEM:"echo private"');
  await withOutsideServer(async () => {
    const get = async (host: string): Promise<string> =>
      (await client.try(`curl -s --http0.9 http://${host}`)).output;
    assert.equal(await get('api.example.com:8443'), 'outside');
    assert.equal(await get('a.cdn.example:8443'), 'outside');
    for (const host of [
      'other.example.com:8443',
      `${HOST_IPV4}:8443`,
      'local.cdn.example:8443',
      'api.example.com:7070',
    ]) {
      assert.equal(await get(host), '', host);
    }
  });
  await client.logged('add "witan.dev/egress: api.example.com:7070" to client');
  assert.ok(!fixture.host.questions.has('other.example.com'));

  for (const port of [8125, 8127])
    await client.serve(port, `exec socat UDP-RECVFROM:${port},fork PIPE`);
  assert.equal(await onHost(`echo in | socat -t 3 - UDP:${client.ipv4}:8125`), 'in');
  assert.equal(await onHost(`echo in | socat -t 1 - UDP:${client.ipv4}:8127`), '');
  const server = new Program(['socat', `UDP-RECVFROM:8126,bind=${HOST_IPV4},fork`, 'PIPE']);
  await until('the UDP server', () => shell('ss -Hlun sport = :8126') !== '');
  const answer = await client
    .try(`echo out | socat -t 3 - UDP:${HOST_IPV4}:8126`)
    .finally(() => server.signal());
  assert.equal(answer.output, 'out\n');
}

/** A cgroup tree of its own stands in for the guest's. */
async function guest(fixture: MeshFixture): Promise<void> {
  await fixture.set({ workloads: { closed: {}, open: { firewall: { evidence: true } } } });
  shell('mkdir -p /run/cgroup; mountpoint -q /run/cgroup || mount -t cgroup2 none /run/cgroup');
  const root = `/run/cgroup/witan-mesh-test-${Date.now()}`;
  const agent = join(root, 'system.slice/kata-agent.service');
  const container = join(root, 'kubepods/pod/container');
  const initializer = join(root, 'kubepods/pod/initializer');
  for (const group of [agent, container, initializer]) mkdirSync(group, { recursive: true });
  const enter = (group: string): string => `echo $$ > ${group}/cgroup.procs`;
  const asSidecar = `setpriv --regid=${MESH_GROUP} --clear-groups`;
  const mount = ['sh', '-ec', 'mount -t cgroup2 none /sys/fs/cgroup; exec "$@"', 'sh'];
  // Like Kata's agent, which gives each container a cgroup namespace.
  const own = `${enter(initializer)}; exec unshare --cgroup --mount "$@"`;
  const wrapper = ['sh', '-ec', own, 'sh', ...mount];
  try {
    fixture.host.records.set('registry.example', [HOST_IPV4]);
    for (const name of ['closed', 'open']) {
      const pod = fixture.createPod(name);
      await pod.initialize(wrapper);
      await pod.serve(
        8006,
        `${enter(agent)}; exec socat TCP-LISTEN:8006,bind=127.0.0.1,fork SYSTEM:"echo evidence"`,
      );
      const evidence = 'socat -u TCP:127.0.0.1:8006 -';
      assert.equal(await pod.run(`${asSidecar} ${evidence}`), 'evidence');
      assert.match(
        (await pod.try(`${enter(container)}; ${evidence}`)).output,
        name === 'open' ? /^evidence/ : /refused/,
      );
      // A registry cannot redirect a pull to the pod.
      assert.match((await pod.try(`${enter(agent)}; ${evidence}`)).output, /refused/);
      // Image pulls work without a sidecar, and only from the agent's cgroup.
      const dig = `dig +short +tries=1 -b 0.0.0.0#40000 @${HOST_IPV4}`;
      assert.equal(await pod.run(`${enter(agent)}; ${dig} registry.example`), HOST_IPV4);
      // A program that gets the same source port does not inherit the guest's flow.
      assert.notEqual((await pod.try(`${enter(container)}; ${dig} ${MARKER}`)).code, 0);
      assert.notEqual(
        (await pod.try(`${asSidecar} ${dig.replace('40000', '0')} ${MARKER}`)).code,
        0,
      );
      await withOutsideServer(async () => {
        const pull = `curl -sS http://${HOST_IPV4}:8443`;
        assert.equal(await pod.run(`${enter(agent)}; ${pull}`), 'outside');
        assert.notEqual((await pod.try(`${enter(container)}; ${pull}/${MARKER}`)).code, 0);
      });
    }
  } finally {
    await fixture.clear();
    await until('empty cgroups', () => shell(`cat ${root}/cgroup.events`).includes('populated 0'));
    shell(`find ${root} -depth -type d -exec rmdir {} +`);
  }
}

export const EXCEPTIONS: Readonly<Record<string, Scenario>> = {
  probes: {
    summary: 'HTTP, TCP and gRPC probes; unready pods',
    programs: ['nginx', 'etcd'],
    run: probes,
  },
  ingress: { summary: 'open and TLS ingress, calls to pod addresses, metrics', run: ingress },
  egress: { summary: 'outside names, wildcards and UDP ports', run: egress },
  guest: {
    summary: "the guest's image pulls pass; port 8006 is closed",
    programs: ['dig'],
    run: guest,
  },
};
