/** The parts of `witan connect` that need no cluster. */
import { link } from 'node:fs/promises';
import { createServer } from 'node:net';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { exactDifferences } from '@witan/client';
import { Fixture, makeHardware } from '@witan/client/testing';
import { utf8 } from '@witan/core';
import { meshExcerpt, readMesh } from '@witan/manifest';
import { adviceOnOverlaps } from '../../src/applications/clashes.ts';
import { listen, parseListen } from '../../src/commands/connect/listener.ts';
import { viaOf } from '../../src/commands/connect/via.ts';
import { connectHints } from '../../src/commands/helm/connect-hints.ts';
import type { CommandContext } from '../../src/context.ts';
import { parseStored } from '../../src/manifests/manifest-file.ts';
import { exceptionsOf } from '../../src/protections/mesh.ts';
import { Desk } from '../support/desk.ts';
import { FakeKubectl } from '../support/fake-kubectl.ts';

type Changes = Partial<
  Record<'db' | 'web' | 'blog' | 'dbRules' | 'webRules' | 'blogRules' | 'service', object>
>;

const KEY = 'a'.repeat(64);
const PORT = { port: 5432, mode: 'clients', clients: [KEY] };
let base: { coordinators: object[] };

beforeAll(() => {
  base = new Fixture(makeHardware()).manifestJson() as typeof base;
}, 60_000);

function manifest(changes: Changes = {}) {
  const pod = (application: string, digit: string) => ({
    application,
    referenceValues: [{ ...base.coordinators[0], hostData: digit.repeat(64) }],
  });
  const workloads = {
    db: {
      ...pod('shop', '7'),
      dnsNames: ['db', 'db.shop.svc'],
      importedSecrets: ['key'],
      ...changes.db,
    },
    web: { ...pod('shop', '8'), ...changes.web },
    blog: { ...pod('blog', '9'), ...changes.blog },
  };
  const open = { namespace: 'shop', applicationCalls: 'any' };
  const ports = [{ port: 1, targets: ['db:5432'] }];
  const mesh = {
    workloads: {
      db: { ...open, address: 1, ingress: [PORT], ...changes.dbRules },
      web: { ...open, address: 2, ...changes.webRules },
      blog: { ...open, address: 3, ...changes.blogRules },
    },
    services: { 'db.shop': { application: 'shop', address: 4, ports, ...changes.service } },
  };
  return parseStored(utf8(JSON.stringify({ ...base, workloads, mesh })));
}

const differences = (active: Changes, ...files: readonly Changes[]) =>
  exactDifferences(manifest(active), files.map(manifest), 'shop').join('\n');

describe('the exact comparison', () => {
  it.each<[string, Changes]>([
    ['egress example.com:443', { webRules: { egress: ['example.com:443'] } }],
    ['ingress 5432 mode tls', { dbRules: { ingress: [{ port: 5432, mode: 'tls' }] } }],
    ['clients bbbb', { dbRules: { ingress: [{ ...PORT, clients: [KEY, 'b'.repeat(64)] }] } }],
    ['callsPods blog:1', { webRules: { callsPods: ['blog:1'], observed: ['blog:1'] } }],
    ['evidence true', { webRules: { evidence: true } }],
    ['removed workload db importedSecrets key', { db: { importedSecrets: undefined } }],
    ['added workload web application blog', { web: { application: 'blog' } }],
    ['added workload blog referenceValues', { blog: { application: 'shop' } }],
    ['1 at blog:1', { service: { ports: [{ port: 1, targets: ['db:5432', 'blog:1'] }] } }],
    ['callers *', { service: { callers: ['*'] } }],
    ['secret key for workload blog', { blog: { importedSecrets: ['key'] } }],
    ['DNS name *.shop.svc', { blog: { dnsNames: ['*.shop.svc'] } }],
    ['call from blog to db:5432', { blogRules: { calls: ['db.shop:1'] } }],
  ])('finds "%s", unless a file has it', (line, changes) => {
    expect(differences(changes, {})).toContain(line);
    expect(differences(changes, {}, changes)).toBe('');
  });

  it('accepts tightened rules, but not the reverse', () => {
    const calls = ['db.shop:1'];
    const tight = { webRules: { applicationCalls: 'listed', calls, observed: calls } };
    expect(differences(tight, {})).toBe('');
    const ingress = [{ ...PORT, clients: [KEY, 'b'.repeat(64)] }];
    expect(differences({}, { dbRules: { ingress, egress: ['example.com:443'] } })).toBe('');
    expect(differences({}, tight)).toContain('added workload web applicationCalls any');
  });

  it('accepts invited callers, new addresses, and the same short name in another namespace', () => {
    const service = { callers: ['blog'] };
    const other = {
      blog: { dnsNames: ['db', 'db.blog.svc'] },
      blogRules: { externalCalls: ['db.shop:1'] },
    };
    expect(differences({ ...other, service, dbRules: { address: 9 } }, { service })).toBe('');
  });
});

