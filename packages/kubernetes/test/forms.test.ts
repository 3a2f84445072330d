/** Forms in which people write manifests, and what kubectl makes of them. */
import { load } from 'js-yaml';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { DEPLOYMENT_CHARACTERS_MAX, readSources, transformDeployment } from '../src/index.ts';
import { VALUE_SCHEMA, YAML_OPTIONS } from '../src/yaml/schema.ts';
import { IMAGE, SETTINGS, pod, transform } from './support/deployments.ts';

const INITIALIZER = 'witan-initializer';
const spec = (runtimeClass = 'kata-qemu-snp'): string =>
  `{runtimeClassName: ${runtimeClass}, containers: [{name: app, image: "${IMAGE}"}]}`;
const object = (apiVersion: string, kind: string, rest: string): string =>
  `apiVersion: ${apiVersion}\nkind: ${kind}\nmetadata: {name: web}\n${rest}\n`;

interface Container {
  readonly name: string;
  readonly volumeMounts: readonly { readonly name: string }[];
  readonly args?: readonly unknown[];
}

function containersOf(yaml: string): readonly Container[] {
  const { spec: pods } = parse(yaml, YAML_OPTIONS) as {
    readonly spec: { readonly containers: readonly Container[] };
  };
  return pods.containers;
}

describe('scalars are read as kubectl reads them', () => {
  it.each([
    ['0400', 256],
    ['0o400', 256],
    ['0b101', 5],
    ['0x1F', 31],
    ['-010', -8],
    ['1_000', 1000],
    ['089', 89],
    ['1.5e3', 1500],
    ['.5', 0.5],
    ['1.', 1],
    ['on', true],
    ['Yes', true],
    ['n', false],
    ['OFF', false],
    ['~', null],
    ['NULL', null],
    ['22:30', '22:30'],
    ['22:30:15', '22:30:15'],
    ['2024-05-01', '2024-05-01'],
    ['2024-05-01T10:00:00Z', '2024-05-01T10:00:00Z'],
    ['1.2.3', '1.2.3'],
    ['0b2', '0b2'],
    ['1e999', '1e999'],
    ['yEs', 'yEs'],
    ['"0400"', '0400'],
    ["'on'", 'on'],
    ['!!str 0400', '0400'],
  ])('%s', (text, value) => {
    expect(parse(text, YAML_OPTIONS)).toEqual(value);
    expect(load(text, { schema: VALUE_SCHEMA })).toEqual(value);
    // The policy has what the cluster will see.
    const { workloads } = transform(pod(`    extra: ${text}\n`));
    const policy = JSON.parse(workloads[0]?.policy ?? '') as {
      readonly pod: { readonly containers: readonly { readonly extra: unknown }[] };
    };
    expect(policy.pod.containers[0]?.extra).toEqual(value ?? undefined);
  });
});

