/** `witan backup extract` reproduces what `witan install` printed. */
import { generateKeyPairSync, sign } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { deflateRawSync } from 'node:zlib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { clusterId, epoch, generation, sha256Hex, unixMillis, type Sha256Hex } from '@witan/core';
import { createRootCertificate, nodeCrypto, randomSerial } from '@witan/keys';
import { installation, KUBERNETES_MINOR, type InstallSettings } from '@witan/kubernetes';
import {
  backupPrefix,
  encodeBackupDescription,
  NO_TRANSITION,
  readInitdata,
} from '@witan/manifest';
import { VERSION } from '../../src/version.ts';
import { Desk, type Said } from '../support/desk.ts';

const GUEST = {
  tee: 'snp',
  products: ['Genoa'],
  minimumTcb: { bootloader: 1, tee: 0, snp: 1, microcode: 1 },
  measurement: ['cd'.repeat(48)],
};
const IMAGE = `registry.example.com/coordinator@sha256:${'1'.repeat(64)}`;
const CLUSTER = clusterId('ab'.repeat(32));
/** On Azure, `hostData` is zero. */
const DIGEST = /"(?:hostData|initData)": "(?!0{64})(\w+)"/;
const APP = `apiVersion: v1
kind: Pod
metadata: { name: app }
spec:
  runtimeClassName: kata-qemu-snp
  containers: [{ name: app, image: "registry.example.com/app@sha256:${'7'.repeat(64)}" }]
`;

let desk: Desk;

beforeEach(async () => {
  desk = await Desk.open();
});

afterEach(() => desk.close());

async function must(...argv: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await desk.witan(argv);
  expect(code, stderr).toBe(0);
  return stdout;
}

/** Installs, and writes the backup that these Coordinators would save. @returns their YAML */
async function installAndSave(...options: readonly string[]): Promise<string> {
  const guest = await desk.write('guest.json', { coordinators: GUEST, workload: GUEST });
  const values = ['--reference-values', desk.path('values.json')];
  await must('owner', 'create', '--name', 'alice', '--out', desk.directory);
  const owner = ['--owner', desk.path('alice.pub.pem')];
  const image = ['--image', IMAGE];
  const hardware = ['--tee', 'snp', '--reference-values-from', guest];
  const yaml = await must('install', ...hardware, ...image, ...values, ...owner, ...options);
  const app = ['-f', await desk.write('app.yaml', APP), '--no-policy'];
  await must('generate', ...app, '--out', desk.path('made'), ...owner, ...values);
  const digest = sha256Hex(DIGEST.exec(await desk.read('values.json'))?.[1] ?? '');
  await save(digest, await readFile(desk.path('coordinator-initdata', digest)));
  return yaml;
}

async function save(digest: Sha256Hex, initdata: Uint8Array): Promise<void> {
  const entries = readInitdata(initdata);
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const validity = { notBefore: unixMillis(1e12), notAfter: unixMillis(2e12) };
  const root = {
    rootKey: privateKey,
    clusterId: CLUSTER,
    serial: randomSerial(),
    simulated: false,
  };
  const description = encodeBackupDescription({
    version: VERSION,
    manifest: await readFile(desk.path('made', 'manifest.json')),
    rootCertificate: createRootCertificate({ ...root, ...validity }),
    importedSecrets: [],
    volumes: 0,
    initdataDigest: digest,
    initdata: [...entries].map(([name, text]) => ({
      name,
      text: name.endsWith('.json') ? text : undefined,
    })),
  });
  const position = { epoch: epoch(1), commitIndex: 9, generation: generation(1) };
  const header = {
    floor: { clusterId: CLUSTER, ...position, transitionHash: NO_TRANSITION },
    term: 2,
    timeMs: unixMillis(1),
    slots: [],
    recoveryHeader: new Uint8Array(),
    historyPublicKey: publicKey.export({ type: 'spki', format: 'der' }),
    stateBytes: 0,
    stateSha256: nodeCrypto.hash('sha256', new Uint8Array()),
    description: deflateRawSync(description),
  };
  const signer = { key: privateKey, dsaEncoding: 'ieee-p1363' } as const;
  await writeFile(
    desk.path('shop.backup'),
    backupPrefix(header, (data) => sign('sha256', data, signer)),
  );
}

