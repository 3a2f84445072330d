/** Services in the mesh that do more than select the labels of a pod template. */
import { meshExcerpt, meshJson, meshViewOf, readMesh, type Mesh } from '@witan/manifest';
import { utf8 } from '@witan/core';
import { describe, expect, it } from 'vitest';
import { advising, IMAGE, transform } from '../support/deployments.ts';

interface Parts {
  readonly labels?: object;
  readonly annotations?: object;
  readonly spec?: object;
  readonly pod?: object;
}

function workload(kind: string, name: string, parts: Parts = {}): object {
  const { labels = { app: name }, annotations, spec, pod } = parts;
  const containers = [{ name: 'app', image: IMAGE }];
  const template = {
    metadata: { labels, annotations },
    spec: { runtimeClassName: 'kata-qemu-snp', containers, ...pod },
  };
  const apiVersion = { Job: 'batch/v1', Rollout: 'argoproj.io/v1alpha1' }[kind] ?? 'apps/v1';
  return { apiVersion, kind, metadata: { name }, spec: { ...spec, template } };
}

function service(name: string, spec: object, annotations?: object): object {
  const metadata = { name, annotations };
  return { apiVersion: 'v1', kind: 'Service', metadata, spec: { ports: [{ port: 80 }], ...spec } };
}

/** The manifest's parser must accept the result, and a second run must not change it. */
function generate(...objects: readonly object[]): ReturnType<typeof transform> & { mesh: Mesh } {
  const made = transform(objects.map((one) => JSON.stringify(one)).join('\n---\n'), { mesh: true });
  const section = made.mesh && meshJson(made.mesh);
  const again = transform(made.yaml);
  expect([again.yaml, again.mesh]).toEqual([made.yaml, made.mesh]);
  return { ...made, mesh: readMesh(utf8(JSON.stringify(section))) };
}

const web = (annotations: object, pod?: object): object =>
  workload('Deployment', 'web', { annotations, ...(pod && { pod }) });
const DB = workload('StatefulSet', 'db', { spec: { replicas: 3, serviceName: 'peers' } });
const PEERS = service('peers', { clusterIP: 'None', selector: { app: 'db' } });
const POD_NAME = 'statefulset.kubernetes.io/pod-name';
const CALLER = web({ 'witan.dev/calls': 'main:80' });
const AT_EGRESS = expect.objectContaining({
  fields: expect.objectContaining({ path: expect.stringContaining('egress') as string }) as object,
}) as Error;
const OF_DB = [{ port: 80, targets: [{ name: 'db', port: 80 }] }];

describe('a Service of one member', () => {
  it.each([{ [POD_NAME]: 'db-1' }, { app: 'db', 'apps.kubernetes.io/pod-index': '1' }])(
    'with %j needs that ordinal',
    (selector) => {
      const { mesh, meshWarnings } = generate(DB, CALLER, service('main', { selector }));
      expect(meshViewOf(mesh, 'web').destinations).toMatchObject([
        { ordinal: 1, isMember: false, lookupGives: 'cluster-ip', ports: OF_DB },
      ]);
      expect(meshWarnings).toEqual([]);
    },
  );

  it.each(['db-3', 'other-0'])('does not select %s', (name) => {
    const main = service('main', { selector: { app: 'db', [POD_NAME]: name } });
    expect(() => generate(DB, CALLER, main)).toThrow(advising('a Service in the files'));
  });

  it('cannot be called by a pod of 0.2.0, which would accept any member', () => {
    const { mesh } = generate(DB, CALLER, service('main', { selector: { [POD_NAME]: 'db-1' } }));
    const excerptOf = (name: string): Mesh => readMesh(meshExcerpt(mesh, name, 0));
    expect(excerptOf('web').workloads.get('web')?.calls).toEqual([]);
    expect(excerptOf('db').services.get('main.default')).toMatchObject({ ordinal: undefined });
    expect(meshViewOf(excerptOf('db'), 'db').callers).toMatchObject([{ workload: 'web' }]);
  });
});

