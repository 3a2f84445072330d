/** A deployer's records neither block an application nor get into an owner's signature (I13). */
import { generateKeyPairSync } from 'node:crypto';
import { fromUtf8, utf8, type Sha256Hex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { documentDigest, encodeRevision, ownerOnlyFields } from '@witan/manifest';
import { afterAll, assert, beforeAll, expect, it } from 'vitest';
import { withRevisions } from '../../src/applications/merge.ts';
import { NO_PART, type Part, type RevisionList } from '../../src/applications/parts.ts';
import type { Reader } from '../../src/approvals/read-values.ts';
import { generateRevision, withInherited } from '../../src/commands/deploy/next-revision.ts';
import type { GenerateOptions, GenerateResult } from '../../src/commands/generate/generate.ts';
import { checkRendered } from '../../src/commands/helm/deployer-record.ts';
import type { ReleaseJob } from '../../src/commands/helm/release.ts';
import { parseStored } from '../../src/manifests/manifest-file.ts';
import { readRevisions } from '../../src/revisions/deployed.ts';
import { withRecords } from '../../src/revisions/proposal.ts';
import { packFiles, sealRevision, type Chunks, type Draft } from '../../src/revisions/revision.ts';
import { INITDATA_FILE, Revisions } from '../../src/revisions/store.ts';
import { StoredValues } from '../../src/revisions/stored-values.ts';
import { revisionOfPart } from '../../src/rollout/recorded.ts';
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
let owners: Sha256Hex;

beforeAll(async () => {
  fixture = await GenerateFixture.open();
  generated = await fixture.forRollout(deployment('web'));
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
  const other = await fixture.forRollout(deployment('web'), { newCluster: 'b'.repeat(64) });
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
  const options = await withInherited({ namespace: 'default' }, state.revisions.inherited);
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
});
