/** Applications share a cluster: each is set, removed and rolled back without touching another. */
import { cp, readdir, rm, writeFile } from 'node:fs/promises';
import { gzipSync } from 'node:zlib';
import { SIMULATED_GPU_VALUES } from '@witan/attestation/testing';
import { COORDINATOR, makeOwner, WORKLOAD } from '@witan/client/testing';
import { fromUtf8, utf8 } from '@witan/core';
import { toYaml } from '@witan/kubernetes';
import type { ValidatedManifest } from '@witan/manifest';
import { beforeEach, describe, expect, it } from 'vitest';
import { withApplication, withRevisions } from '../../src/applications/merge.ts';
import { NO_PART, partOf } from '../../src/applications/parts.ts';
import { stateOf } from '../../src/commands/dashboard/state.ts';
import { withKeys, withPaused } from '../../src/applications/grants.ts';
import { refuseStaleManifest } from '../../src/recovery/stale-manifest.ts';
import { withCoordinators } from '../../src/commands/upgrade/owners.ts';
import { surroundings } from '../support/surroundings.ts';
import { readDocuments } from '../../src/protections/documents.ts';
import { Revisions, type NewRevision } from '../../src/revisions/store.ts';
import { StoredValues } from '../../src/revisions/stored-values.ts';
import { revisionOfPart } from '../../src/rollout/recorded.ts';
import { refuseWeakerRevision } from '../../src/rollout/weakening.ts';
import type { Reader } from '../../src/approvals/read-values.ts';
import { refuseLosses } from '../../src/commands/helm/leave-checks.ts';
import type { ReleaseJob } from '../../src/commands/helm/release.ts';
import { settledPart } from '../../src/rollout/old-pods.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import type { Said } from '../support/desk.ts';
import { deployment, IMAGE } from '../support/generate-fixture.ts';
import { KataFixture, TCB as KATA_TCB } from '../support/kata-fixture.ts';
import { parseStored, readManifestFile } from '../../src/manifests/manifest-file.ts';

type Fields = Readonly<Record<string, unknown>>;
interface Document extends Record<string, unknown> {
  workloads: Record<string, Record<string, unknown>>;
  mesh: { workloads: Record<string, Record<string, unknown>> };
}

const saying = (text: string): unknown => expect.stringContaining(text);
const failing = (code: number, text: string): Fields => ({ code, stderr: saying(text) });
const OK = { code: 0 };
const TCB = { bootloader: 3, tee: 0, snp: 8, microcode: 100 };
const MESH = ['--mesh', '--kubernetes', '1.34'];

const test = useClusterDesk();
const path = (...parts: readonly string[]): string => test.desk.path(...parts);
const active = (): ValidatedManifest => test.fixture.cluster.manifests.at(-1) as ValidatedManifest;
const names = (): readonly string[] => [...active().workloads.keys()];
const podsOf = (name: string): readonly string[] =>
  active().workloads.get(name)?.referenceTexts ?? [];

/** A Deployment in a version, with annotations of the prefix `witan.dev/`. */
function pod(name: string, version = 1, requested: Readonly<Record<string, string>> = {}): string {
  const annotations = Object.fromEntries(
    Object.entries(requested).map(([key, value]) => [`witan.dev/${key}`, value]),
  );
  const containers = [{ name: 'app', image: IMAGE, args: [`v${version}`] }];
  return deployment(name, { containers }, { pod: { annotations } });
}

function service(name: string, app: string, callers?: string): string {
  const metadata = { name, annotations: callers ? { 'witan.dev/callers': callers } : {} };
  const spec = { selector: { app }, ports: [{ port: 80 }] };
  return `---\n${toYaml({ apiVersion: 'v1', kind: 'Service', metadata, spec })}`;
}

function writeValues(changes: Fields = {}, build = COORDINATOR.hostData): Promise<string> {
  const coordinators = [test.hardware.referenceValues({ ...COORDINATOR, hostData: build })];
  const values = test.hardware.referenceValues(WORKLOAD);
  const workload = { ...values, hostData: undefined, minimumTcb: TCB, ...changes };
  return test.desk.write('values.json', { coordinators, workload });
}

/** The application is the first word of `out`, and also the namespace. `plain` has none. */
async function generate(out: string, text: string, ...more: string[]): Promise<Said> {
  const [name = ''] = out.split('-');
  return await test.desk.witan(
    [
      ['generate', '-f', await test.desk.write(`${out}.yaml`, text), '--out', path(out)],
      ['--reference-values', path('values.json'), '--lock', path('witan.lock')],
      ['--image-configurations', path('images.json'), '--initializer-image', IMAGE],
      ['--owner', path('alice.pub.pem'), '--no-shares', '--namespace', name],
      name === 'plain' ? [] : ['--application', name],
      more,
    ].flat(),
  );
}

const set = (out: string, ...more: string[]): Promise<Said> =>
  test.set(`${out}/manifest.json`, ...more);

async function deploy(out: string, text: string, ...more: string[]): Promise<Said> {
  const generated = await generate(out, text, ...more);
  if (generated.code !== 0) throw new Error(generated.stderr);
  return await set(out);
}

const read = (...argv: string[]): Promise<Said> => test.desk.witan([...argv, ...test.endpoints()]);
const sign = (...argv: string[]): Promise<Said> =>
  read(...argv, '--owner-key', path('alice.key.pem'));

