import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  addressBytes,
  addressText,
  isRoutable,
  virtualAddress,
  virtualNumber,
} from '../../src/mesh/addresses.ts';
import { DNS_TYPE, type Answerer } from '../../src/mesh/dns-message.ts';
import { createUdpResolver } from '../../src/mesh/dns-server.ts';
import { EgressNames } from '../../src/mesh/egress-names.ts';
import { Hints } from '../../src/mesh/hints.ts';
import { Rules } from '../../src/mesh/proxy/rules.ts';
import { Zone, type ZoneOptions } from '../../src/mesh/zone.ts';
import { Authority, TestPod, viewOf } from './support.ts';

const SECTION = {
  workloads: {
    db: {
      namespace: 'shop',
      address: 1,
      calls: ['db.shop:5432', 'web.shop:80'],
      egress: ['*.example.com:443', 'kubernetes.default:443', 'ledger:5432', 'mail.example.org:25'],
      udpNames: ['stats.infra.svc'],
    },
    web: { namespace: 'shop', address: 2, calls: ['db.shop:5432'] },
  },
  services: {
    'db.shop': {
      address: 21,
      headless: 'db',
      publishNotReady: true,
      ports: [{ name: 'pg', port: 5432, targets: ['db:5432'] }],
      members: [22, 23].map((address, at) => ({ name: `db-${at}`, workload: 'db', address })),
    },
    'web.shop': { address: 300, headless: 'web-pods', ports: [{ port: 80, targets: ['web:80'] }] },
  },
};

/** c-ares, asking the resolver of the pod `db-0`. */
function resolver(hostname = 'db-0'): Promise<Resolver> {
  const zone = zoneOf({ hostname });
  return clientOf((question) => zone.answer(question));
}

function zoneOf(options: Partial<ZoneOptions> = {}): Zone {
  return new Zone(viewOf(SECTION, 'db'), {
    hostname: 'db-0',
    ordinal: 0,
    hostAliases: [],
    ownAddresses: () => ['10.0.0.7', 'fd00::7'],
    egressNames: new EgressNames(),
    ...options,
  });
}

async function clientOf(answer: Answerer): Promise<Resolver> {
  const socket = createUdpResolver(answer, 4).bind(0, '127.0.0.1');
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
  const client = new Resolver();
  client.setServers([`127.0.0.1:${socket.address().port}`]);
  return client;
}

test('resolves Services, members, callers and the pod itself', async () => {
  const dns = await resolver();
  expect(await dns.resolve4('WEB.shop.svc.cluster.local')).toEqual(['198.18.1.44']);
  expect(await dns.resolve6('web')).toEqual(['fd77:6974:616e::12c']);
  expect(await dns.resolve4('db')).toEqual(['10.0.0.7', '198.18.0.23']);
  expect(await dns.resolve6('db-0')).toEqual(['fd00::7']);
  expect(await dns.resolveSrv('_pg._tcp.db')).toMatchObject(
    [0, 1].map((at) => ({ name: `db-${at}.db.shop.svc.cluster.local`, port: 5432 })),
  );
  for (const address of ['198.18.0.2', 'fd77:6974:616e::2']) {
    expect(await dns.reverse(address)).toEqual(['web.workload.witan.internal']);
  }
  expect(await dns.resolve4('a.b.example.com')).toEqual([expect.stringMatching(/^198\.19\./)]);
});

test.for(['example.com', 'badexample.com', 'db-2.db', 'web.other'])(
  '%s does not exist',
  async (name) => {
    await expect((await resolver()).resolve4(name)).rejects.toMatchObject({ code: 'ENOTFOUND' });
  },
);

test("the host's choice of a host name overrides no other name", async () => {
  expect(await (await resolver('web')).resolve4('web')).toEqual(['198.18.1.44']);
  expect(await (await resolver('localhost')).resolve4('localhost')).toEqual(['127.0.0.1']);
  const zone = zoneOf({ hostname: 'mail', searches: ['example.org'] });
  expect(zone.answer({ name: 'mail', type: DNS_TYPE.A })?.[0]).toMatchObject({
    target: 'mail.example.org',
  });
});

