/** Network settings: `install` records them, and Coordinators and pods get them. */
import { chmodSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import { gunzipSync } from 'node:zlib';
import { coordinatorProblems, rulesOf } from '@witan/kubernetes';
import { readInitdata } from '@witan/manifest';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readManifest } from '../../src/manifests/manifest-file.ts';
import {
  parseReferenceValuesFile,
  readReferenceValues,
} from '../../src/reference-values/reference-values-file.ts';
import { unapprovedField } from '../../src/workspace/approved-values.ts';
import { VALUES } from '../../testing/reference-values.ts';
import { Desk, type Said } from '../support/desk.ts';
import { IMAGE, KataFixture, SNP_RS, TCB } from '../support/kata-fixture.ts';

const REGISTRY = '--registry=registry.example.com/own';
const MIRROR = '--registry-mirror=docker.io=https://hub.example.com/v2/cache/';
const PROXY = '--proxy=http://proxy:3128';
const CLIENT = '[kbc]\nname = "cc_kbc"\n';

let desk: Desk;

beforeEach(async () => {
  desk = await Desk.open();
  const digest = `sha256:${'1'.repeat(64)}`;
  const images = ['coordinator', 'initializer', 'cli'].map(
    (key) => [key, { name: `localhost/witan/${key}`, digest }] as const,
  );
  await desk.write('images.json', { images: Object.fromEntries(images) });
  await desk.write('plain.json', VALUES);
});

afterEach(() => desk.close());

const witan = (...argv: readonly string[]): Promise<Said> =>
  desk.witan(argv, undefined, { WITAN_IMAGES: desk.path('images.json') });
const values = (): string => `--reference-values=${desk.path('values.json')}`;
const install = (...more: readonly string[]): Promise<Said> =>
  witan(
    'install',
    '--tee=snp',
    `--reference-values-from=${desk.path('plain.json')}`,
    values(),
    ...more,
  );
const upgrade = (...more: readonly string[]): Promise<Said> =>
  install(`--upgrade-from=${desk.path('values.json')}`, ...more);
const ownHub = async (text: string): Promise<string> =>
  `--settings=${await desk.write('settings.json', { 'cdh.toml': text })}`;

function entryOf(yaml: string, name = 'cdh.toml'): string | undefined {
  const packed = Buffer.from(/H4sI[\w+/=]+/.exec(yaml)?.[0] ?? '', 'base64');
  return readInitdata(gunzipSync(packed)).get(name);
}

async function generate(): Promise<Said> {
  const spec = { runtimeClassName: 'kata-qemu-snp', containers: [{ name: 'app', image: IMAGE }] };
  const pod = await desk.write('pod.json', {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'app' },
    spec,
  });
  await witan('owner', 'create', '--name=alice', `--out=${desk.directory}`);
  const files = [
    `--file=${pod}`,
    `--owner=${desk.path('alice.pub.pem')}`,
    `--out=${desk.path('made')}`,
  ];
  return await witan('generate', '--no-policy', values(), ...files);
}

it('gives Coordinators and pods the same cdh.toml and registry', async () => {
  const ca = `\uFEFF# Site CA\n${rootCertificates[0]}`.replaceAll('\n', '\r\n');
  const { stdout } = await install(
    REGISTRY,
    MIRROR,
    PROXY,
    '--proxy-except=.lan, b',
    `--registry-ca=${await desk.write('ca.pem', ca)}`,
    '--endorsements-mirror=kds=http://kds.lan',
  );
  expect(entryOf(stdout)?.replace(/"-----.*"/, 'CA')).toContain(`
[image]
extra_root_certificates = [CA]

[image.image_pull_proxy]
https_proxy = "http://proxy:3128"
http_proxy = "http://127.0.0.1:0"
no_proxy = ".lan,b"

[[image.registry_config.registry]]
prefix = "docker.io"

[[image.registry_config.registry.mirror]]
location = "hub.example.com/cache"
`);
  const policy = rulesOf(entryOf(stdout, 'policy.rego') ?? '')?.pod;
  expect(policy?.containers['coordinator']?.environment).toEqual(
    expect.arrayContaining([
      'WITAN_ENDORSEMENTS_MIRROR=kds=http://kds.lan',
      'WITAN_ENDORSEMENTS_PROXY=http://proxy:3128',
      'NO_PROXY=.lan,b',
    ]),
  );
  expect(policy && coordinatorProblems(policy)).toEqual([]);
  expect((await generate()).stderr).not.toContain('cannot pull');
  const pod = await desk.read('made/pod.json');
  expect(entryOf(pod)).toBe(entryOf(stdout));
  expect(pod).toContain('registry.example.com/own/initializer@');
  expect((await upgrade()).stdout).toBe(stdout);
});

