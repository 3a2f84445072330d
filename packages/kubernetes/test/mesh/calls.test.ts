/** The calls that `generate` proposes and keeps, and the pods that a rule must not change. */
import { endpointText, type Mesh } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import type { TransformSettings } from '../../src/index.ts';
import { IMAGE, transform } from '../support/deployments.ts';

interface Client {
  readonly container?: object;
  readonly file?: string;
  readonly annotations?: object;
  readonly replicas?: number;
}

const AUTO = { 'witan.dev/calls': 'auto' };

function workload(kind: string, name: string, given: Client = {}): object {
  const { container, file, annotations, replicas } = given;
  const mounts = file && { volumeMounts: [{ name: 'config', mountPath: '/config' }] };
  const spec = {
    runtimeClassName: 'kata-qemu-snp',
    containers: [{ name: 'app', image: IMAGE, ...mounts, ...container }],
    ...(file && { volumes: [{ name: 'config', configMap: { name: 'config' } }] }),
  };
  const template = { metadata: { labels: { app: name }, annotations }, spec };
  const members = kind === 'StatefulSet' && { serviceName: name, replicas };
  return { apiVersion: 'apps/v1', kind, metadata: { name }, spec: { ...members, template } };
}

function service(name: string, app: string, ports: readonly number[], more: object = {}): object {
  const spec = { selector: { app }, ports: ports.map((port) => ({ port })), ...more };
  return { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec };
}

function generate(web: Client, settings: Partial<TransformSettings> = {}, db: Client = {}) {
  const data = { 'app.conf': web.file ?? '' };
  const objects = [
    workload('Deployment', 'web', web),
    workload('StatefulSet', 'db', db),
    service('db', 'db', [7000, 7001], { clusterIP: 'None' }),
    service('ledger', 'db', [80, 3306, 9104]),
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'config' }, data },
  ];
  const yaml = objects.map((one) => stringify(one)).join('---\n');
  return transform(yaml, { mesh: true, ...settings });
}

function callsOf(mesh: Mesh | undefined, name: string): readonly string[] {
  const { calls = [], callsPods = [] } = mesh?.workloads.get(name) ?? {};
  return [...calls, ...callsPods].map(endpointText);
}

const env = (values: Readonly<Record<string, string>>): Client => ({
  container: { env: Object.entries(values).map(([name, value]) => ({ name, value })) },
});
const args = (...words: readonly string[]): Client => ({ container: { args: words } });

describe('calls: auto', () => {
  it.each<readonly [Client, string]>([
    [args('--sql=mysql://user@ledger:3306/shop'), 'ledger.default:3306'],
    [{ file: 'proxy_pass http://ledger.default.svc.cluster.local.;' }, 'ledger.default:80'],
    [{ file: 'sql:\n  host: ledger\n  port: 3306\nname: web\n' }, 'ledger.default:3306'],
    [{ file: '{"port": 3306, "host": "ledger"}' }, 'ledger.default:3306'],
    [{ file: 'replicaof ledger 3306\n' }, 'ledger.default:3306'],
    [{ file: 'url = "ledger.${NAMESPACE}.svc:3306"' }, 'ledger.default:3306'],
    [{ file: 'join: dnssrv+_peer._tcp.db:7001\n' }, 'db.default:7001'],
    [
      env({ METRICS_PORT: '9104', DB_HOST: 'ledger', DB_PORT_NUMBER: '3306' }),
      'ledger.default:3306',
    ],
    [env({ NAME: 'ledger', PORT: '3306', URL: 'tcp://$(NAME):$(PORT)' }), 'ledger.default:3306'],
    [env({ PEER: 'https://$(HOSTNAME).db:8201' }), 'db.default:8201'],
    [
      { container: { lifecycle: { preStop: { exec: { command: ['curl', 'ledger:80/leave'] } } } } },
      'ledger.default:80',
    ],
    [args('--db-host', 'ledger', '--db-port', '3306'), 'ledger.default:3306'],
  ])('finds the call in %j', (web, call) => {
    expect(callsOf(generate({ ...web, annotations: AUTO }).mesh, 'web')).toEqual([call]);
    const advice = `add "${call.replace('.default', '')}" to`;
    expect(generate(web).meshWarnings).toContainEqual(expect.stringContaining(advice));
  });

  it.each(['# The ledger is on port 3306 of a db.', 'log: /var/ledger\nfile: ledger.db\n'])(
    'finds none in %j',
    (file) => {
      expect(callsOf(generate({ file, annotations: AUTO }).mesh, 'web')).toEqual([]);
    },
  );

  it('names a Service whose port it cannot tell, and allows none', () => {
    const { mesh, meshWarnings } = generate({ ...env({ DB_HOST: 'ledger' }), annotations: AUTO });
    expect(callsOf(mesh, 'web')).toEqual([]);
    expect(meshWarnings).toEqual([expect.stringContaining('"ledger:80" or "ledger:3306" or')]);
  });

  it('lets the members of a StatefulSet meet, by name and by address', () => {
    const calls = ['db.default:7000', 'db.default:7001', 'db:7000', 'db:7001'];
    expect(callsOf(generate({}, {}, { replicas: 3, annotations: AUTO }).mesh, 'db')).toEqual(calls);
    expect(callsOf(generate({}, {}, { annotations: AUTO }).mesh, 'db')).toEqual([]);
    expect(generate({}, {}, { replicas: 3 }).meshWarnings[0]).toMatch(
      /calls-pods: db:7000, db:7001/,
    );
  });

  it('names the Services that nobody may call', () => {
    const warning = 'no workload may call the Services db.default, ledger.default;';
    expect(generate({}).meshWarnings).toEqual([expect.stringContaining(warning)]);
    const ingress = { annotations: { 'witan.dev/ingress': '80/open' } };
    expect(generate({}, {}, ingress).meshWarnings).toEqual([]);
    expect(generate({}, { applicationCalls: true }, { replicas: 3 }).meshWarnings).toEqual([]);
  });
});

