/** What a deployment's other objects mean for a confidential pod. */
import { describe, expect, it } from 'vitest';
import { inspectDeployment, readSources } from '../src/index.ts';
import { advising, IMAGE, transform } from './support/deployments.ts';
import { guestsOf } from './support/guest.ts';

function object(kind: string, name: string, more: object, metadata: object = {}): object {
  return { apiVersion: 'v1', kind, metadata: { name, ...metadata }, ...more };
}

function web(spec: object = {}, metadata: object = {}, kind = 'StatefulSet'): object {
  const containers = [{ name: 'app', image: IMAGE }];
  const template = {
    metadata: { labels: { app: 'web' }, ...metadata },
    spec: { runtimeClassName: 'kata-qemu-snp', containers, ...spec },
  };
  return object(kind, 'web', { spec: { replicas: 2, template } });
}

function withVolume(source: object): object {
  const containers = [
    { name: 'app', image: IMAGE, volumeMounts: [{ name: 'v', mountPath: '/v' }] },
  ];
  return web({ containers, volumes: [{ name: 'v', ...source }] });
}

const textOf = (objects: readonly object[]): string =>
  objects.map((one) => JSON.stringify(one)).join('\n---\n');
const egress = (rules: readonly object[], podSelector: object = {}): object =>
  object('NetworkPolicy', 'n', { spec: { podSelector, policyTypes: ['Egress'], egress: rules } });
const limits = (type: string): object =>
  object('LimitRange', 'l', { spec: { limits: [{ type, max: { cpu: '2' } }] } });
const scaler = (maxReplicas: number): object =>
  object('HorizontalPodAutoscaler', 'h', {
    spec: { maxReplicas, scaleTargetRef: { kind: 'StatefulSet', name: 'web' } },
  });
const ISTIO = object('Namespace', 'default', {}, { labels: { 'istio-injection': 'enabled' } });
const ROLE = { annotations: { 'eks.amazonaws.com/role-arn': 'arn:aws:iam::1:role/a' } };
const DNS = { ports: [{ port: 53, protocol: 'UDP' }] };
const OTHERS = { matchExpressions: [{ key: 'app', operator: 'NotIn', values: ['web'] }] };

it.each([
  ['linkerd.io/inject makes', [web({}, { annotations: { 'linkerd.io/inject': 'enabled' } })]],
  ['istio-injection makes', [web(), ISTIO]],
  ['', [web({}, { labels: { 'sidecar.istio.io/inject': 'false' } }), ISTIO]],
  ['role-arn makes', [web({ serviceAccountName: 'a' }), object('ServiceAccount', 'a', {}, ROLE)]],
  ['', [web(), object('ServiceAccount', 'a', {}, ROLE)]],
  ["the node's DNS", [web({ dnsPolicy: 'Default' })]],
  ['port 7070', [web(), egress([])]],
  ['port 7070', [web(), egress([{ ports: [{ port: 53 }, { protocol: 'UDP' }] }])]],
  ['', [web(), egress([DNS]), egress([{ ports: [{ port: 7000, endPort: 8000 }] }])]],
  ['', [web(), egress([{}])]],
  ['', [web(), egress([], OTHERS)]],
  ['', [web(), object('NetworkPolicy', 'malformed', { spec: [] })]],
  ['adds cpu limits', [web(), limits('Container')]],
  ['', [web(), limits('Pod')]],
  ['scale to 5 pods', [web(), scaler(5)]],
  ['', [web(), scaler(2)]],
  ["guest's memory", [withVolume({ ephemeral: {} })]],
  ["guest's memory", [withVolume({ persistentVolumeClaim: { claimName: 'a', readOnly: true } })]],
  ['', [withVolume({ emptyDir: {} })]],
])('warns of %j in case %#', (text, objects) => {
  const sources = readSources([{ name: 'a.yaml', text: textOf(objects) }]);
  const { workloads } = transform(textOf(objects));
  const found = inspectDeployment(sources, 'default', workloads).warnings.map((one) => one.text);
  expect(found).toEqual(text === '' ? [] : [expect.stringContaining(text)]);
});

