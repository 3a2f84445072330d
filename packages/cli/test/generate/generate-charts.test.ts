/** `witan generate` with files as charts render them: selection, settings, problems, warnings. */
import { existsSync } from 'node:fs';
import { annotationKeys } from '@witan/kubernetes';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { VALUES } from '../../testing/reference-values.ts';
import { deployment, GenerateFixture, IMAGE, type Outcome } from '../support/generate-fixture.ts';

const ORDINARY = { runtimeClassName: undefined };
const SNP = ['--runtime-class', 'kata-qemu-snp'];
const HELM = { labels: { 'app.kubernetes.io/managed-by': 'Helm' } };

let fixture: GenerateFixture;

beforeEach(async () => {
  fixture = await GenerateFixture.open();
});

afterEach(async () => {
  await fixture.desk.close();
});

const names = ({ workloads }: Outcome): readonly string[] => workloads.map(({ name }) => name);
const places = ({ error }: Outcome): readonly string[] | undefined =>
  error?.problems.map(
    ({ code, file, line }) => `${fixture.desk.plain(file ?? '')}:${line} ${code}`,
  );

describe('a selection', () => {
  const hook = { object: { annotations: { 'helm.sh/hook': 'test' } } };
  const chart =
    deployment('web', ORDINARY, { object: { labels: { tier: 'front' } } }) +
    deployment('db', { runtimeClassName: 'gvisor' }) +
    deployment('check', ORDINARY, hook);

  it.each([
    ['app=web', ['web']],
    ['app==db', ['db']],
    ['app!=web', ['db']],
    ['tier', ['web']],
    ['!tier', ['db']],
    ['app in (web, db),tier notin (front)', ['db']],
  ])('by %s makes these pods confidential: %j', async (selector, wanted) => {
    expect(names(await fixture.generate(chart, ...SNP, '-l', selector))).toEqual(wanted);
  });

  it("of all pods leaves out a chart's tests, and names them", async () => {
    const made = await fixture.generate(chart, ...SNP, '--all');
    expect(names(made)).toEqual(['web', 'db']);
    expect(made.outside).toEqual(['Deployment default/check']);
    expect(made.stderr).toContain('--skip-tests');
  });

  it.each([
    [SNP, '--all or --selector'],
    [['--all'], '--runtime-class'],
    [[...SNP, '-l', 'app=none'], 'no match'],
    [[...SNP, '-l', 'app in web'], 'a label selector'],
    [[...SNP, '-l', ''], 'a label selector'],
  ])('%j is refused with: %s', async (options, text) => {
    const { code, stderr } = await fixture.generate(chart, ...options);
    expect(code).toBe(2);
    expect(stderr).toContain(text);
  });

  it('refuses an object whose pods it cannot change', async () => {
    const custom = { apiVersion: 'a.example/v1', kind: 'Db', metadata: { name: 'db' } };
    const text = JSON.stringify({ ...custom, spec: { size: 1, containers: [{ image: IMAGE }] } });
    const { error } = await fixture.generate(text, ...SNP, '--all');
    expect(error?.code).toBe('KUBERNETES_KIND_UNSUPPORTED');
  });

  it.each([[[]], [SNP]])('takes the simulated runtime class: %j', async (options) => {
    const simulated = { secretName: 'keys', runtimeClassName: 'kata-simulated' };
    await fixture.write('values.json', { ...VALUES, simulated });
    await fixture.generate(deployment('web', ORDINARY), '--all', ...options);
    expect(await fixture.desk.read('made/in.yaml')).toMatch(/runtimeClassName: "?kata-simulated/);
  });
});

describe('a configuration file', () => {
  const chart = ['web', 'db-primary', 'db-metrics']
    .map((one) => deployment(one, ORDINARY))
    .join('');
  const withConfig = async (text: string, ...more: readonly string[]): Promise<Outcome> =>
    await fixture.generate(chart, '--config', await fixture.write('in/config.yaml', text), ...more);

  it('sets options, and the settings of the workloads that it matches', async () => {
    const config = `
options: { runtime-class: kata-qemu-snp, all: true, namespace: shop, keep: ../made/manifest.json }
workloads:
  - annotations: { witan.dev/secrets: common, witan.dev/renewer: false }
  - match: { kind: deployment, name: db-* }
    runtimeClass: kata-qemu-snp-runtime-rs
    annotations: { witan.dev/secrets: [disk, backup] }
  - { match: { selector: app=db-metrics }, confidential: false }
`;
    await fixture.generate(deployment('web'));
    expect((await withConfig(config)).workloads).toMatchObject([
      { object: 'Deployment shop/web', secrets: ['common'] },
      { object: 'Deployment shop/db-primary', secrets: ['disk', 'backup'] },
    ]);
    const yaml = await fixture.desk.read('made/in.yaml');
    expect(yaml.match(/kata-qemu-snp[\w-]*/g)).toEqual([
      'kata-qemu-snp',
      'kata-qemu-snp-runtime-rs',
    ]);
    expect(yaml).not.toContain('name: witan-renewer');
    const overridden = await withConfig(config, '--namespace', 'test', '-l', 'app=db-primary');
    expect(overridden.workloads).toMatchObject([{ object: 'Deployment test/db-primary' }]);
  });

  it('can set every annotation', async () => {
    const annotations = Object.fromEntries(annotationKeys().map((key) => [key, '']));
    const text = JSON.stringify({ workloads: [{ runtimeClass: 'kata-qemu-snp', annotations }] });
    expect(await withConfig(text)).toMatchObject({ code: 0 });
    const yaml = await fixture.desk.read('made/in.yaml');
    for (const key of Object.keys(annotations)) expect(yaml).toContain(key);
  });

  it('has all its mistakes reported with their lines', async () => {
    const config = `options:
  out: elsewhere
  strict: "yes"
workload: []
workloads:
  - match: { nmae: web }
    annotations:
      witan.dev/secret: a
      secrets: a
  - runtimeClass: runc
`;
    expect(places(await withConfig(config))).toEqual(
      [2, 3, 4, 6, 8, 9, 10].map((line) => `DESK/in/config.yaml:${line} KUBERNETES_FIELD_INVALID`),
    );
  });

  it('is refused if a rule has no effect', async () => {
    const config = 'workloads:\n- match: { name: wbe }\n- match: { name: db-* }\n';
    const made = await withConfig(config, ...SNP, '-l', 'app=web');
    expect(made.error?.problems).toMatchObject([{ line: 2 }, { line: 3 }]);
  });
});

describe('problems', () => {
  const text = `# Source: shop/templates/web.yaml
apiVersion: v1
kind: Pod
metadata:
  name: web
  annotations:
    witan.dev/secret: a
    witan.dev/certificate-lifetime: soon
spec:
  runtimeClassName: kata-qemu-snp
  hostNetwork: true
  hostPID: true
  initContainers:
    - name: first
      image: ${IMAGE}
      securityContext:
        capabilities: { add: [FLY] }
  containers:
    - name: app
      image: app:1
      volumeMounts:
        - { name: data, mountPath: /witan }
        - { name: data, mountPath: /a/../b }
    - name: other
      image: other@sha256:${'3'.repeat(64)}
  volumes:
    - { name: data, emptyDir: {} }
---
kind: Secret
apiVersion: v1
metadata: { name: a }
stringData: { port: 80 }
---
a: [
`;

  it('are all reported in one run, with file and line', async () => {
    const other = await fixture.write('other.yaml', deployment('db') + deployment('db'));
    const made = await fixture.generate(text, '-f', other);
    expect(places(made)).toEqual([
      'DESK/in.yaml:7 KUBERNETES_FIELD_INVALID',
      'DESK/in.yaml:8 KUBERNETES_FIELD_INVALID',
      'DESK/in.yaml:11 KUBERNETES_FIELD_INVALID',
      'DESK/in.yaml:12 KUBERNETES_FIELD_INVALID',
      'DESK/in.yaml:17 KUBERNETES_FIELD_INVALID',
      'DESK/in.yaml:20 KUBERNETES_IMAGE_NOT_PINNED',
      'DESK/in.yaml:22 KUBERNETES_NAME_RESERVED',
      'DESK/in.yaml:23 KUBERNETES_FIELD_INVALID',
      'DESK/in.yaml:25 KUBERNETES_IMAGE_UNKNOWN',
      'DESK/in.yaml:32 KUBERNETES_FIELD_WRONG_TYPE',
      'DESK/in.yaml:35 KUBERNETES_YAML_INVALID',
      'DESK/other.yaml:22 KUBERNETES_NAME_DUPLICATE',
    ]);
    expect(made).toMatchObject({ code: 2, error: { code: 'KUBERNETES_YAML_INVALID' } });
    expect(made.stderr).toContain('in.yaml:20 (shop/templates/web.yaml)\n');
    expect(made.stderr).toContain('Found 12 problems.');
    expect(existsSync(fixture.desk.path('made'))).toBe(false);
  });
});

it.each([
  ['model-3.1-small', /^model-3-1-small$/],
  [`${'a'.repeat(70)}.b`, /^a{54}-[0-9a-f]{8}$/],
])('the workload of the object %s gets a valid name', async (name, wanted) => {
  expect(names(await fixture.generate(deployment(name)))[0]).toMatch(wanted);
});

describe('an annotation without effect is named with its line', () => {
  const secrets = { 'witan.dev/secrets': 'database' };
  const onPod = (key: string): string =>
    deployment('web', {}, { pod: { annotations: { [key]: 'a' } } });

  it.each([
    ['on the object', deployment('web', {}, { object: { annotations: secrets } })],
    [
      'unknown, on the object',
      deployment('web', {}, { object: { annotations: { 'witan.dev/x': 'a' } } }),
    ],
    ['as a label', deployment('web', {}, { pod: { labels: secrets } })],
    ['below a misspelt key', deployment('web', {}, { pod: { annotation: secrets } })],
    ['in the pod specification', deployment('web', { annotations: secrets })],
    [
      'on an ordinary pod',
      deployment('web') + deployment('db', ORDINARY, { pod: { annotations: secrets } }),
    ],
    ...[
      'witan.io/secrets',
      'witan/logs',
      'Witan.dev/secrets',
      'wtian.dev/secret',
      'witan.dev.secrets',
      'witan.dns-names',
      'witan.dve/logz',
      'dns-names',
    ].map((key) => [key, onPod(key)]),
  ])('%s', async (_what, text) => {
    const { warnings } = await fixture.generate(text);
    expect(warnings).toContainEqual(expect.stringMatching(/in\.yaml:\d+: \S+ has no effect/));
  });

  it('but not a copy of one that counts, or one of another project', async () => {
    const pod = { annotations: { ...secrets, 'vault.io/secrets': 'a', 'checksum/secrets': 'a' } };
    const made = await fixture.generate(
      deployment('web', {}, { object: { annotations: secrets }, pod }),
    );
    expect(made.stderr).not.toContain('has no effect');
  });
});

describe('a rendered chart', () => {
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'auth', ...HELM } };
  const withSecret = (password: string, annotations: object = {}): string =>
    deployment(
      'web',
      {
        containers: [
          { name: 'app', image: IMAGE, volumeMounts: [{ name: 'auth', mountPath: '/auth' }] },
        ],
        volumes: [{ name: 'auth', secret: { secretName: 'auth' } }],
      },
      { object: HELM, pod: { annotations: { 'checksum/secret': password, ...annotations } } },
    ) + `---\n${JSON.stringify({ ...secret, stringData: { password } })}\n`;

  it('has its measured Secrets named, and --check names the value that changed', async () => {
    const first = await fixture.generate(withSecret('first-value'));
    expect(first.stderr).toContain('Secret default/auth are measured');
    const { code, stderr } = await fixture.generate(withSecret('other-value'), '--check');
    expect(code).toBe(1);
    expect(stderr).toContain('auth/password');
    expect(stderr).not.toMatch(/first-value|other-value/);
  });

  it('keeps its identity when only a checksum and an unmeasured Secret change', async () => {
    const changing = { 'witan.dev/changing': 'auth' };
    const first = await fixture.generate(withSecret('a', changing));
    expect(first.stderr).not.toContain('are measured');
    expect((await fixture.generate(withSecret('b', changing))).workloads).toEqual(first.workloads);
  });

  it('without a namespace gets a warning, until --namespace names one', async () => {
    const text = deployment('web', {}, { object: { ...HELM, namespace: '' } });
    expect((await fixture.generate(text)).stderr).toContain('names no namespace');
    const made = await fixture.generate(text, '--namespace', 'shop');
    expect(made.stderr).not.toContain('names no namespace');
    expect(made.workloads).toMatchObject([{ object: 'Deployment shop/web' }]);
  });

  it('has a confidential hook named, which Helm 3 would not post-render', async () => {
    const object = { annotations: { 'helm.sh/hook': 'pre-install' } };
    expect((await fixture.generate(deployment('web', {}, { object }))).stderr).toContain('Helm 3');
  });
});