describe('a rule on the pod template', () => {
  const web = args('$(LEDGER_SERVICE_HOST)');
  const plain = generate(web);

  it.each([
    { 'witan.dev/calls': 'auto' },
    { 'witan.dev/calls': 'ledger.default:3306' },
    { 'witan.dev/calls-pods': 'db:7946, web:7946' },
    { 'witan.dev/ingress': '8080/open' },
    { 'witan.dev/egress': 'kubernetes.default.svc:443' },
  ])('changes only the manifest: %j', (annotations) => {
    const { yaml, mesh } = generate({ ...web, annotations });
    const specOf = (text: string): string => text.slice(text.indexOf('\nspec:'));
    expect(specOf(yaml)).toBe(specOf(plain.yaml));
    expect(mesh).not.toEqual(plain.mesh);
    expect(transform(yaml)).toMatchObject({ yaml, mesh });
  });

  it('is not needed for a Service variable that the pod uses', () => {
    expect(plain.yaml).toMatch(/name: LEDGER_SERVICE_HOST\s+value: ledger/);
  });
});

describe('tightened rules (I15)', () => {
  const open = generate({}, { applicationCalls: true }).mesh;
  const tightened = (application: string | undefined): Mesh => {
    const calls = [80, 81].map((port) => ({ name: 'ledger.default', port }));
    const callsPods = ['db', 'gone'].map((name) => ({ name, port: 1 }));
    const rules = { applicationCalls: 'listed', calls, callsPods, application } as const;
    const web = open?.workloads.get('web');
    if (open === undefined || web === undefined) throw new Error('a mesh');
    const observed = [...calls, ...callsPods];
    return { ...open, workloads: new Map([['web', { ...web, ...rules, observed }]]) };
  };

  it.each([true, false])('stay, without the calls that lead nowhere: %s', (applicationCalls) => {
    const settings = { application: 'shop', applicationCalls, formerMesh: tightened('shop') };
    const { mesh, meshWarnings } = generate({}, settings);
    const rules = [...(mesh?.workloads.values() ?? [])].map((one) => one.applicationCalls);
    expect(rules).toEqual(['listed', 'listed']);
    expect(callsOf(mesh, 'web')).toEqual(['ledger.default:80', 'db:1']);
    expect(meshWarnings).toEqual([expect.stringContaining('workload db is new')]);
  });

  it('of another application have no effect', () => {
    const settings = { application: 'shop', applicationCalls: true, formerMesh: tightened('blog') };
    const { mesh } = generate({}, settings);
    expect(mesh?.workloads.get('web')).toMatchObject({ applicationCalls: 'any', calls: [] });
  });
});
