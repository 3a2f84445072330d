/** Held, imported and text secrets in `witan generate`, and the values of `witan secret set -f`. */
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readKubernetesValues } from '../../src/secrets/kubernetes-values.ts';
import { deployment, GenerateFixture, IMAGE } from '../support/generate-fixture.ts';

const secret = (name: string): string =>
  `---\napiVersion: v1\nkind: Secret\nmetadata: { name: ${name} }\n` +
  `stringData: { key: ${name}-value }\n`;
const annotations = { 'witan.dev/secrets': 'raw,admin:text', 'witan.dev/imported-secrets': 'api' };
const spec = {
  containers: [{ name: 'app', image: IMAGE, volumeMounts: [{ name: 'db', mountPath: '/db' }] }],
  volumes: [{ name: 'db', secret: { secretName: 'db' } }],
};
const TEXT = deployment('web', spec, { pod: { annotations } }) + secret('db') + secret('other');
let fixture: GenerateFixture;
let config: string;

beforeAll(async () => {
  fixture = await GenerateFixture.open();
  config = await fixture.write('c.yaml', 'options: { namespace: shop }\nsecrets: [{ name: d* }]\n');
});
afterAll(() => fixture.desk.close());

it('holds the Secrets of the configuration file, under the names that are imported', async () => {
  const { warnings, stderr } = await fixture.generate(TEXT, '--config', config);
  expect(warnings.join(), stderr).toContain('witan secret set: api, shop/db/key');
  const made = (name: string): Promise<string> =>
    readFile(fixture.desk.path(`made/${name}`), 'utf8');
  expect(await made('in.yaml')).not.toContain('db-value');
  expect(JSON.parse(await made('manifest.json'))).toMatchObject({
    workloads: {
      web: {
        secrets: ['raw', { name: 'admin', format: 'text' }],
        importedSecrets: ['api', 'shop/db/key'],
      },
    },
  });
  const [input, output] = [[fixture.desk.path('in.yaml')], [fixture.desk.path('made/in.yaml')]];
  const values = await readKubernetesValues(input, { config }, undefined);
  expect([...values].map(([name, value]) => `${name}=${Buffer.from(value).toString()}`)).toEqual([
    'shop/db/key=db-value',
  ]);
  expect([...(await readKubernetesValues(input, {}, 'other')).keys()]).toEqual([
    'default/other/key',
  ]);
  await expect(readKubernetesValues(input, {}, undefined)).rejects.toThrow('no held Secret');
  await expect(readKubernetesValues(output, {}, undefined)).rejects.toThrow('only empty values');
});

it('lists each Secret that is measured but not held among the protections (I13)', async () => {
  const env = [{ name: 'KEY', valueFrom: { secretKeyRef: { name: 'variable', key: 'key' } } }];
  const file = { name: 'file', mountPath: '/etc/key', subPath: 'key' };
  const volumeMounts = [file, { name: 'db', mountPath: '/db' }];
  const volumes = [...spec.volumes, { name: 'file', secret: { secretName: 'file' } }];
  const containers = [{ name: 'app', image: IMAGE, env, volumeMounts }];
  const secrets = ['db', 'file', 'variable'].map(secret).join('');
  const listed = async (...more: readonly string[]): Promise<string | undefined> => {
    const text = deployment('web', { containers, volumes }) + secrets;
    const { stdout } = await fixture.generate(text, ...more);
    return /which are not held: ([^"]*)/.exec(stdout)?.[1];
  };
  expect(await listed()).toBe('db/key, file/key, variable/key');
  expect(await listed('--config', config)).toBe('file/key, variable/key');
  expect(await listed('--hold-secrets')).toBeUndefined();
});

it('refuses a rule without a Secret, and an output that replaces the only copy', async () => {
  const wrong = await fixture.write('wrong.yaml', 'secrets: [{ name: bd }]\n');
  expect((await fixture.generate(TEXT, '--config', wrong)).error?.description).toContain(
    'no match',
  );
  const inPlace = await fixture.generate(TEXT, '--config', config, '--out', fixture.desk.directory);
  expect(inPlace.error?.code).toBe('CLI_FILE_EXISTS');
  expect(await readFile(fixture.desk.path('in.yaml'), 'utf8')).toBe(TEXT);
});

it('does not give a held value to the host because its mark is missing', async () => {
  await fixture.generate(TEXT, '--config', config);
  const manifest = await readFile(fixture.desk.path('made/manifest.json'), 'utf8');
  const again = ['--namespace', 'shop', '--keep', await fixture.write('former.json', manifest)];
  expect((await fixture.generate(TEXT, ...again)).error?.code).toBe('KUBERNETES_SECRET_NOT_HELD');
  const released = TEXT.replace(
    '{ name: db }',
    '{ name: db, annotations: { witan.dev/held: "false" } }',
  );
  expect((await fixture.generate(released, ...again)).error).toBeUndefined();
});

it('imports neither invalid base64 nor the emptied Secret of another namespace', async () => {
  const read = async (text: string): Promise<unknown> =>
    await readKubernetesValues([await fixture.write('s.yaml', text)], {}, 'db');
  await expect(read(secret('db').replace('stringData', 'data'))).rejects.toThrow('base64');
  const emptied = secret('db')
    .replace('name: db', 'name: db, namespace: b')
    .replace('db-value', '""');
  await expect(read(secret('db') + emptied)).rejects.toThrow('only empty values');
});

it('holds all Secrets with one option, also in variables, and imports the same keys', async () => {
  const env = [{ name: 'KEY', valueFrom: { secretKeyRef: { name: 'other', key: 'key' } } }];
  const unset = secret('unset').replace('unset-value', '""');
  const containers = [{ ...spec.containers[0], env }];
  const text = deployment('web', { ...spec, containers }) + secret('db') + secret('other') + unset;
  for (const more of [[], ['--no-policy']]) {
    const { warnings, stderr } = await fixture.generate(text, '--hold-secrets', ...more);
    expect(warnings.join(), stderr).toContain('secret set: default/db/key, default/other/key');
    const made = await readFile(fixture.desk.path('made/in.yaml'), 'utf8');
    expect(made).not.toContain('-value');
    expect(made).toMatch(/--variable=KEY\W+--from-image/);
  }
  const read = (name: string) =>
    readKubernetesValues([fixture.desk.path(name)], { holdSecrets: true }, undefined);
  const names = ['db', 'other', 'unset'].map((name) => `default/${name}/key`);
  expect([...(await read('in.yaml')).keys()]).toEqual(names);
  await expect(read('made/in.yaml')).rejects.toThrow('only empty values');
});

it('reports a tag once, and does not ask for the entrypoint of its placeholder', async () => {
  const env = [{ name: 'KEY', valueFrom: { secretKeyRef: { name: 'db', key: 'key' } } }];
  const containers = [{ name: 'app', image: 'registry.example.com/unlisted:1', env }];
  const text = deployment('web', { containers }) + secret('db');
  const { error, stdout, stderr } = await fixture.generate(text, '--hold-secrets', '--no-policy');
  expect(error?.code).toBe('KUBERNETES_IMAGE_NOT_PINNED');
  expect(stdout + stderr).not.toContain('placeholder.invalid');
});
