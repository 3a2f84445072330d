/** Seeded random workloads that use the pod fields on which a guest policy depends. */
import { pickFrom } from '../../../packages/kubernetes/test/support/random-manifests.ts';
import { IMAGES } from './node-files.ts';

export const NAMESPACE = 'witan-kubelet';
export const RUNTIME_CLASS = 'kata-qemu-snp';

const object = (kind: string, name: string, more: object): object => ({
  apiVersion: 'v1',
  kind,
  metadata: { name, namespace: NAMESPACE },
  ...more,
});

/** Objects that all workloads share. */
export const SHARED_OBJECTS: readonly object[] = [
  object('ConfigMap', 'settings', {
    data: { A: 'map', B: '$(A) $$', 'dotted.key': 'x', '1st': 'a\nb', BOM: '\uFEFFé', EMPTY: '' },
    binaryData: { BINARY: 'gIGCgw==' },
  }),
  object('Secret', 'login', { data: { C: btoa('secret'), D: btoa('sealed.abc'), NONE: '' } }),
  object('Secret', 'mixed', { data: { C: btoa('old'), E: 'w6k=' }, stringData: { C: '$(A)' } }),
  object('Service', 'headless', { spec: { clusterIP: 'None', ports: [{ port: 80 }] } }),
  object('Secret', 'witan-simulated', {}),
  object('ServiceAccount', 'robot', {}),
  object('ServiceAccount', 'no-token', { automountServiceAccountToken: false }),
  object('Service', 'cache', { spec: { ports: [{ port: 6379 }] } }),
  object('Service', 'dns-2', {
    spec: {
      ports: [
        { name: 'dns-udp', port: 53, protocol: 'UDP' },
        { name: '9', port: 9, protocol: 'SCTP' },
      ],
    },
  }),
];

const NAMES = [
  ...words('A B C D E PATH HOSTNAME TERM HOME CACHE_PORT DB_SERVICE_HOST a.b X_A 1st a-b'),
  'a b',
  '$(A)',
];
const REFERENCES = words('CACHE_SERVICE_HOST KUBERNETES_SERVICE_PORT JOB_COMPLETION_INDEX BINARY');
const PIECES = ['x', ' ', '=', '$', '$$', '$(', ')', '$()', '${A}', 'é', '"', '\\', '\n', "'''"];
const FIELD_PATHS = [
  ...words('metadata.name metadata.name metadata.namespace metadata.uid spec.nodeName'),
  ...words('spec.serviceAccountName status.podIP status.podIPs status.hostIP status.hostIPs'),
  ...words('seed tier absent pod-template-hash job-name apps.kubernetes.io/pod-index').map(
    (key) => `metadata.labels['${key}']`,
  ),
  ...words('note absent').map((key) => `metadata.annotations['${key}']`),
];
const VOLUMES = {
  memory: { emptyDir: { medium: 'Memory' } },
  disk: { emptyDir: {} },
  map: { configMap: { name: 'settings' } },
  secret: { secret: { secretName: 'login', defaultMode: 0o440 } },
  fields: { downwardAPI: { items: [{ path: 'l', fieldRef: { fieldPath: 'metadata.labels' } }] } },
  token: { projected: { sources: [{ serviceAccountToken: { path: 'token' } }] } },
  absent: { configMap: { name: 'absent', optional: true } },
  items: { configMap: { name: 'settings', items: [{ key: 'A', path: 'dir/a', mode: 0o400 }] } },
  mixed: {
    projected: {
      sources: [
        { secret: { name: 'mixed' } },
        {
          downwardAPI: {
            items: [{ path: 'dir/n', fieldRef: { fieldPath: 'metadata.namespace' } }],
          },
        },
      ],
    },
  },
  sized: { emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } },
  // Kubernetes treats a volume without a source as an emptyDir.
  bare: {},
  node: { hostPath: { path: '/usr/share/doc' } },
};
/** The parts of volumes that a mount can select. */
const PARTS: Readonly<Record<string, readonly object[]>> = {
  memory: [{ subPath: 'one' }, { subPath: 'two/' }, { subPath: '' }],
  disk: [{ subPath: 'one' }, { subPath: './a/b' }, { subPathExpr: 'logs' }],
  items: [{ subPath: 'dir' }],
  mixed: [{ subPath: 'dir' }],
};
const FILE_MOUNTS = [
  { name: 'map', mountPath: '/etc/app.conf', subPath: 'A' },
  { name: 'secret', mountPath: '/opt/keys/c', subPath: 'C', readOnly: true },
  { name: 'memory', mountPath: '/dev/shm' },
];
const RESOURCES = words(
  'limits.cpu limits.memory limits.ephemeral-storage requests.cpu requests.memory',
);
const MOUNT_PATHS = [
  ...words('/data /mnt/a/ /mnt/b relative /tmp /var/lib/app /run/x.y /srv/sub'),
  '/var/run/secrets/kubernetes.io/serviceaccount',
];