test.for<[string, Partial<ZoneOptions>, string | undefined]>([
  ['db-0', {}, 'db-0.db.shop.svc.cluster.local'],
  ['db-0', { hostname: 'db-0.db.shop.svc.cluster.local' }, 'db-0.db.shop.svc.cluster.local'],
  ['x', { hostname: 'x', ordinal: undefined, subdomain: 'y' }, 'x.y.shop.svc.cluster.local'],
  ['web', {}, 'web.shop.svc.cluster.local'],
  ['kubernetes.default.svc', {}, 'kubernetes.default.svc.cluster.local'],
  ['ledger.shop', {}, 'ledger.shop.svc.cluster.local'],
  ['stats.infra', {}, 'stats.infra.svc.cluster.local'],
  ['kube-dns.kube-system', {}, 'kube-dns.kube-system.svc.cluster.local'],
  ['kubernetes', {}, undefined],
  ['db-1', { searches: ['db.shop.svc.cluster.local'] }, 'db-1.db.shop.svc.cluster.local'],
  ['mail', { searches: ['example.com', 'example.org'] }, 'mail.example.org'],
  ['cache', { searches: ['example.com'] }, undefined],
])('%s with %j has the canonical name %s', ([name, options, target]) => {
  const records = zoneOf(options).answer({ name, type: DNS_TYPE.A });
  expect(records?.[0]).toEqual(target && { type: 'CNAME', target });
});

test("a pod's DNS name stands for its address, unless that is private to this pod", async () => {
  const dns = await resolver();
  expect(await dns.resolve4('10-0-0-9.shop.pod.cluster.local')).toEqual(['10.0.0.9']);
  expect(await dns.resolve6('fd00--9.shop.pod')).toEqual(['fd00::9']);
  for (const name of ['127-0-0-1.shop.pod', '198-18-1-44.shop.pod']) {
    await expect(dns.resolve4(name)).rejects.toMatchObject({ code: 'ENOTFOUND' });
  }
});

test('asks the host only about egress names, and follows it only to egress names', async () => {
  const pod = new TestPod(new Authority(), viewOf(SECTION, 'db'));
  const asked: string[] = [];
  pod.lookUpRecords = ({ name, type }) => {
    asked.push(name);
    if (name.startsWith('down')) return Promise.reject(new Error('unavailable'));
    if (type === DNS_TYPE.TXT) return Promise.resolve([{ type: 'TXT', texts: ['a=b', 'c'] }]);
    const targets = ['a.example.com', 'web.shop.svc.cluster.local', 'localhost', 'example.net'];
    return Promise.resolve(
      targets.map((target) => ({ type: 'SRV', target, port: 443, weight: 7 })),
    );
  };
  const dns = await clientOf(pod.proxy.answer);
  expect(await dns.resolveSrv('_smtp._tcp.mail.example.org')).toMatchObject([
    { name: 'a.example.com', port: 443, weight: 7 },
  ]);
  expect(await dns.resolveTxt('a.example.com')).toEqual([['a=b', 'c']]);
  await expect(dns.resolveTxt('down.example.com')).rejects.toMatchObject({ code: 'ESERVFAIL' });
  expect(await dns.resolveSrv('_pg._tcp.db')).toHaveLength(2);
  for (const name of ['example.org', 'secret.mail.example.org', '_a._tcp.example.net', 'web']) {
    await expect(dns.resolveTxt(name)).rejects.toThrow(/ENOTFOUND|ENODATA|EREFUSED/);
  }
  expect(asked).toEqual(['_smtp._tcp.mail.example.org', 'a.example.com', 'down.example.com']);
});

test.for<[string, number, string]>([
  ['10.1.0.200', 80, 'egress'],
  ['fd00::5', 80, 'egress'],
  ['10.2.0.1', 25, 'denied'],
  ['10.2.0.1', 8443, 'denied'],
  ['10.1.1.0', 80, 'denied'],
  ['10.1.0.200', 25, 'denied'],
  ['127.0.0.1', 443, 'denied'],
  ['10.1.0.200', 7946, 'mesh'],
])('a connection to %s at port %d is %s', ([address, port, kind]) => {
  const ranges = ['10.1.0.0/24:80', '[fd00::/64]:80', '0.0.0.0/0:443', '0.0.0.0/0:7946'];
  const egress = [...ranges, '[::/0]:8443', 'mail.example.org:25'];
  const web = { namespace: 'shop', address: 1, callsPods: ['web:7946'], egress };
  const rules = new Rules(viewOf({ workloads: { web } }, 'web'), new EgressNames(), [
    { ip: '10.2.0.1', hostnames: ['mail.example.org'] },
  ]);
  expect(rules.route({ address, port }).kind).toBe(kind);
});

