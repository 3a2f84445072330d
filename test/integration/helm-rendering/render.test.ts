/** `renderChart` with real Helm 3 and 4, and a real API server as the host (I13, I16). */
import { spawnSync } from 'node:child_process';
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, join } from 'node:path';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ApiServer, isInstalled } from '../../../packages/kubernetes/test/support/api-server.ts';
import { rehash } from '../../../packages/cli/src/commands/helm/render/bcrypt.ts';
import { previewChart } from '../../../packages/cli/src/commands/helm/render/index.ts';
import { objectsIn } from '../../../packages/cli/src/kubernetes/objects.ts';
import { findHelm } from '../../helm/programs.ts';
import { ChartRelease } from './chart-release.ts';

/** From a key to a template expression. */
type Data = Readonly<Record<string, string>>;
type Chart = (template: string) => ChartRelease;

const object = (kind: string, name: string, rest: string, annotations = ''): string =>
  `\n---\napiVersion: v1\nkind: ${kind}\n` +
  `metadata: { name: ${name}, annotations: { ${annotations} } }\n${rest}\n`;
const dataOf = (data: Data, filter: string): string =>
  ['data:', ...Object.entries(data).map(([key, one]) => `  ${key}: {{ ${one} | ${filter} }}`)].join(
    '\n',
  );
const secret = (data: Data, annotations = ''): string =>
  object('Secret', 'db', dataOf(data, 'b64enc'), annotations);
const settings = (data: Data): string => object('ConfigMap', 'app', dataOf(data, 'quote'));
const pod = (annotations: string): string =>
  object(
    'Pod',
    'app',
    'spec: { containers: [{ name: app, envFrom: [{ secretRef: { name: db } }] }] }',
    annotations,
  );
const live = (password: string, name = 'db'): string =>
  object('Secret', name, `data: { password: ${btoa(password)} }`);
const found = (kind: string, name: string, key: string): string =>
  `(dig "data" "${key}" "" (lookup "v1" "${kind}" .Release.Namespace "${name}"))`;
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/** Each of these defines `$p`. */
const SUPPLIED = '{{ $p := .Values.password }}';
const RANDOM = '{{ $p := .Values.password | default (randAlphaNum 20) }}';
const LOOKED_UP = `{{ $p := ${found('Secret', 'db', 'password')} | b64dec }}
{{ $p = $p | default .Values.password }}
{{ if and .Release.IsUpgrade (not $p) }}{{ fail "pass the current password" }}{{ end }}
{{ $p = $p | default (randAlphaNum 20) }}`;
const PASSWORD = secret({ password: '$p' });
const URL = 'printf "db://app:%s@%s/shop" $p (.Values.host | default "first")';
const TLS = `{{ $ca := genCA "ca" 30 }}
{{ $own := genSignedCert "shop" nil (list (.Values.host | default "shop")) 30 $ca }}
${secret({ 'tls.crt': '$own.Cert', 'tls.key': '$own.Key' })}
${settings({ ca: '$ca.Cert', bundle: '$ca.Cert | b64enc' })}`;
const [FIRST, SECOND] = ['--set password=correct-horse', '--set password=battery-staple'];
const [CONFLICT, EXPOSED] = ['CLI_HELD_VALUE_CONFLICT', 'CLI_HELD_VALUE_EXPOSED'];
const UNTRUSTED = 'CLI_HELM_LOOKUP_UNTRUSTED';

let server: ApiServer;

async function expectStop(result: Promise<unknown>, code: string): Promise<void> {
  await expect(result).rejects.toMatchObject({ code });
}

function expectChain(release: ChartRelease): void {
  const { ca = '', bundle = '' } = release.settings();
  const own = new X509Certificate(release.value('db/tls.crt'));
  expect(own.verify(new X509Certificate(ca).publicKey)).toBe(true);
  expect(own.checkPrivateKey(createPrivateKey(release.value('db/tls.key')))).toBe(true);
  expect(atob(bundle)).toBe(ca);
}

