/** Secrets that Witan holds: the output has the same files, and neither values nor their hashes. */
import { createHash } from 'node:crypto';
import { describeError } from '@witan/core';
import { readInitdata } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import type { PodSpec } from '../../src/objects/api-types.ts';
import { readSources, transformDeployment } from '../../src/index.ts';
import { advising, IMAGE, SETTINGS, transform } from '../support/deployments.ts';
import { guestsOf, refusalsOf } from '../support/guest.ts';

const PASSWORD = 'correct-horse-battery';
const WHOLE = { secret: { secretName: 'db' } };
const MOUNT = { name: 'login', mountPath: '/login' };

interface Parts {
  readonly volume?: object;
  readonly container?: object;
  readonly annotations?: object;
  readonly secret?: object;
  readonly held?: string;
  readonly password?: string;
}

function deployment(parts: Parts = {}): string {
  const { volume = WHOLE, container, annotations = {}, held = 'true', password = PASSWORD } = parts;
  const spec = {
    runtimeClassName: 'kata-qemu-snp',
    containers: [{ name: 'app', image: IMAGE, volumeMounts: [MOUNT], ...container }],
    volumes: [{ name: 'login', ...volume }],
  };
  const secret = {
    kind: 'Secret',
    metadata: { name: 'db', annotations: { 'witan.dev/held': held } },
    data: { password: Buffer.from(password).toString('base64') },
    stringData: { user: 'administrator' },
    ...parts.secret,
  };
  const pod = { kind: 'Pod', metadata: { name: 'web', annotations }, spec };
  const map = { kind: 'ConfigMap', metadata: { name: 'conf' }, data: { 'app.conf': 'a=1' } };
  return [pod, secret, map].map((one) => stringify({ apiVersion: 'v1', ...one })).join('---\n');
}

function settingsOf(text: string): { contents: object; modes: object } {
  const initdata = transform(text).workloads[0]?.initdata ?? new Uint8Array();
  return JSON.parse(readInitdata(initdata).get('witan.json') ?? '') as ReturnType<
    typeof settingsOf
  >;
}

