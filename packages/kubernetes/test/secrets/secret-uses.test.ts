/** Secrets and ConfigMaps are measured or held in variables, commands and single files. */
import { readInitdata } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { unmetConditions } from '../../src/conditions/index.ts';
import { holdAll } from '../../src/held/hold-all.ts';
import { hostInputsOf, knownImages, readSources, transformDeployment } from '../../src/index.ts';
import type { TransformSettings } from '../../src/index.ts';
import type { Container, PodSpec } from '../../src/objects/api-types.ts';
import { imagesForLauncher } from '../../src/held/entrypoints.ts';
import type { PodPolicy } from '../../src/policy/document.ts';
import { readPolicyRego } from '../../src/policy/rego.ts';
import { advising, IMAGE, SETTINGS, transform } from '../support/deployments.ts';
import { guestsOf, refusalsOf } from '../support/guest.ts';

const PASSWORD = 'correct-horse-battery';
const PLACEHOLDER = '<witan-secret:db/password>';
const CONFIGS = { [IMAGE]: { Cmd: ['/app'] } };
const images = new Map([[IMAGE, await knownImages(JSON.stringify(CONFIGS), 'a.json')(IMAGE)]]);
const SIMULATED = { simulated: { secretName: 'keys' } };

const from = (name: string, key: string, secret = 'db'): object => ({
  name,
  valueFrom: { secretKeyRef: { name: secret, key } },
});

function deployment(container: object, held = 'true', spec: object = {}, annotations = {}): string {
  const containers = [{ name: 'app', image: IMAGE, ...container }];
  return [
    {
      kind: 'Pod',
      metadata: { name: 'web', annotations },
      spec: { runtimeClassName: 'kata-qemu-snp', containers, ...spec },
    },
    {
      kind: 'Secret',
      metadata: { name: 'db', annotations: { 'witan.dev/held': held } },
      stringData: { password: PASSWORD, user: 'administrator' },
    },
    { kind: 'ConfigMap', metadata: { name: 'conf' }, data: { 'app.conf': 'a=1', user: 'guest' } },
  ]
    .map((one) => stringify({ apiVersion: 'v1', ...one }))
    .join('---\n');
}

/** Also checks that generating again from the output changes nothing. */
function generated(text: string, settings: Partial<TransformSettings> = { images }) {
  const { yaml, workloads } = transform(text, settings);
  expect(transform(yaml, settings).yaml).toBe(yaml);
  const { initdata = new Uint8Array(), warnings = [], importedSecrets } = workloads[0] ?? {};
  const entries = readInitdata(initdata);
  const { spec } = (parseAllDocuments(yaml)[0]?.toJS() ?? {}) as { spec: PodSpec };
  const measured = JSON.parse(entries.get('witan.json') ?? '') as { contents?: object };
  const pod = readPolicyRego(entries.get('policy.rego') ?? '')?.pod as PodPolicy;
  const files = Object.values(measured.contents ?? {}) as object[];
  const app = spec.containers[0] as Container;
  return { yaml, spec, app, pod, measured, files, warnings: warnings.join('\n'), importedSecrets };
}

/** The unmet conditions after a proposer has edited the policy's data. */
function problemsAfter(text: string, before: string | RegExp, after: string): string {
  const { pod, measured, spec } = generated(text);
  const edited = JSON.parse(JSON.stringify(pod).replace(before, after)) as PodPolicy;
  expect(edited).not.toEqual(pod);
  const unmet = unmetConditions({ pod: edited, settings: measured, spec });
  return [
    ...Object.values<readonly string[]>({ ...unmet }).flat(),
    ...hostInputsOf(edited).map((one) => `${one.kind} ${one.name}`),
  ].join('\n');
}

async function expectToRun(text: string): Promise<void> {
  const [guest] = await guestsOf(text, CONFIGS);
  expect(guest && refusalsOf(guest)).toEqual([]);
}