describe('every kind with a pod template is covered', () => {
  it.each([
    ['v1', 'Pod', `spec: ${spec()}`],
    ['v1', 'PodTemplate', `template: {spec: ${spec()}}`],
    ['v1', 'ReplicationController', `spec: {template: {spec: ${spec()}}}`],
    ['apps/v1', 'ReplicaSet', `spec: {template: {spec: ${spec()}}}`],
    ['apps/v1', 'Deployment', `spec: {template: {spec: ${spec()}}}`],
    ['apps/v1', 'StatefulSet', `spec: {template: {spec: ${spec()}}}`],
    ['apps/v1', 'DaemonSet', `spec: {template: {spec: ${spec()}}}`],
    ['batch/v1', 'Job', `spec: {template: {spec: ${spec()}}}`],
    ['batch/v1', 'CronJob', `spec: {jobTemplate: {spec: {template: {spec: ${spec()}}}}}`],
    ['argoproj.io/v1alpha1', 'Rollout', `spec: {template: {metadata: {}, spec: ${spec()}}}`],
    ['serving.knative.dev/v1', 'Service', `spec: {template: {spec: ${spec()}}}`],
    ['batch.example.com/v1', 'Job', `spec: {tasks: [{name: a, template: {spec: ${spec()}}}]}`],
  ])('%s %s', (apiVersion, kind, rest) => {
    const { yaml, workloads, outside } = transform(object(apiVersion, kind, rest));
    expect(yaml).toContain(INITIALIZER);
    expect(workloads.map((workload) => workload.object)).toEqual([`${kind} default/web`]);
    expect(outside).toEqual([]);
    const ordinary = object(apiVersion, kind, rest.replace('kata-qemu-snp', 'runc'));
    expect(transform(`${pod()}---\n${ordinary}`).outside).toEqual([`${kind} default/web`]);
  });

  it.each([
    ['fields that a pod has not', `template: {spec: {timeoutSeconds: 5, ${spec().slice(1)}}`],
    ['a pod specification without a template', spec().slice(1, -1)],
    ['a class under another name', 'runner: {podRuntimeClass: kata-qemu-tdx}'],
    ['a class in YAML as text', 'podSpecPatch: "runtimeClassName: kata-qemu-snp"'],
    ['a class in JSON as text', `patch: '{"runtimeClassName":"kata-qemu-snp"}'`],
  ])('a custom kind with %s is refused by name', (_what, rest) => {
    const yaml = object('example.com/v1', 'Farm', `spec: {${rest}}`);
    expect(() => transform(`${pod()}---\n${yaml}`)).toThrow(
      expect.objectContaining({ code: 'KUBERNETES_KIND_UNSUPPORTED' }),
    );
  });

  it('is not put off by the copy that kubectl keeps of an object', () => {
    const copy = `'{"spec":{"runtimeClassName":"kata-qemu-snp"}}'`;
    const yaml = object('example.com/v1', 'Farm', `spec: {template: {spec: ${spec()}}}`).replace(
      '{name: web}',
      `{name: web, annotations: {kubectl.kubernetes.io/last-applied-configuration: ${copy}}}`,
    );
    expect(transform(yaml).workloads).toHaveLength(1);
  });

  it('takes a name from generateName', () => {
    const yaml = pod().replace('name: web', 'generateName: nightly-');
    expect(transform(yaml).workloads[0]?.name).toBe('nightly');
  });
});

describe('lists are taken apart as kubectl does', () => {
  it.each([
    ['a List', `kind: List\nitems:\n- kind: Pod\n  metadata: {name: web}\n  spec: ${spec()}`],
    [
      'a PodList whose items have no kind',
      `kind: PodList\nitems:\n- metadata: {name: web}\n  spec: ${spec()}`,
    ],
    [
      'a list in a list',
      'kind: List\nitems:\n- kind: List\n  items:\n' +
        `  - {kind: Pod, metadata: {name: web}, spec: ${spec()}}`,
    ],
  ])('%s', (_what, text) => {
    const { yaml, workloads } = transform(`apiVersion: v1\n${text}\n`);
    expect(workloads.map((workload) => workload.object)).toEqual(['Pod default/web']);
    expect(yaml).toContain(INITIALIZER);
    expect(transform(yaml).yaml).toBe(yaml);
  });

  it('has none of it in empty lists, and in kinds that merely end so', () => {
    const others =
      'kind: RoleList\nitems: []\n---\nkind: ConfigMapList\nitems:\n---\nkind: AllowList\n';
    expect(transform(`${pod()}---\n${others}`).yaml).toContain(others);
  });
});

describe('anchors and merges', () => {
  const mounts = '    volumeMounts: &m\n    - {name: a, mountPath: /a}\n';
  const second = `  - name: b\n    image: ${IMAGE}\n`;

  it.each([
    ['an alias where a mount is needed', `${pod(mounts)}${second}    volumeMounts: *m\n`],
    ['an anchor that is used elsewhere', `${pod(mounts)}other: *m\n`],
    [
      'a merge that brings mounts',
      `x: &x\n  volumeMounts: [{name: a, mountPath: /a}]\n${pod('    <<: *x\n')}`,
    ],
    ['a merge of several maps', `x: &x {a: b}\ny: &y {args: [c]}\n${pod('    <<: [*x, *y]\n')}`],
    ['a whole container used twice', `${pod()}`.replace('- name: app', '- &c\n    name: app')],
  ])('%s', (_what, yaml) => {
    const once = transform(yaml);
    expect(transform(once.yaml).yaml).toBe(once.yaml);
    for (const { volumeMounts } of containersOf(once.yaml)) {
      expect(volumeMounts.map(({ name }) => name)).toContain('witan');
    }
    const other = (text: string): unknown =>
      (parse(text, YAML_OPTIONS) as { other?: unknown }).other;
    expect(other(once.yaml)).toEqual(other(yaml));
  });

  it('keeps aliases that are in nobody’s way', () => {
    const yaml = `x: &x [--debug]\n${pod('    args: *x\n')}`;
    expect(transform(yaml).yaml).toContain('args: *x\n');
  });
});