describe('a held Secret', () => {
  it('leaves an output that does not depend on its values, and is stable', () => {
    const outputOf = (password: string): string => {
      const checksum = createHash('sha256').update(password).digest('hex');
      const annotations = { 'checksum/secret': checksum, commit: 'c'.repeat(40) };
      return transform(deployment({ password, annotations })).yaml;
    };
    const yaml = outputOf(PASSWORD);
    expect(outputOf('another-password')).toBe(yaml);
    expect(transform(yaml)).toMatchObject({ yaml, workloads: [{ warnings: [] }] });
    const [pod, secret] = parseAllDocuments(yaml).map((one) => one.toJS() as object);
    expect(secret).toMatchObject({ data: { password: '' }, stringData: { user: '' } });
    expect(pod).toMatchObject({ metadata: { annotations: { commit: 'c'.repeat(40) } } });
    expect(transform(deployment({ held: 'false' })).yaml).toContain('administrator');
  });

  it('keeps paths and modes in a projected volume, and grants only the mounted keys', () => {
    const items = [{ key: 'password', path: 'db/pass', mode: 0o400 }];
    const sources = [{ secret: { name: 'db', items } }, { configMap: { name: 'conf' } }];
    const text = deployment({ volume: { projected: { defaultMode: 0o444, sources } } });
    expect(settingsOf(text)).toMatchObject({
      contents: { login: { 'db/pass': 'imported:default/db/password', 'app.conf': /^sha256:/ } },
      modes: { login: { 'db/pass': 0o400, 'app.conf': 0o444 } },
    });
    expect(transform(text).workloads[0]?.importedSecrets).toEqual(['default/db/password']);
  });

  it('can be mounted by directory with subPath, and runs under its policy', async () => {
    const items = [{ key: 'password', path: 'db/pass' }];
    const volumeMounts = [{ ...MOUNT, subPath: 'db' }];
    const volume = { secret: { secretName: 'db', items } };
    const text = deployment({ volume, container: { volumeMounts } });
    expect(settingsOf(text).contents).toEqual({
      'login-db': { pass: 'imported:default/db/password' },
    });
    const [guest] = await guestsOf(text, { [IMAGE]: { Cmd: ['/app'] } });
    expect(guest && refusalsOf(guest)).toEqual([]);
    const { containers, initContainers = [] } = (guest?.hosted.spec ?? {}) as PodSpec;
    const renewer = [...containers, ...initContainers].find(({ name }) => name === 'witan-renewer');
    expect(renewer?.volumeMounts).toContainEqual({
      name: 'login-db',
      mountPath: '/run/witan-contents/login-db',
    });
  });

  it('runs under its policy if only the Coordinators have it', async () => {
    const [pod = ''] = deployment({
      container: { envFrom: [{ secretRef: { name: 'db' } }] },
    }).split('---');
    const held = new Map([['password', 'default/db/password']]);
    const externalSecrets = [{ namespace: 'default', name: 'db', held }];
    const [guest] = await guestsOf(pod, { [IMAGE]: { Cmd: ['/app'] } }, { externalSecrets });
    expect(guest?.rego).toContain('password=<witan-secret:db/password>');
    expect(guest && refusalsOf(guest)).toEqual([]);
  });

  it('is mounted read-only, unless a mount point has to be created in it', () => {
    const mountOf = (container: object): unknown => {
      const [pod] = parseAllDocuments(transform(deployment({ container })).yaml);
      const fields = pod?.toJS() as { spec: PodSpec };
      return fields.spec.containers[0]?.volumeMounts?.[0];
    };
    expect(mountOf({})).toEqual({ ...MOUNT, readOnly: true });
    expect(mountOf({ volumeMounts: [MOUNT, { ...MOUNT, mountPath: '/login/b' }] })).toEqual(MOUNT);
  });

  const variable = (key: string): object => ({
    env: [{ name: 'VAR', valueFrom: { secretKeyRef: { name: 'db', key } } }],
  });
  const named = (name: string, key = 'witan.dev/held'): object => ({
    metadata: { name, annotations: { [key]: 'true' } },
  });

  it.each<readonly [string, Parts]>([
    ['a mounted directory', { container: { volumeMounts: [{ ...MOUNT, subPath: 'unknown' }] } }],
    ['not in witan.dev/changing', { annotations: { 'witan.dev/changing': '*' } }],
    ['only pods read', { secret: { type: 'kubernetes.io/dockerconfigjson' } }],
    [
      'type Opaque',
      { secret: { type: 'kubernetes.io/ssh-auth', data: { 'ssh-privatekey': 'YQ==' } } },
    ],
    ['disableNameSuffixHash', { secret: named('db-5c7fm2k9t4') }],
  ])('is refused with KUBERNETES_SECRET_NOT_HELD and the advice "%s"', (advice, parts) => {
    expect(() => transform(deployment(parts))).toThrow(advising(advice));
    const code = 'KUBERNETES_SECRET_NOT_HELD';
    expect(() => transform(deployment(parts))).toThrow(expect.objectContaining({ code }) as Error);
  });

  it('is not left in the output because of a typo', () => {
    expect(() => transform(deployment({ held: 'pasword' }))).toThrow(advising('password, user'));
    const secret = named('db', 'witan.dev/hold');
    expect(() => transform(deployment({ secret }))).toThrow(advising('witan.dev/held'));
  });

  it('has warnings for everything that the host still sees', () => {
    const container = { ...variable('user'), args: [`--password=${PASSWORD}`] };
    const outside = deployment().split('---')[0]?.replace('kata-qemu-snp', 'runc') ?? '';
    const result = transform(`${deployment({ held: 'password', container })}---\n${outside}`);
    expect(result.workloads[0]?.warnings.join()).toContain('variables VAR (Secret db)');
    expect(result.secretWarnings).toEqual([
      'Pod default/web is not confidential, so it gets empty values for default/db/password',
      'a.yaml has another copy of default/db/password or its hash, which the host sees',
    ]);
  });
});

