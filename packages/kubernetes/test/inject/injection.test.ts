/** What the additions to a pod mean for its users, Pod Security and its class of service. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { testData } from '@witan/testkit/needs';
import { IMAGE, pod, transform } from '../support/deployments.ts';

interface Context {
  readonly runAsUser?: number;
  readonly runAsNonRoot?: boolean;
  readonly allowPrivilegeEscalation?: boolean;
  readonly privileged?: boolean;
  readonly supplementalGroups?: readonly number[];
  readonly seccompProfile?: { readonly type: string };
  readonly capabilities?: { readonly add?: readonly string[]; readonly drop?: readonly string[] };
}

interface Container {
  readonly name: string;
  readonly env?: readonly { readonly name: string; readonly value: string }[];
  readonly securityContext?: Context;
  readonly resources?: Record<'requests' | 'limits', Readonly<Record<string, string>> | undefined>;
  readonly volumeMounts?: readonly { readonly name: string }[];
}

interface Spec {
  readonly securityContext?: Context;
  readonly initContainers?: readonly Container[];
  readonly containers: readonly Container[];
  readonly volumes?: readonly Readonly<Record<string, unknown>>[];
}

function specOf(yaml: string): Spec {
  const objects = parseAllDocuments(yaml).map(
    (tree) => tree.toJS() as { kind: string; spec: Spec },
  );
  const found = objects.find(({ kind }) => kind === 'Pod');
  if (found === undefined) throw new Error('there is no pod');
  return found.spec;
}

const containersOf = (spec: Spec): readonly Container[] => [
  ...(spec.initContainers ?? []),
  ...spec.containers,
];

const RESTRICTED_VOLUMES = [
  'configMap',
  'csi',
  'downwardAPI',
  'emptyDir',
  'ephemeral',
  'persistentVolumeClaim',
  'projected',
  'secret',
];

/** The controls of Pod Security `restricted` that a pod of these tests can break. */
function violations(spec: Spec): readonly string[] {
  const found: string[] = [];
  for (const volume of spec.volumes ?? []) {
    const kinds = Object.keys(volume).filter((key) => key !== 'name');
    if (!kinds.every((kind) => RESTRICTED_VOLUMES.includes(kind))) found.push(`volume ${kinds[0]}`);
  }
  for (const { name, securityContext: own = {} } of containersOf(spec)) {
    const both = { ...spec.securityContext, ...own };
    const isGood = {
      'non-root': both.runAsNonRoot === true && both.runAsUser !== 0,
      escalation: own.allowPrivilegeEscalation === false && own.privileged !== true,
      capabilities: own.capabilities?.drop?.includes('ALL') === true,
      seccomp: ['RuntimeDefault', 'Localhost'].includes(both.seccompProfile?.type ?? ''),
    };
    for (const [control, good] of Object.entries(isGood))
      if (!good) found.push(`${name} ${control}`);
  }
  return found;
}

/** Guaranteed: CPU and memory have limits, and requests are absent or the same. */
function isGuaranteed(spec: Spec): boolean {
  return containersOf(spec).every(({ resources }) =>
    ['cpu', 'memory'].every((name) => {
      const limit = resources?.limits?.[name];
      return limit !== undefined && (resources?.requests?.[name] ?? limit) === limit;
    }),
  );
}

const RESTRICTED = `apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  runtimeClassName: kata-qemu-snp
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: web
      image: ${IMAGE}
      resources:
        limits: {cpu: '1', memory: 1Gi}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
`;

const initializerOf = (spec: Spec): Container | undefined => spec.initContainers?.[0];
const variables = (container: Container | undefined): Record<string, string> =>
  Object.fromEntries((container?.env ?? []).map(({ name, value }) => [name, value]));