describe('JSON', () => {
  const web = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'web' },
    spec: parse(spec()) as unknown,
  };
  const db = { ...web, metadata: { name: 'db' } };

  it.each([
    ['on one line', JSON.stringify(web)],
    ['indented by tabs', `${JSON.stringify(web, undefined, '\t')}\n`],
  ])('%s stays JSON', (_what, text) => {
    const { yaml } = transform(text);
    expect(JSON.parse(yaml)).toMatchObject({ spec: { initContainers: [{ name: INITIALIZER }] } });
  });

  it.each([
    ['behind each other', ''],
    ['on lines', '\n'],
  ])('of several values %s becomes YAML, which every kubectl takes', (_what, between) => {
    const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' } };
    const values = [web, service, db].map((value) => JSON.stringify(value, undefined, '\t'));
    const { yaml, workloads } = transform(values.join(between));
    expect(workloads).toHaveLength(2);
    const [before, ...documents] = yaml.split(/^---\n/m);
    expect(before).toBe('');
    const initContainers = [{ name: INITIALIZER }];
    expect(documents.map((text) => JSON.parse(text) as unknown)).toMatchObject([
      { metadata: { name: 'web' }, spec: { initContainers } },
      service,
      { metadata: { name: 'db' }, spec: { initContainers } },
    ]);
    expect(transform(yaml).yaml).toBe(yaml);
  });
});

describe('comments', () => {
  it('stay above the first item of a list', () => {
    const item = `  # about b\n  - name: b\n    image: ${IMAGE}\n`;
    expect(transform(pod(`  initContainers:\n${item}`)).yaml).toContain(item);
  });

  it('stay with what they are about', () => {
    const labels = '  labels:\n    app: web\n    # tier: front\n\n  # about the pod\n';
    const { yaml: after } = transform(`${pod('', labels)}  # the end\n`);
    expect(after).toMatch(
      /app: web\n {4}# tier: front\n {2}annotations:\n.*\n\n {2}# about the pod\nspec/,
    );
  });
});

