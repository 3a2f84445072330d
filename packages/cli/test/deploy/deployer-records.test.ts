/** A deployer's records neither block an application nor get into an owner's signature (I13). */
import { generateKeyPairSync } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { fromUtf8, utf8, type Sha256Hex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { documentDigest, encodeRevision, ownerOnlyFields } from '@witan/manifest';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, assert, beforeAll, expect, it } from 'vitest';
import { withRevisions } from '../../src/applications/merge.ts';
import { NO_PART, type Part, type RevisionList } from '../../src/applications/parts.ts';
import type { Reader } from '../../src/approvals/read-values.ts';
import { generateRevision, withInherited } from '../../src/rollout/next-revision.ts';
import type { GenerateOptions, GenerateResult } from '../../src/generator/generate.ts';
import { checkRendered, checkReusedValues } from '../../src/commands/helm/deployer-record.ts';
import type { ReleaseJob } from '../../src/commands/helm/release.ts';
import { parseStored } from '../../src/manifests/manifest-file.ts';
import { adviceOnKey } from '../../src/owner-keys/unreadable-shares.ts';
import { readRevisions } from '../../src/revisions/deployed.ts';
import { UNKNOWN_OPTIONS } from '../../src/revisions/details.ts';
import { withRecords } from '../../src/revisions/proposal.ts';
import { packFiles, sealRevision, type Chunks, type Draft } from '../../src/revisions/revision.ts';
import { INITDATA_FILE, Revisions } from '../../src/revisions/store.ts';
import { StoredValues } from '../../src/revisions/stored-values.ts';
import { openRecorded, revisionOfPart } from '../../src/rollout/recorded.ts';
import { assignAuthor } from '../../src/rollout/revision-steps.ts';
import { planRetiring, restoreRevision } from '../../src/rollout/rollback.ts';
import type { Session } from '../../src/rollout/session.ts';
import { deployment, GenerateFixture } from '../support/generate-fixture.ts';

const chunks: Chunks = new Map();
const publicKey = String(
  generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' }),
);
let fixture: GenerateFixture;
let generated: GenerateResult;
/** The same pods, bound to another cluster. */
let other: GenerateResult;
let owners: Sha256Hex;

beforeAll(async () => {
  fixture = await GenerateFixture.open();
  generated = await fixture.forRollout(deployment('web'));
  other = await fixture.forRollout(deployment('web'), { newCluster: 'b'.repeat(64) });
  owners = record({ salt: 'owners' });
}, 60_000);
afterAll(() => fixture.desk.close());

function draftOf({ part, documents }: GenerateResult): Draft {
  const files = [...documents].map(([key, { bytes }]) => [INITDATA_FILE + key, bytes] as const);
  return {
    ...revisionOfPart(new Revisions('shop', undefined), part, documents),
    application: 'shop',
    salt: 'salt',
    base: undefined,
    files: packFiles(new Map(files), chunks),
  };
}

function record(changes: Partial<Draft>): Sha256Hex {
  return sealRevision({ ...draftOf(generated), ...changes }, chunks).digest;
}

function store(bytes: Uint8Array): Sha256Hex {
  const digest = documentDigest(bytes, nodeCrypto);
  chunks.set(digest, bytes);
  return digest;
}

function partWith(fields: object): Part {
  const workloads = [...generated.part.workloads].map(
    ([name, one]) => [name, { ...one, ...fields }] as const,
  );
  return { ...generated.part, workloads: new Map(workloads) };
}

/** The application after a deployer has made this record current. */
async function after(current: Sha256Hex, isDeployer = false, approved = [owners]) {
  const json = {
    ...(JSON.parse(fromUtf8(generated.merged.bytes)) as object),
    applications: { shop: { current, revisions: [...new Set([current, ...approved])], approved } },
    deployers: { shop: { keys: [{ name: 'ci', publicKey }], threshold: 1 } },
  };
  const manifest = parseStored(utf8(JSON.stringify(json)));
  const reader = {
    deployment: { manifest },
    signers: isDeployer ? manifest.deployers.get('shop')?.keys : manifest.owners,
    client: { getDocuments: () => Promise.resolve(chunks) },
  } as unknown as Reader;
  const revisions = await readRevisions('shop', reader);
  assert(revisions.current);
  const stored = new StoredValues(revisions, []);
  return {
    revisions,
    stored,
    reader,
    manifest,
    revision: revisions.current,
    documents: generated.documents,
    allowed: {},
  };
}

