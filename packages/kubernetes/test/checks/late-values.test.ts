/** Secrets and ConfigMaps whose values another tool fills in after `generate`. */
import { expect, it } from 'vitest';
import { adviceIn, object, warningsOf, workload, type Annotations } from '../support/advice.ts';

const ENC = 'ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]';
const HELD = { annotations: { 'witan.dev/held': 'true' } };
const base64 = (text: string): string => Buffer.from(text).toString('base64');

const secret = (value: string, metadata?: object): object =>
  object('Secret', 'login', { stringData: { key: value } }, metadata);
const encoded = (value: string): object => object('Secret', 'login', { data: { key: value } });
const map = (value: string, more: object = {}): object =>
  object('ConfigMap', 'login', { data: { key: value }, ...more });
const VOLUME = {
  projected: { sources: [{ secret: { name: 'login' } }, { configMap: { name: 'login' } }] },
};
const mounting = (annotations: Annotations = {}, volume: object = VOLUME): object =>
  workload(
    'web',
    annotations,
    { volumeMounts: [{ name: 'v', mountPath: '/v' }] },
    { volumes: [{ name: 'v', ...volume }] },
  );
const FLUX = object('Kustomization.kustomize.toolkit.fluxcd.io', 'k', { spec: { postBuild: {} } });
const SEALED_SECRET = object('SealedSecret.bitnami.com', 'login', { spec: {} });
const SCRIPT = 'set -e\nexec app "${PORT}"\n';

it.each<[string, ...object[]]>([
  ['SOPS', secret(ENC)],
  ['SOPS', encoded(ENC)],
  ['SOPS', encoded(base64(`A=${ENC}\nsops_mac=${ENC}\n`))],
  ['SOPS', encoded(base64(JSON.stringify({ data: ENC, sops: { mac: ENC } })))],
  ['SOPS', map(ENC, { sops: {} })],
  ['argocd-vault-plugin', secret('<path:kv/data/db#password>')],
  ['argocd-vault-plugin', encoded('<path:kv/data/db#password | base64encode>')],
  [
    'argocd-vault-plugin',
    secret('<password>', { annotations: { 'avp.kubernetes.io/path': 'kv' } }),
  ],
  ['vals', secret('ref+vault://kv/db#/password')],
  ['vals', encoded(base64('ref+awssecrets://db'))],
  ['Flux', secret('${DB_PASSWORD}')],
  ['Flux', encoded('${DB_PASSWORD:=x}')],
  ['Flux', secret('postgres://app:${DB_PASSWORD}@db')],
  ['Flux', map(SCRIPT), FLUX],
  ["Vault's secrets webhook", encoded(base64('vault:secret/data/db#password'))],
  ["Vault's secrets webhook", map('url: ${vault:secret/data/db#url}')],
  ["sealed for Kata's agent", secret('sealed.e30.e30.c2ln')],
  ["sealed for Kata's agent", map('sealed.e30.e30.c2ln')],
  ['SealedSecret login fills', secret('stub'), SEALED_SECRET],
  [
    'a controller fills',
    secret('', { annotations: { 'replicator.v1.mittwald.de/replicate-from': 'a/b' } }),
  ],
])('names %j, with advice that resolves it (case %#)', (text, ...others) => {
  const found = warningsOf([mounting(), ...others]);
  expect(found).toEqual([expect.stringContaining(text)]);
  expect(found.join()).not.toMatch(/AAAA|password|c2ln/i);
  const advice = adviceIn(found.join());
  expect(advice).toHaveLength(1);
  expect(warningsOf([mounting(advice[0]), ...others])).toEqual([]);
});

it.each([
  SEALED_SECRET,
  object('ExternalSecret.external-secrets.io', 'login', { spec: {} }),
  object('ExternalSecret.external-secrets.io', 'e', { spec: { target: { name: 'login' } } }),
  object('Certificate.cert-manager.io', 'c', { spec: { secretName: 'login' } }),
])('names the resource from which a controller makes the Secret (case %#)', (producer) => {
  expect(warningsOf([mounting(), producer])).toEqual([
    expect.stringMatching(/fills Secret login outside the guest.*witan\.dev\/held/),
  ]);
  expect(warningsOf([workload('web'), producer])).toEqual([]);
});

it('says how to import a held Secret that is encrypted', () => {
  const web = mounting({}, { secret: { secretName: 'login' } });
  expect(warningsOf([web, secret(ENC, HELD)])).toEqual([
    expect.stringContaining('sops decrypt FILE | witan secret set -f -'),
  ]);
});

it('names a variable from such a Secret, unless the agent unseals it', () => {
  const web = workload('web', {}, { envFrom: [{ secretRef: { name: 'login' } }] });
  for (const data of [secret(ENC), encoded(ENC)]) {
    expect(warningsOf([web, data])).toEqual([
      expect.stringContaining('SOPS, and the host sees and can change what Deployment web gets'),
    ]);
  }
  expect(warningsOf([web, secret('sealed.e30.e30.c2ln')])).toEqual([]);
});

it('advises on a measured variable that a controller replaces', () => {
  const web = (annotations?: Annotations): object =>
    workload('web', annotations, { envFrom: [{ secretRef: { name: 'login' } }] });
  const advice = adviceIn(warningsOf([web(), secret('stub'), SEALED_SECRET]).join());
  expect(advice).toEqual([{ 'witan.dev/changing': 'secret/login' }]);
  expect(warningsOf([web(advice[0]), secret('stub'), SEALED_SECRET])).toEqual([]);
});

it('names a document that SOPS has encrypted as a whole', () => {
  const whole = { apiVersion: ENC, kind: ENC, metadata: { name: ENC }, sops: {} };
  expect(warningsOf([workload('web'), whole])).toEqual([
    expect.stringContaining('encrypted-regex'),
  ]);
});

it.each<[string, object, object?]>([
  ['an ordinary value', secret('vault:8200 <b> $$ ref+1')],
  ['a script', secret(SCRIPT)],
  ["a program's own template", map('port: ${PORT}')],
  ['a file that the program decrypts', map(`a: ${ENC}`)],
  ['a Secret that no pod uses', secret(ENC), workload('web')],
  [
    'a key that is not mounted',
    object('Secret', 'login', { stringData: { key: ENC, other: 'x' } }),
    mounting({}, { secret: { secretName: 'login', items: [{ key: 'other', path: 'o' }] } }),
  ],
])('says nothing about %s', (_name, data, web = mounting()) => {
  expect(warningsOf([web, data])).toEqual([]);
});