describe('a pod that meets Pod Security `restricted`', () => {
  const data = testData('cases/generate/11-restricted-pod.yaml');
  const shared = data.path;
  const onContainers = RESTRICTED.replace(/ {2}securityContext:\n( {4}.*\n){3}/, '').replace(
    'allowPrivilegeEscalation: false',
    'allowPrivilegeEscalation: false\n        runAsNonRoot: true\n' +
      '        seccompProfile: {type: RuntimeDefault}',
  );

  it.each([
    ['with the pod as a whole', RESTRICTED],
    ['with each container', onContainers],
  ])('%s still does, and stays Guaranteed', (_how, yaml) => {
    expect(violations(specOf(yaml))).toEqual([]);
    const after = specOf(transform(yaml).yaml);
    expect(after.initContainers).toHaveLength(1);
    expect(violations(after)).toEqual([]);
    expect(isGuaranteed(after)).toBe(true);
  });

  it('still does, out of a file with its namespace', data.needed, () => {
    const after = specOf(transform(readFileSync(shared, 'utf8')).yaml);
    expect(after.initContainers).toHaveLength(1);
    expect(violations(after)).toEqual([]);
    expect(isGuaranteed(after)).toBe(true);
  });

  it('loses the volume that an earlier run made while root was allowed', () => {
    const before = transform(RESTRICTED.replace('runAsNonRoot: true', 'runAsNonRoot: false')).yaml;
    expect(violations(specOf(before))).toContain('volume hostPath');
    const after = transform(before.replace('runAsNonRoot: false', 'runAsNonRoot: true')).yaml;
    expect(violations(specOf(after))).toEqual([]);
    expect(transform(after).yaml).toBe(after);
  });
});

describe('the container that renews', () => {
  const namesIn = (yaml: string): readonly unknown[] =>
    (specOf(yaml).containers ?? []).map(({ name }) => name);

  it('stands behind the application in a pod that stays, and is made once', () => {
    const { yaml } = transform(pod());
    expect(namesIn(yaml)).toEqual(['app', 'witan-renewer']);
    const renewer = specOf(yaml).containers?.[1];
    expect(variables(renewer)).toMatchObject({
      WITAN_RENEW: 'only',
      WITAN_OUTPUT: '/witan',
      WITAN_READY_FILE: '/witan/ready',
    });
    expect(transform(yaml).yaml).toBe(yaml);
  });

  it.each([
    ['whose Job would never end with it', pod('  restartPolicy: Never\n')],
    ['that has one of its own', pod('    command: [witan-initializer, --renew]\n')],
    ['that starts one from a shell', pod("    args: [-c, 'witan-initializer --renew &']\n")],
    ['that has one with arguments only', pod('    args: [--initdata=/a, --renew-only]\n')],
    ['that sets WITAN_RENEW', pod("    env: [{name: WITAN_RENEW, value: 'true'}]\n")],
    ['that opts out', pod('', "  annotations: {witan.dev/renewer: 'false'}\n")],
  ])('is not in a pod %s', (_why, yaml) => {
    expect(namesIn(transform(yaml).yaml)).toEqual(['app']);
  });

  it.each([
    'args: [--renew-hook=/reload]',
    'args: [--renew-deadline=10s]',
    'command: [certbot, --renew]',
    "env: [{name: HINT, value: 'set WITAN_RENEW or --renew'}]",
    "env: [{name: WITAN_RENEW, value: 'false'}]",
  ])('is added beside an application with %s', (line) => {
    expect(namesIn(transform(pod(`    ${line}\n`)).yaml)).toEqual(['app', 'witan-renewer']);
  });

  it('is added on request, and the annotation takes only true or false', () => {
    const annotated = (value: string): string =>
      pod(
        '    command: [witan-initializer, --renew]\n',
        `  annotations: {witan.dev/renewer: '${value}'}\n`,
      );
    expect(namesIn(transform(annotated('true')).yaml)).toEqual(['app', 'witan-renewer']);
    expect(() => transform(annotated('no'))).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_FIELD_INVALID' }),
    );
  });

  it('leaves its name to nobody else', () => {
    const taken = pod('  initContainers: [{ name: witan-renewer, image: x }]\n');
    expect(() => transform(taken)).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_NAME_RESERVED' }),
    );
  });
});