async function keepActive(): Promise<string[]> {
  return ['--keep', await test.desk.write('active.json', fromUtf8(active().bytes))];
}

/** Sets an edited copy of the active manifest, as owners do for the cluster's settings. */
async function edit(change: (document: Document) => void): Promise<Said> {
  const document = JSON.parse(fromUtf8(active().bytes)) as Document;
  change(document);
  await test.desk.write('edited.json', document);
  return await test.set('edited.json');
}

/** Runs `other` while the next update is on its way to the cluster. */
function beforeNextUpdate(other: () => Promise<unknown>): void {
  let isFirst = true;
  for (const { faults } of test.fixture.replicas) {
    faults.before = async (method) => {
      if (method !== 'setManifest' || !isFirst) return;
      isFirst = false;
      await other();
    };
  }
}

beforeEach(async () => {
  await test.desk.write('alice.pub.pem', test.fixture.alice.pair.publicKeyPem);
  await test.desk.write('images.json', { [IMAGE]: { Entrypoint: ['/app'] } });
  await writeValues();
});

describe('setting an application', () => {
  it('replaces only its own workloads, and shows only that change', async () => {
    expect(await deploy('shop', pod('orders') + pod('cart'))).toMatchObject(OK);
    const shop = partOf(active(), 'shop');
    const second = await deploy('blog', pod('posts') + pod('feed'));
    expect(second).toMatchObject({ code: 0, stderr: saying('added workloads.posts') });
    expect(second.stderr).not.toMatch(/orders|cart/);
    const [first] = podsOf('posts');
    expect(await deploy('blog-2', pod('posts', 2))).toMatchObject(OK);
    expect([names(), partOf(active(), 'shop')]).toEqual([['orders', 'cart', 'posts'], shop]);
    expect(podsOf('posts').slice(1)).toEqual([first]);
    expect(JSON.parse((await read('application', 'list', '--json')).stdout)).toMatchObject({
      applications: [{ name: 'blog', rollingOut: ['posts'] }, { workloads: ['orders', 'cart'] }],
    });
    expect((await set('blog-2')).stdout).toContain('already active');
    expect(await set('blog-2', '--application', 'shop')).toMatchObject(failing(2, 'CLI_USAGE'));
    // Pods that were never accepted cannot have replaced the running ones.
    expect(await deploy('blog-3', pod('posts', 3), '--upgrade-done')).toMatchObject(OK);
    expect(podsOf('posts')).toHaveLength(3);
    const retire = ['application', 'retire', 'blog', '--manifest', path('blog-2/manifest.json')];
    expect(await sign(...retire)).toMatchObject(failing(4, 'CLI_TRANSITION_STALE'));
    expect(await set('blog-3')).toMatchObject(OK);
    expect(podsOf('posts')).toHaveLength(1);
  });

  it('loses no concurrent update of another application, and conflicts with its own', async () => {
    await Promise.all(['shop', 'blog', 'wiki'].map((name) => generate(name, pod(name))));
    beforeNextUpdate(() => set('blog'));
    expect(await set('shop')).toMatchObject({ code: 0, stderr: saying('came first') });
    await generate('shop-2', pod('shop', 2), ...(await keepActive()));
    await generate('shop-3', pod('shop', 3), ...(await keepActive()));
    await generate('shop-4', pod('shop', 4));
    beforeNextUpdate(() => set('wiki'));
    expect(await set('shop-2')).toMatchObject(OK);
    expect(names()).toEqual(['blog', 'shop', 'wiki']);
    expect(await set('shop-3')).toMatchObject(failing(4, 'CLI_TRANSITION_STALE'));
    beforeNextUpdate(() => sign('rollback', 'shop'));
    expect(await set('shop-4')).toMatchObject(failing(4, 'CLIENT_CONFLICT'));
    expect(podsOf('shop')).toHaveLength(2);
  });

  it('undoes no decision of the owners with a stale file (I15)', async () => {
    const [stale, version] = [pod('orders', 2, { secrets: 'db' }), { name: 'db', version: 3 }];
    await deploy('shop', pod('orders', 1, { secrets: 'db' }) + service('api', 'orders'), ...MESH);
    await generate('shop-2', stale + service('api', 'orders'), ...MESH, '--application-calls');
    const bob = { name: 'bob', publicKey: makeOwner('bob').pair.publicKeyPem, roles: ['update'] };
    const calls = { calls: ['api.shop:80'], observed: ['api.shop:80'], applicationCalls: 'listed' };
    await edit((document) => {
      Object.assign(document, { owners: [document['owners'], bob].flat() });
      Object.assign(document.workloads['orders'] ?? {}, { secrets: [version] });
      Object.assign(document.mesh.workloads['orders'] ?? {}, calls);
    });
    expect(await set('shop-2')).toMatchObject({ code: 0, stderr: saying('other owners') });
    expect(active().owners.map(({ name }) => name)).toEqual(['alice', 'bob']);
    expect(active().workloads.get('orders')?.secrets).toMatchObject([version]);
    expect(partOf(active(), 'shop').meshWorkloads.get('orders')).toMatchObject(calls);
    await writeValues({ minimumTcb: { ...TCB, snp: 7 } });
    expect(await deploy('blog', pod('posts'))).toMatchObject(failing(2, 'CLI_DOWNGRADE_REFUSED'));
    const allowed = await deploy('blog', pod('posts'), '--allow-downgrade');
    expect(allowed).toMatchObject({ code: 0, stderr: saying('DOWNGRADE: posts: minimumTcb') });
  });

  it('lists the protections of all that a change concerns (I13)', async () => {
    await deploy('shop', pod('orders'));
    await deploy('blog', pod('posts'), '--no-policy');
    const unprotected = /MISSING .*posts.*no guest policy/;
    expect((await set('blog')).stderr).toMatch(unprotected);
    expect((await set('shop')).stderr).not.toContain('posts');
    const settings = await edit((document) => (document['tokenIssuer'] = 'https://id.example'));
    expect(settings.stderr).toMatch(unprotected);
  });

  it('keeps the initdata with the context, for the commands that get no file', async () => {
    await deploy('shop', pod('orders'));
    await deploy('shop-2', pod('orders', 2));
    await sign('application', 'retire', 'shop');
    const { stderr } = await sign('rollback', 'shop');
    expect(stderr).toMatch(/orders - .*"v2".*orders \+ .*"v1"/s);
    expect(stderr).not.toMatch(/orders.*initdata not found/);
  });

  it('fails a dry run of a first manifest, which cannot wait for other owners', async () => {
    const bob = await test.desk.write('bob.pub.pem', makeOwner('bob').pair.publicKeyPem);
    await generate('shop', pod('orders'), '--owner', bob, '--threshold', '2');
    const said = await set('shop', '--propose', '--dry-run');
    expect(said).toMatchObject(failing(2, 'CLI_THRESHOLD_NOT_MET'));
  });

  it('says that the cluster domain stays', async () => {
    await deploy('shop', pod('orders'), ...MESH);
    await edit((document) => Object.assign(document.mesh, { clusterDomain: 'corp.example' }));
    expect((await deploy('blog', pod('posts'), ...MESH)).stderr).toContain('mesh.clusterDomain');
    expect(active().mesh?.clusterDomain).toBe('corp.example');
  });

  it('is verified by its file, but a new cluster only with its owners (I12)', async () => {
    const verify = (out: string, ...more: string[]): Promise<Said> =>
      read('verify', '--manifest', path(out, 'manifest.json'), ...more);
    await deploy('shop', pod('orders'));
    await deploy('blog', pod('posts'));
    await deploy('shop-2', pod('orders', 2));
    const verified = await verify('shop-2');
    expect(verified).toMatchObject({ code: 0, stdout: saying('application shop matches') });
    expect(verified.stdout).not.toContain('posts');
    expect(await verify('shop')).toMatchObject({ code: 3, stdout: saying('application shop') });
    const bob = { name: 'bob', publicKey: makeOwner('bob').pair.publicKeyPem, roles: ['update'] };
    await edit((document) => Object.assign(document, { owners: [document['owners'], bob].flat() }));
    expect(await verify('blog')).toMatchObject(OK);
    const stranger = await verify('blog', '--config-dir', path('other'));
    expect(stranger).toMatchObject({ code: 3, stdout: saying('differs in: owners') });
  });
});

