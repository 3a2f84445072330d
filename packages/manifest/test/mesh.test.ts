import { fromUtf8, utf8 } from '@witan/core';
import { describe, expect, it } from 'vitest';
import {
  MESH_BYTES_MAX,
  manifestFor,
  meshExcerpt,
  meshJson,
  meshViewOf,
  readMesh,
  type Mesh,
  type MeshView,
} from '../src/index.ts';
import { bytesOf, codeOf, draftManifest, edited, parse, testKey } from '../testing/index.ts';

const SECTION = {
  workloads: {
    web: {
      namespace: 'shop',
      address: 1,
      calls: ['db.shop:5432', 'cache.infra:80'],
      ingress: [{ port: 8080, mode: 'open' }],
      egress: ['*.example.com:443'],
      udpIn: [8125],
      evidence: true,
    },
    db: { namespace: 'shop', address: 2, calls: ['db.shop:8008'] },
    cache: { namespace: 'infra', address: 3, callsPods: ['cache:7946'] },
    canary: { namespace: 'infra', address: 4, ingress: [{ port: 6380, mode: 'tls' }] },
    batch: { namespace: 'shop', address: 5, egress: ['private.example.com:443'] },
  },
  services: {
    'db.shop': {
      address: 10,
      headless: 'db',
      publishNotReady: true,
      ports: [
        { name: 'pg', port: 5432, targets: ['db:5432'] },
        { port: 8008, targets: ['db:8008'] },
      ],
      members: [{ name: 'db-1', workload: 'db', address: 11 }],
    },
    'cache.infra': { address: 12, ports: [{ port: 80, targets: ['cache:6379', 'canary:6380'] }] },
  },
};

const read = (section: unknown): Mesh => readMesh(utf8(JSON.stringify(section)));
const MESH = read(SECTION);

/** The sample with one value replaced. */
function changed(path: readonly (string | number)[], value: unknown): unknown {
  const copy: unknown = structuredClone(SECTION);
  type Node = Record<string | number, unknown>;
  const parent = path.slice(0, -1).reduce((node, key) => node[key] as Node, copy as Node);
  parent[path.at(-1) ?? ''] = value;
  return copy;
}

const DRAFT = draftManifest([testKey()]);

/** The state version of a manifest with this section. */
function versionOf(mesh: unknown): number {
  const [entry] = Object.values(DRAFT['workloads'] as Record<string, object>);
  const workloads = Object.fromEntries(Object.keys(SECTION.workloads).map((name) => [name, entry]));
  return parse(bytesOf({ ...DRAFT, workloads, mesh })).stateVersion;
}

