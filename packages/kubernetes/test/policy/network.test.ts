/** No spelling of a name or an address lets the host reach the loopback interface. */
import { describe, expect, it } from 'vitest';
import { ATTACKED } from '../../testing/attacks/attacks.ts';
import { openInBoth } from '../../testing/both-engines.ts';
import { plainPolicy } from '../../testing/plain-policy.ts';

const engine = openInBoth(await plainPolicy(ATTACKED));

function link(fields: object): boolean {
  const usual = { name: 'eth0', device: 'eth0', hwAddr: '66:74:9f:6a:96:01', raw_flags: 0 };
  const request = { interface: { ...usual, IPAddresses: [], ...fields } };
  return engine.allows('UpdateInterfaceRequest', request);
}

function route(fields: object): boolean {
  const usual = { dest: '', gateway: '', source: '', device: 'eth0' };
  return engine.allows('UpdateRoutesRequest', { routes: { Routes: [{ ...usual, ...fields }] } });
}

function neighbor(fields: object): boolean {
  const usual = { device: 'eth0', state: 128, flags: 0, toIPAddress: { address: '10.0.0.1' } };
  const request = { neighbors: { ARPNeighbors: [{ ...usual, ...fields }] } };
  return engine.allows('AddARPNeighborsRequest', request);
}

const LOOPBACK = [
  '127.0.0.1',
  '127',
  '+127.0.0.1',
  '0127.0.0.1',
  '127.1',
  ' 127.0.0.1',
  '10.0.0.1\n',
  '::1',
  '0::1',
  '::0:1',
  '0000:0:0:0:0:0:0:1',
  '::0.0.0.1',
  '::ffff:127.0.0.1',
  '::FFFF:7F00:1',
];
const ADDRESSES = ['10.244.0.14', '169.254.1.1', '12.7.0.0', 'fe80::6474:9fff:fe6a:9601', 'fd00::'];
const NETWORKS = ['0.0.0.0/0', '::/0', '64:ff9b::/96', '10.244.0.0/16', '2001:db8:0:1:1:1:1:1/128'];

describe.each<[string, (text: string) => boolean]>([
  ['name of an interface', (name) => link({ name })],
  ['device of a route', (device) => route({ device })],
  ['device of a neighbor', (device) => neighbor({ device })],
])('the %s', (_what, allows) => {
  it('is a plain name other than lo', () => {
    const good = ['eth0', 'net1', 'eth0.100', 'lo1', 'pod-7e0055a6880'];
    const bad = ['lo', 'lo\0', 'lo\0x', 'lo:1', 'lo\n', 'lo ', '', 'a'.repeat(16)];
    expect([...good, ...bad].filter(allows)).toEqual(good);
  });
});

describe.each<[string, (text: string) => boolean]>([
  ['an interface', (address) => link({ IPAddresses: [{ address, mask: '24' }] })],
  ['a neighbor', (address) => neighbor({ toIPAddress: { address } })],
  ['a gateway', (gateway) => route({ gateway })],
])('the address of %s', (_what, allows) => {
  it('is canonical, and not on loopback', () => {
    expect([...ADDRESSES, ...LOOPBACK].filter(allows)).toEqual(ADDRESSES);
  });
});

it.each(['dest', 'source'])('the %s of a route is canonical, and not on loopback', (field) => {
  const good = [...ADDRESSES, ...NETWORKS];
  const bad = [...LOOPBACK, ...LOOPBACK.map((one) => `${one}/32`), '10.0.0.0/+8', '10.0.0.0/8/8'];
  expect([...good, ...bad].filter((text) => route({ [field]: text }))).toEqual(good);
});

it('a hardware address is canonical, and not that of lo', () => {
  const good = ['66:74:9f:6a:96:01', '00:00:5E:00:53:01'];
  const bad = ['00', '+0', '0', '000', '-0'].map((first) => `${first}:00:00:00:00:00`);
  expect([...good, ...bad, ''].filter((hwAddr) => link({ hwAddr }))).toEqual(good);
});