describe('clashing names', () => {
  const secrets = { secrets: 'db', 'imported-secrets': 'token' };
  const shop = pod('orders', 1, secrets) + service('api', 'orders');

  it('are refused', async () => {
    await deploy('shop', shop + pod('ip', 1, { 'dns-names': 'fd00::1' }), ...MESH);
    const clashes: readonly (readonly [string, string, ...string[]])[] = [
      ['workload orders', pod('orders'), '--adopt'],
      ['Service api.shop', pod('x') + service('api', 'x'), '--namespace', 'shop', ...MESH],
      ['DNS name api', pod('x') + service('api', 'x'), '--namespace', 'shop'],
      ['DNS name api', pod('x', 1, { 'dns-names': 'api' })],
      ['DNS name api.shop.svc', pod('x', 1, { 'dns-names': '*.shop.svc' })],
      ['IP address', pod('x', 1, { 'dns-names': 'fd00:0::1' })],
      ['imported secret token', pod('x', 1, { 'imported-secrets': 'token' })],
      ['api.shop', pod('x', 1, { egress: 'api.shop.svc:80' }), ...MESH],
    ];
    for (const [found, text, ...more] of clashes) {
      const said = await deploy('blog', text, ...more);
      expect(said).toMatchObject(failing(2, 'CLI_APPLICATION_CLASH'));
      expect(said.stderr).toContain(found);
    }
    expect(names()).toEqual(['orders', 'ip']);
    const shared = pod('x', 1, { 'imported-secrets': 'token' }) + service('api', 'x');
    const { code, stderr } = await deploy('blog', shared, '--share-secret', 'token');
    expect([code, stderr]).toEqual([0, saying('both receive the imported secret token')]);
    expect(await deploy('blog-2', shared.replace('v1', 'v2'))).toMatchObject(OK);
    const verified = await read('verify', '--manifest', path('shop', 'manifest.json'));
    expect(verified.stdout).toContain('x (application blog) both receive the imported secret');
  });

  it('include a secret that the key broker would release', async () => {
    const name = 'shop/registry/login';
    await deploy('shop', pod('orders'));
    await edit(({ workloads }) =>
      Object.assign(workloads['orders'] ?? {}, { importedSecrets: [name] }),
    );
    await generate('blog', pod('posts'));
    const file = JSON.parse(await test.desk.read('blog', 'manifest.json')) as Document;
    Object.assign(file.workloads['posts'] ?? {}, { brokerSecrets: [name] });
    await test.desk.write('blog.json', { ...file, keyBroker: { dnsName: 'witan.witan.svc' } });
    expect(await test.set('blog.json')).toMatchObject(failing(2, `imported secret ${name}`));
  });

  it('include those of a removed application, whose secrets outlive it', async () => {
    await deploy('shop', shop);
    expect(await sign('application', 'remove', 'shpo')).toMatchObject(
      failing(2, 'CLI_APPLICATION_UNKNOWN'),
    );
    expect(await sign('application', 'remove', 'shop', '--json')).toMatchObject(OK);
    expect([await set('shop'), await sign('application', 'remove', 'shop')]).toMatchObject([
      OK,
      OK,
    ]);
    expect(await deploy('blog', shop)).toMatchObject(failing(2, 'orders of generation 3'));
    const inherits = 'orders takes over the secrets and volumes that it had in application shop';
    const adopted = await deploy('blog', shop, '--adopt');
    expect(adopted).toMatchObject({ code: 0, stderr: saying(inherits) });
  });

  it('do not keep an application from adopting workloads that have none', async () => {
    await deploy('plain', shop + pod('cart'), ...MESH, '--namespace', 'shop');
    const [pods, address] = [podsOf('orders'), active().mesh?.services.get('api.shop')?.address];
    expect(await deploy('blog', pod('cart'))).toMatchObject(failing(2, '--adopt'));
    const adopted = await deploy('shop', shop, ...MESH);
    expect(adopted).toMatchObject({ code: 0, stderr: saying('orders moves from no application') });
    expect(podsOf('orders')).toEqual(pods);
    expect(partOf(active(), 'shop').services.get('api.shop')).toMatchObject({ address });
    expect(await set('plain')).toMatchObject(failing(2, 'CLI_APPLICATION_CLASH'));
    expect(await deploy('blog', pod('cart'), '--adopt')).toMatchObject(OK);
  });
});

