import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import {
  addressBytes,
  addressText,
  isRoutable,
  virtualAddress,
  virtualNumber,
} from '../../src/mesh/addresses.ts';
import { createUdpResolver } from '../../src/mesh/dns-server.ts';
import { EgressNames } from '../../src/mesh/egress-names.ts';
import { Zone } from '../../src/mesh/zone.ts';
import { viewOf } from './support.ts';

const SECTION = {
  workloads: {
    db: {
      namespace: 'shop',
      address: 1,
      calls: ['db.shop:5432', 'web.shop:80'],
      egress: ['*.example.com:443'],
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
async function resolver(hostname = 'db-0'): Promise<Resolver> {
  const zone = new Zone(viewOf(SECTION, 'db'), {
    hostname,
    ordinal: 0,
    hostAliases: [],
    ownAddresses: () => ['10.0.0.7', 'fd00::7'],
    egressNames: new EgressNames(),
  });
  const socket = createUdpResolver((question) => zone.answer(question), 4).bind(0, '127.0.0.1');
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