it('changes only the settings that an upgrade names', async () => {
  expect((await install(MIRROR, PROXY, '--endorsements-offline')).stdout).toContain('_OFFLINE');
  const { stdout, stderr } = await upgrade('--proxy=');
  expect(stderr).toContain('lack the kernel command line');
  expect(stderr).toContain('Changed --proxy from http://proxy:3128 to none.');
  expect(entryOf(stdout)).toContain('hub.example.com');
  expect([stdout.includes('_OFFLINE'), stdout.includes('_PROXY')]).toEqual([true, false]);
  const last = await upgrade('--registry-mirror=', '--no-endorsements-offline');
  expect([entryOf(last.stdout), last.stdout.includes('_OFFLINE')]).toEqual([undefined, false]);
});

it('keeps the proxy of the kernel command line, which cdh.toml would replace', async () => {
  const kata = await KataFixture.on(desk);
  const dropIn = await kata.dropIn(
    '[hypervisor.qemu]\nkernel_params = "agent.https_proxy=http://site:1"\n',
  );
  await kata.measure(SNP_RS, ...TCB, '--max-vcpus=2', ...dropIn);
  expect(entryOf((await kata.install('snp', MIRROR)).stdout)).toContain('"http://site:1"');
});

it.each([
  ['agent.aa_kbc_params=cc_kbc::http://trustee', 2, 'a key broker without https'],
  ['agent.no_proxy=registry', 2, 'pulls that allow plain HTTP'],
  ['agent.aa_kbc_params=cc_kbc::https://trustee', 0, ''],
])('judges a Vault login with %s (I13)', async (parameter, code, cause) => {
  const kata = await KataFixture.on(desk);
  const dropIn = await kata.dropIn(`[hypervisor.qemu]\nkernel_params = "${parameter}"\n`);
  await kata.measure(SNP_RS, ...TCB, '--max-vcpus=2', ...dropIn);
  const settings = await desk.write('settings.json', {
    'aa.toml': 'token_configs.kbs.url = "https://trustee"\n',
    sealing: {
      provider: 'vault-transit',
      address: 'https://vault',
      certificateAuthorities: rootCertificates[0],
      key: 'witan',
      login: { method: 'jwt', role: 'r', jwtUrl: 'http://127.0.0.1:8006/aa/token?token_type=kbs' },
    },
  });
  const said = await kata.install('snp', `--settings=${settings}`);
  expect([said.code, said.stderr]).toEqual([code, expect.stringContaining(cause)]);
});

it('takes no pull settings from fewer owners than the threshold (I13)', async () => {
  await install('--endorsements-offline');
  await generate();
  const file = await readReferenceValues(desk.path('values.json'));
  const manifest = await readManifest(desk.path('made/manifest.json'));
  const refused = [
    file.network,
    { registryCa: ['a'] },
    { registryMirror: ['a'] },
    { proxyExcept: 'a' },
  ].map((network) =>
    unapprovedField({ ...file, network }, manifest, { name: 'witan', namespace: 'default' }),
  );
  expect(refused).toEqual([undefined, 'network', 'network', 'network']);
});