describe('a call to another application', () => {
  it('works only while the Service allows it', async () => {
    const shop = (callers?: string): string => pod('orders') + service('api', 'orders', callers);
    const caller = (name: string): string => pod(name, 1, { calls: 'api.shop:80' });
    const callsOf = (name: string): unknown => active().mesh?.workloads.get(name)?.calls;
    const early = await deploy('blog', caller('posts'), ...MESH);
    expect(early).toMatchObject({ code: 0, stderr: saying('no such Service') });
    const blog = partOf(active(), 'blog');
    const allowed = await generate('shop', shop('blog'), ...MESH);
    expect(allowed.stderr).not.toContain('no effect');
    expect((await set('shop')).stderr).toMatch(/posts.*api\.shop/);
    expect(callsOf('posts')).toEqual([{ name: 'api.shop', port: 80 }]);
    const job = { session: { active: { manifest: active() } }, options: {} } as ReleaseJob;
    for (const application of ['shop', 'blog']) {
      await expect(
        refuseLosses(
          job,
          { application, secrets: new Map(), part: partOf(active(), application) },
          [],
        ),
      ).rejects.toMatchObject({
        fields: { found: 'posts can no longer call api.shop:80' },
      });
    }
    const refused = await deploy('wiki', caller('pages'), ...MESH);
    expect(refused).toMatchObject(failing(2, 'CLI_CALL_NOT_ALLOWED'));
    const withdrawn = await deploy('shop-2', shop(), ...MESH);
    expect(withdrawn).toMatchObject({ code: 0, stderr: saying('posts cannot call api.shop:80') });
    expect(callsOf('posts')).toEqual([]);
    expect(await sign('rollback', 'shop')).toMatchObject(OK);
    expect(callsOf('posts')).toHaveLength(1);
    expect((await sign('application', 'remove', 'shop')).stderr).toContain('posts cannot call');
    expect(partOf(active(), 'blog')).toEqual(blog);
    expect(await generate('shop', shop('Blog'), ...MESH)).toMatchObject({ code: 2 });
    expect(await generate('plain', caller('old'), ...MESH)).toMatchObject({ code: 2 });
  });
});