function renderingTests(chart: Chart): void {
  it('shows the revision and the cluster’s kinds, in one rendering', async () => {
    const has = (api: string): string => `.Capabilities.APIVersions.Has "${api}"`;
    const release = chart(
      settings({
        release: 'list .Release.Revision .Release.IsUpgrade .Capabilities.KubeVersion.Minor',
        removed: has('policy/v1beta1'),
        older: has('autoscaling/v1/HorizontalPodAutoscaler'),
      }),
    );
    await release.up();
    expect(release.settings()).toEqual({
      release: '[1 false 34]',
      removed: 'false',
      older: 'true',
    });
    release.revision = 6;
    await release.up();
    expect([release.settings()['release'], release.renderings]).toEqual(['[7 true 34]', 1]);
  });

  it.each([
    '',
    '{{ $_ := required "no kind" (ternary 1 nil (.Capabilities.APIVersions.Has "a.test/v1")) }}',
  ])('knows the kinds in crds/ of the enabled charts (%#)', async (check) => {
    const definition = (group: string): string => `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: toys.${group} }
spec: { group: ${group}, names: { kind: Toy, plural: toys },
  versions: [{ name: v1, served: true }] }`;
    const toy = object('Toy', 'one', 'old: {{ lookup "a.test/v1" "Toy" "x" "one" | len }}');
    const release = chart(check + toy.replace('v1', 'a.test/v1'));
    const dependencies = 'dependencies: [{ name: extra, version: 1.0.0, condition: more }]';
    release.write('Chart.yaml', `{ apiVersion: v2, name: shop, version: 1.0.0, ${dependencies} }`);
    release.write('crds/a.yaml', definition('a.test') + object('ServiceAccount', 'toys', ''));
    release.write('charts/extra/Chart.yaml', '{ apiVersion: v2, name: extra, version: 1.0.0 }');
    release.write('charts/extra/crds/b.yaml', definition('b.test'));
    const { definitions, files } = await release.up('--set more=false');
    expect(objectsIn(definitions, '').map((one) => one.metadata.name)).toEqual([
      'toys.a.test',
      'toys',
    ]);
    expect(objectsIn(files, '')).toMatchObject([{ kind: 'Toy', old: 0 }]);
  });

  it('downloads a chart once', async () => {
    const release = chart(RANDOM + PASSWORD);
    server.run('helm', ['package', release.chart, '--destination', release.directory]);
    server.run('helm', ['repo', 'index', release.directory]);
    const paths: string[] = [];
    const repository = createServer(({ url = '' }, response) => {
      paths.push(url);
      response.end(readFileSync(join(release.directory, basename(url))));
    });
    await once(repository.listen(0, '127.0.0.1'), 'listening');
    release.chart = 'shop';
    const url = `http://127.0.0.1:${(repository.address() as AddressInfo).port}`;
    await release.up(`--repo ${url} --version 1.0.0`).finally(() => repository.close());
    expect([release.renderings, ...paths]).toEqual([2, '/index.yaml', '/shop-1.0.0.tgz']);
  });
}

function valueTests(chart: Chart): void {
  it('answers lookup from the stored values, whatever the cluster has', async () => {
    const release = chart(LOOKED_UP + secret({ password: '$p', url: URL }));
    await release.up();
    const password = release.value('db/password');
    release.apply(live('chosen-by-the-host'));
    await release.up('--set host=second');
    expect(release.value('db/url')).toBe(`db://app:${password}@second/shop`);
    expect([release.origin('db/password'), release.renderings]).toEqual(['kept', 3]);
    await release.up('', { replace: 'db/password' });
    expect(release.value('db/password')).not.toBe(password);
    expect(release.value('db/url')).toContain(release.value('db/password'));
  });

  it('finds a copy of a value from any flag', async () => {
    const release = chart(
      `{{ $p := index .Values.a 0 "b.pin" | toString }}` +
        PASSWORD +
        settings({ x: '$p | adler32sum' }),
    );
    const file = release.write('../values.json', '{ "a": [{ "b.pin": 1234 }] }');
    await expectStop(release.up(`--values ${file}`), EXPOSED);
    release.write('templates/all.yaml', SUPPLIED + PASSWORD + settings({ x: '$p | adler32sum' }));
    await expectStop(release.up('--set-literal password=a,b'), EXPOSED);
  });
}

