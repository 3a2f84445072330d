/** The annotation witan.dev/encrypted-volumes: the pod, its measured settings and its policy. */
import { describe, expect, it } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { readInitdata, SETTINGS_ENTRY } from '@witan/manifest';
import type { Fields } from '../../src/fields.ts';
import type { PodSpec } from '../../src/objects/api-types.ts';
import { openInBoth } from '../../testing/both-engines.ts';
import { idOf } from '../../testing/host/ids.ts';
import { inRuntimeRs } from '../../testing/host-rust.ts';
import { lifeOf, type Asked } from '../../testing/host.ts';
import { advising, BOUND, IMAGE, SETTINGS, transform } from '../support/deployments.ts';
import { guestsOf, refusalsOf } from '../support/guest.ts';

const CLAIM_SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
const CLAIM = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'disk' } };
const VOLUME = { name: 'data', persistentVolumeClaim: { claimName: 'disk' } };

interface Shape {
  readonly kind?: string;
  readonly outer?: object;
  readonly spec?: object;
  readonly container?: object;
  readonly mount?: object;
  readonly claim?: object;
  readonly names?: string;
}

/** A StatefulSet has a claim template; any other kind refers to a claim. */
function deployment({ kind = 'StatefulSet', names = 'data', ...shape }: Shape = {}): string {
  const volumeMounts = [{ name: 'data', mountPath: '/data', ...shape.mount }];
  const claimSpec = { ...CLAIM_SPEC, ...shape.claim };
  const isSet = kind === 'StatefulSet';
  const template = {
    metadata: { name: 'db', annotations: { 'witan.dev/encrypted-volumes': names } },
    spec: {
      runtimeClassName: 'kata-qemu-snp',
      containers: [{ name: 'app', image: IMAGE, volumeMounts, ...shape.container }],
      ...(!isSet && { volumes: [VOLUME] }),
      ...shape.spec,
    },
  };
  const templates = { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec }] };
  const spec = { template, ...(isSet && { serviceName: 'db', ...templates }), ...shape.outer };
  const body = kind === 'Pod' ? template : { metadata: { name: 'db' }, spec };
  const objects = [
    { apiVersion: 'v1', kind, ...body },
    { ...CLAIM, spec: claimSpec },
  ];
  return objects.map((one) => stringify(one, { aliasDuplicateObjects: false })).join('---\n');
}

function generate(text: string) {
  const { yaml, workloads } = transform(text, BOUND);
  expect(transform(yaml, BOUND).yaml).toBe(yaml);
  const [object, claim] = parseAllDocuments(yaml).map((one) => one.toJS() as { spec: Fields });
  const { spec } = (object?.spec['template'] ?? object) as { spec: PodSpec };
  const [workload] = workloads;
  const settings = readInitdata(workload?.initdata ?? new Uint8Array()).get(SETTINGS_ENTRY);
  const { volumes } = JSON.parse(settings ?? '') as Fields;
  return { yaml, outer: object?.spec, claim: claim?.spec, spec, workload, volumes };
}