describe('a Service of a role', () => {
  const main = service('main', { selector: { app: 'db', role: 'primary' } });

  it.each([{ app: 'db' }, { app: 'db', role: 'replica' }])(
    'leads to pods that start with %j, and says who chooses',
    (labels) => {
      const made = generate(workload('StatefulSet', 'db', { labels }), CALLER, main);
      expect(made.mesh.services.get('main.default')).toMatchObject({
        headless: undefined,
        ordinal: undefined,
        ports: OF_DB,
      });
      expect(made.meshWarnings).toEqual([expect.stringMatching(/label role.*any pod of db/)]);
    },
  );

  it('does not lead to other workloads if one has all its labels', () => {
    const labels = { app: 'db', role: 'primary' };
    const { mesh } = generate(DB, workload('StatefulSet', 'first', { labels }), main);
    expect(mesh.services.get('main.default')?.ports).toMatchObject([
      { targets: [{ name: 'first' }] },
    ]);
    const plain = workload('Deployment', 'first', { labels, pod: { runtimeClassName: 'runc' } });
    expect(generate(DB, plain, main).mesh.services.size).toBe(0);
  });

  it.each([{ role: 'primary' }, { app: 'db', 'app.kubernetes.io/component': 'cache' }])(
    'is not guessed from %j',
    (selector) => {
      expect(generate(DB, service('main', { selector })).mesh.services.size).toBe(0);
    },
  );

  it('can name its workloads instead of a selector', () => {
    const servedBy = (names: string): object =>
      service('main', {}, { 'witan.dev/served-by': names });
    expect(generate(DB, CALLER, servedBy('db')).mesh.services.get('main.default')).toMatchObject({
      headless: undefined,
      ports: OF_DB,
    });
    expect(() => generate(DB, servedBy('db, nobody'))).toThrow(advising('confidential workloads'));
    expect(() => generate(DB, CALLER, service('main', {}))).toThrow(advising('served-by'));
  });
});

it.each([
  { blueGreen: { activeService: 'main' } },
  { blueGreen: { previewService: 'main' } },
  { canary: { stableService: 'main' } },
  { canary: { pingPong: { pongService: 'main' } } },
])('the Service in a Rollout with %j has no twin', (strategy) => {
  const services = ['main', 'all'].map((name) => service(name, { selector: { app: 'db' } }));
  const { mesh } = generate(workload('Rollout', 'db', { spec: { strategy } }), ...services);
  expect([...mesh.services.values()].map((one) => one.headless)).toEqual([undefined, 'all-witan']);
});

it.each([{ [POD_NAME]: 'db-1' }, { app: 'db', role: 'primary' }])(
  'certificates have the names of a Service that selects %j, unless the pod lists its own',
  (selector) => {
    const namesOf = (db: object): unknown =>
      generate(db, service('main', { selector })).workloads[0]?.dnsNames;
    expect(namesOf(DB)).toEqual(expect.arrayContaining(['main', 'main.default.svc.cluster.local']));
    const own = { annotations: { 'witan.dev/dns-names': 'own' }, spec: { replicas: 3 } };
    expect(namesOf(workload('StatefulSet', 'db', own))).toEqual(['own']);
  },
);

it('a Service for the pods of the same node has no twin', () => {
  const main = service('main', { selector: { app: 'db' }, internalTrafficPolicy: 'Local' });
  expect(generate(DB, main).mesh.services.get('main.default')).toMatchObject({
    headless: undefined,
  });
});