describe('the mesh section', () => {
  it.each<[readonly (string | number)[], unknown]>([
    [['services', 'cache.infra', 'ordinal'], 0],
    [['services', 'db.shop', 'members', 0, 'anyPod'], true],
    [['services', 'db.shop', 'members', 0, 'workload'], 'web'],
    [['workloads', 'web', 'egress'], ['10.0.0.0/8:443']],
    [['workloads', 'web', 'udpNames'], ['time.example.com']],
  ])('with %j set to %j is too new for 0.2.0, whose pods do not get it', (path, value) => {
    const section = changed(path, value);
    const excerpts = [1, 0].map((version): unknown =>
      JSON.parse(fromUtf8(meshExcerpt(read(section), 'web', version))),
    );
    expect([SECTION, section, ...excerpts].map(versionOf)).toEqual([3, 4, 4, 3]);
  });

  it.each<[readonly (string | number)[], unknown]>([
    [['workloads', 'web', 'observed'], []],
    [['workloads', 'web', 'udpNames'], []],
    [['workloads', 'web', 'externalCalls'], []],
    [['services', 'db.shop', 'callers'], []],
    [['services', 'db.shop', 'members', 0, 'anyPod'], false],
  ])('with %j set to its default %j is too new for replicas of 0.2.0', (path, value) => {
    expect(versionOf(changed(path, value))).toBe(4);
  });

  it('is parsed in slices, because anybody can send one to a replica (I10)', () => {
    const slicesWith = (count: number): number => {
      const services = Array.from({ length: count }, (_, at) => [`s${at}.n`, { address: 1 + at }]);
      const mesh = { workloads: {}, services: Object.fromEntries(services) as object };
      const slices = parse.slices?.(bytesOf({ ...DRAFT, mesh }));
      let steps = 0;
      while (slices?.next().done === false) steps += 1;
      return steps;
    };
    expect(slicesWith(100) - slicesWith(0)).toBeGreaterThanOrEqual(200);
  });

  it('is written as it was read', () => {
    expect(meshJson(MESH)).toEqual(SECTION);
  });

  it('allows egress to names and ports that no Service of the mesh has', () => {
    const egress = ['*.svc.cluster.local:443', 'cache:80', 'other.shop:5432'];
    expect(() => read(changed(['workloads', 'batch', 'egress'], egress))).not.toThrow();
  });

  const db = ['services', 'db.shop'];
  it.each([
    [['workloads', 'web', 'calls'], ['db.shop:5433'], 'BAD_VALUE'],
    [['workloads', 'web', 'calls'], ['db:5432'], 'BAD_VALUE'],
    [['workloads', 'web', 'calls'], ['db.shop:05432'], 'BAD_VALUE'],
    [['workloads', 'web', 'calls'], ['db.shop:5432', 'db.shop:5432'], 'DUPLICATE_VALUE'],
    [['workloads', 'web', 'callsPods'], ['db:1', 'db:1'], 'DUPLICATE_VALUE'],
    [['workloads', 'web', 'applicationCalls'], true, 'WRONG_TYPE'],
    [['workloads', 'web', 'applicationCalls'], 'all', 'BAD_VALUE'],
    [['workloads', 'web', 'observed'], ['db.shop:8008'], 'BAD_VALUE'],
    [['workloads', 'web', 'callsPods'], ['nobody:1'], 'BAD_VALUE'],
    [['workloads', 'web', 'egress'], ['*.com:443'], 'BAD_VALUE'],
    [['workloads', 'web', 'egress'], ['10.0.0.0/33:443'], 'BAD_VALUE'],
    [['workloads', 'web', 'egress'], ['example.com:65536'], 'BAD_VALUE'],
    [['workloads', 'batch', 'egress'], ['*.svc.cluster.local:5432'], 'BAD_VALUE'],
    [['workloads', 'batch', 'egress'], ['*.db.shop:5432'], 'BAD_VALUE'],
    [['workloads', 'batch', 'egress'], ['db-1.db:8008'], 'BAD_VALUE'],
    [['workloads', 'batch', 'egress'], ['cache.infra.svc:80'], 'BAD_VALUE'],
    [['workloads', 'web', 'ingress'], [{ port: 1, mode: 'any' }], 'BAD_VALUE'],
    [['workloads', 'web', 'udpIn'], Array.from({ length: 257 }, (_, at) => at + 1), 'TOO_MANY'],
    [['workloads', 'web', 'address'], 11, 'BAD_VALUE'],
    [['workloads', 'web', 'address'], 65_536, 'BAD_VALUE'],
    [['workloads', 'web', 'callers'], [], 'UNKNOWN_FIELD'],
    [[...db, 'headless'], 'db-witan', 'BAD_VALUE'],
    [[...db, 'members', 0, 'name'], 'db-01', 'BAD_VALUE'],
    [[...db, 'members', 0, 'workload'], 'nobody', 'BAD_VALUE'],
    [[...db, 'ports', 0, 'targets'], [], 'EMPTY_LIST'],
    [[...db, 'ports', 0, 'targets'], ['db:1', 'db:2'], 'DUPLICATE_VALUE'],
    [[...db, 'ports', 0, 'port'], 8008, 'DUPLICATE_VALUE'],
    [['services', 'a.b.c'], { address: 99 }, 'BAD_VALUE'],
    [['clusterDomain'], '*.cluster.local', 'BAD_VALUE'],
    [['clusterDomain'], 'x'.repeat(MESH_BYTES_MAX), 'TOO_LARGE'],
  ])('refuses a bad value of %j (%#)', (path, value, code) => {
    expect(() => read(changed(path, value))).toThrow(
      expect.objectContaining({ code: `MANIFEST_${code}` }),
    );
  });
});

