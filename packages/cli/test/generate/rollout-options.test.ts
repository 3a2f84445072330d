/** What `generate` does for `witan deploy` and `witan helm`: Secrets, tags and claims. */
import { describeError } from '@witan/core';
import {
  encryptClaims,
  ImageLock,
  readConfig,
  readSources,
  toYaml,
  type ClaimHistory,
} from '@witan/kubernetes';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { GenerateOptions } from '../../src/generator/generate.ts';
import { objectsIn } from '../../src/kubernetes/objects.ts';
import { VALUES } from '../../testing/reference-values.ts';
import { deployment, GenerateFixture, IMAGE } from '../support/generate-fixture.ts';

type Options = Partial<GenerateOptions>;

let fixture: GenerateFixture;

beforeAll(async () => {
  fixture = await GenerateFixture.open();
});
afterAll(() => fixture.desk.close());

const object = (kind: string, name: string, rest: object): string =>
  `---\n${toYaml({ apiVersion: 'v1', kind, metadata: { name }, ...rest })}`;
const web = (container: object, spec: object = {}, name: string = 'web'): string =>
  deployment(name, { containers: [{ name: 'app', image: IMAGE, ...container }], ...spec });
const refusal = (text: string, options: Options): Promise<string> =>
  fixture.forRollout(text, options).then(() => 'accepted', describeError);
const unexpected = (error: unknown): never => {
  throw error;
};

describe('Secrets', () => {
  const PASSWORD = 'default/db/password';
  const HOLD = { holdSecrets: true };
  const STORED = { storedSecrets: [PASSWORD] };
  const SECRET = object('Secret', 'db', { stringData: { password: 'correct-horse' } });
  const variable = (key: string, optional: boolean = false): object => ({
    name: key.toUpperCase(),
    valueFrom: { secretKeyRef: { name: 'db', key, optional } },
  });
  const mounting = (source: object, mount: object = {}): string =>
    web(
      { volumeMounts: [{ name: 'db', mountPath: '/db', ...mount }] },
      { volumes: [{ name: 'db', ...source }] },
    );
  const ENV = { env: [variable('password')] };
  const WHOLE = { secret: { secretName: 'db' } };
  const ENV_FROM = web({ envFrom: [{ secretRef: { name: 'db' } }] });
  const config = (rule: string): Options => ({
    secretRules: readConfig({ name: 'c', text: `secrets: [${rule}]` }, unexpected).secrets,
  });
  const items = [{ key: 'password', path: 'p' }];

  it.each<readonly [string, string, Options]>([
    ['a variable', web(ENV), HOLD],
    ['a variable without a policy', web(ENV), { ...HOLD, policy: false }],
    ['a variable, by a rule', web(ENV), config('{ name: db }')],
    ['a stored optional variable', web({ env: [variable('password', true)] }), STORED],
    ['envFrom', ENV_FROM, { ...STORED, strict: true }],
    ['a volume, with listed keys', mounting(WHOLE), config('{ name: db, keys: [password] }')],
    ['a subPath', mounting(WHOLE, { subPath: 'password' }), HOLD],
    [
      'a projection',
      mounting({ projected: { sources: [{ secret: { name: 'db', items } }] } }),
      HOLD,
    ],
  ])('holds a Secret outside the files for %s', async (_what, text, options) => {
    const { workloads, held, files } = await fixture.forRollout(text, options);
    expect(workloads).toMatchObject([{ importedSecrets: [PASSWORD], hostVolumes: [] }]);
    expect(held).toEqual([]);
    expect(files[0]?.text).not.toMatch(/secretKeyRef|secretRef/);
    const volumes = objectsIn(files, 'default')[0]?.spec?.template?.spec?.volumes ?? [];
    const required = volumes
      .map((one) => JSON.stringify(one))
      .filter((one) => !one.includes('"optional":true'));
    expect(required.join()).not.toContain('"secret"');
  });

  it('leaves the other variables of a partly held Secret to the host', async () => {
    const text = web({ env: [variable('password'), variable('user')] });
    const { workloads, notes } = await fixture.forRollout(text, STORED);
    expect(workloads[0]?.importedSecrets).toEqual([PASSWORD]);
    expect(notes).toContain('can change the environment variables USER (Secret db);');
  });

  const certificate = { apiVersion: 'cert-manager.io/v1', spec: { secretName: 'db' } };
  const ingress = { apiVersion: 'networking.k8s.io/v1', spec: { tls: [{ secretName: 'db' }] } };

  it.each<readonly [string, string, Options]>([
    ['the host sees', web(ENV), { storedSecrets: ['other/db/password'] }],
    ['the host sees', web(ENV), { ...HOLD, ...config('{ name: db, held: false }') }],
    ['the optional Secret default/db', web({ env: [variable('password', true)] }), HOLD],
    ['Certificate c fills', mounting(WHOLE) + object('Certificate', 'c', certificate), HOLD],
    ['Ingress i reads it', mounting(WHOLE) + object('Ingress', 'i', ingress), HOLD],
  ])('says "%s" of one that is not held', async (warning, text, options) => {
    const { workloads, notes } = await fixture.forRollout(text, options);
    expect(workloads[0]?.importedSecrets).toEqual([]);
    expect(notes).toContain(warning);
  });

  it.each([ENV_FROM, mounting(WHOLE)])('stops for unknown keys %#', async (text) => {
    expect(await refusal(text, HOLD)).toMatch(
      /KUBERNETES_SECRET_KEYS_UNKNOWN.*witan secret set default\/db\/KEY.*held: false/,
    );
  });

  it('does not hold one in plain generate', async () => {
    expect((await fixture.generate(web(ENV), '--hold-secrets')).code).toBe(0);
    expect(await fixture.desk.read('made/in.yaml')).toContain('secretKeyRef');
  });

  it('stops for an ordinary pod that uses a held key', async () => {
    const text = web({}) + web(ENV, { runtimeClassName: 'runc' }, 'backup');
    expect(await refusal(text + SECRET, HOLD)).toContain('default/backup is not confidential');
    expect(await refusal(text, STORED)).toContain('default/backup is not confidential');
    expect(await refusal(text, HOLD)).toBe('accepted');
  });

  it("shares or releases an application's Secret only on request", async () => {
    const database = web(ENV, {}, 'db') + SECRET;
    const { merged } = await fixture.forRollout(database, HOLD);
    const keep = await fixture.write('active.json', Buffer.from(merged.bytes).toString());
    const other = { ...STORED, keep, application: 'web' };
    expect(await refusal(web(ENV), other)).toContain('--share-secret');
    expect(await refusal(web(ENV), { ...other, ...config('{ name: db, held: false }') })).toContain(
      'another application holds',
    );
    expect(await refusal(web(ENV), { ...other, shareSecret: ['default/db'] })).toBe('accepted');
    expect(await refusal(database, { keep })).toContain('KUBERNETES_SECRET_NOT_HELD');
    expect(await refusal(database, { keep, releasesHeld: true })).toBe('accepted');
  });

  it('replaces only the pods that use a changed value, also in a dry run', async () => {
    const podsWith = async (id: string, dryRun: boolean = false): Promise<readonly string[]> => {
      const { workloads } = await fixture.forRollout(web(ENV) + deployment('other') + SECRET, {
        ...HOLD,
        dryRun,
        identifyHeld: (held) => Promise.resolve(new Map(held.map(({ name }) => [name, id]))),
      });
      return workloads.map(({ hostData }) => hostData);
    };
    const [first, second] = [await podsWith('1'), await podsWith('2')];
    expect(first.map((one) => second.includes(one))).toEqual([false, true]);
    expect(await podsWith('1', true)).toEqual(first);
  });

  it('accepts files without pods only on request', async () => {
    const options = { ...HOLD, all: true, mesh: true, runtimeClass: 'kata-qemu-snp' };
    expect(await refusal(SECRET, options)).toContain('no match');
    const { part, held } = await fixture.forRollout(SECRET, { ...options, allowsNoPods: true });
    expect([part.workloads.size, held.length]).toEqual([0, 1]);
  });
});