describe('a manifest without an application', () => {
  it('replaces only the workloads that have none', async () => {
    await deploy('plain', pod('old'));
    await deploy('shop', pod('orders'));
    await test.desk.write('saved.json', fromUtf8(active().bytes));
    expect(await deploy('plain-2', pod('new'))).toMatchObject({ stderr: saying('stay: shop') });
    expect(names()).toEqual(['orders', 'new']);
    await deploy('shop-2', pod('orders', 2));
    expect(await test.set('saved.json')).toMatchObject(failing(4, 'earlier generation'));
    await deploy('blog', pod('posts'));
    expect(await test.set('saved.json')).toMatchObject(failing(2, 'CLI_APPLICATION_DROPPED'));
    await deploy('plain-3', pod('new', 2), ...(await keepActive()), '--upgrade-done');
    expect(await test.desk.read('plain-3', 'manifest.json')).toBe(fromUtf8(active().bytes));
    expect([names(), podsOf('orders').length]).toEqual([['orders', 'new', 'posts'], 2]);
  });

  it('asks on a terminal before it removes workloads', async () => {
    await deploy('plain', pod('old'));
    const questions: string[] = [];
    const answers = ['', 'y'];
    test.desk.ask = (question) => Promise.resolve(answers[questions.push(question) - 1] ?? '');
    expect(await deploy('shop', pod('orders'))).toMatchObject(OK);
    expect(await deploy('plain-2', pod('new'))).toMatchObject(failing(1, 'CLI_REMOVAL_DECLINED'));
    expect(names()).toEqual(['old', 'orders']);
    expect([await set('plain-2'), await set('plain', '--yes')]).toMatchObject([OK, OK]);
    expect(questions).toEqual([saying('certificates: old.'), saying('certificates: old.')]);
  });
});

describe('a rollout with new reference values', () => {
  const HIGHER = { minimumTcb: { ...TCB, snp: 9 } };
  const NEXT = 'ef'.repeat(48);
  const entries = (): readonly number[] => [podsOf('web').length, podsOf('db').length];
  const listed = async (): Promise<string> => (await read('application', 'list')).stdout;

  /** The last step of a rollout. @returns the workloads that wait for `--upgrade-done` */
  async function retire(upgradeDone = false): Promise<string> {
    const { manifest } = await readManifestFile(path('shop-2', 'manifest.json'));
    const { part, unreplaced } = settledPart(
      partOf(manifest, 'shop'),
      partOf(active(), 'shop'),
      new Set(),
      upgradeDone,
    );
    const next = withRevisions(active(), 'shop', { part, list: undefined });
    await test.desk.write('retired.json', fromUtf8(next.bytes));
    expect(await test.set('retired.json')).toMatchObject(OK);
    return unreplaced.join(', ');
  }

  it.each([
    ['a higher minimum TCB', HIGHER, 1, 'web, db', [2, 2]],
    ['a higher minimum TCB and another pod', HIGHER, 2, 'db', [1, 2]],
    ['another guest image', { measurement: [NEXT] }, 1, 'web, db', [2, 2]],
  ])('waits for --upgrade-done with %s', async (_, values, web, workloads, counts) => {
    await deploy('shop', pod('web') + pod('db'));
    await writeValues(values);
    expect(await deploy('shop-2', pod('web', web) + pod('db'))).toMatchObject(OK);

    expect(await retire()).toBe(workloads);
    expect([entries(), await listed()]).toEqual([counts, saying('accepted')]);
    expect((await sign('application', 'retire', 'shop')).stderr).toContain(
      `stay accepted for ${workloads}.`,
    );

    await retire(true);
    expect([entries(), await listed()]).toEqual([[1, 1], saying('retired')]);
  });

  it('names the guest image that a rollback leaves accepted (I13)', async () => {
    await deploy('shop', pod('web') + pod('db'));
    await writeValues({ measurement: [NEXT] });
    await deploy('shop-2', pod('web', 2) + pod('db'));
    expect(await sign('rollback', 'shop', '--to', '1')).toMatchObject(OK);
    expect((await sign('application', 'retire', 'shop')).stderr).toContain('stay accepted for db.');
    expect(entries()).toEqual([1, 2]);
  });

  it.each([
    ['minimum TCB', HIGHER],
    ['guest image', { measurement: [NEXT] }],
  ])('rolls back to it without the %s that it has retired (I15)', async (_, values) => {
    await deploy('shop', pod('web') + pod('db'));
    await writeValues(values);
    await deploy('shop-2', pod('web') + pod('db'));
    await retire(true);
    const settled = [podsOf('web'), podsOf('db')];
    await deploy('shop-3', pod('web', 2) + pod('db'));

    // A Helm revision records the generation in which it was approved.
    expect(await sign('rollback', 'shop', '--to', '2')).toMatchObject(OK);
    await sign('application', 'retire', 'shop');
    expect([podsOf('web'), podsOf('db')]).toEqual(settled);
  });

  it('finishes at once if they accept all running pods', async () => {
    await writeValues({ measurement: [NEXT] });
    await deploy('shop', pod('web') + pod('db'));
    await writeValues({ measurement: [NEXT, 'cd'.repeat(48)] });
    await deploy('shop-2', pod('web') + pod('db'));
    expect(entries()).toEqual([2, 2]);
    await retire();
    expect(entries()).toEqual([1, 1]);
  });
});