describe('traces of a held value', () => {
  const withObject = (object: object, parts: Parts = {}): string =>
    `${deployment(parts)}---\n${stringify({ apiVersion: 'v1', ...object })}`;
  const base64 = (text: string): string => Buffer.from(text).toString('base64');
  const checksum = 'ab'.repeat(32);
  const other = (metadata: object, container: object = {}): object => ({
    kind: 'Pod',
    metadata: { name: 'other', ...metadata },
    spec: { containers: [{ name: 'app', image: IMAGE, ...container }] },
  });
  const user = { name: 'USER', valueFrom: { secretKeyRef: { name: 'db', key: 'user' } } };

  it.each([
    ['that uses another key', other({ annotations: { checksum } }, { env: [user] })],
    ['that does not use the Secret', other({ annotations: { 'checksum/secrets': checksum } })],
    ['if it is truncated', other({ annotations: { 'checksum/secret': checksum.slice(0, 8) } })],
  ])('a checksum is removed from a pod %s', (_what, pod) => {
    expect(transform(withObject(pod, { held: 'password' })).yaml).not.toContain('checksum');
  });

  it('checksums that stay are named', () => {
    const metadata = { labels: { hash: 'ab12cd34' }, annotations: { 'checksum/env': checksum } };
    const [warning] = transform(withObject(other(metadata))).secretWarnings;
    expect(warning).toContain('hash (Pod other), checksum/env (Pod other)');
  });

  const pem = '-----BEGIN KEY-----\nc2VjcmV0\n-----END KEY-----\n';
  const url = (password: string): string => base64(`postgres://shop:${password}@db/shop`);

  it.each([
    ['inside base64 data', PASSWORD, { kind: 'Secret', data: { url: url(PASSWORD) } }],
    ['in a URL', 'p@ss/word', { kind: 'Secret', data: { url: url('p%40ss%2Fword') } }],
    ['with several lines', pem, { kind: 'ConfigMap', data: { key: pem } }],
    ['without its newline', `${PASSWORD}\n`, { kind: 'ConfigMap', data: { a: `${PASSWORD};` } }],
  ])('a copy is found %s', (_what, password, object) => {
    const text = withObject({ metadata: { name: 'copy' }, ...object }, { password });
    expect(transform(text).secretWarnings.join()).toContain('copy of default/db/password');
  });

  it('copies get one warning for each key, and none for the name of a user', () => {
    const stringData = { username: 'postgres', password: PASSWORD };
    const secret = { kind: 'Secret', stringData };
    const metadata = { name: 'db', annotations: { 'witan.dev/held': 'true' } };
    const copies = ['a', 'b', 'c', 'd'].map((name) => ({
      name,
      text: stringify({
        apiVersion: 'v1',
        kind: 'Service',
        metadata: { name: `postgres-${name}`, labels: { login: PASSWORD } },
      }),
    }));
    const files = [
      { name: 'app', text: deployment({ secret: { ...secret, metadata } }) },
      ...copies,
    ];
    expect(transformDeployment(readSources(files), SETTINGS).secretWarnings).toEqual([
      expect.stringContaining('a, b, c and 1 more have another copy of default/db/password'),
    ]);
  });

  it.each([
    { labels: { 'witan.dev/held': 'true' } },
    { annotation: { 'witan.dev/held': 'true' } },
    { annotations: { 'wtian.dev/held': 'true' } },
    { annotations: null, 'witan.dev/held': 'true' },
  ])('a misplaced mark is an error: %j', (metadata) => {
    const secret = { metadata: { name: 'db', ...metadata } };
    expect(() => transform(deployment({ secret }))).toThrow(advising('witan.dev/held'));
  });

  it.each([
    ['data: { pin: 90817263 }', 'KUBERNETES_FIELD_WRONG_TYPE'],
    ['stringData: x90817263', 'KUBERNETES_FIELD_WRONG_TYPE'],
    ['stringData: { pin: *90817263 }', 'KUBERNETES_YAML_INVALID'],
    ['stringData:\n  pin: >x90817263', 'KUBERNETES_YAML_INVALID'],
    ['---\nx90817263', 'KUBERNETES_YAML_INVALID'],
  ])('the error for %j does not quote it', (lines, code) => {
    let error: unknown;
    try {
      transform(`${deployment()}---\napiVersion: v1\nkind: Secret\n${lines}\n`);
    } catch (thrown) {
      error = thrown;
    }
    expect(error).toMatchObject({ code });
    expect(describeError(error)).not.toContain('90817263');
  });
});