it("keeps a tag's digest, and stops for a lock file that has another (I13)", async () => {
  const [image, digest] = ['registry.invalid/app:1', `sha256:${'1'.repeat(64)}`];
  const options = { pinnedTags: new Map([[image, digest]]), policy: false };
  const { tags, workloads } = await fixture.forRollout(web({ image }), options);
  expect([tags, workloads[0]?.images]).toEqual([options.pinnedTags, [`${image}@${digest}`]]);
  const moved = new ImageLock();
  moved.setTag(image, `sha256:${'3'.repeat(64)}`);
  const lock = await fixture.write('moved.lock', moved.toString());
  expect(await refusal(web({ image }), { ...options, lock })).toContain('CLI_TAG_MOVED');
  expect(await refusal(web({ image }), { ...options, resolveTags: true })).toContain('NOT_PINNED');
});

describe('claims (I16)', () => {
  const MOUNT = { name: 'data', mountPath: '/data' };
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const user = (mount: object = {}, spec: object = {}, name?: string): string =>
    web({ volumeMounts: [{ ...MOUNT, ...mount }] }, { volumes, ...spec }, name);
  const claim = (spec: object = {}): string =>
    object('PersistentVolumeClaim', 'data', { spec: { accessModes: ['ReadWriteOnce'], ...spec } });
  const SET =
    web({ volumeMounts: [MOUNT] }).replace('Deployment', 'StatefulSet') +
    '  replicas: 3\n  volumeClaimTemplates: [{ metadata: { name: data }, spec: {} }]\n';
  const history = (
    live: string = '',
    more: Partial<ClaimHistory> = {},
  ): { claims: ClaimHistory } => {
    const existing = () => Promise.resolve(objectsIn([{ name: 'live', text: live }], 'default'));
    return { claims: { encrypted: [], existing, allowLostWrites: false, ...more } };
  };

  it.each([
    ['default/data', user() + claim()],
    ['default/data-web-*', SET],
  ])('encrypts %s, and keeps it so whatever the host says', async (id, text) => {
    const { files, encryptedClaims, workloads } = await fixture.forRollout(text, history());
    expect([encryptedClaims, workloads[0]?.encryptedVolumes]).toEqual([[id], ['data']]);
    expect(files[0]?.text).toMatch(/volumeMode"?: "?Block/);
    const lying = history(text, { encrypted: encryptedClaims, allowLostWrites: true });
    expect((await fixture.forRollout(text, lying)).files).toEqual(files);
    const reinstalled = await fixture.forRollout(text, history(files[0]?.text));
    expect(reinstalled.files).toEqual(files);
  });

  it.each([
    ['already exists', user() + claim(), claim()],
    ['already exists', SET, SET],
    ['already exists', SET, object('PersistentVolumeClaim', 'data-web-2', {})],
    ['not in the files', user(), ''],
    ['ReadWriteMany', user() + claim({ accessModes: ['ReadWriteMany'] }), ''],
    ['2 pods share', `${user()}  replicas: 2\n${claim()}`, ''],
    ['Deployment other share', user() + user({}, {}, 'other') + claim(), ''],
    ['DaemonSet', user().replace('Deployment', 'DaemonSet') + claim(), ''],
    ['may have data', user() + claim({ volumeName: 'old' }), ''],
    ['too small', user() + claim({ resources: { requests: { storage: '50Mi' } } }), ''],
    ['not a claim', user({}, { volumes: [{ name: 'data', hostPath: { path: '/data' } }] }), ''],
  ])('stops with "%s", unless the loss is allowed', async (reason, text, live) => {
    expect(await refusal(text, history(live))).toMatch(
      new RegExp(`KUBERNETES_WRITES_LOST.*${reason}`),
    );
    const allowed = await fixture.forRollout(text, history(live, { allowLostWrites: true }));
    expect(allowed.encryptedClaims).toEqual([]);
    expect(allowed.notes).toMatch(new RegExp(`loses its writes.*${reason}`));
  });

  it('warns of no lost writes in simulation if real hardware would encrypt the claim', async () => {
    const simulated = { secretName: 'witan-simulated-tee', runtimeClassName: 'kata-simulated' };
    const referenceValues = await fixture.write('simulated.json', { ...VALUES, simulated });
    const notesWith = async (options: object): Promise<string> =>
      (await fixture.forRollout(user() + claim(), { referenceValues, ...options })).notes;
    expect(await notesWith(history())).toContain('On real hardware it will be encrypted');
    expect(await notesWith(history())).not.toContain('are lost');
    expect(await notesWith({})).toContain('writes to volume data are lost');
  });

  it.each([true, false])(
    'passes --strict in simulation only if real hardware would encrypt the claim (policy: %s)',
    async (policy) => {
      const simulated = { secretName: 'witan-simulated-tee', runtimeClassName: 'kata-simulated' };
      const referenceValues = await fixture.write('simulated.json', { ...VALUES, simulated });
      const strict = { referenceValues, strict: true, policy };
      expect(await refusal(user() + claim(), { ...strict, ...history() })).toBe('accepted');
      const LOST = /volume data, whose writes are lost/;
      expect(await refusal(user() + claim(), strict)).toMatch(LOST);
      // The same volume name in another pod, with a claim that is not in the files.
      const other = user({}, {}, 'other').replace(/(claimName"?: ?"?)data/, '$1unknown');
      const both = await refusal(user() + claim() + other, { ...strict, ...history() });
      expect(both).toMatch(LOST);
      expect(both).toContain('Deployment other');
      expect(both).not.toContain('Deployment web');
    },
  );

  it('leaves a read-only claim alone, unless it was encrypted', async () => {
    const text = user({ readOnly: true }) + claim();
    expect((await fixture.forRollout(text, history())).encryptedClaims).toEqual([]);
    const before = history('', { encrypted: ['default/data'] });
    expect((await fixture.forRollout(text, before)).workloads[0]?.encryptedVolumes).toEqual([
      'data',
    ]);
    expect((await fixture.forRollout(web({}) + claim(), before)).files[0]?.text).toContain('Block');
  });

  it.each([
    ['kata-qemu-snp', 34, 'it will be encrypted'],
    ['kata-qemu-snp', 28, 'this command stops, because Kubernetes 1.28'],
    ['kata-remote', 34, 'this command stops, because a peer pod'],
    ['kata-qemu-nvidia-gpu-snp', 34, 'this command stops, because GPU guests'],
  ])(
    'says in simulation what differs with %s on 1.%i',
    async (runtimeClassName, kubernetesMinor, text) => {
      const sources = readSources([{ name: 'a', text: user({}, { runtimeClassName }) + claim() }]);
      const settings = {
        ...history().claims,
        namespace: 'default',
        isSimulated: true,
        kubernetesMinor,
      };
      expect(await encryptClaims(sources, settings, unexpected)).toEqual({
        sources,
        encrypted: [],
        simulated: text.includes('stops') ? [] : ['Deployment/default/web/data'],
        warnings: [expect.stringContaining(`needs no annotation. On real hardware ${text}`)],
      });
    },
  );
});
