/** Services that a pod in the mesh names, but that no call can reach. */
import { utf8 } from '@witan/core';
import { readMesh } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import type { TransformSettings } from '../../src/index.ts';
import { adviceIn, object, workload, type Annotations } from '../support/advice.ts';
import { advising, transform } from '../support/deployments.ts';

const service = (name: string, spec: object): object =>
  object('Service', name, { spec: { ports: [{ port: 80 }], ...spec } });
const UDP = { port: 8125, targetPort: 9125, protocol: 'UDP' };
const STATS = service('stats', { selector: { app: 'db' }, ports: [UDP] });
const LEGACY = [
  workload('legacy', {}, {}, { runtimeClassName: 'runc' }),
  service('legacy', { selector: { app: 'legacy' } }),
];
const alias = (externalName: string): object =>
  service('ledger', { type: 'ExternalName', externalName });

function warningsOf(
  objects: readonly object[],
  settings: Partial<TransformSettings> = {},
): readonly string[] {
  const text = objects.map((one) => JSON.stringify(one)).join('\n---\n');
  const options = { mesh: true, applicationCalls: true, ...settings };
  const { yaml, meshWarnings } = transform(text, options);
  expect(transform(yaml, options).meshWarnings).toEqual(meshWarnings);
  return meshWarnings;
}

const web = (value: string, annotations: Annotations = {}): object =>
  workload('web', annotations, { env: [{ name: 'PEER_HOST', value }] });

describe('a Service outside the mesh', () => {
  it.each<[string, readonly object[], Annotations?]>([
    ['legacy', LEGACY],
    ['http://legacy.default.svc.cluster.local', LEGACY],
    ['legacy:80', LEGACY, { 'witan.dev/egress': 'legacy:81' }],
    ['ledger:80', [alias('db.example.com')], { 'witan.dev/egress': 'db.example.com:81' }],
    ['otel.monitoring.svc:4317', []],
    ['redis://cache-0.cache.infra.svc.cluster.local', []],
  ])('is named with an egress entry that resolves the warning: %s', (value, others, own = {}) => {
    const found = warningsOf([web(value, own), ...others]);
    const [advice] = adviceIn(found.join());
    expect([found.length, Object.keys(advice ?? {})]).toEqual([1, ['witan.dev/egress']]);
    expect(warningsOf([web(value, advice), ...others])).toEqual([]);
  });

  it.each([
    'kube-dns.kube-system.svc',
    'kubernetes.default.svc',
    '$(A).$(B).svc',
    'example.com:80',
  ])('is not suspected behind %s', (value) => expect(warningsOf([web(value)])).toEqual([]));

  it('is named if it selects no pod in the files', () => {
    const primary = service('primary', { selector: { role: 'primary' } });
    expect(warningsOf([web(''), primary, ...LEGACY])).toEqual([
      expect.stringMatching(/default\/primary selects no pod.*witan.dev\/served-by/),
    ]);
  });
});

it.each([
  ['db.infra.svc:80', []],
  ['ledger', [alias('db.infra.svc.cluster.local')]],
])("another application's Service needs a call, not egress: %s", (value, others) => {
  const section = {
    workloads: { db: { namespace: 'infra', address: 1 } },
    services: {
      'db.infra': { application: 'infra', address: 2, ports: [{ port: 80, targets: ['db:80'] }] },
    },
  };
  const settings = { application: 'shop', formerMesh: readMesh(utf8(JSON.stringify(section))) };
  const advice = adviceIn(warningsOf([web(value), ...others], settings).join());
  expect(advice).toEqual([{ 'witan.dev/calls': 'db.infra:80' }, { 'witan.dev/callers': 'shop' }]);
  expect(warningsOf([web('db.infra.svc:80', advice[0]), ...others], settings)).toEqual([]);
});

describe('UDP', () => {
  it.each(['stats', 'udp://stats:8125'])('to %s needs an exception at both ends', (value) => {
    const warnings = (sender?: Annotations, receiver?: Annotations): readonly string[] =>
      warningsOf([web(value, sender), workload('db', receiver), STATS], {
        applicationCalls: false,
      });
    const [out, into] = [{ 'witan.dev/udp-out': '8125' }, { 'witan.dev/udp-in': '9125' }];
    expect(warnings().map(adviceIn)).toEqual([[out, into]]);
    expect(warnings(out).map(adviceIn)).toEqual([[into]]);
    expect(warnings(out, into)).toEqual([]);
  });

  it('is not suspected at a TCP port of the same Service', () => {
    const both = service('stats', { selector: { app: 'db' }, ports: [UDP, { port: 80 }] });
    expect(warningsOf([web('stats:80'), workload('db'), both])).toEqual([]);
  });

  it("cannot be received at a port of the sidecar's relay", () => {
    const ports = { 'witan.dev/udp-out': '123', 'witan.dev/udp-in': '15100' };
    expect(() => warningsOf([web('', ports)])).toThrow(advising('another port'));
  });
});

it('names an address that the host could give to a pod of the application', () => {
  const db = [workload('db'), service('db', { selector: { app: 'db' } })];
  const warnings = (entry: string, applicationCalls = true): string =>
    warningsOf([web('', { 'witan.dev/egress': entry }), ...db], { applicationCalls }).join();
  expect(warnings('10.0.0.0/8:80')).toMatch(/db serves port 80.*unencrypted/);
  expect(warnings('10.0.0.0/8:81') + warnings('10.0.0.0/8:80', false)).not.toMatch(/unencrypted/);
});
