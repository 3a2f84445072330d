/** Traffic that the mesh or a NetworkPolicy stops, and autoscalers whose pods cannot start. */
import { describe, expect, it } from 'vitest';
import { adviceIn, object, warningsOf, workload, type Annotations } from '../support/advice.ts';

const PORTS = [
  { name: 'http', port: 80, targetPort: 'http' },
  { name: 'https', port: 443, targetPort: 8443 },
  { name: 'stats', port: 90, targetPort: 'metrics' },
  { name: 'log', port: 514, targetPort: 5514, protocol: 'UDP' },
];
const service = (spec: object = {}, metadata: object = {}): object =>
  object(
    'Service',
    'web',
    { spec: { selector: { app: 'web' }, ports: PORTS, ...spec } },
    { labels: { team: 'a' }, ...metadata },
  );
const ONE_PORT = { ports: PORTS.slice(0, 1) };
const ELSEWHERE = { namespace: 'other' };
const WEB = { name: 'web', namespace: 'default' };
const SCRAPE = { 'prometheus.io/scrape': 'true' };

const routed = (type: string, spec: object, metadata: object = {}): readonly object[] => [
  service(),
  object(type, 'o', { spec }, metadata),
];
const ingress = (port: object, metadata?: object): readonly object[] =>
  routed(
    'Ingress.networking.k8s.io',
    {
      rules: [
        { host: 'a' },
        { http: { paths: [{ backend: { service: { name: 'web', port } } }] } },
      ],
    },
    metadata,
  );
const gateway = (kind: string, backend: object, metadata?: object): readonly object[] =>
  routed(`${kind}.gateway.networking.k8s.io`, { rules: [{ backendRefs: [backend] }] }, metadata);
const route = (port?: object): readonly object[] =>
  routed('Route.route.openshift.io', { to: { kind: 'Service', name: 'web' }, port });
const webhook = (kind: string): readonly object[] => [
  service(),
  object(`${kind}WebhookConfiguration`, 'o', { webhooks: [{ clientConfig: { service: WEB } }] }),
];
const monitor = (endpoint: object, more: object = {}, metadata?: object): readonly object[] =>
  routed(
    'ServiceMonitor.monitoring.coreos.com',
    { selector: { matchLabels: { team: 'a' } }, endpoints: [endpoint], ...more },
    metadata,
  );
const podMonitor = (endpoint: object): readonly object[] =>
  routed('PodMonitor.monitoring.coreos.com', { selector: {}, podMetricsEndpoints: [endpoint] });
const binding = (subject: object, role = 'view'): object =>
  object('ClusterRoleBinding', 'b', { roleRef: { name: role }, subjects: [subject] });
const ACCOUNT = { kind: 'ServiceAccount', name: 'default', namespace: 'default' };

type Case = [says: string, others: readonly object[], own?: Annotations, container?: object];

