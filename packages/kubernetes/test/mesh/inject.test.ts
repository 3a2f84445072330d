/** Pods and the manifest section that `generate` makes for the service mesh. */
import { meshJson, readInitdata } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { TransformSettings } from '../../src/index.ts';
import { inRuntimeRs } from '../../testing/host-rust.ts';
import { lifeOf, type Asked } from '../../testing/host.ts';
import { advising, BOUND, IMAGE, pod, transform } from '../support/deployments.ts';
import { guestsOf, refusalsOf } from '../support/guest.ts';

const SHOP = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  template:
    metadata:
      labels: {app: web}
      annotations:
        witan.dev/calls: db:5432
        witan.dev/ingress: 8080/open
    spec:
      runtimeClassName: kata-qemu-snp
      containers:
      - name: app
        image: ${IMAGE}
        args: [--cache=redis://cache:6379/0]
        env: [{name: SERVICE_NAME, value: web}]
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http, path: healthz}, timeoutSeconds: 4}
        livenessProbe: {grpc: {port: 9000}}
        startupProbe: {exec: {command: [/ready]}}
        lifecycle: {preStop: {httpGet: {port: 8080, path: /quit}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
spec:
  replicas: 2
  serviceName: db
  template:
    metadata:
      labels: {app: db}
    spec:
      runtimeClassName: kata-qemu-snp
      containers:
      - {name: app, image: '${IMAGE}', ports: [{containerPort: 8008}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web},
  ports: [{port: 80, targetPort: http}]}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: None, selector: {app: db},
  ports: [{name: pg, port: 1, targetPort: 5432}]}
---
apiVersion: v1
kind: Service
metadata: {name: cache}
spec: {sessionAffinity: ClientIP, selector: {app: db},
  ports: [{port: 6379}, {port: 7, protocol: UDP}]}
`;
const IMAGES = { [IMAGE]: { Entrypoint: ['/app'] } };
const MESH = { mesh: true };
const made = transform(SHOP, MESH);

const objectsIn = (yaml: string): readonly unknown[] =>
  parseAllDocuments(yaml).map((one) => one.toJS() as unknown);

function sectionOf(yaml: string, settings: Partial<TransformSettings> = MESH): object {
  const { mesh } = transform(yaml, settings);
  return mesh === undefined ? {} : meshJson(mesh);
}

function settingsOf(index: number): unknown {
  const initdata = made.workloads[index]?.initdata ?? new Uint8Array();
  return JSON.parse(readInitdata(initdata).get('witan.json') ?? '');
}

describe('the mesh section', () => {
  it('is absent unless a pod opts in', () => {
    expect(transform(pod()).mesh).toBeUndefined();
    expect(
      transform(pod('', '  annotations: {witan.dev/mesh: "false"}\n'), MESH).mesh,
    ).toBeUndefined();
  });

  it('has the Services, their members and only the annotated calls', () => {
    expect(sectionOf(SHOP)).toMatchObject({
      workloads: { web: { calls: ['db.default:5432'], ingress: [{ port: 8080, mode: 'open' }] } },
      services: {
        'web.default': { headless: 'web-witan', ports: [{ port: 80, targets: ['web:8080'] }] },
        'db.default': {
          headless: 'db',
          ports: [{ name: 'pg', port: 5432 }, { port: 8008 }],
          members: [{ name: 'db-0' }, { name: 'db-1' }],
        },
        'cache.default': { ports: [{ port: 6379 }] },
      },
    });
    expect(made.mesh?.services.get('cache.default')?.headless).toBeUndefined();
    expect(made.workloads[1]?.ordinals).toMatchObject({ start: 0, count: 2 });
  });

  it('lists no members whose certificates would lack an ordinal', () => {
    const custom = SHOP.replace('apps/v1\nkind: StatefulSet', 'a.example/v1\nkind: StatefulSet');
    expect(transform(custom, MESH).mesh?.services.get('db.default')?.members).toEqual([]);
  });

  it('takes calls from the object without changing the pod', () => {
    const annotated = '  name: web\n  annotations: {witan.dev/calls: cache.default.svc:6379}\n';
    const { mesh, workloads } = transform(SHOP.replace('  name: web\n', annotated), MESH);
    expect(mesh?.workloads.get('web')?.calls).toHaveLength(2);
    expect(workloads[0]?.hostData).toBe(made.workloads[0]?.hostData);
  });

  it('keeps the addresses of the former manifest, and does not reuse them', () => {
    const [web, db] = [...(made.mesh?.workloads.values() ?? [])];
    if (made.mesh === undefined || web === undefined || db === undefined) throw new Error('a mesh');
    const workloads = new Map([['web', { ...web, address: db.address }]]);
    const { mesh } = transform(SHOP, { ...MESH, formerMesh: { ...made.mesh, workloads } });
    expect(mesh?.workloads.get('web')?.address).toBe(db.address);
    expect(mesh?.workloads.get('db')?.address).not.toBe(db.address);
  });

  it('lists the keys of a port for named clients, without changing the pods', () => {
    const clients = ['a'.repeat(64), 'b'.repeat(64)];
    const rule = `8080/clients\n        witan.dev/clients: ${clients.join(', ')}`;
    const { mesh, workloads } = transform(SHOP.replace('8080/open', rule), MESH);
    expect(mesh?.workloads.get('web')?.ingress).toEqual([{ port: 8080, mode: 'clients', clients }]);
    expect(workloads.map((one) => one.initdata)).toEqual(made.workloads.map((one) => one.initdata));
  });

  it('grants a public certificate, without changing the pods', () => {
    const rules = ['8080/tls', 'ingress-certificate: tls', 'ingress-http2: "8080"'];
    const text = SHOP.replace('8080/open', rules.join('\n        witan.dev/'));
    const { mesh, workloads, yaml } = transform(text, MESH);
    const ingress = [{ port: 8080, mode: 'tls', http2: true }];
    expect(mesh?.workloads.get('web')).toMatchObject({ ingress, certificates: ['default/tls'] });
    expect(workloads.flatMap((one) => one.importedSecrets)).toEqual([
      'default/tls/tls.key',
      'default/tls/tls.crt',
    ]);
    expect(workloads.map((one) => one.initdata)).toEqual(made.workloads.map((one) => one.initdata));
    expect(transform(yaml).mesh).toEqual(mesh);
    const secret = '\n---\n{ apiVersion: v1, kind: Secret, metadata: { name: tls } }\n';
    expect(() => transform(text + secret, MESH)).toThrow(advising('witan certificate set'));
  });

  it('warns if a workload leaves the mesh (I13)', () => {
    const plain = SHOP.replace(/ {6}annotations:\n.*\n.*\n/, '');
    expect(transform(plain, { formerMesh: made.mesh }).meshWarnings).toHaveLength(2);
  });

  it.each([
    ['db:5432', 'nobody:1', 'a Service in the files'],
    ['db:5432', 'cache:7', 'a TCP port of the Service cache.default: 6379'],
    ['db:5432', 'db', 'SERVICE:PORT'],
    ['8080/open', '"8080"', 'PORT/tls or PORT/open'],
    ['8080/open', '8080/clients', 'at least one key'],
    ['ingress: 8080/open', 'clients: alice', 'key fingerprints'],
    ['ingress: 8080/open', `clients: ${'a'.repeat(64)}`, 'other ports admit anyone'],
    ['ingress: 8080/open', 'ingress-certificate: tls', 'PORT/tls'],
    ['ingress: 8080/open', 'ingress-certificate: other/tls', 'without their namespace'],
    ['ingress: 8080/open', 'ingress-http2: "8080"', 'PORT/tls'],
    ['8080/open', '8080/open, 8080/tls', 'one mode'],
    ['ingress: 8080/open', 'udp-out: "53"', 'answers DNS'],
    ['ingress: 8080/open', 'egress: 10.0.0:443', 'a host name'],
    ['ingress: 8080/open', 'egress: "*.cluster.local:6379"', 'witan.dev/calls'],
    ['ingress: 8080/open', 'calls-pods: other:1', 'a workload in the mesh'],
    ['ingress: 8080/open', 'mesh: "false"', 'no mesh settings'],
    ['ingress: 8080/open', 'renewer: "false"', 'the renewer runs the proxy'],
    ['targetPort: 5432', 'targetPort: 8006', 'reserves 8006'],
    ['name: cache}', 'name: web-witan}', 'the mesh adds this Service'],
  ])('refuses %s changed to %s', (from, to, advice) => {
    expect(() => transform(SHOP.replace(from, to), MESH)).toThrow(advising(advice));
  });
});

describe('a pod in the mesh', () => {
  it('is unchanged by a second run, also without the option', () => {
    expect(transform(made.yaml).yaml).toBe(made.yaml);
    expect(transform(made.yaml).workloads).toEqual(made.workloads);
  });

  it('gets a headless twin of its Service, which follows the original', () => {
    const twin = { metadata: { name: 'web-witan' }, spec: { clusterIP: 'None' } };
    expect(objectsIn(made.yaml).slice(5)).toMatchObject([twin]);
    const edited = made.yaml.replace('{selector: {app: web}', '{selector: {app: db}');
    expect(objectsIn(transform(edited).yaml).slice(5)).toMatchObject([
      { spec: { selector: { app: 'db' } } },
    ]);
  });

  it('has its probes measured, and sent to the sidecar', () => {
    expect(settingsOf(0)).toMatchObject({
      mesh: {
        probes: [
          { kind: 'http', port: 8080, path: '/healthz', timeoutSeconds: 4, failureThreshold: 3 },
          { kind: 'grpc', port: 9000, timeoutSeconds: 1 },
          { kind: 'http', port: 8080, path: '/quit', timeoutSeconds: 30 },
        ],
      },
    });
    expect(settingsOf(1)).toMatchObject({ ordinals: true });
    const app = {
      env: expect.arrayContaining([{ name: 'DB_SERVICE_HOST', value: 'db' }]) as unknown,
      livenessProbe: { httpGet: { port: 15020, path: '/probes/1' } },
      startupProbe: { exec: { command: ['/ready'] } },
      securityContext: { capabilities: { drop: ['NET_RAW'] } },
    };
    const spec = { enableServiceLinks: false, containers: [app] };
    expect(objectsIn(made.yaml)[0]).toMatchObject({ spec: { template: { spec } } });
  });

  it.each([
    ['  hostNetwork: true\n', 'false'],
    ['  hostAliases: [{ip: 198.18.0.22, hostnames: [db]}]\n', 'virtual ranges'],
    ['  hostAliases: [{ip: "::ffff:198.19.0.1", hostnames: [db]}]\n', 'virtual ranges'],
    ['  hostAliases: [{ip: "FD77:6974:616e:0::1", hostnames: [db]}]\n', 'virtual ranges'],
    ['  hostAliases: [{ip: "fe80::1%eth0", hostnames: [db]}]\n', 'an IP address'],
    ['  securityContext: {fsGroup: 15006}\n', 'no group 15006'],
    ['    securityContext: {runAsGroup: 15006}\n', 'no group 15006'],
    ['    securityContext: {privileged: true}\n', 'NET_ADMIN'],
    ['    securityContext: {capabilities: {add: [net_admin]}}\n', 'NET_ADMIN'],
    ['    securityContext: {capabilities: {add: [NET_RAW]}}\n', 'NET_RAW'],
    ['    securityContext: {capabilities: {add: [ALL]}}\n', 'NET_ADMIN'],
    ['    ports: [{containerPort: 15001}]\n', 'reserves 15001'],
    ['    volumeMounts: [{name: a, mountPath: /etc//hosts}]\n', 'hostAliases'],
    ['    livenessProbe: {tcpSocket: {port: 1, host: a}}\n', 'only the pod itself'],
    ['    livenessProbe: {httpGet: {port: 15020, path: /probes/0}}\n', 'reserves 15020'],
    ['    livenessProbe: {httpGet: {port: other}}\n', "the name of the container's port"],
  ])('is refused with %j', (more, advice) => {
    expect(() => transform(pod(more), MESH)).toThrow(advising(advice));
  });

  it("is refused if its image has the proxy's group", async () => {
    const images = { [IMAGE]: { Entrypoint: ['/app'], User: '1000:15006' } };
    await expect(guestsOf(pod(), images, MESH)).rejects.toThrow(advising('no group 15006'));
  });

  it('lets the sidecar of encrypted volumes pass the firewall, and keeps its policy', async () => {
    const volume = `    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {}}
