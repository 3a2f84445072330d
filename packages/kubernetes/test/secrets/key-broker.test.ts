/** The guest components' configuration for private and encrypted images. */
import { gzipSync } from 'node:zlib';
import { rootCertificates } from 'node:tls';
import { readInitdata, writeInitdata } from '@witan/manifest';
import { expect, it } from 'vitest';
import { INITDATA_ANNOTATION, unmetConditions, type TransformSettings } from '../../src/index.ts';
import { IMAGE, pod, SETTINGS, transform } from '../support/deployments.ts';
import { guestsOf } from '../support/guest.ts';

const LOGIN = { 'witan.dev/registry-credentials': 'default/registry/login' };
const KEYS = { 'witan.dev/image-keys': 'default/image-key/a, default/image-key/b' };
const PULL_SECRETS = '  imagePullSecrets: [{ name: registry }]\n';
const CA = `${rootCertificates[0] ?? ''}\n`;
const BROKER: Partial<TransformSettings> = {
  keyBroker: 'broker.witan.svc:7072',
  coordinator: { ...SETTINGS.coordinator, rootCertificatePem: 'ROOT\n' },
};

const annotated = (annotations: Record<string, string>, more = ''): string =>
  pod(more, `  annotations: ${JSON.stringify(annotations)}\n`);
const ownInitdata = (texts: Record<string, string>): Record<string, string> => ({
  [INITDATA_ANNOTATION]: gzipSync(writeInitdata(texts)).toString('base64'),
});

function generate(input: string, settings = BROKER) {
  const { yaml, workloads } = transform(input, settings);
  const [workload] = workloads;
  if (workload === undefined) throw new Error('the input has a pod');
  return { yaml, ...workload, texts: readInitdata(workload.initdata) };
}

it('measures the address and the root CA, and grants the secrets (I12)', () => {
  const made = generate(annotated({ ...LOGIN, ...KEYS }, PULL_SECRETS));
  expect(made.texts.get('aa.toml')).toContain(
    'url = "https://broker.witan.svc:7072"\ncert = "ROOT',
  );
  expect(made.texts.get('cdh.toml')).toContain('kbs_cert = "ROOT\\n"');
  expect(made.texts.get('cdh.toml')).toContain('_uri = "kbs:///default/registry/login"');
  expect(made).toMatchObject({
    brokerSecrets: ['default/registry/login', 'default/image-key/a', 'default/image-key/b'],
    warnings: [],
  });
  expect(generate(made.yaml).yaml).toBe(made.yaml);
});

it('leaves the image settings alone for a pod that only needs keys', () => {
  expect(generate(annotated(KEYS)).texts.get('cdh.toml')).not.toContain('[image]');
});

it('adds the CAs of private registries', () => {
  const { texts } = generate(annotated({ ...LOGIN, 'witan.dev/registry-ca': CA + CA }));
  const list = /^extra_root_certificates = (.*)$/m.exec(texts.get('cdh.toml') ?? '')?.[1];
  expect(JSON.parse(list ?? '')).toHaveLength(2);
});

it('needs no key broker for a CA or a proxy', () => {
  const annotations = {
    'witan.dev/registry-ca': CA,
    'witan.dev/registry-proxy': 'http://proxy:3128',
    'witan.dev/registry-no-proxy': 'localhost, .internal, 127.0.0.0/8, ::1, 10.0.0.0/8',
  };
  const { texts, yaml, brokerSecrets, warnings } = generate(annotated(annotations), {});
  expect([texts.has('aa.toml'), brokerSecrets, warnings]).toEqual([false, [], []]);
  expect(texts.get('cdh.toml')?.replace(/"-----.*"/, 'CA')).toBe(`# Written by witan generate.
[kbc]
name = "offline_fs_kbc"
url = ""

[image]
extra_root_certificates = [CA]

[image.image_pull_proxy]
https_proxy = "http://proxy:3128"
http_proxy = "http://127.0.0.1:0"
no_proxy = ".internal,10.0.0.0/8"
`);
  expect(generate(yaml, {}).yaml).toBe(yaml);
});

