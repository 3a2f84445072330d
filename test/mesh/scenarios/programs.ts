/** Unmodified programs call each other by name. */
import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { MARKER } from '../host.ts';
import { findProgram, until } from '../machine.ts';
import { call, postgresProgram, startEcho, startNginx, startPostgres } from '../servers.ts';
import type { Scenario, MeshFixture } from '../fixture.ts';

async function control(fixture: MeshFixture): Promise<void> {
  const plain = { isMeshed: false } as const;
  const services = { echo: { ports: { 7000: 'echo:7000' } } };
  await fixture.set({ workloads: { client: plain, echo: plain }, services });
  const [client, echo] = await Promise.all([fixture.pod('client'), fixture.pod('echo')]);
  await startEcho(echo, 7000);
  assert.equal(await client.run(call('echo.shop.svc.cluster.local:7000')), `echo\n${MARKER}`);
}

async function basics(fixture: MeshFixture): Promise<void> {
  await fixture.set({
    workloads: { client: { calls: ['echo:7', 'echo:8'] }, echo: { calls: ['echo:7'] } },
    services: { echo: { ports: { 7: 'echo:7000', 8: 'echo:7001' } } },
  });
  for (const families of [[4], [6], [4, 6]] as const) {
    const pods = ['client', 'echo'].map((name) => fixture.pod(name, { families }));
    const [client, echo] = await Promise.all(pods);
    assert.ok(client !== undefined && echo !== undefined);
    await startEcho(echo, 7000);
    await startEcho(echo, 7001, families.at(-1) === 4 ? echo.ipv4 : `[${echo.ipv6}]`);
    const answer = `echo\n${MARKER}`;
    for (const name of ['echo', 'echo.shop', 'echo.shop.svc', 'ECHO.shop.svc.cluster.local.']) {
      for (const family of families) {
        assert.equal(await client.run(`${call(`${name}:7`)},pf=ip${family}`), answer);
      }
    }
    const own = `pf=ip${families[0]}`;
    assert.equal(await client.run(`${call('echo:8')},${own}`), answer, 'bound to the pod address');
    assert.equal(await echo.run(`${call('echo:7')},${own}`), answer, 'a pod calls itself');
    assert.equal(await echo.run(call('localhost:7000')), answer);
    const large = `head -c 20000000 /dev/urandom > in; socat -t 60 - TCP:echo:7,${own} < in > out`;
    await client.run(`${large}; tail -n +2 out | cmp - in`);
    await fixture.clear();
  }
}