it.each<readonly [string, () => Sha256Hex]>([
  [
    'details',
    () => store(encodeRevision({ ...draftOf(generated), documents: [store(utf8('?'))] })),
  ],
  ['initdata', () => record({ files: new Map([[INITDATA_FILE, [store(utf8('?'))]]]) })],
  ['rendering', () => record({ files: packFiles(new Map([['rendering', utf8('[]')]]), chunks) })],
  ['reference values', () => record({ part: partWith({ referenceValues: [1] }) })],
  ['entries', () => record({ part: partWith({ unknown: true }) })],
  ['namespaces', () => record({ namespaces: ['default', 'staging'] })],
  [
    'release',
    () => record({ helm: { release: 'a', namespace: 'b', revision: 1, shownValues: {} } }),
  ],
  [
    'serial numbers',
    () => record({ held: new Map([['a', { origin: 'stored', inputs: [], serial: 2 ** 53 - 1 }]]) }),
  ],
])('ignores a record with invalid %s', async (_, forge) => {
  const state = await after(forge());
  expect(state.revision).toMatchObject({ isIgnored: true, namespaces: ['default'] });
  const { revision } = await restoreRevision(
    state,
    state.revisions.approved[0] ?? assert.fail(),
    {},
  );
  expect([revision.isIgnored, revision.part]).toEqual([undefined, generated.part]);
  await expect(restoreRevision(state, state.revision, {})).rejects.toMatchObject({
    code: 'CLI_REVISION_UNREADABLE',
  });
});

it('lets an owner inherit no option, tag, claim, secret or binding', async () => {
  const state = await after(
    record({
      ...draftOf(other),
      options: ['--expose-secret=default/db', '--log-reader=key'],
      tags: new Map([['app:1', 'sha256:bad']]),
      encryptedClaims: ['default/other'],
      secrets: new Map([['blog/db/password', undefined]]),
    }),
  );
  expect([state.revision.isIgnored, state.revision.secrets.size]).toEqual([undefined, 0]);
  const flags = { namespace: 'default', shares: true, policy: true };
  const options = await withInherited(flags, state.revisions.inherited);
  expect(options).toMatchObject({ exposeSecret: [], logReaderKeys: [] });
  let given: Partial<GenerateOptions> = {};
  const { next } = await generateRevision({} as Session, state, options, {
    generate: ({ claims, ...more }) => {
      given = { ...more, ...(claims && { claims }) };
      return fixture.forRollout(deployment('web'), { ...more, keep: other.manifest });
    },
    chooseHeld: () => ({ secrets: new Map(), held: new Map() }),
  });
  expect([given.pinnedTags?.has('app:1'), given.claims?.encrypted]).toEqual([false, []]);
  expect(next.revision.pods).toEqual(draftOf(generated).pods);
});

it('asks an owner before it signs a record’s claims or objects', async () => {
  const digest = record({ part: partWith({ dnsNames: ['bank.example'] }) });
  const stop = { fields: { found: 'workloads.web.dnsNames' } };
  const state = await after(digest);
  // The second is an outdated record of the owners.
  for (const one of [state, await after(digest, false, [owners, digest])])
    await expect(restoreRevision(one, one.revision, {})).rejects.toMatchObject(stop);
  const next = await restoreRevision(state, state.revision, { allowWeaker: ['deployer-record'] });
  assignAuthor(next);
  expect(state.revisions.isApproved(next.revision)).toBe(false);
  const job = { helm: { namespace: 'default' }, options: {} } as ReleaseJob;
  const kept = [{ name: 'a', text: deployment('extra') }];
  await expect(checkRendered(job, state, { metadata: {}, files: [], kept })).rejects.toMatchObject({
    fields: { found: 'workloads.web.dnsNames; Deployment default/extra' },
  });
});

it.each<readonly [Partial<Draft>, readonly string[]]>([
  [{ tags: new Map([['app:2', 'sha256:2']]) }, []],
  [{ options: ['--expose-secret=default/db'] }, ['the revision’s options']],
  [{ namespaces: ['staging'] }, ['the revision’s namespaces']],
  [{ secrets: new Map([['a/b/c', undefined]]) }, ['the held value a/b/c']],
  [{ part: NO_PART }, ['workloads.web']],
])(
  'leaves even the first update to the owners if they are needed (case %#)',
  async (changes, fields) => {
    const state = await after(owners, true);
    const { revisions, manifest } = state;
    const revision = revisions.add({ ...state.revision, ...changes });
    expect(assignAuthor({ ...state, revision })).toEqual(fields);
    const list = revisions.listWith(revision, state.revision, [revision]);
    const next = withRevisions(manifest, 'shop', { part: generated.part, list });
    expect(ownerOnlyFields(manifest, next, 'shop').length > 0).toBe(fields.length > 0);
  },
);

it('takes no entry from an unfinished record when an owner retires the old pods', async () => {
  const forged = record({ part: partWith({ dnsNames: ['bank.example'] }) });
  const { reader, manifest: settled } = await after(owners);
  const list = {
    current: owners,
    accepted: [forged],
    revisions: [forged, owners],
    approved: [owners],
  };
  const manifest = withRevisions(settled, 'shop', { part: generated.part, list });
  const plan = await planRetiring(
    { ...reader, deployment: { ...reader.deployment, manifest } },
    'shop',
  );
  expect(plan.manifest.applications.get('shop')?.current).toBe(forged);
  expect(ownerOnlyFields(manifest, plan.manifest, 'shop')).toEqual([]);
});