it('repeats the image settings of the kernel command line, which its table replaces (I13)', () => {
  const line =
    'quiet agent.https_proxy=http://old agent.https_proxy=http://site:1 agent.no_proxy=a,b ' +
    'agent.image_policy_file=kbs:///a/b/policy agent.enable_signature_verification=true ' +
    'agent.image_registry_auth=kbs:///a/b/auth agent.aa_kbc_params=cc_kbc::http://trustee:8080';
  const settings = { ...BROKER, commandLines: new Map([['kata-qemu-snp', line]]) };
  const [withLogin, withCa] = [LOGIN, { 'witan.dev/registry-ca': CA }].map((annotations) =>
    generate(annotated(annotations), settings).texts.get('cdh.toml'),
  );
  for (const text of [withLogin, withCa]) {
    expect(text).toContain('image_security_policy_uri = "kbs:///a/b/policy"\n');
    expect(text).toMatch(/_proxy]\nhttps_proxy = "http:..site:1"\n.*:0"\nno_proxy = "a,b"\n/);
  }
  expect(withLogin).toContain('credentials_uri = "kbs:///default/registry/login"');
  expect(withCa).toContain('credentials_uri = "kbs:///a/b/auth"');
  expect(withCa).toContain('[kbc]\nname = "cc_kbc"\nurl = "http://trustee:8080"\n');
});

it("combines the installation's settings with those of the pod", () => {
  const settings = { ...BROKER, network: { registryCa: ['SITE'], proxy: 'http://site:1' } };
  const own = { ...LOGIN, 'witan.dev/registry-ca': CA, 'witan.dev/registry-proxy': 'http://pod:1' };
  expect(generate(annotated(own), settings).texts.get('cdh.toml')).toMatch(
    /"SITE", "-----.*https_proxy = "http:..pod:1"/s,
  );
  const { yaml, texts } = generate(annotated(ownInitdata({ 'aa.toml': '[log]\n' })), settings);
  expect(texts.get('cdh.toml')).toContain('http://site:1');
  expect(generate(yaml, settings).yaml).toBe(yaml);
  expect(generate(yaml).texts.has('cdh.toml')).toBe(false);
  const kept = generate(annotated(ownInitdata({ 'cdh.toml': '[kbc]\n' })), settings);
  expect([kept.texts.get('cdh.toml'), kept.warnings.length]).toEqual(['[kbc]\n', 1]);
});

it("leaves images on Kata's trusted storage", () => {
  const disk =
    '    volumeDevices: [{ name: disk, devicePath: /dev/trusted_store }]\n' +
    '  volumes: [{ name: disk, persistentVolumeClaim: { claimName: disk } }]\n';
  const settings = { smallRunClasses: ['kata-qemu-snp'] };
  expect([pod(), pod(disk)].map((one) => generate(one, settings).texts.has('cdh.toml'))).toEqual([
    true,
    false,
  ]);
});

it.each(['/dev', '/dev/shm/'])('keeps images out of reach of the hostPath %s', async (path) => {
  const yaml = pod(
    '    volumeMounts: [{ name: guest, mountPath: /guest }]\n' +
      `  volumes: [{ name: guest, hostPath: { path: ${path} } }]\n`,
  );
  const settings = { smallRunClasses: ['kata-qemu-snp'] };
  expect(generate(yaml, settings).texts.has('cdh.toml')).toBe(false);
  const { texts } = generate(pod(), settings);
  const guests = await guestsOf(yaml, { [IMAGE]: { Entrypoint: ['/app'] } });
  const unmet = guests.flatMap(
    ({ policy }) => unmetConditions({ pod: policy, texts, settings: {}, spec: {} }).ownContainers,
  );
  expect(unmet).toEqual([expect.stringContaining('through /guest')]);
});