describe('a variable from a Secret', () => {
  const container = {
    command: ['/app'],
    args: ['--url=$(URL)', '$$(PASS)'],
    envFrom: [{ prefix: 'DB_', secretRef: { name: 'db' } }],
    env: [from('PASS', 'password'), { name: 'URL', value: 'db://$(DB_user):$(PASS)@db' }],
    readinessProbe: { exec: { command: ['/probe'] } },
    lifecycle: { preStop: { exec: { command: ['/stop', '$(PASS)'] } } },
  };
  const options = ['DB_password', 'DB_user', 'PASS', 'URL'].map((name) => `--variable=${name}`);

  it('is held in the command, in other variables, and in probes and hooks', async () => {
    const { yaml, app, pod, files, warnings, importedSecrets } = generated(deployment(container));
    expect(yaml).not.toMatch(new RegExp(`${PASSWORD}|administrator`));
    expect(app.env).toContainEqual({ name: 'PASS', value: PLACEHOLDER });
    expect(app.command?.slice(1)).toEqual([...options, '--arguments', '--', '/app']);
    expect(pod.containers['app']?.commands).toEqual([
      ['/witan/.discard-output', ...options, '--', '/probe'],
      ['/witan/.discard-output', ...options, '--', '/stop', '$(PASS)'],
    ]);
    expect(pod.containers['app']?.arguments.slice(-2)).toEqual([
      `--url=db://<witan-secret:db/user>:${PLACEHOLDER}@db`,
      '$(PASS)',
    ]);
    expect(files).toEqual([
      { 'db/password': 'imported:default/db/password', 'db/user': 'imported:default/db/user' },
    ]);
    expect(importedSecrets).toEqual(['default/db/password', 'default/db/user']);
    expect([warnings, hostInputsOf(pod).filter(({ kind }) => kind !== 'files')]).toEqual(['', []]);
    await expectToRun(deployment({ ...container, envFrom: undefined }));
  });

  it('is measured unless it is held, or left to the host on request', () => {
    const own = { env: [from('PASS', 'password')] };
    const { files, warnings } = generated(deployment(own, 'false'));
    expect(files).toEqual([{ 'db/password': expect.stringMatching(/^scrypt:/) as string }]);
    expect(warnings).toContain('the host sees the environment variables PASS (Secret db)');
    for (const changing of ['secret/db', '*']) {
      const left = generated(deployment(own, 'false', {}, { 'witan.dev/changing': changing }));
      expect(left.warnings).toContain('the host sees and can change');
      expect(hostInputsOf(left.pod)).toContainEqual({
        kind: 'variable',
        container: 'app',
        name: 'PASS',
      });
    }
  });

  it.each(['ENC[AES256_GCM,data:AAAA,type:str]', '${PASSWORD}'])(
    'is left to the host if data has %s without base64',
    (value) => {
      const text = deployment({ env: [from('PASS', 'password')] }, 'false')
        .replace('stringData', 'data')
        .replace(PASSWORD, value);
      const { files, warnings } = generated(text);
      expect([files, warnings]).toEqual([[], expect.stringContaining('sees and can change')]);
    },
  );

  it('gets no warning for an optional key that the Secret lacks', () => {
    const secretKeyRef = { name: 'db', key: 'absent', optional: true };
    const env = [{ name: 'EXTRA', valueFrom: { secretKeyRef } }];
    expect(generated(deployment({ env })).warnings).toBe('');
  });

  it('follows the precedence of env and envFrom, and reaches only its container', () => {
    const envFrom = [{ secretRef: { name: 'db' } }, { configMapRef: { name: 'conf' } }];
    const initContainers = [{ name: 'first', image: IMAGE, env: [from('USER', 'user')] }];
    const { pod, files } = generated(deployment({ envFrom }, 'true', { initContainers }));
    expect(pod.containers['app']?.environment).toEqual(
      expect.arrayContaining(['user=guest', `password=${PLACEHOLDER}`]),
    );
    expect(files.map((one) => Object.keys(one).join()).toSorted()).toEqual([
      'db/password',
      'db/user',
    ]);
    const replaced = generated(deployment({ envFrom, env: [{ name: 'password', value: 'none' }] }));
    expect(replaced.files).toEqual([]);
    const env = [{ name: 'password', value: '$(password)!' }];
    expect(() => generated(deployment({ envFrom, env }))).toThrow(advising('another name'));
  });

  it('needs the entrypoint of the image also without a policy', () => {
    const text = deployment({ env: [from('PASS', 'password')] });
    const wanted = (one: string) =>
      imagesForLauncher(readSources([{ name: 'a', text: one }]), 'default');
    const { yaml, app } = generated(text, { ...SIMULATED, entrypoints: images });
    expect(app.command).toEqual(['/witan/.launch', '--variable=PASS', '--from-image', '/app']);
    expect([text, yaml, deployment(container), deployment({})].map(wanted)).toEqual([
      [IMAGE],
      [IMAGE],
      [],
      [],
    ]);
  });

  it.each([
    {
      env: [
        from('HOST', 'a', 'other'),
        from('PASS', 'password'),
        { name: 'URL', value: '$(HOST)$(PASS)' },
      ],
    },
    { env: [from('HOST', 'a', 'other'), from('PASS', 'password')], args: ['$(HOST)', '$(PASS)'] },
  ])('is not combined with text in which the host could put a placeholder (%#)', (own) => {
    const found = expect.stringContaining('combines a held Secret with $(HOST)') as string;
    expect(() => generated(deployment(own))).toThrow(
      expect.objectContaining({ fields: expect.objectContaining({ found }) as object }) as Error,
    );
  });

  it.each<[string | RegExp, string, string]>([
    ['"--variable=URL",', '', 'gets a placeholder in URL'],
    [/"--variable=URL",(?="--","\/probe")/, '', 'gets a placeholder in URL'],
    ['"--arguments",', '', 'gets a placeholder in a command'],
    ['"/witan-variables"', '"/elsewhere"', 'lacks the values of its Secrets'],
  ])('is reported if the policy lacks %s', (before, after, problem) => {
    expect(problemsAfter(deployment(container), before, after)).toContain(problem);
  });
});