function lookupTests(chart: Chart): void {
  const greeting = found('ConfigMap', 'notes', 'text');
  const notes = (text: string): string =>
    object('ConfigMap', 'notes', `data: ${JSON.stringify({ text })}`);

  it.each(['default "hello"', 'default (randAlpha 9)', 'required "no notes"'])(
    'needs --trust-lookup for: %s',
    async (filter) => {
      const release = chart(RANDOM + PASSWORD + settings({ text: `${greeting} | ${filter}` }));
      release.apply(notes('backdoor'));
      await expectStop(release.up(), UNTRUSTED);
      await release.up('', { trustLookup: true });
      expect(release.settings()).toEqual({ text: 'backdoor' });
      expect(release.printed).toContain('the host has chosen');
    },
  );

  it('ignores objects that are missing or change nothing', async () => {
    const unused = '{{ $_ := lookup "v1" "Namespace" "" "" }}';
    const release = chart(unused + RANDOM + PASSWORD + settings({ text: greeting, at: 'now' }));
    await release.up();
    expect(release.settings()['text']).toBe('');
  });

  it.each(['default (randAlpha 9)', 'required "no notes"'])(
    'never lets the host choose or release a held value: %s',
    async (filter) => {
      const release = chart(secret({ password: `${greeting} | ${filter}` }));
      release.apply(notes('known'));
      await expectStop(release.up('', { trustLookup: true }), UNTRUSTED);
      const ingress = object('Ingress', 'x', 'spec: { tls: [{ secretName: db }] }');
      release.apply(notes(`a${ingress.replace('v1', 'networking.k8s.io/v1')}`));
      release.write(
        'templates/all.yaml',
        SUPPLIED +
          PASSWORD +
          object('ConfigMap', 'app', `data:\n  a: {{ ${greeting} | ${filter} }}`),
      );
      await expectStop(release.up(FIRST, { trustLookup: true }), UNTRUSTED);
    },
  );

  it('does not drop a field that only the API server sets', async () => {
    const service = object('Service', 'db', 'spec: { ports: [{ port: 1 }] }');
    const ip = 'dig "spec" "clusterIP" "" (lookup "v1" "Service" .Release.Namespace "db")';
    const release = chart(service + settings({ ip }));
    await release.up();
    release.apply(service);
    await expectStop(release.up(), UNTRUSTED);
  });

  it('shows that another application’s Secret exists, but not its value', async () => {
    const start = `{{ $p := ${found('Secret', 'shared', 'password')} | b64dec | required "none" }}`;
    const release = chart(start + settings({ a: '1' }));
    await expectStop(release.up(), 'CLI_HELM_FAILED');
    release.others.set('shared/password', 'not-for-this-chart');
    release.apply(live('held-by-witan-0123', 'shared'));
    await release.up();
    const source = { chart: release.chart, flags: [] };
    const preview = await previewChart(release.job(''), source, [
      `${release.namespace}/shared/password`,
    ]);
    expect(preview.files).toEqual(release.last?.files);
    for (const copy of [URL, 'htpasswd "app" $p']) {
      release.write('templates/all.yaml', start + secret({ copy }));
      await expectStop(release.up(), CONFLICT);
      expect(release.read).toEqual([]);
    }
  });
}