it('takes no edited command line from fewer owners than the threshold (I13)', async () => {
  const kata = await KataFixture.on(desk);
  await kata.measure('kata-qemu-snp', ...TCB, '--max-vcpus=2');
  await kata.install('snp');
  await generate();
  const text = await desk.read('values.json');
  const manifest = await readManifest(desk.path('made/manifest.json'));
  const edit = ['"commandLine": "', '$&agent.aa_kbc_params=cc_kbc::http://other '] as const;
  const refused = [text, text.replace(...edit), text.replaceAll(...edit)].map((one) =>
    unapprovedField(parseReferenceValuesFile(one), manifest, {
      name: 'witan',
      namespace: 'default',
    }),
  );
  expect(refused).toEqual([undefined, 'command lines', 'command lines']);
  const file = parseReferenceValuesFile(text);
  const guests = (file.guests ?? []).map(({ launchRecord: _deleted, ...guest }) => ({
    ...guest,
    commandLine: 'root=a kata.extension.coco.a',
  }));
  const place = { name: 'witan', namespace: 'default' };
  expect(unapprovedField({ ...file, guests }, manifest, place)).toBe('command lines');
});

it('warns about images on localhost, unless that name has a mirror', async () => {
  expect((await install()).stderr).toMatch(/cannot pull localhost.witan.coordinator.*--registry/);
  expect((await generate()).stderr).toMatch(/cannot pull localhost.witan.initializer.*--registry/);
  const mirrored = await upgrade(
    '--registry=localhost:5000',
    '--registry-mirror=localhost:5000=https://a.lan',
  );
  expect([mirrored.code, mirrored.stderr.includes('cannot pull')]).toEqual([0, false]);
});

it('applies no Coordinators whose image is on localhost', async () => {
  // A cluster that has nothing, and accepts nothing.
  const script = '#!/bin/sh\ncase " $* " in *" get "* | *" config "*) ;; *) exit 1 ;; esac\n';
  chmodSync(await desk.write('kubectl', script), 0o755);
  const env = { PATH: desk.directory, WITAN_IMAGES: desk.path('images.json') };
  const argv = [
    'install',
    '--apply',
    '--tee=snp',
    `--reference-values-from=${desk.path('plain.json')}`,
  ];
  const errorOf = async (...more: readonly string[]): Promise<string> =>
    (await desk.witan([...argv, ...more], undefined, env)).stderr;
  expect(await errorOf()).toMatch(/CLI_USAGE.*--registry.*localhost is the guest/s);
  expect(await errorOf(REGISTRY)).toContain('CLI_KUBECTL_FAILED');
  expect(await errorOf(await ownHub(`${CLIENT}[image]\n`))).toContain('CLI_KUBECTL_FAILED');
});

it('refuses invalid settings without quoting a secret', async () => {
  for (const option of [
    '--proxy=http://user:hunter2@proxy',
    '--proxy-except=$(A)',
    '--registry-mirror=docker.io=http://hub.example.com',
    '--registry-mirror=docker.io=https://hub',
    '--registry-mirror=docker.io=https://user:hunter2@hub.example.com',
    '--endorsements-mirror=amd=https://kds.lan',
    '--endorsements-mirror=kds=https://user:hunter2@kds.lan',
    `--registry-ca=${await desk.write('key.pem', `${rootCertificates[0]}\nhunter2`)}`,
    `--registry-ca=${await desk.write('empty.pem', '')}`,
    `--registry-ca=${await desk.write('all.pem', rootCertificates.join('\n'))}`,
  ]) {
    const { code, stdout, stderr } = await install(option);
    expect([code, stdout, stderr.includes('hunter2')], option).toEqual([2, '', false]);
    expect(stderr).toContain(option.split('=')[0]);
  }
});

it('extends the owner’s cdh.toml, and refuses one that a guest cannot use', async () => {
  for (const [text, error] of [
    ['socket = "hunter2"\n', 'kbc.name'],
    [`${CLIENT}url = hunter2\n`, 'not TOML'],
    [`${CLIENT}[image]\nauthenticated_registry_credentials_uri = "a:hunter2"\n`, 'kbs://'],
    [`${CLIENT}[image]\n`, 'either a table [image]'],
  ] as const) {
    const { stderr } = await install(PROXY, await ownHub(text));
    expect(stderr).toContain(error);
    expect(stderr).not.toContain('hunter2');
  }
  const { stdout } = await install(PROXY, await ownHub(CLIENT));
  expect(entryOf(stdout)).toContain(`${CLIENT}\n[image.image_pull_proxy]`);
});