async function postgres(fixture: MeshFixture): Promise<string> {
  await fixture.set({
    workloads: { client: { calls: ['db:5432'] }, report: { calls: ['db:5432'] }, db: {} },
    services: { db: { ports: { 5432: 'db:5432' } } },
  });
  const [client, report, db] = await Promise.all([
    fixture.pod('client'),
    fixture.pod('report'),
    fixture.pod('db'),
  ]);
  await startPostgres(db, 'client.workload.witan.internal');
  const server = '-h db -U postgres';
  const query = `${postgresProgram('psql')} ${server} -Atc "select '${MARKER}'"`;
  assert.equal(await client.run(query), MARKER);
  assert.match((await report.try(query)).output, /no pg_hba.conf entry for host "198\.18\./);
  await client.run(`${postgresProgram('pgbench')} ${server} -i -q postgres`);
  const output = await client.run(`${postgresProgram('pgbench')} ${server} -c 8 -t 100 postgres`);
  assert.match(output, /actually processed: 800\/800/);
  return '800 pgbench transactions';
}

async function mariadb(fixture: MeshFixture): Promise<void> {
  await fixture.set({
    workloads: { client: { calls: ['db:3306'] }, db: {} },
    services: { db: { ports: { 3306: 'db:3306' } } },
  });
  const [client, db] = await Promise.all([fixture.pod('client'), fixture.pod('db')]);
  const base = dirname(dirname(findProgram('mariadb-install-db') ?? ''));
  const options = `--no-defaults --basedir=${base} --datadir=${db.directory}/data --user=root`;
  const small = '--innodb-log-file-size=4M --innodb-use-native-aio=0';
  await db.run(`mariadb-install-db ${options} ${small} --skip-test-db --force`);
  await db.serve(3306, `exec mariadbd ${options} ${small} --socket=s --skip-grant-tables`);
  const query = `mariadb --no-defaults --skip-ssl -h db -Ne "select '${MARKER}'"`;
  assert.equal(await client.run(query), MARKER);
}

async function redis(fixture: MeshFixture): Promise<void> {
  await fixture.set({
    workloads: { client: { calls: ['redis:6379'] }, redis: { calls: ['redis:6379'] } },
    services: { redis: { ports: { 6379: 'redis:6379' }, members: 2 } },
  });
  const [client, first, second] = await Promise.all([
    fixture.pod('client'),
    fixture.pod('redis-0'),
    fixture.pod('redis-1'),
  ]);
  const server = "exec redis-server --protected-mode no --save '' --repl-diskless-sync-delay 0";
  await first.serve(6379, server);
  await second.serve(6379, `${server} --replicaof redis-0.redis 6379`);
  assert.equal(await client.run(`redis-cli -h redis-0.redis set key ${MARKER}`), 'OK');
  const read = 'redis-cli -h redis-1.redis.shop.svc.cluster.local get key';
  await until('the replica', async () => (await client.run(read)) === MARKER);
  assert.match(await client.run('redis-cli -h redis-1.redis role'), /^slave/);
}

async function nginx(fixture: MeshFixture): Promise<string> {
  await fixture.set({
    workloads: { client: { calls: ['web:80'] }, web: {} },
    services: { web: { ports: { 80: 'web:8080' } } },
  });
  const replicas = await Promise.all(['web-0', 'web-1', 'web-2'].map((name) => fixture.pod(name)));
  await Promise.all(replicas.map(startNginx));
  const client = await fixture.pod('client');
  const answers = await client.run("curl -sSf -H 'Connection: close' 'http://web/[1-300]'");
  const counts = replicas.map(({ name }) => answers.split(`${name} 198.18.`).length - 1);
  assert.ok(
    counts.every((count) => count >= 70 && count <= 130),
    `shares: ${counts.join(', ')}`,
  );
  return `300 connections reached the replicas ${counts.join(', ')} times`;
}

async function etcd(fixture: MeshFixture): Promise<void> {
  await fixture.set({
    workloads: { client: { calls: ['etcd:2379'] }, etcd: { calls: ['etcd:2380'] } },
    services: {
      etcd: { ports: { 2379: 'etcd:2379', 2380: 'etcd:2380' }, members: 3, publishNotReady: true },
    },
  });
  const names = ['etcd-0', 'etcd-1', 'etcd-2'];
  const members = await Promise.all(names.map((name) => fixture.pod(name)));
  const cluster = names.map((name) => `${name}=http://${name}.etcd:2380`).join(',');
  for (const member of members) {
    const own = `http://${member.name}.etcd`;
    member.start(`exec etcd --name ${member.name} --initial-cluster ${cluster} \\
      --listen-peer-urls http://${member.ipv4}:2380 --initial-advertise-peer-urls ${own}:2380 \\
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls ${own}:2379`);
  }
  const client = await fixture.pod('client');
  const etcdctl = 'ETCDCTL_API=3 etcdctl --command-timeout 30s --endpoints';
  await until(
    'etcd',
    async () => (await client.try(`${etcdctl} etcd:2379 put key ${MARKER}`)).code === 0,
  );
  for (const name of names) {
    assert.equal(
      await client.run(`${etcdctl} ${name}.etcd:2379 get key --print-value-only`),
      MARKER,
    );
  }
  for (const transport of ['+notcp', '+tcp']) {
    const records = await client.run(`dig +short ${transport} SRV _p2380._tcp.etcd.shop`);
    const expected = names.map((name) => `0 1 2380 ${name}.etcd.shop.svc.cluster.local.`);
    assert.deepEqual(records.split('\n'), expected);
  }
}

export const PROGRAMS: Readonly<Record<string, Scenario>> = {
  control: {
    summary: 'without the mesh, the capture has the marker',
    isControl: true,
    run: control,
  },
  basics: { summary: 'half-close, IPv4, IPv6, both, and calls to oneself', run: basics },
  postgres: {
    summary: 'pgbench; pg_hba.conf names a workload',
    programs: ['initdb'],
    run: postgres,
  },
  mariadb: {
    summary: 'a server that speaks first',
    programs: ['mariadb', 'mariadbd'],
    run: mariadb,
  },
  redis: {
    summary: 'a primary and a replica',
    programs: ['redis-server', 'redis-cli'],
    run: redis,
  },
  nginx: { summary: 'load balancing over three replicas', programs: ['nginx'], run: nginx },
  etcd: {
    summary: 'three members under headless names',
    programs: ['etcd', 'etcdctl', 'dig'],
    run: etcd,
  },
};