function passwordTests(chart: Chart, start: string): void {
  it('is read only when the chart needs it', async () => {
    const release = chart(start + PASSWORD + pod('checksum/secret: {{ sha256sum $p }}'));
    release.write('templates/NOTES.txt', `${LOOKED_UP}Use {{ $p }}`);
    await release.up();
    const password = release.value('db/password');
    const { notes } = await release.up('', { isUnreadable: true });
    expect([release.origin('db/password'), release.value('db/password'), release.read]).toEqual([
      'kept',
      '',
      [],
    ]);
    expect(notes.trim()).toBe('Use <held-by-witan>');
    const derived = { url: URL, hash: 'sha256sum $p', basic: 'print "app:" $p | b64enc' };
    release.write('templates/all.yaml', start + secret({ password: '$p', ...derived }));
    await release.up('', { isUnreadable: true });
    expect(release.read).toEqual(['db/password']);
    expect(Object.keys(derived).map((key) => release.value(`db/${key}`))).toEqual([
      `db://app:${password}@first/shop`,
      sha256(password),
      btoa(`app:${password}`),
    ]);
  });

  it('survives an uninstallation, and goes to Kubernetes when it is no longer held', async () => {
    const release = chart(start + PASSWORD);
    release.others.set('db/password', 'left over!');
    await release.up();
    expect(release.origin('db/password')).toBe('kept');
    await release.up('', { holds: false, isUnreadable: true });
    expect(release.value('db/password')).toBe('left over!');
  });

  it('comes from plain Helm only with --adopt', async () => {
    const release = chart(start + secret({ password: '$p', url: URL, mode: '"safe"' }));
    release.revision = 3;
    release.apply(object('Secret', 'db', 'stringData: { password: "p@ss word", mode: unsafe }'));
    await expectStop(release.up(), 'CLI_HELD_VALUE_NOT_ADOPTED');
    await release.up('', { adopt: true });
    expect([release.origin('db/password'), release.value('db/mode')]).toEqual(['adopted', 'safe']);
    expect(release.value('db/url')).toBe('db://app:p@ss word@first/shop');
    expect(release.printed).toContain('the host has seen');
  });

  it('of plain Helm is not replaced by one from an earlier installation', async () => {
    const release = chart(start + PASSWORD);
    release.revision = 1;
    release.apply(live('inUseNow'));
    release.others.set('db/password', 'leftOver');
    await expectStop(release.up('', { adopt: true }), CONFLICT);
  });

  it('of 0.3.0 comes from the Coordinators, never from a placeholder', async () => {
    const release = chart(start + PASSWORD);
    release.revision = 1;
    release.apply(live('held-by-witan-0123'));
    await expectStop(release.up('', { adopt: true }), CONFLICT);
    release.others.set('db/password', 'imported');
    await release.up();
    expect(release.origin('db/password')).toBe('kept');
  });
}

function originTests(chart: Chart): void {
  it('names the origin and the inputs of each key', async () => {
    const release = chart(
      secret({
        a: '.Values.password',
        b: '"changeme"',
        c: 'randAscii 20',
        d: 'randBytes 32 | b64dec',
        e: 'print .Values.token "salt" | sha1sum',
        f: 'ternary "on" "off" .Values.debug',
      }),
    );
    const argv = `${FIRST},token=abc,debug=false`;
    const summary = async (given: string): Promise<string> =>
      [...(await release.up(given)).held.values()]
        .map(({ origin, inputs }) => [origin, ...inputs].join(':'))
        .join(' ');
    expect(await summary(argv)).toBe(
      'supplied:password default generated generated supplied:token default',
    );
    expect(await summary(`${argv},debug=true`)).toBe(
      'supplied:password kept kept kept supplied:token supplied:debug',
    );
  });

  it('takes a default for the user’s only if it depends on a value', async () => {
    const release = chart(secret({ password: '"postgres"', user: '.Values.user' }));
    await release.up('--set user=postgres');
    expect([release.origin('db/password'), release.origin('db/user')]).toEqual([
      'default',
      'supplied',
    ]);
  });
}