it('shows approvers a deployer’s record that a proposal makes theirs', async () => {
  const current = record({ options: ['--expose-secret=default/db'] });
  const { reader, manifest: active } = await after(current);
  const propose = (list: RevisionList) => {
    const manifest = withRevisions(active, 'shop', { part: generated.part, list });
    return withRecords(reader, { manifest, application: 'shop', advice: [] });
  };
  const revisions = [current, owners];
  const { advice } = await propose({ current, revisions, approved: revisions });
  expect(advice).toContain('Options added: --expose-secret=default/db');
  await expect(propose({ current, revisions })).rejects.toThrow('hides who wrote it');
  await expect(propose({ current, revisions, approved: [] })).rejects.toThrow('none replaces it');
});

it('shows approvers the binding that their later pods would inherit', async () => {
  const { reader, manifest: active } = await after(owners);
  const current = record(draftOf(other));
  const list = { current, revisions: [current, owners], approved: [current, owners] };
  const manifest = withRevisions(active, 'shop', { part: other.part, list });
  const { advice } = await withRecords(reader, { manifest, application: 'shop', advice: [] });
  expect(advice.join()).toMatch(/Pod binding added: .*clusterId="b{64}"/);
});

it('reuses the values of an approved proposal only if approvers saw them', async () => {
  const reuse = async (extra: string, allowWeaker: readonly string[] = []): Promise<void> => {
    const helm = { release: 'shop', namespace: 'default', revision: 2, shownValues: { extra } };
    const proposed = record({ helm });
    const { revisions } = await after(proposed, false, [proposed, owners]);
    const job = { given: { flags: [] }, options: { allowWeaker } } as unknown as ReleaseJob;
    checkReusedValues(job, revisions);
  };
  await reuse('seen');
  await reuse('<hidden>', ['deployer-record']);
  await expect(reuse('<hidden>')).rejects.toMatchObject({ code: 'CLI_PROTECTION_DROPPED' });
});

it('distrusts the owners’ replaced revision if it is current without its rules', async () => {
  const isTrusted = async (base: Sha256Hex): Promise<boolean> => {
    const { revisions, revision } = await after(base, false, [record({ base }), base]);
    return revisions.isTrusted(revision);
  };
  expect(await isTrusted(owners)).toBe(true);
  expect(await isTrusted(record({ part: partWith({ dnsNames: ['old.example'] }) }))).toBe(false);
});

it('stops a rollback that a deployer has pointed at outdated options', async () => {
  const base = record({ ...draftOf(other), options: ['--expose-secret=default/db'] });
  const state = await after(record({ base }), false, [record({ options: ['--strict'] }), base]);
  const target = state.revisions.successful[1] ?? assert.fail();
  await expect(restoreRevision(state, target, {})).rejects.toMatchObject({
    fields: { found: '--expose-secret=default/db; no --strict; the pods’ binding' },
  });
});

it('does not let a record hide the initdata of another', async () => {
  const files = new Map([...draftOf(generated).files.keys()].map((name) => [name, []]));
  const { revisions, revision } = await after(record({ files }));
  const documents = await revisions.initdata([...revisions.approved, revision]);
  expect(new Set(documents.keys())).toEqual(new Set(generated.documents.keys()));
});

it(
  'ignores a record whose files are too large together',
  {
    ...skipUnless(process.env['WITAN_LONG_TESTS'] === '1', 'set WITAN_LONG_TESTS=1'),
    timeout: 60_000,
  },
  async () => {
    const chunk = store(gzipSync(Buffer.alloc(2 ** 20, 255)));
    const files = new Map(
      Array.from({ length: 257 }, (_, at) => [`${INITDATA_FILE}${at}`, [chunk]]),
    );
    expect((await after(record({ files }))).revision.isIgnored).toBe(true);
  },
);

it('mentions a share only for a key that has one', async () => {
  const { manifest } = await after(owners);
  const keys = [...manifest.owners.slice(0, 1), ...(manifest.deployers.get('shop')?.keys ?? [])];
  expect(keys.map((key) => adviceOnKey({ ...key, source: 'key.pem' }, manifest))).toEqual([
    'Keep key.pem: it approves changes and decrypts its share.\n',
    'Keep key.pem: it approves changes.\n',
  ]);
});

it('continues without a lost current record, and keeps the others (I14)', async () => {
  const { reader, manifest: active } = await after(owners);
  const lost = documentDigest(utf8('lost'), nodeCrypto);
  const list = { current: lost, revisions: [lost, owners] };
  const manifest = withRevisions(active, 'shop', { part: generated.part, list });
  // A proposal must have its record.
  await expect(readRevisions('shop', reader, manifest)).rejects.toMatchObject({
    code: 'CLI_REVISION_UNREADABLE',
  });
  const restored = { ...reader.deployment, manifest };
  const client = Object.assign(reader.client, {
    listSecrets: () => Promise.resolve({ secrets: [] }),
  });
  const revisions = await readRevisions('shop', { ...reader, client, deployment: restored });
  const session = { active: restored, keep: fixture.desk.path('manifest.json') } as Session;
  await openRecorded(session, revisions);
  expect(revisions.all).toMatchObject([{ options: [UNKNOWN_OPTIONS] }, { digest: owners }]);
  // `helm upgrade --adopt` completes the revision with nothing.
  revisions.clear();
  await openRecorded(session, revisions, (first) => first);
  expect(revisions.current?.options).toEqual([UNKNOWN_OPTIONS]);
});
