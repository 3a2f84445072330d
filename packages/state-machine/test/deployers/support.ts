/** Three owners with a threshold of two, and the applications shop and blog with deploy keys. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { jsonOf, statementBytes, statementFor, withScope, type Approval } from '@witan/manifest';
import {
  bytesOf,
  draftManifest,
  edited,
  parse,
  testKey,
  type Draft,
  type Edits,
  type TestKey,
} from '@witan/manifest/testing';
import { requestKey } from '../../src/index.ts';
import { CLOCK_MS, jwsApproval, useVersion } from '../../testing/approvals.ts';
import {
  applicationsOf,
  attachmentsOf,
  revisionOf,
  type TestRevision,
} from '../../testing/revisions.ts';
import {
  approvalFor,
  newState,
  nodeCrypto,
  setManifest,
  type State,
} from '../../testing/support.ts';
import { BOTH, run } from '../revisions/support.ts';

export const shop: TestKey = testKey();
export const blog: TestKey = testKey();
export const editor: TestKey = testKey();
export const SECRETS = { 'shop-token': [1, 'own'], shared: [1, 'of both'] } as const;
export const SHOP: TestRevision = revisionOf('shop', { secrets: SECRETS, documents: ['chart'] });
export const BLOG: TestRevision = revisionOf('blog', {
  secrets: { 'blog-token': [1, 'other'] },
  documents: ['private'],
});

function workloadOf(application: string): object {
  const gpus = { count: 1, drivers: [], vbios: [] };
  return {
    application,
    referenceValues: [
      { measurement: 'snp', hostData: 'a', minimumTcb: { snp: 8 }, developmentRoots: ['r'], gpus },
      { measurement: 'tdx', mrConfigId: 'a' },
      { measurement: 'azure', initData: 'a', hardware: { hostData: 'paravisor' } },
    ],
    dnsNames: [application],
    ipAddresses: ['192.0.2.7'],
    secrets: [{ name: 'database', kind: 'shared', version: 2 }],
    importedSecrets: [`${application}-token`, 'shared'],
    brokerSecrets: [`default/registry/${application}`],
    certificateLifetimeSeconds: 3600,
    transitKeys: ['unseal'],
    encryptedVolumes: ['data'],
    ordinals: { start: 1, count: 2 },
  };
}

function grantOf(...keys: readonly TestKey[]): object {
  const entries = keys.map(({ pem: publicKey }, at) => ({ name: `ci-${at}`, publicKey }));
  return { keys: entries, threshold: keys.length, paused: false };
}

export const FULL: Draft = {
  ...draftManifest([...BOTH, testKey()], 2),
  workloads: { shop: workloadOf('shop'), blog: workloadOf('blog') },
  mesh: {
    clusterDomain: 'cluster.local',
    workloads: {
      shop: { namespace: 'web', address: 10, callsPods: ['blog:80'], egress: ['example.org:443'] },
      blog: { namespace: 'web', address: 20, calls: ['shop.web:80'] },
    },
    services: {
      'shop.web': { application: 'shop', address: 30, ports: [{ port: 80, targets: ['shop:80'] }] },
    },
  },
  applications: applicationsOf([SHOP, BLOG]),
  deployers: { shop: grantOf(shop), blog: grantOf(blog, editor) },
  tokenIssuer: 'https://example.org',
  keyBroker: { dnsName: 'broker.svc' },
  renewOnUpdate: 'changed',
  allowQuorumLossAtGeneration: 1,
};

export function setWhole(state: State, draft: Draft): string {
  const manifest = bytesOf(draft);
  const approvals = BOTH.map((one) => approvalFor(state, manifest, one));
  return send(state, manifest, { approvals, sent: [SHOP, BLOG] });
}

export function teamState(draft: Draft = FULL, state: State = newState()): State {
  useVersion(state);
  assert.equal(setWhole(state, draft), 'manifest-set');
  return state;
}

/** A scoped change as its signers send it. */
export interface Request {
  readonly scope: string;
  readonly manifest: Uint8Array;
  readonly approvals: readonly Approval[];
  readonly sent?: readonly TestRevision[];
}

function activeOf({ manifest }: State): ReturnType<typeof jsonOf> {
  return jsonOf(manifest?.bytes ?? assert.fail());
}

export function signed(state: State, scope: string, by: readonly TestKey[], edits: Edits): Request {
  const { clusterId, epoch, scopes, manifest: active = assert.fail() } = state;
  const manifest = new TextEncoder().encode(
    `${JSON.stringify(edited(activeOf(state), edits), null, 2)}\n`,
  );
  const position = { clusterId, epoch, scopes, manifest: active };
  const content = statementBytes(statementFor(position, parse(manifest), scope, nodeCrypto));
  return { scope, manifest, approvals: by.map((one) => jwsApproval(one, content)) };
}

export function pods(application: string, digest: string = randomBytes(4).toString('hex')): Edits {
  return { [`workloads/${application}/referenceValues/0/hostData`]: digest };
}

/** Sets exactly these bytes. */
export function send(
  state: State,
  manifest: Uint8Array,
  { approvals, sent }: Pick<Request, 'approvals' | 'sent'>,
  timeMs = CLOCK_MS,
): string {
  const [key, attachments] = [requestKey(randomBytes(16)), sent && attachmentsOf(sent)];
  return run(
    state,
    setManifest(state, manifest, { requestKey: key, approvals, attachments, timeMs }),
  );
}

function merged(state: State, { manifest, scope }: Request): Uint8Array {
  return withScope(activeOf(state), jsonOf(manifest), scope);
}

/** Merges the request as a leader does, and sets it. */
export function submit(state: State, request: Request): string {
  return send(state, merged(state, request), request);
}

/** Records the first approval of the request. */
export function approve(state: State, request: Request): string {
  const attachments = request.sent && attachmentsOf(request.sent);
  const action = { kind: 'manifest', manifest: merged(state, request), attachments } as const;
  const [approval = assert.fail()] = request.approvals;
  return run(state, {
    kind: 'approve',
    previousTransition: state.head,
    action,
    approval,
    timeMs: CLOCK_MS,
  });
}

export function release(state: State, digest?: string): string {
  return submit(state, signed(state, 'shop', [shop], pods('shop', digest)));
}

/** A deployer's request that makes a revision the current one. */
export function withRevision(state: State, revision: TestRevision): Request {
  const { digest: current } = revision;
  const entry = { current, revisions: [current, SHOP.digest], approved: [SHOP.digest] };
  return { ...signed(state, 'shop', [shop], { 'applications/shop': entry }), sent: [revision] };
}