describe('a StatefulSet', () => {
  it('gets a block claim, and the sidecar before all other containers', () => {
    const { outer, claim, spec, workload } = generate(deployment());
    expect(outer).toMatchObject({ volumeClaimTemplates: [{ spec: { volumeMode: 'Block' } }] });
    expect(claim).toEqual(CLAIM_SPEC);
    expect(spec.initContainers?.[0]).toMatchObject({
      name: 'witan-volumes',
      restartPolicy: 'Always',
      volumeDevices: [{ name: 'data', devicePath: '/dev/witan/data' }],
    });
    expect(spec.containers[0]?.volumeMounts?.[0]).toEqual({
      name: 'witan-encrypted-data',
      mountPath: '/data',
      mountPropagation: 'HostToContainer',
    });
    expect(spec.initContainers?.[1]).toMatchObject({
      name: 'witan-renewer',
      volumeDevices: [{ name: 'data' }],
    });
    expect(workload?.warnings).toEqual([]);
    expect(() => transform(deployment(), { ...BOUND, strict: true })).not.toThrow();
  });

  it('has bounded ordinals, and each pod only its own DNS names', () => {
    const { workload } = generate(deployment({ outer: { replicas: 3, ordinals: { start: 5 } } }));
    expect(workload).toMatchObject({ encryptedVolumes: ['data'], dnsNames: ['db'] });
    expect(workload?.ordinals).toMatchObject({ start: 5, count: 3 });
    expect(workload?.ordinals?.dnsNames).toContain('db-{ordinal}.db.default.svc');
  });

  it('measures the owner of the main container, and one directory for each subPath', () => {
    const mount = (mountPath: string, subPath: string): object => {
      return { name: 'data', mountPath, subPath };
    };
    const asRoot = { securityContext: { runAsUser: 0 }, volumeMounts: [mount('/all', '')] };
    const { volumes, yaml } = generate(
      deployment({
        container: { volumeMounts: [mount('/wal', 'pg/wal/'), mount('/again', 'pg/wal')] },
        spec: {
          securityContext: { runAsUser: 999, runAsGroup: 998, fsGroup: 997 },
          initContainers: [{ name: 'prepare', image: IMAGE, ...asRoot }],
        },
      }),
    );
    const mounts = [
      { name: 'witan-encrypted-data', subPath: '' },
      { name: expect.stringMatching(/^witan-encrypted-data-pg-wal-/) as string, subPath: 'pg/wal' },
    ];
    const claims = [{ name: 'data', uid: 999, gid: 998, fsGroup: 997, mounts }];
    expect(volumes).toEqual({ ordinals: true, claims });
    expect(yaml).not.toContain('subPath: pg');
  });

  it("encrypts an image's VOLUME inside the mount, which the host would fill", async () => {
    const Volumes = { '/data/pg/': {}, '/data/scratch/a': {}, '/database': {} };
    const volumeMounts = [
      { name: 'data', mountPath: '/data', subPath: 'top' },
      { name: 'scratch', mountPath: '/data/scratch' },
    ];
    const volumes = [{ name: 'scratch', emptyDir: {} }];
    const text = deployment({ container: { volumeMounts }, spec: { volumes } });
    const [guest] = await guestsOf(text, { [IMAGE]: { Cmd: ['/app'], Volumes } }, BOUND);
    expect(guest?.policy.containers['app']?.mounts).toMatchObject({
      '/data/pg': { memory: expect.stringMatching(/^witan-encrypted-data-top-pg-/) as string },
      '/data/scratch/a': { copied: 'a' },
      '/database': { copied: 'database' },
    });
  });

  it('takes its claim template over a volume of the same name, as Kubernetes does', () => {
    const spec = { volumes: [{ name: 'data', emptyDir: {} }] };
    const made = generate(deployment({ spec, mount: { subPath: 'pg' } }));
    expect(made.spec.containers[0]?.volumeMounts?.[0]?.name).toMatch(/^witan-encrypted-/);
  });

  it('is refused if its earlier initdata is gone, instead of writing to memory', () => {
    const edited = generate(deployment()).yaml.replace(/^.*cc_init_data: .*\n/m, '');
    expect(() => transform(edited, BOUND)).toThrow(advising('the name of the claim'));
  });
});

describe('a single pod', () => {
  it.each([
    ['Pod', {}],
    ['Job', { podReplacementPolicy: 'Failed' }],
    ['Deployment', { strategy: { type: 'Recreate' } }],
  ])('of a %s gets its claim converted and never overlaps with the next', (kind, fields) => {
    const { outer, claim, workload, volumes } = generate(deployment({ kind }));
    expect(outer).toMatchObject(fields);
    expect(claim).toEqual({ ...CLAIM_SPEC, volumeMode: 'Block' });
    expect(workload).toMatchObject({ ordinals: undefined, warnings: [] });
    expect(volumes).toMatchObject({ ordinals: false });
  });
});

it.each<[string, Shape]>([
  ['needs at least 128Mi', { claim: { resources: { requests: { storage: '128M' } } } }],
  ['container app can read the keys', { container: { securityContext: { privileged: true } } }],
  [
    'it has SYS_ADMIN',
    { container: { securityContext: { capabilities: { add: ['SYS_ADMIN'] } } } },
  ],
  [
    'it has SYS_PTRACE',
    {
      container: { securityContext: { capabilities: { add: ['SYS_PTRACE'] } } },
      spec: { shareProcessNamespace: true },
    },
  ],
  [
    'replaces RollingUpdate',
    { kind: 'Deployment', outer: { strategy: { type: 'RollingUpdate' } } },
  ],
  [
    'create it with volumeMode: Block',
    {
      kind: 'Pod',
      spec: { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'x' } }] },
    },
  ],
])('warns: %s', (text, shape) => {
  expect(generate(deployment(shape)).workload?.warnings).toEqual([expect.stringContaining(text)]);
});