describe('a certificate has the name', () => {
  const service = (name: string, selector: object): object =>
    object('Service', name, { spec: { selector } });
  const namesOf = (...objects: readonly object[]): readonly string[] =>
    transform(textOf(objects)).workloads.flatMap(({ dnsNames }) =>
      dnsNames.filter((one) => !one.includes('.default')),
    );

  it('of a Service that selects one pod of a StatefulSet', () => {
    const services = [
      service('first', { 'statefulset.kubernetes.io/pod-name': 'web-0' }),
      service('second', { app: 'web', 'apps.kubernetes.io/pod-index': '1' }),
      service('other', { 'statefulset.kubernetes.io/pod-name': 'db-0' }),
    ];
    expect(namesOf(web(), ...services)).toEqual(['first', 'second']);
  });

  it('that hostname and subdomain give the pod', () => {
    const pod = web({ hostname: 'a', subdomain: 'b' }, {}, 'Deployment');
    expect(namesOf(pod, service('b', { app: 'web' }))).toEqual(['b', 'a.b']);
  });
});

describe('a volume', () => {
  const mounting = (source: object, ...others: readonly object[]) => {
    const [workload] = transform(textOf([withVolume(source), ...others])).workloads;
    return { ...workload, initdata: Buffer.from(workload?.initdata ?? []).toString() };
  };
  const SECRET = { secret: { secretName: 's' } };

  it('is measured with normalized paths, and without absent optional keys', () => {
    const items = [
      { key: 'a', path: './x//a' },
      { key: 'b', path: 'b' },
    ];
    const map = object('ConfigMap', 'c', { data: { a: '1' } });
    const { initdata, hostVolumes } = mounting(
      { configMap: { name: 'c', optional: true, items } },
      map,
    );
    expect(hostVolumes).toEqual([]);
    expect(initdata).toMatch(/"v": \{\s*"x\/a": "sha256:\w+"\s*\}/);
  });

  it('of a service account token is left to the host', () => {
    const secret = object('Secret', 's', { type: 'kubernetes.io/service-account-token' });
    expect(mounting(SECRET, secret).hostVolumes).toEqual(['v']);
  });

  it.each([{}, { 'tls.key': '' }])('of the placeholder %j gets a warning', (data) => {
    expect(mounting(SECRET, object('Secret', 's', { data })).warnings).toEqual([
      expect.stringContaining('volume v is measured as empty'),
    ]);
  });
});

it('names the first DNS name that does not fit', () => {
  const services = Array.from({ length: 17 }, (_, index) =>
    object('Service', `s${index}`, { spec: { selector: { app: 'web' } } }),
  );
  const [workload] = transform(textOf([web(), ...services])).workloads;
  expect(workload?.dnsNames).toHaveLength(64);
  expect(workload?.warnings).toEqual([expect.stringContaining('lacks s16 and')]);
});

describe('envFrom with a Secret that a controller creates', () => {
  const external = (spec: object): object =>
    object('ExternalSecret', 's', { apiVersion: 'external-secrets.io/v1', spec });
  const sealed = object('SealedSecret', 's', {
    apiVersion: 'bitnami.com/v1alpha1',
    spec: { encryptedData: { A: 'AgB' } },
  });
  const data = [{ secretKey: 'A' }];
  const namesWith = async (source: object): Promise<unknown> => {
    const containers = [{ name: 'app', image: IMAGE, envFrom: [{ secretRef: { name: 's' } }] }];
    const pod = object('Pod', 'web', { spec: { runtimeClassName: 'kata-qemu-snp', containers } });
    const [guest] = await guestsOf(textOf([pod, source]), { [IMAGE]: { Entrypoint: ['/app'] } });
    return guest?.policy.containers['app']?.fromHost.map(({ name }) => name);
  };

  it.each([
    [['A'], sealed],
    [['A'], external({ data })],
    [['B'], external({ dataFrom: [{}], target: { template: { data: { B: '' } } } })],
    [
      ['A', 'B'],
      external({ data, target: { template: { mergePolicy: 'Merge', data: { B: '' } } } }),
    ],
  ])('allows %j in case %#', async (names, source) => {
    expect(await namesWith(source)).toEqual(names);
  });

  it.each([
    { data, dataFrom: [{}] },
    { data, target: { name: 'other' } },
  ])('is refused for %j', async (spec) => {
    await expect(namesWith(external(spec))).rejects.toThrow(advising('secretKeyRef'));
  });
});