describe('a manifest with a mesh', () => {
  const draft = draftManifest([testKey()]);
  const mesh = { workloads: { web: { namespace: 'shop', address: 1 } } };

  it('needs state version 3, and reaches pods in a form that older ones accept', () => {
    const manifest = parse(bytesOf({ ...draft, mesh }));
    expect(manifest.stateVersion).toBe(3);
    expect(parse(manifestFor(manifest, 'web'))).toMatchObject({ stateVersion: 0, mesh: undefined });
  });

  it('omits the ordinals for a pod that has none', () => {
    const manifest = parse(bytesOf(edited(draft, { 'workloads/web/ordinals': { count: 2 } })));
    expect(parse(manifestFor(manifest, 'web', false)).stateVersion).toBe(0);
    expect(parse(manifestFor(manifest, 'web', true)).stateVersion).toBe(3);
  });

  it('is refused if the mesh has an unknown workload', () => {
    const other = { workloads: { other: mesh.workloads.web } };
    expect(codeOf(() => parse(bytesOf({ ...draft, mesh: other })))).toBe('MANIFEST_BAD_VALUE');
  });
});

describe('the rule for a whole application', () => {
  const draft = draftManifest([testKey()]);
  const [entry] = Object.values((JSON.parse(fromUtf8(bytesOf(draft))) as typeof SECTION).workloads);
  const applications = { web: 'shop', db: 'shop', batch: 'shop', cache: 'infra', canary: 'infra' };
  const manifestWith = (applicationCalls: string | undefined) => {
    const named = Object.entries(applications);
    const workloads = named.map(([name, application]) => [name, { ...entry, application }]);
    const meshed = Object.entries(SECTION.workloads).map(([name, { namespace, address }]) => [
      name,
      { namespace, address, ...(name !== 'batch' && { applicationCalls }) },
    ]);
    const mesh = { ...SECTION, workloads: Object.fromEntries(meshed) as object };
    return parse(bytesOf({ ...draft, workloads: Object.fromEntries(workloads) as object, mesh }));
  };
  const allowedIn = (view: MeshView): readonly string[] =>
    view.destinations
      .filter(({ isMember }) => !isMember)
      .flatMap(({ service, ports }) =>
        ports.flatMap((one) => (one.isAllowed ? `${service}:${one.port}` : [])),
      );

  it('joins only workloads of one application that both have it', () => {
    const { mesh } = manifestWith('any');
    expect(meshViewOf(mesh, 'web').applicationPeers).toEqual(['web', 'db']);
    expect(meshViewOf(mesh, 'web').callers.map(({ workload }) => workload)).toEqual(['web', 'db']);
    expect(allowedIn(meshViewOf(mesh, 'web'))).toEqual(['db.shop:5432', 'db.shop:8008']);
    expect(meshViewOf(mesh, 'batch')).toMatchObject({ applicationPeers: [], destinations: [] });
  });

  it('leaves names that resolve, and no call, once it is tightened', () => {
    const view = meshViewOf(manifestWith('listed').mesh, 'web');
    expect(view).toMatchObject({ applicationPeers: [], callers: [] });
    expect([view.destinations[0]?.service, allowedIn(view)]).toEqual(['db.shop', []]);
  });

  it.each(Object.keys(applications))('is the same in the excerpt of %s', (name) => {
    const { mesh } = manifestWith('any');
    expect(meshViewOf(readMesh(meshExcerpt(mesh, name)), name)).toEqual(meshViewOf(mesh, name));
  });

  it('does not extend to a caller from another application', () => {
    const { mesh } = manifestWith('any');
    const [web, workloads] = [mesh?.workloads.get('web'), new Map(mesh?.workloads)];
    if (mesh === undefined || web === undefined) throw new Error('a mesh');
    workloads.set('web', { ...web, calls: [{ name: 'cache.infra', port: 80 }] });
    const view = meshViewOf(readMesh(meshExcerpt({ ...mesh, workloads }, 'cache')), 'cache');
    expect(view.applicationPeers).toEqual(['cache', 'canary']);
    expect(view.callers[0]).toMatchObject({ workload: 'web', ports: [6379] });
  });

  it('reaches pods of version 0.2.0 as calls to Services', () => {
    const excerpts = ['web', 'db'].map((name) => meshExcerpt(manifestWith('any').mesh, name, 0));
    expect(excerpts.map(fromUtf8).join()).not.toMatch(/application|observed/);
    const [web, db] = excerpts.map(readMesh);
    expect(allowedIn(meshViewOf(web, 'web'))).toEqual(['db.shop:5432', 'db.shop:8008']);
    expect(meshViewOf(db, 'db').callers[0]).toMatchObject({ workload: 'web', ports: [5432, 8008] });
  });

  it('gives pods of version 0.2.0 all callers of a large application', () => {
    const names = Array.from({ length: 250 }, (_, at) => `workload-${at}`);
    const workloads = names.map((name, at) => [
      name,
      { namespace: 'shop', address: 1 + at, applicationCalls: 'any' },
    ]);
    const services = names.map((name, at) => [
      `${name}.shop`,
      { address: 1000 + at, ports: [{ port: 80, targets: [`${name}:80`] }] },
    ]);
    const mesh = read({
      workloads: Object.fromEntries(workloads) as object,
      services: Object.fromEntries(services) as object,
    });
    const view = meshViewOf(readMesh(meshExcerpt(mesh, 'workload-249', 0)), 'workload-249');
    expect(view.callers).toHaveLength(names.length);
  });

  it.each([{ applicationCalls: 'any' }, { callsPods: ['web:1', 'db:1'] }])(
    'needs state version 4 with %j, which old pods do not get',
    (fields) => {
      const web = { namespace: 'shop', address: 1, ...fields };
      const mesh = { workloads: { web, db: { namespace: 'shop', address: 2 } } };
      const manifest = parse(bytesOf({ ...draft, workloads: { web: entry, db: entry }, mesh }));
      expect(manifest.stateVersion).toBe(4);
      const old: unknown = JSON.parse(fromUtf8(meshExcerpt(manifest.mesh, 'web', 0)));
      const workloads = { web: entry, db: entry };
      expect(parse(bytesOf({ ...draft, workloads, mesh: old })).stateVersion).toBe(3);
    },
  );
});