it('calls a shared name short only if the namespaces tell the workloads apart', () => {
  const advice = (name: string) =>
    adviceOnOverlaps(undefined, manifest({ blog: { dnsNames: ['db', name] } }), 'shop').join();
  expect(advice('db.blog.svc')).toContain('short DNS name');
  expect(advice('db.shop.svc')).not.toContain('short DNS name');
  expect(advice('db.shop.svc')).toContain('both valid for db.shop.svc');
});

describe('a port for named clients', () => {
  it('needs state version 5, is shown to signers, and stays closed in earlier pods', () => {
    const { mesh, stateVersion } = manifest();
    expect([stateVersion, manifest({ dbRules: { ingress: [] } }).stateVersion]).toEqual([5, 4]);
    expect(exceptionsOf(mesh?.workloads.get('db')).join()).toContain(`holder of key ${KEY}`);
    const sent = [0, 1, 2].map((version) => readMesh(meshExcerpt(mesh, 'db', version)));
    expect(sent.map(({ workloads }) => workloads.get('db')?.ingress)).toEqual([[], [], [PORT]]);
  });

  it.each([
    { clients: [] },
    { clients: undefined },
    { clients: [''] },
    { clients: [KEY, KEY] },
    { mode: 'tls' },
  ])('is refused with %j', (change) => {
    const code = expect.stringMatching(/^MANIFEST_/) as unknown;
    expect(() => manifest({ dbRules: { ingress: [{ ...PORT, ...change }] } })).toThrow(
      expect.objectContaining({ code }),
    );
  });

  it("is suggested after a chart's notes", () => {
    const closed = manifest({ dbRules: { ingress: [] } });
    expect(connectHints(manifest(), '').join()).toContain(
      'witan connect db:5432 --follow-owners --key',
    );
    expect(connectHints(closed, 'kubectl port-forward svc/db 1').join()).toContain('PORT/clients');
    expect(connectHints(closed, 'Thank you.')).toEqual([]);
  });
});

it('listens only on this machine', () => {
  expect(['80', '[::1]:80', 'unix:a'].map(parseListen)).toEqual([
    { host: '127.0.0.1', port: 80 },
    { host: '::1', port: 80 },
    { path: 'a' },
  ]);
  for (const text of [
    '',
    ':80',
    '0.0.0.0:80',
    '[::]:80',
    '127.example.com:80',
    '65536',
    `unix:${'a'.repeat(104)}`,
  ]) {
    expect(() => parseListen(text), text).toThrow('invalid option');
  }
});

it('replaces the socket of a killed command, but no live socket and no file', async () => {
  const desk = await Desk.open();
  const [first, second] = [createServer(), createServer()];
  onTestFinished(async () => {
    for (const server of [first, second]) server.close();
    await desk.close();
  });
  const path = desk.path('left');
  await listen(first, { path: desk.path('own') });
  await link(desk.path('own'), path);
  for (const taken of [path, await desk.write('file', 'text')])
    await expect(listen(second, { path: taken })).rejects.toMatchObject({ code: 'CLI_PORT_TAKEN' });
  first.close();
  expect(await listen(second, { path })).toBe(`unix:${path}`);
});

it('starts one forwarder pod for the Service, and another after an hour', async () => {
  const desk = await Desk.open();
  const kubectl = await FakeKubectl.install(desk.path('bin'));
  await kubectl.has({});
  const context = {
    env: kubectl.env,
    signal: new AbortController().signal,
    printer: { note: () => undefined },
    kubernetes: { forwarderSite: () => ({ namespace: 'witan', name: 'witan', image: 'any' }) },
  } as unknown as CommandContext;
  const via = viaOf(context, undefined, manifest().mesh, { name: 'db', port: 5432 });
  onTestFinished(async () => {
    vi.useRealTimers();
    via.close();
    const deletions = async () =>
      (await kubectl.calls()).lines.filter((one) => one.startsWith('delete'));
    await vi.waitUntil(async () => (await deletions()).length === 2, 20_000);
    await desk.close();
  });
  const [address, same] = await Promise.all([via.address(false), via.address(false)]);
  expect([same, await via.address(true)]).toEqual([address, address]);
  expect(JSON.stringify(await kubectl.created())).toContain('"db.shop.svc:1"');
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3_600_000 });
  await via.address(false);
  expect(await kubectl.created()).toHaveLength(2);
}, 60_000);