function keepingTests(chart: Chart): void {
  it('keeps the password in a URL whose host changes', async () => {
    const release = chart(RANDOM + secret({ url: URL }));
    await release.up();
    const url = release.value('db/url');
    await release.up('--set host=elsewhere');
    expect(release.value('db/url')).toBe(url.replace('first', 'elsewhere'));
    release.stored.set('db/url', 'something else');
    await expectStop(release.up(), CONFLICT);
    await release.up('', { keepStored: 'db/url' });
    expect(release.value('db/url')).toBe('something else');
  });

  it('keeps a salted hash until its password changes', async () => {
    const release = chart(SUPPLIED + secret({ auth: 'htpasswd "app" $p' }));
    await release.up(FIRST);
    await release.up(FIRST);
    expect(release.origin('db/auth')).toBe('kept');
    await release.up(SECOND);
    const hash = release.value('db/auth').slice('app:'.length);
    expect([release.origin('db/auth'), rehash(hash, 'battery-staple')]).toEqual(['supplied', hash]);
  });

  it.each([
    ['prefers its lookup', LOOKED_UP + PASSWORD],
    [
      'has an installation hook',
      SUPPLIED + secret({ password: '$p' }, 'helm.sh/hook: pre-install'),
    ],
    ['salts it', SUPPLIED + secret({ password: 'print $p (randAlpha 9) | sha256sum' })],
    [
      'encodes it with a random part',
      SUPPLIED + secret({ password: 'print $p (randAlpha 9) | b64enc' }),
    ],
  ])('does not ignore a new password if the chart %s', async (_name, template) => {
    const release = chart(template);
    await release.up(FIRST);
    await release.up(FIRST);
    const old = release.value('db/password');
    await expectStop(release.up(SECOND), CONFLICT);
    await release.up(SECOND, { replace: 'db' });
    expect(release.stored.get('db/password')).not.toBe(old);
  });
}

function saltTests(chart: Chart): void {
  it('does not take an encoded PEM file for a ciphertext of an unused password', async () => {
    const release = chart(secret({ key: 'genPrivateKey "ecdsa" | b64enc' }));
    await release.up(SECOND);
    await release.up(SECOND, { isUnreadable: true });
    expect(release.origin('db/key')).toBe('kept');
  });

  it('does not ignore a salted password whose previous value is unknown or unset', async () => {
    const release = chart(SUPPLIED + secret({ password: 'print $p (randAlpha 9) | sha256sum' }));
    await release.up();
    await expectStop(release.up(SECOND, { isUnreadable: true }), CONFLICT);
    await expectStop(release.up(SECOND), CONFLICT);
    await release.up(SECOND, { isUnreadable: true, keepStored: 'db' });
    expect(release.origin('db/password')).toBe('kept');
    await release.up(SECOND, { isUnreadable: true, replace: 'db' });
    expect(release.origin('db/password')).not.toBe('kept');
  });
}

function certificateTests(chart: Chart): void {
  it('keeps a certificate with its key and its CA', async () => {
    const release = chart(TLS);
    await release.up();
    expectChain(release);
    const before = release.settings();
    await release.up();
    expectChain(release);
    expect([release.settings(), release.origin('db/tls.crt')]).toEqual([before, 'kept']);
    await expectStop(release.up('--set host=other'), CONFLICT);
    await expectStop(release.up('', { replace: 'db/tls.key' }), CONFLICT);
    await release.up('--set host=other', { replace: 'db' });
    expectChain(release);
    // Without a record, only the CA that has signed the certificate is taken from the cluster.
    const current = release.settings();
    release.last = undefined;
    release.apply(object('ConfigMap', 'app', `data: ${JSON.stringify(before)}`));
    await expectStop(release.up('--set host=other'), CONFLICT);
    release.apply(object('ConfigMap', 'app', `data: ${JSON.stringify(current)}`));
    await release.up('--set host=other');
    expect(release.settings()).toEqual(current);
  });
}