`;
    const text = pod(volume, '  annotations: {witan.dev/encrypted-volumes: data}\n');
    const { yaml } = transform(text, { ...MESH, ...BOUND });
    expect(transform(yaml, BOUND).yaml).toBe(yaml);
    const [guest] = await guestsOf(text, IMAGES, { ...MESH, ...BOUND });
    expect(guest?.policy.containers['witan-volumes']?.gids).toEqual([15006]);
    expect(guest && refusalsOf(guest)).toEqual([]);
  });

  it('is refused on a cluster without native sidecars', () => {
    expect(() => transform(pod(), { ...MESH, kubernetesMinor: 28 })).toThrow(advising('1.29'));
  });
});

describe('the policy of a pod in the mesh', async () => {
  const guests = await guestsOf(SHOP, IMAGES, MESH);
  const [guest] = guests;
  if (guest === undefined) throw new Error('a guest');

  interface Creation {
    readonly OCI: {
      Mounts: { destination: string; source: string }[];
      readonly Process: { readonly Env: string[]; readonly User: { GID: number } };
    };
    readonly container_id: string;
  }
  const changed = (change: (request: Creation) => unknown): readonly Asked[] => {
    const life = structuredClone(lifeOf(guest.hosted));
    const at = life.findIndex(
      (one) => one.kind === 'CreateContainerRequest' && one.about === 'app',
    );
    change(life[at]?.request as unknown as Creation);
    return life.slice(0, at + 1);
  };
  const hostFile = (name: string) => (request: Creation) => {
    const copy = `${request.container_id}-${'0'.repeat(16)}-${name}`;
    const source = `/run/kata-containers/shared/containers/${copy}`;
    Object.assign(request.OCI.Mounts.find((one) => one.destination === `/etc/${name}`) ?? {}, {
      source,
    });
  };

  it('allows its life', () => {
    expect(guests.flatMap((one) => refusalsOf(one))).toEqual([]);
  });

  it('allows its life on runtime-rs', () => {
    expect(refusalsOf(guest, inRuntimeRs(lifeOf(guest.hosted)))).toEqual([]);
  });

  it.each<[string, string, (request: Creation) => unknown]>([
    ["the host's hosts file", 'mounts', hostFile('hosts')],
    ["the host's resolv.conf", 'mounts', hostFile('resolv.conf')],
    [
      'no hosts mount',
      'mounts',
      ({ OCI }) => (OCI.Mounts = OCI.Mounts.filter((one) => one.destination !== '/etc/hosts')),
    ],
    [
      'a Service variable',
      'environment',
      ({ OCI }) => OCI.Process.Env.push('CACHE_SERVICE_HOST=10.0.0.1'),
    ],
    ["the proxy's group", 'user', ({ OCI }) => (OCI.Process.User.GID = 15006)],
  ])('refuses %s', (_what, condition, change) => {
    expect(refusalsOf(guest, changed(change))).toEqual([
      `CreateContainerRequest app: ${condition}`,
    ]);
  });

  it('refuses a hostname with a domain', () => {
    const hosted = { ...guest.hosted, name: 'web.other' };
    expect(refusalsOf({ ...guest, hosted })[0]).toContain('CreateSandboxRequest');
  });
});