describe('a weaker revision (I16)', () => {
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { namespace: 'shop', name: 'db' },
    data: { key: '' },
  };

  it.each<readonly [string, Partial<NewRevision>, Fields]>([
    ['initdata', { files: new Map() }, {}],
    ['hold-secrets', { secrets: new Map([['shop/db/key', undefined]]) }, {}],
    ['encrypted-volumes', {}, { encryptedVolumes: ['data'] }],
    ['confidential', {}, {}],
  ])('needs --allow-weaker %s', async (id, recorded, entry) => {
    await deploy('shop', pod('web') + pod('db'));
    await edit(({ workloads }) => Object.assign(workloads['db'] ?? {}, entry));
    const documents = await readDocuments({ manifest: path('shop/manifest.json') });
    const revisions = new Revisions('shop', { deployment: { manifest: active() } } as Reader);
    const first = revisionOfPart(revisions, partOf(active(), 'shop'), documents);
    revisions.begin({ ...first, ...recorded });
    const workloads = new Map([...first.part.workloads].filter(([name]) => name === 'web'));
    const revision = revisions.add({ ...first, part: { ...first.part, workloads } });
    const next = {
      revisions,
      revision,
      documents,
      stored: new StoredValues(revisions, []),
      allowed: {},
    };
    const plain = { ...secret, apiVersion: 'apps/v1', kind: 'Deployment' };
    const objects = [id === 'confidential' ? plain : secret];
    const fields: unknown = expect.objectContaining({ option: `--allow-weaker ${id}` });
    expect(() => refuseWeakerRevision(next, {}, objects)).toThrow(
      expect.objectContaining({ fields }),
    );
    expect(() => refuseWeakerRevision(next, { allowWeaker: [id] }, objects)).not.toThrow();
  });
});

describe('GPU firmware', () => {
  const [OLD, NEW] = ['96.00.00.00.01', '96.00.00.00.02'];
  const llm = (version: number): string => {
    const resources = { limits: { 'nvidia.com/pgpu': 1 } };
    const containers = [{ name: 'app', image: IMAGE, args: [`v${version}`], resources }];
    return deployment('llm', { containers });
  };
  const approving = async (...versions: readonly string[]): Promise<string[]> => {
    const vbios = versions.map((version) => ({ ...SIMULATED_GPU_VALUES.vbios[0], version }));
    const values = { ...SIMULATED_GPU_VALUES, vbios };
    return ['--gpu-values', await test.desk.write('gpu-values.json', values)];
  };
  const accepted = (): unknown =>
    active()
      .workloads.get('llm')
      ?.referenceValues.map(({ gpus }) => gpus?.vbios.map(({ version }) => version));

  it('is shown by verify, its report and the dashboard', async () => {
    await deploy('shop', llm(1), ...(await approving(OLD)));
    const text = `1 attested GPU: driver SIM100 595.58.03; VBIOS SIM100 ${OLD}`;
    const argv = ['--manifest', path('shop/manifest.json'), '--report', path('report.html')];
    expect((await read('verify', '--verbose', ...argv)).stdout).toContain(text);
    expect(await test.desk.read('report.html')).toContain(text);
    const { protections } = await stateOf(test.fixture.client());
    expect(protections).toContainEqual(expect.objectContaining({ finding: text }));
  });

  it.each(['shop', 'plain'])('is withdrawn at once, and does not return (I15): %s', async (out) => {
    await deploy(out, llm(1), ...(await approving(OLD, NEW)));
    await deploy(`${out}-2`, llm(1), ...(await approving(NEW)), ...(await keepActive()));
    expect(accepted()).toEqual([[NEW]]);
    const stale = [...(await approving(OLD, NEW)), ...(await keepActive())];
    expect(await deploy(`${out}-3`, llm(1), ...stale)).toMatchObject(failing(2, `SIM100 ${OLD}`));
    const allowed = await deploy(`${out}-4`, llm(1), ...stale, '--allow-downgrade');
    expect(allowed).toMatchObject({ code: 0, stderr: saying('DOWNGRADE: GPU firmware') });
  });

  it('does not return with a rollback (I15)', async () => {
    await deploy('shop', llm(1), ...(await approving(OLD)));
    await deploy('shop-2', llm(2), ...(await approving(NEW)));
    await sign('application', 'retire', 'shop');
    expect(await sign('rollback', 'shop')).toMatchObject(failing(2, 'retired in generation 3'));
  });

  it('is not withdrawn by a file from before its approval (I15)', async () => {
    await deploy('shop', llm(1), ...(await approving(OLD)));
    await generate('shop-2', llm(2), ...(await approving(OLD)), ...(await keepActive()));
    await deploy('shop-3', llm(1), ...(await approving(OLD, NEW)));
    expect(await set('shop-2')).toMatchObject({ stderr: saying('CLI_TRANSITION_STALE') });
  });

  it('stays required if the option is forgotten while older pods are accepted (I13)', async () => {
    await deploy('shop', llm(1));
    await deploy('shop-2', llm(1), ...(await approving(OLD)));
    expect(await deploy('shop-3', llm(2))).toMatchObject(failing(2, 'GPU attestation is loosened'));
  });
});