describe("a pod's view", () => {
  it('has short names only for Services of its own namespace', () => {
    const names = meshViewOf(MESH, 'web').destinations.map((one) => one.names);
    expect(names).toEqual([
      ['db.shop.svc.cluster.local', 'db.shop.svc', 'db.shop', 'db'],
      ['db-1.db.shop.svc.cluster.local', 'db-1.db.shop.svc', 'db-1.db.shop', 'db-1.db'],
      ['cache.infra.svc.cluster.local', 'cache.infra.svc', 'cache.infra'],
    ]);
  });

  it('allows only the listed ports, and names the ordinal of a member', () => {
    const [, member, cache] = meshViewOf(MESH, 'web').destinations;
    expect(member).toMatchObject({
      ordinal: 1,
      lookup: 'db-1.db.shop.svc.cluster.local',
      ports: [{ isAllowed: true }, { isAllowed: false }],
    });
    expect(cache).toMatchObject({ ordinal: undefined, lookupGives: 'cluster-ip' });
  });

  it('lists callers by target port', () => {
    expect(meshViewOf(MESH, 'db').callers).toEqual([
      { workload: 'web', address: 1, ports: [5432] },
      { workload: 'db', address: 2, ports: [8008] },
    ]);
    expect(meshViewOf(MESH, 'cache').callers.map(({ ports }) => ports)).toEqual([[6379], [7946]]);
    expect(meshViewOf(MESH, 'canary').callers.map(({ ports }) => ports)).toEqual([[6380]]);
  });

  it('denies everything for a workload outside the mesh', () => {
    const none = { destinations: [], callers: [], callsPods: [], ingress: [], egress: [] };
    expect(meshViewOf(MESH, 'other')).toMatchObject(none);
    expect(meshExcerpt(MESH, 'other')).toHaveLength(0);
  });

  it.each(Object.keys(SECTION.workloads))('of %s is the same from its excerpt', (name) => {
    const excerpt = readMesh(meshExcerpt(MESH, name));
    expect(meshViewOf(excerpt, name)).toEqual(meshViewOf(MESH, name));
    expect(excerpt.workloads.has('batch')).toBe(name === 'batch');
  });
});