test('an alias of an egress name is reached by its name, also at a port of calls-pods', () => {
  const web = {
    namespace: 'shop',
    address: 1,
    callsPods: ['web:25'],
    egress: ['*.example.org:25'],
  };
  const [view, egressNames] = [viewOf({ workloads: { web } }, 'web'), new EgressNames()];
  const hostAliases = [
    { ip: '10.2.0.1', hostnames: ['mail.example.org', 'mail.example.net'] },
    { ip: '127.0.0.1', hostnames: ['local.example.org'] },
  ];
  const own = { hostname: 'web', ordinal: undefined, ownAddresses: () => ['10.0.0.7'] };
  const zone = new Zone(view, { ...own, hostAliases, egressNames });
  const addressOf = (name: string): string => {
    const [record] = zone.answer({ name, type: DNS_TYPE.A }) ?? [];
    return record?.type === 'A' ? record.address : '';
  };
  const rules = new Rules(view, egressNames, hostAliases);
  expect(rules.route({ address: addressOf('mail.example.org'), port: 25 })).toMatchObject({
    kind: 'egress',
    lookups: ['10.2.0.1'],
  });
  expect(['mail.example.net', 'local.example.org'].map(addressOf)).toEqual([
    '10.2.0.1',
    '127.0.0.1',
  ]);
});

test('reports an SRV lookup only if its domain does not exist', async () => {
  const pod = new TestPod(new Authority(), viewOf(SECTION, 'db'));
  for (const name of ['_mongodb._tcp.shop.example.net', '_grpclb._tcp.web']) {
    expect(await pod.proxy.answer({ name, type: DNS_TYPE.SRV })).toBeUndefined();
  }
  expect(pod.reported).toEqual([{ kind: 'lookup', name: 'shop.example.net', port: 0 }]);
  expect(pod.log).toContain('"witan.dev/egress: shop.example.net:PORT"');
});

test('on real hardware, only owners learn the names and addresses that were denied', async () => {
  const pod = new TestPod(new Authority(), viewOf(SECTION, 'db'), { hidesTargets: true });
  await pod.proxy.answer({ name: 'customer-4711.example.net', type: DNS_TYPE.A });
  const route = new Rules(pod.current.mesh, new EgressNames()).route({
    address: '10.47.11.1',
    port: 1,
  });
  if (route.kind === 'denied') pod.proxy.telemetry.deny(route);
  expect(pod.reported.map(({ name }) => name)).toEqual(['customer-4711.example.net', '10.47.11.1']);
  expect(pod.log.match(/witan calls list/g)).toHaveLength(2);
  expect(pod.log + pod.proxy.telemetry.render()).not.toMatch(/47.?11/);
});

test('the first connection after a pause does not go to a former leader', async () => {
  let leader = '10.0.0.1';
  const hints = new Hints(() => Promise.resolve([leader]));
  expect(await hints.addresses('primary', false)).toEqual(['10.0.0.1']);
  leader = '10.0.0.2';
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 60_000);
  onTestFinished(() => clock.mockRestore());
  expect(await hints.addresses('primary', false)).toEqual(['10.0.0.2']);
});

test('a virtual address keeps its number, and is never accepted from the host', () => {
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 0x1_ffff }), fc.constantFrom(4, 6), (number, family) => {
      const address = addressText(addressBytes(virtualAddress(number, family)));
      return virtualNumber(address) === number && !isRoutable(address);
    }),
  );
  const local = ['127.0.0.2', '0.0.0.0', '::', '::1', '::ffff:127.0.0.1', '::ffff:198.18.0.1'];
  expect([...local, '10.0.0.1', 'fd00::1'].filter(isRoutable)).toEqual(['10.0.0.1', 'fd00::1']);
});