function untouchedTests(chart: Chart): void {
  const hook = RANDOM + secret({ password: '$p' }, 'helm.sh/hook: pre-install');
  const lasting = secret({ password: '$p' }, 'helm.sh/resource-policy: keep');
  const kept = `{{ if .Release.IsInstall }}${RANDOM}${lasting}{{ end }}`;

  describe.each([
    ['an installation hook', hook, 0],
    ['a kept Secret', kept, 1],
  ])('%s', (_name, template, files) => {
    it.each([true, false])('keeps its value (held: %s)', async (holds) => {
      const release = chart(template + pod(''));
      await release.up('', { holds });
      const password = release.value('db/password');
      await release.up('', { holds });
      expect((await release.up()).kept).toHaveLength(files);
      expect([release.value('db/password'), release.origin('db/password')]).toEqual([
        password,
        holds ? 'kept' : 'adopted',
      ]);
      await expectStop(release.up('', { holds: false }), CONFLICT);
    });

    it('of plain Helm keeps its value', async () => {
      const release = chart(template);
      release.revision = 1;
      release.apply(live('original'));
      await expectStop(
        release.up('', { holds: false, strict: true }),
        'CLI_HELD_VALUE_NOT_ADOPTED',
      );
      await release.up('', { holds: false });
      expect(release.value('db/password')).toBe('original');
    });
  });

  it.each([
    ['a\n  b: c', UNTRUSTED],
    ['a, b: c', CONFLICT],
  ])('takes no YAML from a live Secret: %j', async (value, code) => {
    const release = chart(LOOKED_UP + object('Secret', 'db', 'stringData: { password: {{ $p }} }'));
    release.revision = 1;
    release.apply(live(value));
    await expectStop(release.up('', { holds: false }), code);
  });
}

function copyTests(chart: Chart): void {
  const starts = { supplied: SUPPLIED, generated: RANDOM, 'looked-up': LOOKED_UP };
  it.each([
    ['supplied', 'print "monitor:" $p | b64enc'],
    ['supplied', 'splitList "" $p | reverse | join "."'],
    ['supplied', 'print (randAlpha 9) "\\n" (adler32sum $p)'],
    ['supplied', 'print (randAlpha 9) (b32enc $p)'],
    ['supplied', 'htpasswd "app" $p'],
    ['generated', 'print "monitor:" $p | b64enc'],
    ['generated', 'print "salt" $p | sha256sum'],
    ['generated', 'bcrypt $p'],
    ['looked-up', 'adler32sum $p'],
  ] as const)('stops for a %s password in: %s', async (kind, copy) => {
    const release = chart(starts[kind] + PASSWORD + settings({ copy }));
    const fields = { secret: `${release.namespace}/db/password`, path: 'ConfigMap app: data.copy' };
    await expect(release.up(kind === 'supplied' ? FIRST : '')).rejects.toMatchObject({
      code: EXPOSED,
      fields,
    });
  });

  it('stops for a comment, and for the password of a held file', async () => {
    const file = secret({ config: 'print "port=1\\npassword=" .Values.word' });
    const release = chart(`${file}${settings({ a: '1' })}# {{ .Values.word | adler32sum }}`);
    await expectStop(release.up('--set word=correct-horse'), EXPOSED);
  });

  it('keeps a copy consistent under --expose-secret', async () => {
    const release = chart(
      RANDOM + PASSWORD + settings({ copy: 'sha256sum $p', salted: 'print "x" $p | sha1sum' }),
    );
    await release.up('', { expose: 'db' });
    const before = release.settings();
    await release.up('', { expose: 'db' });
    expect(release.settings()).toEqual(before);
  });

  it('accepts settings, checksums, random names and timestamps', async () => {
    const shared = { user: '.Values.user', host: '.Values.host', port: 'toString .Values.port' };
    const release = chart(
      secret({ ...shared, password: '.Values.password', key: 'uuidv4', config: 'toYaml .Values' }) +
        settings({ ...shared, image: '.Values.image', at: 'now' }) +
        pod(
          'checksum/secret: {{ sha256sum .Values.password }}, rollme: {{ randAlpha 5 | quote }}',
        ) +
        object('Pod', 'hook-{{ randAlpha 8 | lower }}', '', 'helm.sh/hook: post-install'),
    );
    const argv =
      '--set user=administrator,host=db.example.com,port=5432,password=postgres,image=postgres';
    await release.up(argv);
    expect((await release.up(argv)).kept).toEqual([]);
    expect(release.renderings).toBe(3);
  });
}

