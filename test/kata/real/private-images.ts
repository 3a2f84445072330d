/** A meshed pod gets its registry login and its image key from the Coordinators' key broker. */
import assert from 'node:assert/strict';
import { createCipheriv, createHmac, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { until, type Owner } from '@witan/suite';
import { digestOf } from '../../../scripts/images/layer.ts';
import { clusterOf, REAL_CLASS, WAIT_MS } from '../cluster.ts';
import { setFirstManifest } from '../first-manifest.ts';
import { step, type Rig } from '../rig.ts';
import { startBrokerRelay } from './broker-relay.ts';
import { missingComponents } from './components.ts';
import { installReal } from './installation.ts';
import { LOGIN } from './tls-registry.ts';

const NAMESPACE = 'private-images';
const [LOGIN_NAME, KEY_NAME] = ['default/registry/login', 'default/image-key/app'];
const [KEY, WRONG_KEY] = ['k'.repeat(32), 'w'.repeat(32)];

/** Encrypts a layer in ocicrypt's format, for the guest components' key provider. */
function encrypt(layer: Uint8Array): { readonly blob: Uint8Array; readonly descriptor: object } {
  const base64 = (...parts: readonly Buffer[]): string => Buffer.concat(parts).toString('base64');
  const [key, nonce, iv] = [randomBytes(32), randomBytes(16), randomBytes(12)];
  const blob = createCipheriv('aes-256-ctr', key, nonce).update(layer);
  const hmac = createHmac('sha256', key).update(blob).digest('base64');
  const open = { cipher: 'AES_256_CTR_HMAC_SHA256', hmac, cipheroptions: {} };
  const cipheroptions = { nonce: base64(nonce) };
  const secret = JSON.stringify({ symkey: base64(key), digest: digestOf(layer), cipheroptions });
  const wrapper = createCipheriv('aes-256-gcm', KEY, iv);
  const packet = {
    kid: `kbs:///${KEY_NAME}`,
    iv: base64(iv),
    wrap_type: 'A256GCM',
    wrapped_data: base64(wrapper.update(secret), wrapper.final(), wrapper.getAuthTag()),
  };
  const annotations = {
    'org.opencontainers.image.enc.pubopts': btoa(JSON.stringify(open)),
    'org.opencontainers.image.enc.keys.provider.attestation-agent': btoa(JSON.stringify(packet)),
  };
  const mediaType = 'application/vnd.oci.image.layer.v1.tar+gzip+encrypted';
  return { blob, descriptor: { mediaType, annotations } };
}

/** Writes the files of `witan deploy`, and returns its options for them. */
async function writeApplication(rig: Rig, owner: Owner): Promise<readonly string[]> {
  const { registry } = await clusterOf(rig);
  const program = { path: 'app', mode: 0o755, content: readFileSync(join(rig.directory, 'pause')) };
  const plain = await registry.add('registry.test/plain', [program], { entrypoint: ['/app'] });
  const image = registry.copy(plain, 'registry.test/private/app', encrypt);
  const annotations = {
    'witan.dev/registry-credentials': LOGIN_NAME,
    'witan.dev/image-keys': KEY_NAME,
  };
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'private', labels: { app: 'private' }, annotations },
    spec: {
      runtimeClassName: REAL_CLASS,
      containers: [{ name: 'app', image, securityContext: { runAsUser: 1000 } }],
    },
  };
  owner.write('app.json', JSON.stringify(pod));
  owner.write('images.json', JSON.stringify(registry.configurations));
  return ['--file=app.json', '--image-configurations=images.json', `--namespace=${NAMESPACE}`];
}

async function setSecret(owner: Owner, name: string, value: string): Promise<void> {
  const file = `--from-file=${owner.write('value', value)}`;
  await owner.ask(['secret', 'set', name, file, `--owner-key=${owner.keyFile}`]);
}

const setLogin = (owner: Owner, auth: string): Promise<void> =>
  setSecret(owner, LOGIN_NAME, JSON.stringify({ auths: { 'registry.test': { auth } } }));

/** Replaces the pod, and waits until its status has that error. */
async function failsWith(owner: Owner, error: RegExp): Promise<void> {
  const { cluster } = owner;
  await cluster.kubectl('delete', 'pod', 'private', '--grace-period=1');
  await cluster.apply(owner.read('witan-deployment/made/app.json'));
  const failure = async (): Promise<string | undefined> =>
    /Image Pull error.*/.exec(await cluster.kubectl('get', 'pod', 'private', '-o=json'))?.[0];
  assert.match(await until('a failed pull', WAIT_MS, failure, 1_000), error);
}

export async function privateImagesScenario(rig: Rig): Promise<string | void> {
  const missing = missingComponents(rig);
  if (missing !== undefined) return missing;
  const installation = await installReal(rig, NAMESPACE, 1, '--key-broker');
  const { owner } = installation;
  const clusterId = await setFirstManifest(owner);
  await startBrokerRelay(installation);
  await step('a pod started from a private, encrypted image', async () => {
    await setLogin(owner, LOGIN);
    await setSecret(owner, KEY_NAME, KEY);
    const options = ['--mesh', `--pin-cluster=${clusterId}`, '--timeout=420'];
    const files = await writeApplication(rig, owner);
    assert.match(await owner.witan(['deploy', ...files, ...options]), /^Verified/m);
    await owner.cluster.ready('app=private', 1, WAIT_MS);
  });
  await step('with another key, it did not', async () => {
    await setSecret(owner, KEY_NAME, WRONG_KEY);
    await failsWith(owner, /Failed to decrypt/);
  });
  await step('nor with another login', async () => {
    await setLogin(owner, btoa('puller:wrong'));
    await failsWith(owner, /Not authorized/);
  });
}