const CLOSED: readonly Case[] = [
  ['Ingress o needs port 8080 of Deployment web', ingress({ name: 'http' })],
  ['port 8443', ingress({ number: 443 })],
  ['port 8080', ingress({ number: 80 }), { 'witan.dev/ingress': '80/open' }],
  [
    'port 8080',
    routed('Ingress', { defaultBackend: { service: { ...WEB, port: { number: 80 } } } }),
  ],
  ['port 8080', gateway('HTTPRoute', { name: 'web', port: 80 })],
  ['port 8443', gateway('GRPCRoute', { ...WEB, port: 443 }, ELSEWHERE)],
  ['port 8443', gateway('TLSRoute', { name: 'web', port: 443 })],
  ['port 8080', gateway('TCPRoute', { name: 'web', port: 80 })],
  ['UDP port 5514', gateway('UDPRoute', { name: 'web', port: 514 })],
  ['port 8080', route({ targetPort: 'http' })],
  ['port 8443', route({ targetPort: 8443 })],
  ['ports 8080, 8443, 9102', route()],
  ['port 8443', webhook('Validating')],
  ['port 8443', webhook('Mutating')],
  [
    'port 8443',
    routed('CustomResourceDefinition', {
      conversion: { webhook: { clientConfig: { service: WEB } } },
    }),
  ],
  ['port 8080', routed('APIService.apiregistration.k8s.io', { service: { ...WEB, port: 80 } })],
  [
    'port 8080',
    routed('IngressRoute.traefik.io', { routes: [{ services: [{ ...WEB, port: 80 }] }] }),
  ],
  [
    'port 8080',
    routed('VirtualService.networking.istio.io', {
      http: [{ route: [{ destination: { host: 'web.default.svc', port: { number: 80 } } }] }],
    }),
  ],
  ['port 8080', routed('Mapping.getambassador.io', { service: 'http://web.default:80' })],
  [
    'port 8443',
    routed('VirtualServer.k8s.nginx.org', { upstreams: [{ service: 'web', port: 443 }] }),
  ],
  [
    'port 8080',
    routed('TargetGroupBinding.elbv2.k8s.aws', { serviceRef: { name: 'web', port: 80 } }),
  ],
  [
    'port 9102',
    routed('PodMonitoring.monitoring.googleapis.com', { endpoints: [{ port: 'metrics' }] }),
  ],
  ['is a port of the Service web', [service()], { 'witan.dev/ingress': '80/tls' }],
  ['is a port of the Service web', [service()], { 'witan.dev/udp-in': '514' }],
  ['is a port of the Service web', [service()], { 'witan.dev/calls-pods': 'web:90' }],
  [
    'kubernetes.default.svc:443',
    [binding(ACCOUNT)],
    { 'witan.dev/egress': 'kubernetes.default:6443' },
  ],
  ['(NodePort) needs port 8080', [service({ type: 'NodePort', ...ONE_PORT })]],
  [
    '(LoadBalancer) needs UDP port 5514',
    [service({ type: 'LoadBalancer', ports: PORTS.slice(3) })],
  ],
  ['(externalIPs) needs port 8080', [service({ externalIPs: ['192.0.2.1'], ...ONE_PORT })]],
  ['hostPort 81 needs port 8080', [], {}, { ports: [{ containerPort: 8080, hostPort: 81 }] }],
  ['port 9102', [], { ...SCRAPE, 'prometheus.io/port': '9102' }],
  ['ports 8080, 9102', [], SCRAPE],
  ['mesh-metrics', [], { ...SCRAPE, 'prometheus.io/port': '15090' }],
  ['port 8080', [service(ONE_PORT, { annotations: SCRAPE })]],
  ['port 9999', [service({}, { annotations: { ...SCRAPE, 'prometheus.io/port': '9999' } })]],
  ['ServiceMonitor o needs port 9102', monitor({ port: 'stats' })],
  [
    'port 9102',
    monitor({ targetPort: 'metrics' }, { namespaceSelector: { any: true } }, ELSEWHERE),
  ],
  ['PodMonitor o needs port 9102', podMonitor({ port: 'metrics' })],
  ['port 9103', podMonitor({ portNumber: 9103 })],
  ['kubernetes.default.svc:443', [binding(ACCOUNT)]],
  [
    'kubernetes.default.svc:443',
    [binding({ kind: 'Group', name: 'system:serviceaccounts:default' })],
  ],
];

describe.each(CLOSED)('a warning with %j (case %#)', (says, others, own = {}, container = {}) => {
  const warnings = (web: Annotations = {}, scraper: Annotations = {}): readonly string[] =>
    warningsOf([
      workload('web', { ...own, ...web }, container),
      workload('prom', scraper),
      ...others,
    ])
      // The scraper shares the account and matches an empty selector.
      .filter((text) => !text.includes('Deployment prom'));

  it('gives advice that generate accepts, and that resolves it', () => {
    const found = warnings();
    expect(found).toEqual([expect.stringContaining(says)]);
    const advice = adviceIn(found.join());
    expect(advice).not.toEqual([]);
    for (const one of advice) {
      const isForScraper = 'witan.dev/calls-pods' in one && !('witan.dev/calls-pods' in own);
      expect(isForScraper ? warnings({}, one) : warnings(one)).toEqual([]);
    }
  });

  it('is absent without the mesh', () => {
    const kept = Object.entries(own).filter(([key]) => !key.startsWith('witan.dev/'));
    const web = workload('web', Object.fromEntries(kept), container);
    expect(warningsOf([web, ...others], {})).toEqual([]);
  });
});

it.each<readonly [string, readonly object[]]>([
  ['a Service that only the cluster uses', [service()]],
  ['an Ingress in another namespace', ingress({ number: 80 }, ELSEWHERE)],
  ['a backend that is no Service', gateway('HTTPRoute', { name: 'web', kind: 'Bucket' })],
  ['a monitor of another namespace', monitor({ port: 'stats' }, {}, ELSEWHERE)],
  ['a malformed route', routed('Ingress', { rules: 'none' })],
  ['a binding of another account', [binding({ ...ACCOUNT, ...ELSEWHERE })]],
  [
    'a role that only admission reads',
    [binding(ACCOUNT, 'scc'), object('ClusterRole', 'scc', { rules: [{ verbs: ['use'] }] })],
  ],
  [
    'an account without a token',
    [
      binding(ACCOUNT),
      object('ServiceAccount', 'default', { automountServiceAccountToken: false }),
    ],
  ],
])('says nothing about %s', (_name, others) => {
  expect(warningsOf([workload('web'), ...others])).toEqual([]);
});