describe('the names of pods', () => {
  const job = (spec: object, annotations = {}): object =>
    workload('Job', 'train', {
      labels: {},
      annotations,
      spec: { completionMode: 'Indexed', completions: 2, ...spec },
      pod: { subdomain: 'workers' },
    });
  const workers = service('workers', {
    clusterIP: 'None',
    selector: { 'job-name': 'train' },
    ports: [],
  });

  it.each([{}, { 'witan.dev/calls': 'workers:29500' }])(
    'exist for an Indexed Job with %j',
    (calls) => {
      const { mesh, workloads } = generate(job({}, calls), workers);
      expect(meshViewOf(mesh, 'train').destinations.slice(1)).toMatchObject(
        [0, 1].map((ordinal) => ({
          ordinal,
          lookup: `train-${ordinal}.workers.default.svc.cluster.local`,
        })),
      );
      expect(workloads[0]?.ordinals).toMatchObject({ start: 0, count: 2 });
      expect(workloads[0]?.ordinals?.dnsNames).toContain('train-{ordinal}.workers');
    },
  );

  it('are reported as missing for a Job that is too large', () => {
    const { workloads } = generate(job({ completions: 1000 }), workers);
    expect(workloads[0]?.warnings).toEqual([expect.stringContaining('no names below workers')]);
  });

  it('exist for a hostname and subdomain, without an ordinal', () => {
    const named = web({}, { hostname: 'main-1', subdomain: 'front' });
    const { mesh } = generate(
      named,
      service('front', { clusterIP: 'None', selector: { app: 'web' } }),
    );
    expect(mesh.services.get('front.default')?.members).toMatchObject([
      { name: 'main-1', ordinal: undefined },
    ]);
    expect(readMesh(meshExcerpt(mesh, 'web', 0)).services.get('front.default')?.members).toEqual(
      [],
    );
  });
});

describe('an ExternalName Service', () => {
  const external = (externalName: string): object =>
    service('main', { type: 'ExternalName', externalName, ports: [] });

  it('for a member in the mesh is called like it', () => {
    const { mesh } = generate(DB, PEERS, CALLER, external('db-2.peers.default.svc.cluster.local.'));
    expect(mesh.services.get('main.default')).toMatchObject({ ordinal: 2, ports: OF_DB });
  });

  it('for an outside name needs an egress entry, which then covers it', () => {
    const main = external('db.example.com');
    expect(() => generate(CALLER, main)).toThrow(advising('witan.dev/egress: db.example.com:80'));
    const { mesh, meshWarnings } = generate(web({ 'witan.dev/egress': '*.example.com:80' }), main);
    expect(mesh.workloads.get('web')?.egress).toContainEqual({
      name: 'main.default.svc',
      port: 80,
    });
    expect(meshWarnings).toEqual([]);
  });
});

describe('an exception', () => {
  it.each(['10.0.0.5', '10.0.0.0/24', '[fd00::5]', '[fd00::/64]'])('can allow %s', (name) => {
    const { mesh } = generate(web({ 'witan.dev/egress': `${name}:443` }));
    expect(mesh.workloads.get('web')?.egress).toEqual([{ name, port: 443 }]);
    expect(readMesh(meshExcerpt(mesh, 'web', 0)).workloads.get('web')?.egress).toEqual([]);
  });

  it.each(['10.0.0.256', '10.0.0.0/33', '[10.0.0.5]', 'fd00::5', '[fd00::/129]', '010.0.0.5'])(
    'cannot allow %s',
    (name) => expect(() => generate(web({ 'witan.dev/egress': `${name}:443` }))).toThrow(AT_EGRESS),
  );

  it('cannot allow an address at the port of a call to pods', () => {
    const both = web({ 'witan.dev/egress': '10.0.0.5:80', 'witan.dev/calls-pods': 'web:80' });
    expect(() => generate(both)).toThrow(advising('calls-pods has port 80'));
  });

  it('for UDP has the Services with that port, and the listed names', () => {
    const ports = (port: number) => ({
      ports: [{ port, protocol: 'UDP' }],
      selector: { app: 'x' },
    });
    const sender = web({ 'witan.dev/udp-out': '8125, time.example.com:123, 123' });
    const { mesh } = generate(sender, service('stats', ports(8125)), service('logs', ports(514)));
    expect(mesh.workloads.get('web')).toMatchObject({
      udpOut: [8125, 123],
      udpNames: ['time.example.com', 'stats.default.svc'],
    });
  });

  it('for the API server changes no pod', () => {
    const annotations = { 'witan.dev/egress': 'kubernetes.default:443' };
    const plain = generate(web({}));
    const allowed = generate({ ...web({}), metadata: { name: 'web', annotations } });
    expect(allowed.workloads[0]?.hostData).toBe(plain.workloads[0]?.hostData);
    expect(plain.yaml).toMatch(/KUBERNETES_SERVICE_HOST\W+value\W+kubernetes\.default\.svc/);
  });
});
