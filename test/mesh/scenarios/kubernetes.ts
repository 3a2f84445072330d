/** Names and Services behave as they do on Kubernetes without the mesh. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HOST_IPV4, MARKER } from '../host.ts';
import { PYTHON, until } from '../machine.ts';
import { call, startEcho, startNginx, withOutsideServer } from '../servers.ts';
import type { Scenario, MeshFixture } from '../fixture.ts';

const DOMAIN = 'shop.svc.cluster.local';

async function leader(fixture: MeshFixture): Promise<void> {
  const ports = { 80: 'db:6379' };
  await fixture.set({
    workloads: { client: { calls: ['active:80', 'first:80'] }, db: {} },
    services: {
      db: { ports: { 6379: 'db:6379' }, members: 2 },
      active: { ports, clusterIp: '10.96.0.1' },
      first: { ports, clusterIp: '10.96.0.2', ordinal: 0 },
    },
  });
  const [client, zero, one] = await Promise.all([
    fixture.pod('client'),
    fixture.pod('db-0'),
    fixture.pod('db-1'),
  ]);
  for (const pod of [zero, one]) {
    await pod.serve(6379, `exec redis-server --protected-mode no --save ''`);
    await pod.run(`redis-cli set name ${pod.name}-${MARKER}`);
  }
  const select = (address: string): void =>
    fixture.host.forward({ '10.96.0.1': `${address}:6379`, '10.96.0.2': `${address}:6379` });
  const reached = async (service: string): Promise<string> =>
    (await client.try(`redis-cli -h ${service} -p 80 get name`)).output.slice(0, 4);
  select(zero.ipv4);
  assert.deepEqual([await reached('active'), await reached('first')], ['db-0', 'db-0']);
  const waiting = client.start('redis-cli -h active -p 80 blpop queue 0');
  await until('the waiting client', async () =>
    (await zero.run('redis-cli info clients')).includes('blocked_clients:1'),
  );

  // The former leader keeps running, and so does its tunnel.
  select(one.ipv4);
  await until('the new leader', async () => (await reached('active')) === 'db-1');
  await until('the refusal', async () => (await reached('first')) !== 'db-0');
  assert.notEqual(await reached('first'), 'db-1');
  await client.logged('expected db (ordinal 0) at 10.96.0.2, found db (ordinal 1)');
  await zero.run('redis-cli rpush queue survived');
  assert.match((await waiting.finish()).output, /survived/);

  select(zero.ipv4);
  await until('the first leader', async () => (await reached('active')) === 'db-0');
  const tunnels = (): Promise<string> => client.run('ss -Htn state established dst 10.96.0.1');
  await until('one tunnel for each pod', async () => (await tunnels()).split('\n').length === 2);
}

async function hostnames(fixture: MeshFixture): Promise<void> {
  await fixture.set({
    workloads: {
      db: { calls: ['db:7000', 'web:80'], callsPods: ['web:8080'] },
      web: { settings: { subdomain: 'front' } },
    },
    services: {
      db: { ports: { 7000: 'db:7000' }, members: 2 },
      web: { ports: { 80: 'web:8080' } },
    },
  });
  const [zero, one, web] = await Promise.all([
    fixture.pod('db-0'),
    fixture.pod('db-1'),
    fixture.pod('web-7'),
  ]);
  await Promise.all([startEcho(one, 7000), startNginx(web)]);
  const name = await one.run('hostname -f');
  assert.equal(name, `db-1.db.${DOMAIN}`);
  assert.equal(await one.run('hostname -d; hostname -i'), `db.${DOMAIN}\n${one.ipv4}`);
  assert.equal(await zero.run(call(`${name}:7000`)), `db-1\n${MARKER}`);
  assert.equal(await web.run('hostname -f'), `web-7.front.${DOMAIN}`);
  const byAddress = `${web.ipv4.replaceAll('.', '-')}.shop.pod.cluster.local`;
  assert.match(await zero.run(`curl -sS http://${byAddress}:8080`), /^web-7 /);

  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  writeFileSync(
    join(zero.directory, 'gateway.conf'),
    `daemon off; master_process off; user root; pid nginx.pid; events {}
    http {
      access_log off; ${temporary.map((one) => `${one}_temp_path temporary;`).join(' ')}
      resolver kube-dns.kube-system.svc.cluster.local;
      server { listen 8080; location / { set $upstream web; proxy_pass http://$upstream; } }
    }`,
  );
  await zero.serve(8080, 'exec nginx -p . -e stderr -c gateway.conf');
  assert.match(await zero.run('curl -sS http://localhost:8080'), /^web-7 /);
}

async function outside(fixture: MeshFixture): Promise<void> {
  const hostAliases = [{ ip: HOST_IPV4, hostnames: ['ledger.example.com'] }];
  await fixture.set({
    workloads: {
      named: { egress: ['kubernetes.default.svc:8443', '*.db.example.com:8443'] },
      aliased: {
        egress: ['ledger.example.com:8443'],
        callsPods: ['named:8443'],
        settings: { hostAliases },
      },
      ranged: { egress: ['10.200.0.0/30:8443'] },
    },
  });
  const [named, aliased, ranged] = await Promise.all([
    fixture.pod('named'),
    fixture.pod('aliased'),
    fixture.pod('ranged'),
  ]);
  const api = 'kubernetes.default.svc.cluster.local';
  const { records, otherRecords, questions } = fixture.host;
  for (const name of [api, 'a.db.example.com']) records.set(name, [HOST_IPV4]);
  otherRecords.set('shop.db.example.com', [{ type: 'TXT', texts: ['replicaSet=shop'] }]);
  otherRecords.set(
    '_mongodb._tcp.shop.db.example.com',
    ['a.db.example.com', 'localhost'].map((target) => ({ type: 'SRV', target, port: 8443 })),
  );
  await withOutsideServer(async () => {
    for (const name of ['kubernetes.default', 'kubernetes.default.svc', api, 'a.db.example.com']) {
      assert.equal(await named.run(`curl -sS http://${name}:8443`), 'outside', name);
    }
    assert.equal(await aliased.run('curl -sS http://ledger.example.com:8443'), 'outside');
    assert.equal(await ranged.run(`curl -sS http://${HOST_IPV4}:8443`), 'outside');
    await ranged.try(`curl -s http://${HOST_IPV4}:7070/${MARKER} http://10.200.0.4:8443/${MARKER}`);
  });
  for (const target of [`${HOST_IPV4}:7070`, '10.200.0.4:8443']) {
    await ranged.logged(`denied ranged -> ${target}`);
  }
  const dig = (question: string): Promise<string> => named.run(`dig +short ${question}`);
  // Like PyMongo. dnspython needs a name server in /etc/resolv.conf.
  const srv = `dns.resolver.resolve("_mongodb._tcp.shop.db.example.com", "SRV")`;
  const found = await named.run(`${PYTHON} -c 'import dns.resolver; print(*${srv})'`);
  assert.equal(found, '0 1 8443 a.db.example.com.');
  assert.equal(await dig('shop.db.example.com TXT'), '"replicaSet=shop"');
  assert.equal(await dig(`${MARKER}.example.com TXT _a._tcp.${MARKER}.example.com SRV`), '');
  assert.ok(![...questions].some((name) => name.includes('ledger')));
}

async function udp(fixture: MeshFixture): Promise<void> {
  const sender = { udpOut: [8124, 8125] };
  await fixture.set({
    workloads: {
      web: { calls: ['stats:9102'], udpNames: ['logs.shop.svc'], firewall: sender },
      stats: { firewall: { udpIn: [8125, 8126] } },
    },
    services: { stats: { ports: { 9102: 'stats:9102' } } },
  });
  const families = [4, 6] as const;
  const [web, six, stats] = await Promise.all([
    fixture.pod('web-4'),
    fixture.pod('web-6', { families: [6] }),
    fixture.pod('stats', { families }),
  ]);
  for (const port of [8125, 8126]) {
    await stats.serve(port, `exec socat UDP6-RECVFROM:${port},fork SYSTEM:"sed s/^/${port}-/"`);
  }
  fixture.point('logs', '10.96.0.3');
  fixture.host.forward({ '10.96.0.3': `${stats.ipv4}:8126` });
  // As in gossip, the sender listens on the port that it sends to.
  const send = (target: string): string => `echo hi | socat -t 3 - ${target},sourceport=8125`;
  assert.equal(await web.run(send('UDP4:stats:8125')), '8125-hi');
  assert.equal(await six.run(send('UDP6:stats:8125')), '8125-hi');
  assert.equal(await web.run(send('UDP4:logs:8124')), '8126-hi');
  for (const target of ['UDP4:stats:8126', 'UDP4:other:8125', 'TCP4:logs:8124']) {
    assert.doesNotMatch((await web.try(`echo ${MARKER} | socat - ${target}`)).output, /812.-/);
  }
  await web.run('echo hi | socat -u - UDP4:198.18.200.1:8125');
  await web.logged('UDP port 8125: 198.18.200.1 has no address');
}

export const KUBERNETES: Readonly<Record<string, Scenario>> = {
  leader: {
    summary: 'the Services of a leader and of one member, through a failover',
    programs: ['redis-server', 'redis-cli'],
    run: leader,
  },
  hostnames: {
    summary: "hostname -f, pods' DNS names, and nginx with the cluster's resolver",
    programs: ['nginx'],
    run: hostnames,
  },
  outside: {
    summary: "the API server's names, host aliases, address ranges, SRV and TXT",
    programs: ['dig'],
    pythonModules: ['dns.resolver'],
    run: outside,
  },
  udp: { summary: 'datagrams to names, and their replies', run: udp },
};