describe('generate refuses, and advises', () => {
  const volumes = (...list: readonly object[]): Shape => ({ kind: 'Pod', spec: { volumes: list } });
  const second = { name: 'witan-volumes', mountPath: '/state' };

  it.each<[string, Shape]>([
    ['a StatefulSet, Deployment, Job or Pod', { kind: 'DaemonSet' }],
    ['a StatefulSet with volumeClaimTemplates', { kind: 'Deployment', outer: { replicas: 2 } }],
    ['a StatefulSet with volumeClaimTemplates', { kind: 'Job', outer: { parallelism: 2 } }],
    [
      'a StatefulSet with volumeClaimTemplates',
      { outer: { replicas: 2, volumeClaimTemplates: [] }, spec: { volumes: [VOLUME] } },
    ],
    ['ReadWriteOnce or ReadWriteOncePod', { claim: { accessModes: ['ReadWriteMany'] } }],
    ["names of the pod's volumes", { names: 'date' }],
    ['at most 8 volumes', { names: 'a,b,c,d,e,f,g,h,i' }],
    ['a persistentVolumeClaim', volumes({ name: 'data', ephemeral: {} })],
    ['a claim that no other volume uses', volumes(VOLUME, { ...VOLUME, name: 'copy' })],
    ['terminationMessagePath', { container: { terminationMessagePath: '/data/last' } }],
    ['a fixed subPath', { mount: { subPathExpr: '$(POD)' } }],
    ['None or HostToContainer', { mount: { mountPropagation: 'Bidirectional' } }],
    ['volumeMounts of data', { container: { volumeMounts: [] } }],
    ['an entry in volumeMounts', { container: { volumeDevices: [{ name: 'data' }] } }],
    ['the name of the claim', { container: { volumeMounts: [second] } }],
  ])('%s', (advice, shape) => {
    expect(() => transform(deployment(shape), BOUND)).toThrow(advising(advice));
  });

  it('a cluster with native sidecars', () => {
    const settings = { ...BOUND, kubernetesMinor: 28 };
    expect(() => transform(deployment(), settings)).toThrow(advising('Kubernetes 1.29'));
  });

  it('a binding, for a pod that accepts any cluster', () => {
    expect(() => transform(deployment(), SETTINGS)).toThrow(advising('--pin-cluster'));
  });
});

describe('the policy', async () => {
  const [guest] = await guestsOf(deployment(), { [IMAGE]: { Cmd: ['/app'] } }, BOUND);
  if (guest === undefined) throw new Error('no guest');
  const life = lifeOf(guest.hosted);
  const requestOf = (kind: string, container: string): Asked['request'] =>
    life.find((one) => one.kind === `${kind}ContainerRequest` && one.about === container)
      ?.request ?? {};
  /** A guest that has answered every request before the one of this kind for the container. */
  const before = (kind: string, container: string) => {
    const engine = openInBoth(guest.policy);
    const end = life.findIndex(({ request }) => request === requestOf(kind, container));
    for (const one of life.slice(0, end)) engine.allows(one.kind, one.request);
    return engine;
  };

  it('allows the life of the pod on both runtimes', () => {
    expect(refusalsOf(guest)).toEqual([]);
    expect(refusalsOf(guest, inRuntimeRs(life))).toEqual([]);
  });

  it.each([
    ['witan-volumes', '"rshared","rw"', '"rprivate","rw"', 'mounts'],
    ['witan-volumes', 'Propagation":"rshared"', 'Propagation":""', 'mount propagation'],
    ['witan-volumes', '/dev/witan/data', '/dev/witan/other', 'devices'],
    ['witan-volumes', 'HOSTNAME=db-0', 'HOSTNAME=db-1', 'environment'],
    ['witan-initializer', 'ephemeral/witan-encrypted-data', 'ephemeral/witan', 'mounts'],
    ['app', '"rslave","rw"', '"rprivate","rw"', 'mounts'],
    ['app', 'ephemeral/witan-encrypted-data', 'ephemeral/witan-volumes', 'mounts'],
  ])('refuses %s if %s becomes %s', (container, from, to, condition) => {
    const changed = JSON.stringify(requestOf('Create', container)).replaceAll(from, to);
    const engine = before('Create', container);
    expect(engine.refusedBy('CreateContainerRequest', JSON.parse(changed))).toEqual([condition]);
  });

  it('lets the sidecar restart while the application runs', () => {
    const restarted = before('Stats', 'app');
    const again = (kind: string): Asked['request'] => {
      const text = JSON.stringify(requestOf(kind, 'witan-volumes'));
      return JSON.parse(
        text.replaceAll(idOf(guest.hosted, 'witan-volumes'), 'e'.repeat(64)),
      ) as Fields;
    };
    expect([
      restarted.allows('RemoveContainerRequest', requestOf('Remove', 'witan-volumes')),
      restarted.allows('CreateContainerRequest', again('Create')),
      restarted.allows('StartContainerRequest', again('Start')),
    ]).toEqual([true, true, true]);
  });

  it.each([
    ['witan-initializer', 'witan-volumes'],
    ['app', 'witan-initializer'],
  ])('refuses %s before %s has started', (container, earlier) => {
    const engine = before('Start', earlier);
    expect(engine.refusedBy('CreateContainerRequest', requestOf('Create', container))).toEqual([
      'order',
    ]);
  });
});