describe('a single file', () => {
  const sources = [{ configMap: { name: 'conf' } }, { secret: { name: 'db' } }];
  const volumes = [{ name: 'files', projected: { defaultMode: 0o555, sources } }];
  const mount = (subPath: string): object => ({
    name: 'files',
    subPath,
    mountPath: `/etc/${subPath}`,
  });
  const probe = { readinessProbe: { exec: { command: ['/probe'] } } };
  const measured = deployment({ volumeMounts: [mount('app.conf')], ...probe }, 'true', {
    volumes,
    securityContext: { runAsNonRoot: true, runAsUser: 1001, runAsGroup: 1001 },
  });
  const held = deployment({ volumeMounts: [mount('password')] }, 'true', { volumes });
  const isBound = (path: string) => /^\/proc\/self\/root\/.*\/witan-file-\w+\/file$/.test(path);
  const hostFiles = (pod: PodPolicy): readonly string[] =>
    hostInputsOf(pod).flatMap(({ kind, name }) =>
      name.startsWith('/etc/') ? `${kind} ${name}` : [],
    );

  it('of a ConfigMap is checked before every process in a pod that forbids root', async () => {
    const { yaml, app, pod, files, warnings } = generated(measured, { images, strict: true });
    expect(files).toEqual([{ file: expect.stringMatching(/^sha256:/) as string }]);
    expect(app.command).toContain('--file=/etc/app.conf');
    expect([warnings, hostFiles(pod), yaml.includes('hostPath')]).toEqual([
      '',
      ['checked-file /etc/app.conf'],
      false,
    ]);
    await expectToRun(measured);
  });

  it.each<[string | RegExp, string]>([
    ['"--file=/etc/app.conf",', ''],
    [/"--file=\/etc\/app.conf",(?="--","\/probe")/, ''],
    ['"changing":[', '"changing":["app.conf",'],
    ['"/witan-files/etc/app.conf"', '"/elsewhere"'],
  ])('is reported as the host’s after an edit of %s', (before, after) => {
    expect(problemsAfter(measured, before, after)).toContain('files /etc/app.conf');
  });

  it('of a ConfigMap is bound from the guest’s memory in other pods', async () => {
    const text = deployment({ volumeMounts: [mount('app.conf')] }, 'true', { volumes });
    const { pod, files, warnings } = generated(text, { images, strict: true });
    expect(files).toEqual([{ file: expect.stringMatching(/^sha256:/) as string }]);
    expect(pod.containers['app']?.mounts['/etc/app.conf']?.source).toSatisfy(isBound);
    expect([warnings, hostFiles(pod)]).toEqual(['', []]);
    await expectToRun(text);
  });

  it('of a held Secret is bound from the guest’s memory, also in the mesh', async () => {
    const settings = { images, strict: true, mesh: true, kubernetesMinor: 34 };
    const { pod, files, importedSecrets } = generated(held, settings);
    expect(files).toEqual([{ file: 'imported:default/db/password' }]);
    expect(importedSecrets).toEqual(['default/db/password']);
    expect(pod.containers['app']?.mounts['/etc/password']?.source).toSatisfy(isBound);
    expect(hostFiles(pod)).toEqual([]);
    await expectToRun(held);
    const writable = problemsAfter(held, /("\/etc\/password":\{[^}]*)ro rprivate/, '$1rprivate rw');
    expect(writable).toContain('can change the held Secret at /etc/password');
    const planted = problemsAfter(held, /("\/witan-files[^}]*)ro rprivate/, '$1rprivate rw');
    expect(planted).toContain('can replace the mounted file');
  });

  it.each([{}, { images }])('keeps its subPath on simulated hardware (%#)', (settings) => {
    const { yaml, importedSecrets } = generated(held, { ...SIMULATED, ...settings });
    expect(yaml).not.toContain('hostPath');
    expect(importedSecrets).toContain('default/db/password');
  });

  const ofEmptyDir = (subPath: string, annotations = {}): string => {
    const writer = {
      name: 'prepare',
      image: IMAGE,
      volumeMounts: [{ name: 'files', mountPath: '/out' }],
    };
    const spec = { initContainers: [writer], volumes: [{ name: 'files', emptyDir: {} }] };
    return deployment({ volumeMounts: [mount(subPath)] }, 'true', spec, annotations);
  };

  it.each([
    ['server.properties', {}],
    ['passwd', {}],
    ['config', { 'witan.dev/sub-path-files': 'files/config' }],
  ])('%s of an emptyDir is copied and bound', async (name, annotations) => {
    const text = ofEmptyDir(name, annotations);
    const { pod, warnings } = generated(text, { images, strict: true });
    const { source = '' } = pod.containers['app']?.mounts[`/etc/${name}`] ?? {};
    expect(source).toSatisfy(isBound);
    const [copyFrom, copyTo] = pod.containers['witan-sub-paths']?.arguments.slice(-2) ?? [];
    expect([copyFrom, copyTo, warnings]).toEqual([
      `files/${name}`,
      source.split('/').slice(-2).join('/'),
      '',
    ]);
    await expectToRun(text);
  });

  it.each([
    ['keystore.p12', true],
    ['Caddyfile', true],
    ['.env', true],
    ['conf.d', false],
    ['.cache', false],
    ['profile', false],
  ])('goes by the name %s', (name, isFile) => {
    expect(transform(ofEmptyDir(name), { images }).yaml.includes('witan-file-')).toBe(isFile);
  });

  it('cannot be planted as a link by copying a directory', () => {
    expect(problemsAfter(ofEmptyDir('a.conf'), /("witan-file-\w+)\/file"/, '$1"')).toContain(
      'unexpected path',
    );
  });
});

describe('a projected volume with a token', () => {
  it('holds its Secret, and links to the token, which the host may update', async () => {
    const sources = [{ serviceAccountToken: { path: 'auth/token' } }, { secret: { name: 'db' } }];
    const volumeMounts = [{ name: 'login', mountPath: '/login' }];
    const text = deployment({ volumeMounts }, 'true', {
      volumes: [{ name: 'login', projected: { sources } }],
    });
    const { files, pod } = generated(text, { images, strict: true });
    expect(files).toEqual([
      {
        'auth/token': 'link:/witan-links/witan-link-login/auth/token',
        password: 'imported:default/db/password',
        user: 'imported:default/db/user',
      },
    ]);
    expect(pod.changing).toContain('witan-link-login');
    const name = '/witan-links/witan-link-login';
    expect(hostInputsOf(pod)).toContainEqual({ kind: 'files', container: 'app', name });
    await expectToRun(text);
  });
});

describe('holding all Secrets', () => {
  const secret = (name: string, more: object = {}): object => ({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name },
    stringData: { key: `value-of-${name}` },
    ...more,
  });
  const tls = [{ secretName: 'front' }];
  const objects = [
    secret('plain'),
    secret('front'),
    secret('pull', { type: 'kubernetes.io/dockerconfigjson' }),
    secret('empty', { stringData: {} }),
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      metadata: { name: 'web' },
      spec: { tls },
    },
  ];

  it('keeps existing marks, and names the Secrets that others have to read', () => {
    const text = [deployment({}, 'user'), ...objects.map((one) => stringify(one))].join('---\n');
    const { sources, warnings } = holdAll(readSources([{ name: 'a.yaml', text }]), 'default');
    const output = transformDeployment(sources, SETTINGS).files[0]?.text ?? '';
    expect(output.match(/value-of-\w+|correct-horse|administrator/g)).toEqual([
      'correct-horse',
      'value-of-front',
      'value-of-pull',
    ]);
    expect(warnings).toEqual([
      expect.stringContaining('default/plain is held, but no pod in the files uses it'),
      expect.stringContaining('default/front is not held, because the controller of Ingress web'),
      expect.stringContaining('default/pull is not held, because Kubernetes'),
    ]);
  });

  it.each([
    deployment({ envFrom: [{ secretRef: { name: 'db' } }] }, ''),
    deployment({}, '', { volumes: [{ name: 'db', secret: { secretName: 'db' } }] }),
  ])('says nothing about a Secret that a pod uses (%#)', (text) => {
    expect(holdAll(readSources([{ name: 'a.yaml', text }]), 'default').warnings).toEqual([]);
  });

  it.each([
    ['true', false],
    ['password', true],
  ])('keeps the metadata of SOPS only while a value needs it (held: %s)', (held, isKept) => {
    const sops = { age: [{ enc: 'two\nlines\n' }], version: '3.9.0' };
    const metadata = { name: 'db', annotations: { 'witan.dev/held': held } };
    const object = secret('db', { metadata, stringData: { password: 'a', user: 'b' }, sops });
    for (const text of [stringify(object), JSON.stringify(object, undefined, 2)]) {
      const [pod] = deployment({}).split('---');
      expect(generated(`${pod}---\n${text}`).yaml.includes('sops')).toBe(isKept);
    }
  });
});