function userListTests(chart: Chart): void {
  it.each([
    ['basicAuthUsers.job', 'bcrypt $p'],
    ['basicAuthUsers.user', 'bcrypt $p'],
    ['access.job', 'bcrypt $p'],
    ['users.job', '$p'],
    ['passwords.job', 'sha256sum $p'],
  ])('stops for a copy of %s, which a list of users has as: %s', async (path, entry) => {
    const web = `print "all:\\n  job: " (${entry})`;
    const list = `{{ $p := .Values.${path} }}${secret({ web })}`;
    const release = chart(list + settings({ header: 'print "job:" $p | b64enc' }));
    await expectStop(release.up(`--set ${path}=correct-horse`), EXPOSED);
  });

  it('stops for a copy of a hashed password that is part of another password', async () => {
    const web = 'print (bcrypt .Values.access.job) " " (bcrypt .Values.adminPassword)';
    const header = 'print "job:" .Values.access.job | b64enc';
    const values = '--set access.job=correct-horse,adminPassword=correct-horse-2';
    await expectStop(chart(secret({ web }) + settings({ header })).up(values), EXPOSED);
  });

  it('does not take the settings of users for passwords', async () => {
    const role = '.Values.users.default_role';
    const release = chart(secret({ web: `print "all:\\n  role: " ${role}` }) + settings({ role }));
    await release.up('--set users.default_role=Read-Only-Viewer');
    expect(release.settings()).toEqual({ role: 'Read-Only-Viewer' });
  });

  it('accepts a list of users whose names are public', async () => {
    const web = 'print "all:\\n" (htpasswd .Values.users.name .Values.users.job)';
    const release = chart(secret({ web }) + settings({ name: '.Values.users.name' }));
    await release.up('--set users.name=administrator,users.job=correct-horse');
    expect(release.settings()).toEqual({ name: 'administrator' });
  });
}

const hasServer = ['helm', 'kubectl', 'kube-apiserver', 'etcd'].every(isInstalled);
const needs = skipUnless(hasServer, 'helm, kubectl, kube-apiserver or etcd is not installed');

describe('rendering a chart', { ...needs, timeout: 300_000 }, () => {
  const helm = spawnSync('sh', ['-c', 'command -v helm'], { encoding: 'utf8' }).stdout.trim();
  const helm3 = findHelm(3);
  const chart: Chart = (template) => new ChartRelease(server, helm, template);
  beforeAll(() => (server = new ApiServer()).start(), 200_000);
  afterAll(() => server.stop(), 300_000);

  describe('with Helm 4', () => {
    renderingTests(chart);
    valueTests(chart);
  });
  describe('with Helm 3', skipUnless(helm3 !== undefined, 'helm3 is not installed'), () => {
    const older: Chart = (template) => new ChartRelease(server, helm3 ?? '', template);
    renderingTests(older);
    valueTests(older);

    it('keeps all objects if a post-renderer drops the comments', async () => {
      const release = older(RANDOM + PASSWORD + settings({ a: '1' }) + pod('helm.sh/hook: test'));
      release.write('../kustomization.yaml', '{ resources: [all.yaml], namePrefix: my- }');
      const script = '#!/bin/sh\ncd "${0%/*}" && cat > all.yaml && kubectl kustomize\n';
      const { files } = await release.up(`--post-renderer ${release.write('../patch', script)}`);
      expect(objectsIn(files, '').map((one) => one.metadata.name)).toEqual([
        'my-app',
        'my-db',
        'app',
      ]);
    });
  });
  describe('lookup', () => {
    lookupTests(chart);
  });
  describe('a random password', () => {
    passwordTests(chart, RANDOM);
  });
  describe('a password that the chart looks up', () => {
    passwordTests(chart, LOOKED_UP);
  });
  describe('held values', () => {
    originTests(chart);
    keepingTests(chart);
    saltTests(chart);
  });
  describe('certificates', () => {
    certificateTests(chart);
  });
  describe('existing objects', () => {
    untouchedTests(chart);
  });
  describe('copies', () => {
    copyTests(chart);
    userListTests(chart);
  });
});