describe('values whose further lines are indented less than their field', () => {
  it.each([
    ['brackets', '[\n  sh, # ]\n  -c\n]', ['sh', '-c']],
    ['double quotes', '["-c", "\n  echo \\"a\\"\n"]', ['-c', ' echo "a" ']],
    ['single quotes', "\n    - 'it''s\n  [here'\n    - don't", ["it's [here", "don't"]],
    ['braces and tabs', '[{\n\ta: b }]', [{ a: 'b' }]],
    ['a text beside them', '[\n]\n    tty: |\n      "[\n', []],
  ])('%s', (_what, text, args) => {
    const { yaml } = transform(`# keep\n${pod(`    args: ${text}\n`)}  # end\n`);
    expect(containersOf(yaml)[0]?.args).toEqual(args);
    expect(yaml).toMatch(/^# keep\n[^]*\n {2}# end\n$/);
    expect(transform(yaml).yaml).toBe(yaml);
  });
});

describe('keys that come twice', () => {
  const twice = (app: string): string =>
    pod('', `  labels: {app: web}\n  name: web\n  labels: {app: ${app}}\n`);

  it('are taken where both say the same', () => {
    expect(transform(twice('web')).workloads).toHaveLength(1);
  });

  it('are refused with their line where they do not', () => {
    const found = 'labels with another value at line 7';
    expect(() => transform(twice('db'))).toThrow(
      expect.objectContaining({ fields: expect.objectContaining({ found }) as unknown }),
    );
  });
});

describe('long keys', () => {
  it('stand behind a question mark where other tools write them', () => {
    const key = `${'a.'.repeat(70)}example.com/${'b'.repeat(60)}`;
    const { yaml } = transform(pod('', `  annotations:\n    ? ${key}\n    : value\n`));
    expect(parse(yaml, YAML_OPTIONS)).toMatchObject({
      metadata: { annotations: { [key]: 'value' } },
    });
    expect(transform(yaml).yaml).toBe(yaml);
  });
});

describe('additions that cannot be made', () => {
  it.each([
    ['a key alone, behind a question mark', 'KUBERNETES_EDIT_UNSAFE', pod('', '  ? annotations\n')],
    [
      'aliases that would fill more than the limit',
      'KUBERNETES_YAML_ALIAS',
      `x: &x ${'a'.repeat(DEPLOYMENT_CHARACTERS_MAX / 64)}\ny: [${'*x, '.repeat(70)}]\n` +
        `${pod('    volumeMounts: &z [{name: a}]\n')}z: *z\n`,
    ],
  ])('are refused: %s', (_what, code, yaml) => {
    expect(() => transform(yaml)).toThrow(expect.objectContaining({ code }));
  });
});

describe('several files', () => {
  const files = [
    { name: 'front.yaml', text: pod() },
    {
      name: 'services.yaml',
      text: 'kind: Service\nmetadata: {name: front}\nspec: {selector: {app: f}}\n',
    },
    { name: 'back.yaml', text: pod('', '  labels: {app: f}\n').replace('name: web', 'name: back') },
  ];

  it('are one deployment', () => {
    const result = transformDeployment(readSources(files), SETTINGS);
    expect(result.workloads.map(({ name, dnsNames }) => [name, dnsNames[0]])).toEqual([
      ['web', 'web'],
      ['back', 'front'],
    ]);
    expect(result.files[1]).toEqual(files[1]);
    expect(parseAllDocuments(result.files[2]?.text ?? '')).toHaveLength(1);
  });

  it('are named in errors', () => {
    const wrong = { name: 'wrong.yaml', text: 'a: [' };
    expect(() => readSources([...files, wrong])).toThrow(
      expect.objectContaining({
        fields: expect.objectContaining({ path: 'wrong.yaml document 1' }) as unknown,
      }),
    );
  });

  it('may have many documents, in a time that grows no faster than they do', () => {
    const pods = Array.from({ length: 500 }, (_, index) => pod().replace('web', `web-${index}`));
    const timeOf = (count: number): number => {
      const begin = process.cpuUsage().user;
      expect(transform(pods.slice(0, count).join('---\n')).workloads).toHaveLength(count);
      return process.cpuUsage().user - begin;
    };
    timeOf(100);
    expect(timeOf(500) / timeOf(100)).toBeLessThan(15);
  });
});

describe('names in an annotation', () => {
  it.each([
    ['on one line', 'a,b'],
    ['with a last comma', 'a, b,'],
    ['in a block scalar', '|\n      a\n      b\n'],
    ['in a block scalar without its last newline', '|-\n      a\n      b\n'],
    ['in a block scalar with blank lines and commas', '|\n\n      a,\n\n      b,\n'],
    ['in a folded scalar', '>\n      a\n      b\n'],
  ])('are read %s', (_, list) => {
    const yaml = pod('', `  annotations:\n    witan.dev/secrets: ${list}\n`);
    for (const text of [yaml, yaml.replaceAll('\n', '\r\n')]) {
      expect(transform(text).workloads[0]?.secrets).toEqual(['a', 'b']);
    }
  });
});

describe('for a simulated TEE', () => {
  const simulated = {
    simulated: { secretName: 'witan-simulated-tee' },
    runtimeClassName: 'kata-simulated',
  };

  it('pods get its runtime class, and may have images with tags', () => {
    const yaml = pod().replace(/@sha256:1+/, ':latest');
    const { yaml: after, workloads } = transform(yaml, {
      ...simulated,
      initializerImage: 'witan:1',
    });
    expect(after).toContain('  runtimeClassName: "kata-simulated"\n');
    expect(after).toContain('/app:latest\n');
    expect(workloads[0]?.runtimeClass).toBe('kata-qemu-snp');
    expect(workloads[0]?.policy).toContain('"runtimeClassName": "kata-simulated"');
    expect(transform(after, { ...simulated, initializerImage: 'witan:1' }).yaml).toBe(after);
  });
});