describe('the way to the SPIFFE Workload API', () => {
  const NAME = 'SPIFFE_ENDPOINT_SOCKET';
  const endpointsIn = (yaml: string): Readonly<Record<string, string | undefined>> =>
    Object.fromEntries(
      containersOf(specOf(yaml)).map((one) => [one.name, variables(one)[NAME]] as const),
    );

  it('is the socket of the renewer, for all that run beside it', () => {
    const others =
      '  initContainers:\n' +
      `    - {name: first, image: '${IMAGE}'}\n` +
      `    - {name: envoy, image: '${IMAGE}', restartPolicy: Always, env: [{name: A, value: b}]}\n`;
    const { yaml } = transform(pod(others));
    const renewer = containersOf(specOf(yaml)).find(({ name }) => name === 'witan-renewer');
    const socket = variables(renewer)['WITAN_WORKLOAD_API'];
    const endpoint = `unix://${socket}`;
    expect(socket).toMatch(/^\/witan\//);
    expect(endpointsIn(yaml)).toEqual({
      'witan-initializer': undefined,
      first: undefined,
      envoy: endpoint,
      app: endpoint,
      'witan-renewer': undefined,
    });
    expect(transform(yaml).yaml).toBe(yaml);
  });

  it.each([
    ['by itself', `    env: [{name: ${NAME}, value: 'unix:///own'}]\n`, 'unix:///own'],
    [
      'with a whole object',
      '    envFrom: [{prefix: SPIFFE_, configMapRef: {name: own}}]\n',
      undefined,
    ],
  ])('is left to an owner who sets it %s', (_how, lines, expected) => {
    const map =
      'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: own}\ndata: {ENDPOINT_SOCKET: x}\n---\n';
    expect(endpointsIn(transform(map + pod(lines)).yaml)['app']).toBe(expected);
  });

  it('is not in a pod that nobody renews', () => {
    const { yaml } = transform(pod('  restartPolicy: Never\n'));
    expect(yaml).not.toContain(NAME);
  });
});

describe('the initializer', () => {
  it('is written without anchors', () => {
    const { yaml } = transform(pod());
    expect(yaml).not.toMatch(/[&*]a\d/);
  });

  it('has no resources of its own where the pod as a whole has some', () => {
    const limits = 'resources: {limits: {cpu: 100m, memory: 64Mi}}';
    const spec = specOf(transform(pod(`  ${limits}\n`)).yaml);
    expect(initializerOf(spec)?.name).toBe('witan-initializer');
    expect(initializerOf(spec)).not.toHaveProperty('resources');
  });

  it('is root and has the guest’s configfs where the pod does not forbid it', () => {
    const spec = specOf(transform(pod()).yaml);
    const initializer = initializerOf(spec);
    expect(initializer?.securityContext).toMatchObject({ runAsUser: 0, runAsNonRoot: false });
    expect(initializer?.volumeMounts).toContainEqual({
      name: 'witan-configfs',
      mountPath: '/sys/kernel/config',
    });
    expect(spec.volumes).toContainEqual({
      name: 'witan-configfs',
      hostPath: { path: '/sys/kernel/config' },
    });
    expect(spec.containers[0]?.volumeMounts?.map(({ name }) => name)).toEqual([
      'witan',
      'witan-started',
    ]);
  });

  it('keeps key and secrets to the one user that all containers have', () => {
    const spec = specOf(transform(RESTRICTED).yaml);
    expect(initializerOf(spec)?.securityContext?.runAsUser).toBe(10_001);
    expect(variables(initializerOf(spec))).not.toHaveProperty('WITAN_OUTPUT_GROUP');
    expect(spec.securityContext).not.toHaveProperty('supplementalGroups');
  });

  it.each([
    ['none', ''],
    ['an empty one', '  securityContext: {}\n'],
    ['groups in flow style', '  securityContext: {supplementalGroups: [7]}\n'],
    ['groups in block style', '  securityContext:\n    supplementalGroups:\n    - 7\n'],
    ['no groups', '  securityContext:\n    supplementalGroups: []\n    fsGroup: 8\n'],
  ])('shares a group with every other user; security context: %s', (_what, context) => {
    const once = transform(pod(context)).yaml;
    const spec = specOf(once);
    const group = Number(variables(initializerOf(spec))['WITAN_OUTPUT_GROUP']);
    expect(spec.securityContext?.supplementalGroups?.at(-1)).toBe(group);
    if (context.includes('7')) expect(spec.securityContext?.supplementalGroups?.[0]).toBe(7);
    expect(transform(once).yaml).toBe(once);
  });

  it('gets keys in place of hardware where the TEE is simulated, and no root', () => {
    const spec = specOf(transform(pod(), { simulated: { secretName: 'keys' } }).yaml);
    expect(variables(initializerOf(spec))['WITAN_SIM_KEYS']).toBe('/run/witan-simulated');
    expect(spec.volumes).toContainEqual({
      name: 'witan-simulated',
      secret: { secretName: 'keys' },
    });
    expect(JSON.stringify(spec)).not.toContain('hostPath');
    expect(initializerOf(spec)?.securityContext?.runAsNonRoot).toBe(true);
  });
});