it.each([
  [{ limits: { 'nvidia.com/gpu': '1' } }, true],
  [{ claims: [{ name: 'gpu' }] }, true],
  [
    { limits: { 'nvidia.com/gpu': 0, 'nvidia.com/pgpu': 1, 'tdx.intel.com/keys': 1, cpu: 1 } },
    false,
  ],
])('a device that the policy does not allow is named: %j', async (resources, isNamed) => {
  const made = await fixture.generate(
    deployment('web', { containers: [{ name: 'app', image: IMAGE, resources }] }),
  );
  expect([made.code, made.stderr.includes('allows no device')]).toEqual([0, isNamed]);
});

it.each([
  [undefined, 'kubectl apply --namespace shop -f'],
  ['other', 'kubectl apply -f'],
])('the hint for a pod in the namespace %s is: %s', async (namespace, hint) => {
  const file = await fixture.write('in.yaml', deployment('web', {}, { object: { namespace } }));
  const more = [
    '-f',
    file,
    '--no-policy',
    '--namespace',
    'shop',
    '--out',
    fixture.desk.path('made'),
  ];
  expect((await fixture.desk.witan(['generate', ...fixture.options, ...more])).stdout).toContain(
    hint,
  );
});

it.each([
  ['no reference value is for tdx', deployment('web', { runtimeClassName: 'kata-qemu-tdx' })],
  [
    'changes its launch measurement',
    deployment(
      'web',
      {},
      { pod: { annotations: { 'io.katacontainers.config.hypervisor.kernel_params': 'quiet' } } },
    ),
  ],
  [
    "Helm's download messages",
    `Pulled: registry.invalid/web:1\nDigest: sha256:0\n${deployment('web')}`,
  ],
])('says: %s', async (text, input) => {
  expect((await fixture.generate(input)).stderr).toContain(text);
});