it('keeps containerd from unpacking encrypted images', () => {
  const handlerOf = (annotations: Record<string, string>, settings = BROKER): string | undefined =>
    /runtime-handler"?: ?"?([\w-]+)/.exec(generate(annotated(annotations), settings).yaml)?.[1];
  const key = 'io.containerd.cri.runtime-handler';
  expect(handlerOf(KEYS)).toBe('kata-qemu-snp');
  expect(handlerOf({ ...KEYS, [key]: 'kata-qemu-tdx' })).toBe('kata-qemu-snp');
  expect(handlerOf({ ...KEYS, [key]: 'mine' })).toBe('mine');
  expect(handlerOf(LOGIN)).toBeUndefined();
  expect(handlerOf(KEYS, { ...BROKER, containerRuntime: 'cri-o' })).toBeUndefined();
});

it('removes its files with the annotation', () => {
  const { yaml } = generate(annotated(LOGIN));
  const { texts, brokerSecrets } = generate(yaml.replace('default/registry/login', ''));
  expect([texts.has('aa.toml'), texts.has('cdh.toml'), brokerSecrets]).toEqual([false, false, []]);
});

it('configures no broker that the guest cannot verify (I13)', () => {
  const { texts, warnings } = generate(annotated(LOGIN), { keyBroker: BROKER.keyBroker });
  expect(texts.has('cdh.toml')).toBe(false);
  expect(warnings).toEqual([expect.stringContaining('--pin-cluster')]);
});

it('warns about imagePullSecrets unless the guest has credentials', () => {
  const warningsOf = (annotations: Record<string, string>): readonly string[] =>
    generate(annotated(annotations, PULL_SECRETS)).warnings;
  const warning = expect.stringContaining('cannot pull a private image') as unknown;
  expect([warningsOf({}), warningsOf(KEYS)]).toEqual([[warning], [warning]]);
  expect(warningsOf(ownInitdata({ 'cdh.toml': '[kbc]\n' }))).toEqual([]);
});

it("warns about the imagePullSecrets of the pod's service account", () => {
  const account =
    '---\napiVersion: v1\nkind: ServiceAccount\nmetadata: { name: puller }\n' +
    PULL_SECRETS.trimStart();
  expect(generate(pod('  serviceAccountName: puller\n') + account).warnings).toHaveLength(1);
  expect(generate(pod() + account).warnings).toEqual([]);
});

it('needs the address of the key broker', () => {
  expect(() => generate(annotated(LOGIN), {})).toThrow(
    expect.objectContaining({ code: 'KUBERNETES_KEY_BROKER_MISSING' }),
  );
});

it.each<[string, Record<string, string>]>([
  ['a name with one part', { 'witan.dev/registry-credentials': 'login' }],
  ['two logins', { 'witan.dev/registry-credentials': 'a/b/c,a/b/d' }],
  ['a name with a quote', { 'witan.dev/image-keys': 'a/b/c"' }],
  ['a proxy without a scheme', { 'witan.dev/registry-proxy': 'proxy:3128' }],
  ['a proxy with a password', { 'witan.dev/registry-proxy': 'http://a:b@proxy' }],
  ['an exception with a quote', { 'witan.dev/registry-no-proxy': 'a"' }],
  ['a CA with other text', { ...LOGIN, 'witan.dev/registry-ca': `${CA}secret` }],
  ['a damaged CA', { ...LOGIN, 'witan.dev/registry-ca': CA.replace('MII', 'AAA') }],
  ["the pod's own aa.toml", { ...LOGIN, ...ownInitdata({ 'aa.toml': '[log]\n' }) }],
])('refuses %s', (_name, annotations) => {
  expect(() => generate(annotated(annotations))).toThrow(
    expect.objectContaining({ code: 'KUBERNETES_FIELD_INVALID' }),
  );
});
