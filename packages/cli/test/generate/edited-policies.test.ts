/** A proposer can edit initdata after `generate`. No edit may keep a lost protection `ok` (I13). */
import { createHash } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import { parseReferenceValues } from '@witan/attestation';
import { knownImages, readSources, rulesOf, transformDeployment } from '@witan/kubernetes';
import {
  installation,
  SERVICE_ACCOUNT_TOKEN,
  type InstallSettings,
  type PodPolicy,
} from '@witan/kubernetes';
import { policyRego } from '@witan/kubernetes/testing';
import { readInitdata, writeInitdata } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { documentsOf } from '../../src/protections/documents.ts';
import { reviewOf } from '../../src/protections/review.ts';
import type { Guests } from '../../src/protections/subjects.ts';
import { WORKLOAD } from '../../testing/reference-values.ts';

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const OWN_IMAGE = `registry.example.com/witan@sha256:${'2'.repeat(64)}`;
const [RO, RW] = [['rbind ro rprivate'], ['rbind rprivate rw']];
const PLAIN = 'nodev noexec nosuid';
const FROM_HOST = { copied: 'files', options: RO };
const COORDINATOR = {
  endpoints: [],
  referenceValues: [],
  rootCertificatePem: rootCertificates[0] ?? '',
};

/** A pod in the mesh with an encrypted volume, a ConfigMap, a held Secret and a copied subPath. */
async function generated(spec: object = {}): Promise<Uint8Array> {
  const mounts = ['data', 'conf', 'login'].map((name) => ({ name, mountPath: `/${name}` }));
  const part = { name: 'scratch', mountPath: '/logs', subPath: 'logs' };
  const whole = { name: 'scratch', mountPath: '/scratch' };
  const annotations = { 'witan.dev/mesh': 'true', 'witan.dev/encrypted-volumes': 'data' };
  const objects = [
    {
      kind: 'Pod',
      metadata: { name: 'db', annotations },
      spec: {
        runtimeClassName: 'kata-qemu-snp',
        initContainers: [{ name: 'prepare', image: IMAGE, volumeMounts: [...mounts, whole] }],
        containers: [{ name: 'app', image: IMAGE, volumeMounts: [...mounts, part] }],
        volumes: [
          { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
          { name: 'conf', configMap: { name: 'conf' } },
          { name: 'login', secret: { secretName: 'login' } },
          { name: 'scratch', emptyDir: {} },
        ],
        ...spec,
      },
    },
    { kind: 'ConfigMap', metadata: { name: 'conf' }, data: { a: 'b' } },
    {
      kind: 'Secret',
      metadata: { name: 'login', annotations: { 'witan.dev/held': 'true' } },
      stringData: { password: 'correct-horse' },
    },
    {
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    },
  ];
  const files = objects.map((one) => ({
    name: one.kind,
    text: JSON.stringify({ apiVersion: 'v1', ...one }),
  }));
  const read = knownImages(JSON.stringify({ [IMAGE]: { Cmd: ['/app'] } }), 'images');
  const { workloads } = transformDeployment(readSources(files), {
    namespace: 'default',
    initializerImage: OWN_IMAGE,
    coordinator: COORDINATOR,
    images: new Map([[IMAGE, await read(IMAGE)]]),
  });
  return workloads[0]?.initdata ?? new Uint8Array();
}

/**
 * Sets a member, deletes it (undefined), or appends to a list (`+`). The keys of a path are
 * separated by spaces, and the first is a container, `pod` or `settings`.
 */
type Edit = readonly [path: string, value: unknown];

function edited(original: Uint8Array, edits: readonly Edit[]): Uint8Array {
  const texts = Object.fromEntries(readInitdata(original));
  const pod = rulesOf(texts['policy.rego'] ?? '').pod as PodPolicy;
  const settings: unknown = JSON.parse(texts['witan.json'] ?? '');
  for (const [path, value] of edits) {
    const keys = path.split(' ');
    const last = keys.pop() ?? '';
    const root: object = { ...pod.containers, pod, settings };
    const parent = keys.reduce((one, key) => Reflect.get(one, key) as object, root);
    if (value === undefined) Reflect.deleteProperty(parent, last);
    else if (last === '+' && Array.isArray(parent)) parent.push(value);
    else Reflect.set(parent, last, value);
  }
  return writeInitdata({
    ...texts,
    'policy.rego': policyRego(pod, ''),
    'witan.json': JSON.stringify(settings),
  });
}

/** The items as `LEVEL ID: TEXT`. */
function itemsOf(initdata: Uint8Array, isCoordinator = false): readonly string[] {
  const hostData = createHash('sha256').update(initdata).digest('hex');
  const referenceValues = [parseReferenceValues({ ...WORKLOAD, hostData }, '')];
  const none = { importedSecrets: [], brokerSecrets: [], transitKeys: [] };
  const volumes = { encryptedVolumes: ['data'], ordinals: { start: 0, count: 1 } };
  const rules = {
    name: 'db',
    calls: [],
    callsPods: [],
    application: undefined,
    applicationCalls: undefined,
    observed: [],
    ingress: [],
    egress: [],
    udpIn: [],
    udpOut: [],
    udpNames: [],
  };
  const manifest = isCoordinator
    ? { coordinators: referenceValues, workloads: new Map() }
    : {
        coordinators: [],
        workloads: new Map([['db', { name: 'db', referenceValues, ...none, ...volumes }]]),
        mesh: { workloads: new Map([['db', rules]]) },
      };
  const { items } = reviewOf(manifest as unknown as Guests, documentsOf([initdata]));
  return items
    .filter(({ id }) => id !== 'default-policy')
    .map(({ level, id, text }) => `${level} ${id}: ${text}`);
}

const honest = await generated();
const PART = 'witan-encrypted-data';

it('lists nothing as missing for the pod as it was generated', () => {
  const items = itemsOf(edited(honest, []));
  expect(items.filter((item) => item.startsWith('missing'))).toEqual([]);
  for (const id of ['own-containers', 'mesh', 'encrypted-volumes', 'contents']) {
    expect(items).toContainEqual(expect.stringContaining(`ok ${id}: `));
  }
  expect(items.filter((item) => /replay|rollback/.test(item))).toHaveLength(1);
  expect(items.join()).toContain('mounted at app:/data, prepare:/data');
  expect(items.join()).toContain(`run the image ${OWN_IMAGE}`);
});

const EDITS: Readonly<Record<string, readonly Edit[]>> = {
  policy: [
    ['app logs', 0],
    ['app unmasked', null],
    ['app mounts /witan/.started optional', 0],
    ['app mounts /conf copied', 'conf'],
    ['app mounts /x', { memory: 'witan/.', options: RW }],
    ['app mounts /x', { type: 'bind', source: '/run/kata-containers/shared', options: RO }],
    ['app mounts /x', { type: 'bind', source: '/sys/../dev', options: RO }],
    ['app mounts /witan options', ['rbind ro rprivate rw']],
    ['app mounts /x', { type: 'bind', source: '/proc/sys', options: [`${PLAIN} rbind ro rw`] }],
    ['app mounts /x', { type: 'cgroup', source: 'cgroup', options: [`${PLAIN} ro rw`] }],
    ['app mounts /x', { type: 'sysfs', source: 'sysfs', options: RO }],
    ['app mounts /data options', [`${PLAIN} rbind rslavex rw`]],
    ['app mounts /conf options', [`${PLAIN} rbind ro`]],
    ['app capabilities +', 'CAP_NET_ADMIN'],
    ['app environment +', [{ variable: 'HOSTNAME' }]],
    ['pod annotations', { 'cdi.k8s.io/disk': 'a' }],
  ],
  images: [['app image', 'registry.example.com/app:latest']],
  'own-containers': [
    ['pod containers witan-initializer', undefined],
    ['witan-initializer image', IMAGE],
    ['witan-initializer arguments +', '--version'],
    ['witan-initializer environment +', 'NODE_OPTIONS=--inspect=0.0.0.0'],
    ['witan-initializer environment +', 'WITAN_RENEW=only'],
    ['witan-initializer environment +', ['WITAN_ALLOW_OLD_TDX_KERNEL=', 'true']],
    ['witan-initializer fromHost +', { name: 'LD_PRELOAD', form: '^', optional: true }],
    ['witan-initializer mounts /opt/witan', FROM_HOST],
    ['witan-initializer mounts /sys/kernel/config', FROM_HOST],
    ['witan-initializer mounts /witan', { copied: 'witan', options: RW }],
    ['witan-renewer commands +', ['/usr/local/bin/node', '/etc/hosts']],
    ['witan-volumes environment', []],
    ['witan-sub-paths mounts /run/witan-sub-paths/witan', { memory: 'witan', options: RW }],
    ['witan-sub-paths arguments +', '/var/run/secrets'],
    ['SANDBOX image', IMAGE],
    ['SANDBOX environment +', 'LD_PRELOAD=/etc/resolv.conf'],
  ],
  'start-gate': [
    ['app mounts /witan options', RW],
    ['app mounts /witan options', [...RO, ...RW]],
    ['app mounts /witan optional', true],
    ['app mounts /witan', FROM_HOST],
    ['app mounts /witan/.started', undefined],
    ['app mounts /witan/.started optional', true],
    ['app mounts //witan', { memory: 'other', options: RW }],
    ['prepare mounts /other', { memory: 'witan', options: RW }],
    ['app ended', []],
  ],
  mesh: [
    ['pod mesh', undefined],
    ['pod containers witan-renewer', undefined],
    ['witan-renewer ended', []],
    ['pod sysctls', { 'net.ipv4.conf.all.route_localnet': '1' }],
    ['settings mesh hostAliases +', { ip: '198.18.0.7', hostnames: ['api'] }],
    ['app gids +', 15_006],
    ['app groups +', 15_006],
    ['prepare moreGroups +', 15_006],
    ['app capabilities +', 'NET_ADMIN'],
    ['app capabilities +', 'NET_RAW'],
    ['app unmasked', true],
    ['app mounts /x', { type: 'bind', source: '/sys/fs/cgroup', options: RW }],
    ...['/sys', '/sys/fs', '/proc', '/proc/sys', '/proc/1/root', '/proc/self/root/sys'].map(
      (source): Edit => ['app mounts /x', { type: 'bind', source, options: RO }],
    ),
    ['app mounts /etc/hosts', undefined],
    ['app mounts /etc/resolv.conf optional', true],
    ['app mounts /etc/./hosts', FROM_HOST],
    ['app services', 'all'],
  ],
  'encrypted-volumes': [
    ['pod containers witan-volumes', undefined],
    ['witan-volumes devices', []],
    [`witan-volumes mounts /run/witan-mounts/${PART} options`, RW],
    ['witan-initializer mounts /run/witan-volumes', undefined],
    ['app mounts /data', { disk: 'data', options: RW }],
    ['app mounts /data options', RW],
    ['app mounts /data optional', true],
    ['app mounts /x', { memory: 'witan-volumes', options: RO }],
    ['app running', ['SANDBOX']],
    ['settings volumes claims 0 mounts', []],
  ],
  'volume-keys': [['settings volumes', undefined]],
  contents: [
    ['app mounts /conf', FROM_HOST],
    ['app mounts /conf optional', true],
    ['app mounts /login options', RW],
    ['witan-initializer mounts /run/witan-contents/conf', undefined],
    ['witan-sub-paths mounts /run/witan-sub-paths/conf', { memory: 'conf', options: RW }],
  ],
  'lost-writes': [['app mounts /logs', { copied: 'logs', options: RW }]],
};

describe.each(Object.entries(EDITS))('%s is missing', (id, edits) => {
  it.each(edits)('after an edit of %s to %j', (...edit) => {
    const items = itemsOf(edited(honest, [edit]));
    expect(items).toContainEqual(expect.stringContaining(`missing ${id}: `));
    const dependent = ['policy', 'own-containers', 'start-gate'].includes(id)
      ? ['mesh', 'encrypted-volumes', 'contents']
      : [id].filter((one) => one !== 'volume-keys');
    for (const one of dependent) expect(items.join('\n')).not.toContain(`ok ${one}: `);
  });
});

it('names the container', () => {
  expect(itemsOf(edited(honest, [['prepare capabilities +', 'NET_ADMIN']]))).toContain(
    'missing mesh: the mesh can be bypassed: container prepare has NET_ADMIN',
  );
});

it('is the check that generate applies', async () => {
  const sysctls = [{ name: 'net.ipv4.conf.all.route_localnet', value: '1' }];
  await expect(generated({ securityContext: { sysctls } })).rejects.toMatchObject({
    code: 'KUBERNETES_POLICY_IMPOSSIBLE',
    fields: { found: 'the pod sets the sysctl net.ipv4.conf.all.route_localnet' },
  });
});

it.each([
  ['/var/run/app', '/run/app/data', true],
  ['/var/run', '/run/app', true],
  ['/run/app', '/var/run/app/data', false],
  ['/var/run/app', '/var/run/app/data', false],
  ['/var/run/app', '/run/apple/data', false],
  ['/var/run', '/run', false],
])('the host can order mounts at %s and %s: %s', async (outer, inner, isOpen) => {
  const edits = [outer, inner].map((path): Edit => [`app mounts ${path}`, FROM_HOST]);
  const items = itemsOf(edited(honest, edits)).join('\n');
  expect(items.includes('missing mount-order: ')).toBe(isOpen);
  expect(items.includes('ok encrypted-volumes: ')).toBe(!isOpen);
});

describe('Coordinators', () => {
  const settings: InstallSettings = {
    name: 'witan',
    namespace: 'witan',
    tee: 'tdx',
    image: OWN_IMAGE,
    replicas: 3,
    storage: '1Gi',
    kubernetesMinor: 34,
    developmentRoots: [],
    peers: [],
    storageClass: undefined,
    sealing: undefined,
    simulatedFiles: {},
    keyBroker: true,
    firstOwners: { keys: [], threshold: 1 },
    allowOldTdxKernel: true,
    credentialFile: SERVICE_ACCOUNT_TOKEN,
  };
  const { initdata } = installation(settings);
  const isChanged = (...edits: readonly Edit[]): boolean =>
    itemsOf(edited(initdata, edits), true).some((one) => one.startsWith('missing own-containers'));

  it('pass as they are installed', () => {
    expect(isChanged()).toBe(false);
  });

  it.each<Edit>([
    ['coordinator arguments +', '--inspect'],
    ['coordinator environment +', 'NODE_OPTIONS=--inspect=0.0.0.0'],
    ['coordinator fromHost +', { name: 'WITAN_ALLOW_OLD_TDX_KERNEL', form: '^', optional: true }],
    ['coordinator mounts /opt/witan', FROM_HOST],
    ['coordinator mounts /sys/kernel/config', FROM_HOST],
    [
      'pod containers shell',
      rulesOf(readInitdata(honest).get('policy.rego') ?? '').pod?.containers['app'],
    ],
  ])('are reported after an edit of %s', (...edit) => {
    expect(isChanged(edit)).toBe(true);
  });
});