function extract(...options: readonly string[]): Promise<Said> {
  const files = [desk.path('shop.backup'), '--out', desk.path('out')];
  return desk.witan(['backup', 'extract', ...files, ...options]);
}

it('writes the same objects, but only of a verified cluster or on request', async () => {
  const yaml = await installAndSave(
    '--name',
    'keys',
    '--namespace',
    'shop',
    '--replicas',
    '5',
    '--key-broker',
    '--proxy=http://proxy:3128',
    '--registry-mirror=docker.io=https://hub.example.com',
    '--endorsements-offline',
  );
  expect((await extract()).stderr).toContain('CLI_CLUSTER_UNKNOWN');
  const said = await extract('--unverified');
  expect(said.stderr).toContain('anyone could have made this backup');
  expect(said.code, said.stderr).toBe(0);
  expect(await desk.read('out', 'coordinators.yaml')).toBe(yaml);
  expect(await desk.read('out', 'manifest.json')).toBe(await desk.read('made', 'manifest.json'));
  expect(JSON.parse(await desk.read('out', 'witan-reference-values.json'))).toMatchObject(
    JSON.parse(await desk.read('values.json')) as object,
  );
});

it('finds the container runtime, which only the omitted policy names', async () => {
  const yaml = await installAndSave('--container-runtime', 'cri-o');
  expect((await extract('--unverified')).code).toBe(0);
  expect(await desk.read('out', 'coordinators.yaml')).toBe(yaml);
  expect(await desk.read('out', 'witan-reference-values.json')).toContain('"cri-o"');
});

it('reinstalls Coordinators on Azure whose workloads are all on bare metal', async () => {
  const pcrs = Object.fromEntries([4, 9, 11, 12].map((pcr) => [pcr, ['ab'.repeat(32)]]));
  const image = { tee: 'az-snp', hardware: { ...GUEST, hostData: '00'.repeat(32) }, pcrs };
  const azure = ['--azure-values', await desk.write('azure.json', [image]), '--hardened-image'];
  const yaml = await installAndSave('--tee=az-snp', ...azure, '--container-runtime=cri-o');
  const said = await extract('--unverified');
  expect(said.code, said.stderr).toBe(0);
  expect(await desk.read('out', 'coordinators.yaml')).toBe(yaml);
  expect(JSON.parse(await desk.read('out', 'witan-reference-values.json'))).toMatchObject(
    JSON.parse(await desk.read('values.json')) as object,
  );
});

it('reproduces Coordinators without WITAN_RESTORE_BACKUP, as of version 0.3.0', async () => {
  await installAndSave();
  const values = await desk.read('values.json');
  const { hostData, initdata } = installation({
    name: 'witan',
    namespace: 'shop',
    replicas: 3,
    tee: 'snp',
    image: IMAGE,
    storage: '2Gi',
    storageClass: undefined,
    kubernetesMinor: KUBERNETES_MINOR,
    developmentRoots: [],
    peers: [],
    sealing: undefined,
    simulatedFiles: {},
    firstOwners: (JSON.parse(values) as InstallSettings).firstOwners,
    lacksRestoreVariable: true,
  });
  const manifest = await desk.read('made', 'manifest.json');
  const current = DIGEST.exec(values)?.[1] ?? '';
  await writeFile(desk.path('made', 'manifest.json'), manifest.replaceAll(current, hostData));
  await save(hostData, initdata);
  const said = await extract('--unverified');
  expect(said.code, said.stderr).toBe(0);
  expect(await desk.read('out', 'coordinators.yaml')).not.toContain('WITAN_RESTORE_BACKUP');
});

it('asks for the settings that a backup leaves out', async () => {
  const settings = [
    '--settings',
    await desk.write('settings.json', { 'cdh.toml': 'kbc.name = "cc_kbc"\n' }),
  ];
  const yaml = await installAndSave(...settings);
  expect((await extract('--unverified')).stderr).toMatch(/CLI_BACKUP_NO_INSTALLATION.*cdh\.toml/);
  expect((await extract('--unverified', ...settings)).code).toBe(0);
  expect(await desk.read('out', 'coordinators.yaml')).toBe(yaml);
});