function words(text: string): readonly string[] {
  return text.split(' ');
}

class Generator {
  readonly #below: (count: number) => number;

  constructor(seed: number) {
    this.#below = pickFrom(seed);
  }

  one<Item>(items: readonly Item[]): Item {
    return items[this.#below(items.length)] as Item;
  }

  /** Keeps each field with a probability of one in `odds`. */
  some(odds: number, fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
    return Object.fromEntries(Object.entries(fields).filter(() => this.#below(odds) === 0));
  }

  list<Item>(max: number, make: (index: number) => Item): Item[] {
    return Array.from({ length: this.#below(max + 1) }, (_, index) => make(index));
  }

  flag(): boolean {
    return this.one([true, false]);
  }

  text(): string {
    const reference = (): string => `$(${this.one([...NAMES, ...REFERENCES])})`;
    const text = this.list(4, () => (this.flag() ? reference() : this.one(PIECES))).join('');
    // Kubelet 1.34 corrupts a non-ASCII character after a lone `$`, and cannot start the pod.
    return text.replaceAll(/\$[$é]/g, (pair) => pair.replace('é', 'e'));
  }

  command(program: string): readonly string[] {
    return [program, ...this.list(3, () => this.text())];
  }

  variable(): object {
    const optional = (name: string, key: string): object => ({ name, key, optional: true });
    const valueFrom = this.one([
      { fieldRef: { fieldPath: this.one(FIELD_PATHS) } },
      { fieldRef: { fieldPath: this.one(FIELD_PATHS) } },
      {
        resourceFieldRef: {
          resource: this.one(RESOURCES),
          ...this.some(2, { divisor: '1', containerName: 'app' }),
        },
      },
      { configMapKeyRef: { name: 'settings', key: this.one(words('A B BOM EMPTY 1st')) } },
      { configMapKeyRef: optional(this.one(['settings', 'absent']), this.one(['Z', 'BINARY'])) },
      { secretKeyRef: { name: 'login', key: this.one(words('C D NONE')) } },
      { secretKeyRef: { name: 'mixed', key: this.one(words('C E')) } },
      { secretKeyRef: optional(this.one(['login', 'absent']), 'Z') },
    ]);
    const value = this.one([{ value: this.text() }, { value: this.text() }, { value: null }, {}]);
    return { name: this.one(NAMES), ...(this.flag() ? { valueFrom } : value) };
  }

  variableSource(): object {
    const source = this.one([
      { configMapRef: { name: 'settings' } },
      { secretRef: { name: this.one(['login', 'mixed']) } },
      { [this.one(['configMapRef', 'secretRef'])]: { name: 'absent', optional: true } },
    ]);
    return { ...source, ...this.some(3, { prefix: this.one(['X_', 'a.', '']) }) };
  }

  users(): Record<string, unknown> {
    return this.some(4, { runAsUser: this.one([0, 1000, 1234]), runAsGroup: this.one([0, 3000]) });
  }

  securityContext(): object {
    const names = (): string[] =>
      this.list(2, () => this.one(words('ALL NET_ADMIN NET_RAW CHOWN sys_time')));
    const privileges = this.one([
      {},
      { privileged: this.one([true, false, false]) },
      { allowPrivilegeEscalation: this.flag() },
    ]);
    const more = this.some(3, {
      capabilities: { add: names(), drop: names() },
      readOnlyRootFilesystem: this.flag(),
      procMount: 'Default',
      seccompProfile: { type: this.one(['RuntimeDefault', 'Unconfined']) },
    });
    return { ...this.users(), ...privileges, ...more };
  }

  mounts(): readonly object[] {
    const paths = new Set(this.list(3, () => this.one(MOUNT_PATHS)));
    const mounts = [...paths].map((mountPath) => {
      const name = this.one(Object.keys(VOLUMES));
      const options = this.some(4, {
        readOnly: this.flag(),
        mountPropagation: this.one(['None', 'HostToContainer']),
        recursiveReadOnly: 'Disabled',
      });
      return { name, mountPath, ...options, ...this.one([{}, ...(PARTS[name] ?? [])]) };
    });
    return [...mounts, ...FILE_MOUNTS.filter(() => this.one([true, false, false, false]))];
  }

  container(name: string, role: 'init' | 'sidecar' | 'main'): object {
    const exec = (): object => ({ exec: { command: this.command('/probe') } });
    const env = this.list(6, () => this.variable());
    const probe = { ...exec(), periodSeconds: 2, timeoutSeconds: 30, failureThreshold: 99 };
    return {
      name,
      image: this.one(Object.keys(IMAGES)),
      env: role === 'init' ? [...env, { name: 'EXIT', value: '1' }] : env,
      ...(role === 'sidecar' && { restartPolicy: 'Always' }),
      ...(role !== 'init' &&
        this.some(3, { startupProbe: probe, lifecycle: { postStart: exec() } })),
      ...(role !== 'init' &&
        this.some(6, { readinessProbe: { ...probe, ...exec(), periodSeconds: 30 } })),
      // As a template leaves them.
      ...this.some(6, {
        args: this.one([null, []]),
        securityContext: null,
        volumeMounts: null,
        envFrom: null,
      }),
      ...this.some(2, {
        command: this.command('/app'),
        args: this.command('/app'),
        envFrom: this.list(2, () => this.variableSource()),
        securityContext: this.securityContext(),
        volumeMounts: this.mounts(),
      }),
      ...this.some(6, {
        workingDir: this.one(['/srv', '/work/', '/a/../b', '']),
        tty: true,
        stdin: true,
        stdinOnce: true,
        ports: [{ containerPort: 8000 + name.length }],
        terminationMessagePath: this.one(['/var/log/end', '/dev/termination-log', '']),
        terminationMessagePolicy: 'FallbackToLogsOnError',
        resources: { limits: { memory: '64Mi' }, requests: { memory: '1Mi' } },
      }),
    };
  }

  podSpec(): object {
    const users = this.users();
    const sysctl = this.one(['net.ipv4.tcp_syncookies', 'kernel/shm_rmid_forced']);
    return {
      runtimeClassName: RUNTIME_CLASS,
      terminationGracePeriodSeconds: 0,
      containers: ['app', ...this.list(1, () => 'other')].map((one) => this.container(one, 'main')),
      volumes: Object.entries(VOLUMES).map(([name, volume]) => ({ name, ...volume })),
      securityContext: {
        // containerd 1.6 cannot start a sandbox that has a group but no user.
        ...(users['runAsUser'] !== undefined && users),
        ...this.some(5, {
          fsGroup: this.one([4000, 0]),
          fsGroupChangePolicy: 'OnRootMismatch',
          seccompProfile: { type: 'RuntimeDefault' },
          supplementalGroups: [5, 6],
          sysctls: [{ name: sysctl, value: '1' }],
        }),
      },
      ...this.some(5, {
        enableServiceLinks: this.flag(),
        automountServiceAccountToken: this.flag(),
        [this.one(['serviceAccountName', 'serviceAccount'])]: this.one(['robot', 'no-token', '']),
        dnsConfig: { options: [{ name: 'ndots', value: '1' }] },
        os: { name: 'linux' },
        shareProcessNamespace: this.flag(),
        hostname: 'own-name',
        subdomain: 'sub',
        hostAliases: [{ ip: '192.0.2.1', hostnames: ['alias'] }],
        dnsPolicy: 'Default',
      }),
    };
  }
}

const KINDS = [
  ...words('Pod Pod Deployment Deployment StatefulSet StatefulSet DaemonSet ReplicaSet Job Job'),
  ...words('CronJob ReplicationController'),
];
const NAME_LENGTHS: Readonly<Record<string, readonly number[]>> = {
  StatefulSet: [0, 52],
  Job: [0, 50, 57, 61],
  CronJob: [0, 44, 52],
};
/** The kinds of a pod's init containers, in order. */
const INIT_ROLES = [
  [],
  [],
  [],
  [],
  ['init'],
  ['sidecar'],
  ['init', 'sidecar'],
  ['sidecar', 'init'],
] as const;

/** One workload with a single pod, which has the label `seed`. */
export function workloadOf(seed: number): object {
  const random = new Generator(seed);
  const kind = random.one(KINDS);
  const lengths = NAME_LENGTHS[kind] ?? [0, 47, 53, 58, 64, 100];
  const length = random.flag() ? 0 : random.one(lengths);
  const dot = kind in NAME_LENGTHS ? '' : random.one(['', '', '.v1']);
  const name = `w${seed}${dot}`.padEnd(length, 'x');
  const roles = random.one(INIT_ROLES);
  const isJob = kind.endsWith('Job');
  const labels = { seed: String(seed), tier: 'web' };
  const annotations = {
    note: '$(A)\n',
    'witan.dev/initializer-resources': 'cpu=1m',
    'witan.dev/renewer-resources': 'cpu=1m',
    'witan.dev/workload': `w${seed}`,
    'witan.dev/renewer': random.one(['true', 'false', 'false', 'false']),
    ...random.some(2, { 'witan.dev/logs': random.one(['*', 'app']) }),
  };
  const spec = {
    ...random.podSpec(),
    initContainers: roles.map((role) => random.container(role, role)),
    ...(isJob && { restartPolicy: random.one(['Never', 'OnFailure']) }),
    ...(length === 0 && random.some(4, { setHostnameAsFQDN: true })),
  };
  const isGenerated = ['Pod', 'Job'].includes(kind) && length === 0 && random.flag();
  const metadata = {
    ...(isGenerated ? { generateName: `${name}-` } : { name }),
    ...random.some(2, { namespace: NAMESPACE }),
  };
  if (kind === 'Pod') {
    return { apiVersion: 'v1', kind, metadata: { ...metadata, labels, annotations }, spec };
  }
  const template = { metadata: { labels, annotations }, spec };
  if (isJob) {
    const mode = random.flag() && { completionMode: 'Indexed', completions: 1 };
    const job = { ...mode, template };
    const cron = { schedule: '* * * * *', concurrencyPolicy: 'Forbid', jobTemplate: { spec: job } };
    return { apiVersion: 'batch/v1', kind, metadata, spec: kind === 'Job' ? job : cron };
  }
  if (kind === 'ReplicationController') {
    return { apiVersion: 'v1', kind, metadata, spec: { selector: labels, template } };
  }
  const ofSet = kind === 'StatefulSet' && {
    serviceName: 's',
    ordinals: { start: random.one([0, 7]) },
  };
  const selector = { matchLabels: labels };
  return { apiVersion: 'apps/v1', kind, metadata, spec: { ...ofSet, selector, template } };
}