describe('rollback', () => {
  it('leaves the mesh only with an option, also without revisions (I16)', async () => {
    await deploy('shop', pod('web'));
    await deploy('shop-2', pod('web'), ...MESH);
    expect(await sign('rollback', 'shop')).toMatchObject(failing(2, '--allow-weaker mesh'));
    expect(await sign('rollback', 'shop', '--allow-weaker', 'mesh')).toMatchObject(OK);
  });

  it('returns one application to an earlier generation, as a new one', async () => {
    await deploy('shop', pod('orders') + pod('cart'));
    const first = podsOf('orders');
    expect(await sign('rollback', 'shop')).toMatchObject(failing(2, 'has not changed'));
    await deploy('shop-2', pod('orders', 2));
    await sign('application', 'retire', 'shop');
    const second = podsOf('orders');
    await deploy('blog', pod('posts'));
    expect(await read('rollback', 'shop', '--dry-run')).toMatchObject(OK);
    const { stdout } = await sign('rollback', 'shop', '--json');
    expect(JSON.parse(stdout)).toMatchObject({ kind: 'Rollback', generation: 5 });
    expect(names()).toEqual(['orders', 'posts', 'cart']);
    expect(podsOf('orders')).toEqual([...first, ...second]);
    await sign('application', 'retire', 'shop');
    expect(podsOf('orders')).toEqual(first);
    await sign('application', 'remove', 'shop');
    // That generation still accepted the pods that it replaced.
    expect(await sign('rollback', 'shop', '--to', '2')).toMatchObject(OK);
    expect(podsOf('orders')).toEqual(second);
    const listed = await read('application', 'history', 'shop', '--json');
    const transitions = [1, 2, 3, 5, 6, 7, 8].map((generation) => ({ generation }));
    expect(JSON.parse(listed.stdout)).toMatchObject({ transitions });
    expect(await sign('rollback', 'blog', '--to', '1')).toMatchObject({ code: 2 });
    expect(await sign('rollback', 'blog', '--to', '99')).toMatchObject(failing(2, '1 to 8'));
  });

  it.each([
    ['was retired in generation 3', { measurement: ['cd'.repeat(48)] }],
    ['minimumTcb is loosened', { minimumTcb: { ...TCB, snp: 9 } }],
  ])('does not bring back what owners retired (I15): %s', async (found, changes) => {
    await deploy('shop', pod('orders'));
    await writeValues(changes);
    await deploy('shop-2', pod('orders', 2), '--upgrade-done');
    await set('shop-2');
    expect(await sign('rollback', 'shop')).toMatchObject(failing(2, found));
    expect(await set('shop')).toMatchObject(failing(2, found));
    const allowed = await sign('rollback', 'shop', '--allow-downgrade');
    expect(allowed).toMatchObject({ code: 0, stderr: saying('DOWNGRADE') });
  });

  it.each(['other/installations/prod', '.'])(
    'refuses an open guest by the values in %s',
    async (at) => {
      const kata = await KataFixture.on(test.desk);
      const spec = {
        runtimeClassName: 'kata-qemu-snp',
        containers: [{ name: 'app', image: IMAGE }],
      };
      const coordinators = [test.hardware.referenceValues(COORDINATOR)];
      for (const flags of [['--allow-open-default-policy'], []]) {
        await rm(path('guest.json'), { force: true });
        await kata.measure(spec.runtimeClassName, ...KATA_TCB, '--max-vcpus=2', ...flags);
        await test.desk.write('values.json', { coordinators, guests: await kata.guests() });
        expect(await deploy(`shop-${flags.length}`, deployment('orders', spec))).toMatchObject(OK);
      }
      const other = `--config-dir=${path('other')}`;
      expect(await read('context', 'set', 'prod', other)).toMatchObject(OK);
      const values = path(at, 'witan-reference-values.json');
      await cp(path('values.json'), values);
      const rollback = ['rollback', 'shop', other, `--manifest=${path('shop-0/manifest.json')}`];
      await rm(path('shop-0/coordinator-initdata'), { recursive: true });
      const before = process.cwd();
      process.chdir(path());
      try {
        expect(await sign(...rollback)).toMatchObject(failing(2, 'is not known to be closed'));
        await writeFile(values, 'damaged');
        expect(await sign(...rollback, '--allow-downgrade')).toMatchObject(OK);
      } finally {
        process.chdir(before);
      }
    },
  );

  it('calls a returning guest image a downgrade only if an application replaced it', async () => {
    await deploy('shop', pod('orders'));
    await sign('application', 'remove', 'shop');
    const again = await deploy('blog', pod('posts'));
    expect(again).toMatchObject(OK);
    expect(again.stderr).not.toContain('DOWNGRADE');
    await set('shop');
    await writeValues({ measurement: ['cd'.repeat(48)] });
    await deploy('blog-2', pod('posts', 2), '--upgrade-done');
    await set('blog-2');
    await sign('application', 'remove', 'shop');
    expect((await set('shop')).stderr).toContain('DOWNGRADE: guest image');
  });

  it('prints any earlier manifest, from the cluster or a copy with the right digest', async () => {
    for (const name of ['shop', 'blog', 'wiki']) await deploy(name, pod(name));
    const texts = test.fixture.cluster.manifests.map(({ bytes }) => fromUtf8(bytes));
    const print = (generation: string): Promise<Said> =>
      read('manifest', '--generation', generation);
    test.fixture.cluster.manifestsKept = 2;
    expect(await print('1')).toMatchObject({ code: 0, stdout: texts[0] });
    for (const name of await readdir(path('config', 'manifests')))
      await writeFile(path('config', 'manifests', name), gzipSync(texts[2] ?? ''));
    expect(await print('1')).toMatchObject(failing(1, 'CLI_MANIFEST_NOT_RETAINED'));
    await rm(path('config', 'manifests'), { recursive: true });
    expect(await print('2')).toMatchObject({ code: 0, stdout: texts[1] });
    for (const wrong of ['0', '4', '1.0']) expect(await print(wrong)).toMatchObject({ code: 2 });
  });
});