it.each<[readonly object[], string]>([
  [ingress({ number: 80 }), 'a controller in this application needs no setting; otherwise'],
  [monitor({ port: 'stats' }), 'a scraper in this application needs no setting; otherwise'],
  [webhook('Validating'), 'outside callers; to let anyone connect'],
  [[service({ type: 'NodePort', ...ONE_PORT })], 'outside callers; to let anyone connect'],
])('under the application rule, says first who needs no open port (case %#)', (others, says) => {
  const found = warningsOf([workload('web'), ...others], { mesh: true, applicationCalls: true });
  expect(found).toEqual([expect.stringContaining(says)]);
});

it('advises no annotation for a port that none can open', () => {
  const found = warningsOf([workload('web', { ...SCRAPE, 'prometheus.io/port': '15020' })]);
  expect(found).toEqual([expect.stringContaining('reserves this port')]);
  expect(adviceIn(found.join())).toEqual([]);
});

it.each([
  { args: ['wget', 'web:80'] },
  { command: ['sh', '-c', 'valkey-cli -h web ping'] },
  { env: [{ name: 'DB_HOST', value: 'web.default.svc' }] },
])('advises to move a caller with %j into the mesh, not to open the port', (container) => {
  const caller = (runtimeClassName: string): readonly string[] =>
    warningsOf([workload('web'), service(), workload('test', {}, container, { runtimeClassName })]);
  expect(caller('runc')).toEqual([expect.stringMatching(/test is outside the mesh.*Service web;/)]);
  expect(caller('kata-qemu-snp')).toEqual([]);
});

describe('a NetworkPolicy', () => {
  const policy = (...egress: readonly object[]): readonly object[] => [
    workload('web'),
    object('NetworkPolicy', 'n', { spec: { podSelector: {}, egress } }),
  ];
  const [udp, tcp] = ['UDP', 'TCP'].map((protocol) => ({ port: 53, protocol }));

  it('must allow DNS over TCP in the mesh, and over UDP outside it', () => {
    const [onlyUdp = [], onlyTcp = []] = [udp, tcp].map((dns) =>
      policy({ ports: [dns, { port: 7070 }] }),
    );
    expect(warningsOf(onlyUdp)).toEqual([expect.stringMatching(/to TCP port 53 \([^)]*\)$/)]);
    expect(warningsOf(onlyTcp, {})).toEqual([expect.stringContaining('to UDP port 53')]);
    expect([...warningsOf(onlyTcp), ...warningsOf(onlyUdp, {})]).toEqual([]);
  });

  it("opens nothing with a rule for the application's own pods", () => {
    const own = { to: [{ podSelector: { matchLabels: { app: 'web' } } }] };
    expect(warningsOf(policy(own))).toEqual([expect.stringMatching(/port 7070.*port 53/)]);
  });
});

describe('an autoscaler', () => {
  const site = workload(
    'site',
    { 'witan.dev/encrypted-volumes': 'files' },
    { volumeMounts: [{ name: 'files', mountPath: '/files' }] },
    { volumes: [{ name: 'files', persistentVolumeClaim: { claimName: 'files' } }] },
  );
  const members = { ...workload('site'), kind: 'StatefulSet' };
  const hpa = (maxReplicas: number, name = 'site'): object =>
    object('HorizontalPodAutoscaler', 'h', {
      spec: { maxReplicas, scaleTargetRef: { kind: 'Deployment', name } },
    });
  const keda = (target: object, more: object = {}): object =>
    object('ScaledObject.keda.sh', 'k', {
      spec: { scaleTargetRef: { name: 'site', ...target }, ...more },
    });
  const vpa = (updateMode: string): object =>
    object('VerticalPodAutoscaler.autoscaling.k8s.io', 'v', {
      spec: { targetRef: { kind: 'Deployment', name: 'site' }, updatePolicy: { updateMode } },
    });

  it.each<readonly [string, readonly object[]]>([
    [
      'to 5 pods with the autoscaler h, but only one can use the encrypted volume files',
      [site, hpa(5)],
    ],
    ['to 100 pods with the autoscaler k, but only one', [site, keda({})]],
    [
      'cover only 1; set replicas to 3',
      [members, keda({ kind: 'StatefulSet' }, { maxReplicaCount: 3 })],
    ],
    ['can change the limits', [site, vpa('Auto')]],
    ['', [site, hpa(1), hpa(5, 'other'), keda({}, { maxReplicaCount: 1 }), vpa('Off')]],
    ['', [workload('site'), hpa(5)]],
  ])('gets the warning %j', (text, objects) => {
    expect(warningsOf(objects)).toEqual(text === '' ? [] : [expect.stringContaining(text)]);
  });
});