it('gives 100 applications virtual addresses that are unique and never change', async () => {
  await deploy('shop', pod('shop') + service('shop', 'shop'), ...MESH);
  const text = fromUtf8(active().bytes);
  const addresses = ({ mesh }: ValidatedManifest): Map<string, number> =>
    new Map(
      [...(mesh?.workloads ?? []), ...(mesh?.services ?? [])].map(([k, v]) => [k, v.address]),
    );
  let manifest = active();
  // Each file has the same addresses, and the hashes of app245 and app547 collide.
  for (const number of [245, 547, ...Array.from({ length: 97 }).keys()]) {
    const [name, before] = [`app${number}`, addresses(manifest)];
    const part = partOf(parseStored(utf8(text.replaceAll('shop', name))), name);
    manifest = withApplication(manifest, name, { part });
    expect([...before].filter(([key, id]) => addresses(manifest).get(key) !== id)).toEqual([]);
  }
  expect(new Set(addresses(manifest).values()).size).toBe(200);
  const rest = withApplication(manifest, 'app245', { part: NO_PART });
  const again = withApplication(rest, 'app547', { part: partOf(manifest, 'app547') });
  expect(again).toBe(rest);
});

describe('after the manifests were pruned (I15, I17)', () => {
  const keys = { secrets: 'token' };
  async function forget(): Promise<void> {
    Object.assign(test.fixture.cluster, { recordsRemovals: true, manifestsKept: 1 });
    await rm(path('config', 'manifests'), { recursive: true });
  }

  it('recorded removals stop an old copy, a retired image and an heir', async () => {
    await deploy('shop', pod('web', 1, keys));
    await test.desk.write('old.json', fromUtf8(active().bytes));
    await writeValues({ measurement: ['cd'.repeat(48)] });
    await deploy('shop-2', pod('web', 2, keys));
    expect(await sign('application', 'retire', 'shop')).toMatchObject(OK);
    await forget();
    expect(await test.set('old.json')).toMatchObject({ stderr: saying('earlier generation') });
    await writeValues();
    expect(await deploy('blog', pod('blog'))).toMatchObject({ stderr: saying('was retired in') });
    expect(await sign('application', 'remove', 'shop', '--yes')).toMatchObject(OK);
    await forget();
    expect(await deploy('blog-2', pod('web', 1, keys))).toMatchObject({
      stderr: saying('workload web of generation'),
    });
  });

  it('a cluster without them says so, and the CLI reuses its files', async () => {
    const { cluster } = test.fixture;
    await deploy('shop', pod('web'));
    await deploy('wiki', pod('wiki'));
    cluster.manifestsKept = 1;
    cluster.skip(8192);
    expect(await deploy('blog', pod('blog', 1, keys))).toMatchObject({
      code: 0,
      stderr: saying('no record of what was removed'),
    });
    const files = await readdir(path('config', 'manifests'));
    cluster.skip(4095);
    const [generation, text] = [cluster.manifests.length, fromUtf8(active().bytes)];
    await deploy('shop-2', pod('web', 2));
    expect(await readdir(path('config', 'manifests'))).toEqual(files);
    expect(await read('manifest', '--generation', String(generation))).toMatchObject({
      stdout: text,
    });
  });
});

describe('grants (I15)', () => {
  const keys = ['ci', 'second'].map((name) => ({
    name,
    publicKey: makeOwner(name).pair.publicKeyPem,
    fingerprint: name,
  }));
  const granted = (count: number, threshold = 1): ValidatedManifest =>
    withKeys(active(), 'team', keys.slice(0, count), threshold);
  beforeEach(async () => void (await deploy('team', pod('granted'))));

  it('survive generate --keep and an upgrade', async () => {
    const before = withPaused(granted(2, 2), 'team', true);
    const kept = await test.desk.write('kept.json', fromUtf8(before.bytes));
    expect(await generate('plain', pod('other'), '--keep', kept)).toMatchObject(OK);
    expect(await generate('team-2', pod('granted', 2), '--keep', kept)).toMatchObject(OK);
    const { manifest: whole } = await readManifestFile(path('plain/manifest.json'));
    const { manifest: source } = await readManifestFile(path('team-2/manifest.json'));
    const merged = withApplication(before, 'team', { part: partOf(source, 'team'), source });
    const upgraded = withCoordinators(before, [test.hardware.referenceValues(WORKLOAD)]);
    for (const after of [whole, merged, upgraded])
      expect(after.deployers).toEqual(before.deployers);
  });

  it('can only narrow in a recovery', async () => {
    // With --previous, other edits of the file are allowed.
    const transitionHash = active().digest;
    const options = { manifest: path('team/manifest.json'), previous: transitionHash };
    const position = { epoch: 1, generation: 1 };
    const show = (manifest: ValidatedManifest, file: ValidatedManifest) =>
      refuseStaleManifest(surroundings({}).context, options, {
        file,
        state: { transitionHash, position, manifest },
        verified: { ...position, manifest },
      });
    for (const [narrow, wide] of [
      [active(), granted(1)],
      [granted(1), granted(2)],
      [granted(2, 2), granted(2)],
      [withPaused(granted(1), 'team', true), granted(1)],
    ] as const) {
      await expect(show(narrow, wide)).rejects.toMatchObject({ code: 'CLI_TRANSITION_STALE' });
      await show(wide, narrow);
    }
  });
});
