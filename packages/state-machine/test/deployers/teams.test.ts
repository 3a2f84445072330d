/** Teams neither block each other nor the owners, and no approval counts twice. */
import { epoch, generation, unixMillis } from '@witan/core';
import {
  checkApprovalsOfHistory,
  DEPLOYERS_SCOPE,
  transitionAt,
  type Approvers,
} from '@witan/manifest';
import { bytesOf, codeOf, edited, parse, testKey } from '@witan/manifest/testing';
import { expect, it } from 'vitest';
import {
  DEPLOYER_BURST,
  DEPLOYER_INTERVAL_MS,
  REMOVALS,
  retainedManifest,
  StateMachine,
} from '../../src/index.ts';
import { RemovalTable } from '../../src/state/tables/removal-table.ts';
import { CLOCK_MS, withdrawal } from '../../testing/approvals.ts';
import { revisionOf } from '../../testing/revisions.ts';
import { setSecrets } from '../../testing/secrets.ts';
import {
  cluster,
  incarnationOf,
  nodeCrypto,
  options,
  owner,
  reopened,
  restored,
  slots,
  reopenedWithout,
} from '../../testing/support.ts';
import { BOTH, propose, run } from '../revisions/support.ts';
import {
  approve,
  blog,
  editor,
  FULL,
  pods,
  release,
  SECRETS,
  send,
  setWhole,
  shop,
  signed,
  submit,
  teamState,
  withRevision,
} from './support.ts';

const SET = 'manifest-set';

it('refuses a replay after a rollback, a new grant, a whole update or a recovery (I15)', () => {
  const state = teamState();
  const next = () => signed(state, 'shop', [shop], pods('shop', 'b'));
  const used = next();
  expect([submit(state, used), release(state, 'a'), submit(state, used)]).toEqual([
    SET,
    SET,
    'conflict',
  ]);
  const withheld = next();
  expect(submit(reopened(state), withheld)).toBe('conflict');
  for (const deployers of [undefined, FULL['deployers']])
    expect(submit(state, signed(state, DEPLOYERS_SCOPE, BOTH, { deployers }))).toBe(SET);
  expect(submit(state, withheld)).toBe('conflict');
  const third = next();
  expect([setWhole(state, FULL), submit(state, third)]).toEqual([SET, 'conflict']);
  expect(submit(restored(state), next())).toBe(SET);
});

it('keeps approvals and withdrawals while another application changes', () => {
  let state = teamState();
  const [first, second] = [['a'], ['b']].map((names) =>
    signed(state, 'blog', BOTH, { 'workloads/blog/dnsNames': names }),
  );
  if (!first || !second) throw new Error('two requests');
  const secret = setSecrets(state, { 'blog-token': 'new' }, BOTH);
  approve(state, first);
  const withdrawn = state.proposals.map(({ id }) => withdrawal(state, owner, id));
  propose(state, { kind: 'secrets', change: secret.change });
  expect(release(state)).toBe(SET);
  state = restored(state);
  expect(state.proposals).toHaveLength(2);
  expect(withdrawn.map((one) => run(state, one))).toEqual(['approval-withdrawn']);
  expect(submit(state, signed(state, 'shop', BOTH, { 'workloads/shop/dnsNames': [] }))).toBe(SET);
  expect([submit(state, first), submit(state, second)]).toEqual(['APPROVAL_WITHDRAWN', SET]);
  expect(run(state, secret)).toBe('secrets-changed');
});

it('lets only the first of two applications claim a name or a digest', () => {
  const state = teamState();
  const claims = ['shop', 'blog'].map((one) =>
    signed(state, one, BOTH, { [`workloads/${one}/dnsNames`]: ['www'] }),
  );
  expect(claims.map((one) => submit(state, one))).toEqual([SET, 'conflict']);
  expect(release(state, 'next')).toBe(SET);
  expect(submit(state, signed(state, 'blog', [blog, editor], pods('blog', 'next')))).toBe(
    'DEPLOYER_NOT_ALLOWED',
  );
  expect(submit(state, signed(state, 'blog', BOTH, pods('blog', 'next')))).toBe(SET);
});

it("holds deployers back for an owner's proposal, and for a pause that was signed long ago", () => {
  const state = teamState();
  const pause = signed(state, DEPLOYERS_SCOPE, BOTH, { 'deployers/shop/paused': true });
  expect(release(state)).toBe(SET);
  propose(state, { kind: 'manifest', manifest: bytesOf(FULL) });
  expect(release(state)).toBe('DEPLOYERS_ON_HOLD');
  expect([submit(state, pause), release(state)]).toEqual([SET, 'DEPLOYERS_ON_HOLD']);
  expect([setWhole(state, FULL), release(state)]).toEqual([SET, SET]);
});

it('lets no deployer end the certificates of a mesh CA that has lost records (I16)', () => {
  const state = reopenedWithout(teamState(), slots.slice(2));
  expect(release(state)).toBe('DEPLOYERS_ON_HOLD');
  const added = { 'workloads/shop/referenceValues/3': { measurement: 'tdx', mrConfigId: 'b' } };
  expect(submit(state, signed(state, 'shop', [shop], added))).toBe(SET);
});

it('limits the rate of each application, and keeps the anchor through pruning (I17)', () => {
  const pruning = { ...options, history: { wholeUpTo: 64, kept: 64 } };
  const genesis = { clusterId: cluster, epoch: epoch(1), slots, members: [incarnationOf(0)] };
  let state = teamState(FULL, StateMachine.genesis(genesis, pruning));
  for (let more = 0; more < 3; more += 1) setWhole(state, FULL);
  submit(state, signed(state, 'blog', BOTH, pods('blog')));
  for (let done = 0; done < DEPLOYER_BURST; done += 1) expect(release(state)).toBe(SET);
  state = StateMachine.decodeSnapshot(state.encodeSnapshot(), pruning);
  expect(release(state)).toBe('DEPLOYER_LIMIT_REACHED');
  expect(submit(state, signed(state, 'blog', [blog, editor], pods('blog')))).toBe(SET);
  const later = signed(state, 'shop', [shop], pods('shop'));
  expect(send(state, later.manifest, later, unixMillis(CLOCK_MS + DEPLOYER_INTERVAL_MS))).toBe(SET);
  expect(state.scopes.anchor.generation).toBe(4);
  expect(retainedManifest(state, generation(4))).toEqual(bytesOf(FULL));
  expect([2, 4, 10].map((one) => transitionAt(state.transitions, one) !== undefined)).toEqual([
    true,
    true,
    false,
  ]);
  expect(uncheckedIn(state).at(-1)).toBe(state.generation - 63);
}, 120_000);

function uncheckedIn(state: StateMachine, newest?: Approvers): readonly number[] {
  const transitions = state.transitions.map((one) => one.transition);
  const manifestOf = (at: number): Approvers | undefined => {
    const bytes = retainedManifest(state, generation(at));
    return (at === state.generation ? newest : undefined) ?? (bytes && parse(bytes));
  };
  return checkApprovalsOfHistory(
    { transitions, hashes: [], head: state.head },
    manifestOf,
    nodeCrypto,
  );
}

it('lets verifiers detect a manifest that the deployer could not or did not sign (I6)', () => {
  const state = teamState();
  release(state);
  const forgeries = [pods('shop'), pods('blog'), { 'workloads/shop/dnsNames': [] }].map((edits) =>
    parse(signed(state, 'shop', [], edits).manifest),
  );
  const rule = { owners: state.manifest?.owners ?? [], updateThreshold: 1 };
  expect([...forgeries, rule].map((one) => codeOf(() => uncheckedIn(state, one)))).toEqual([
    'APPROVAL_SIGNATURE_INVALID',
    'APPROVAL_SCOPE_EXCEEDED',
    'DEPLOYER_NOT_ALLOWED',
    'APPROVAL_SCOPE_EXCEEDED',
  ]);
});

it('gives each application a share of the size limits, and each key one proposal (I17)', () => {
  const grants = Array.from({ length: 126 }, (_, at) => {
    const keys = [{ name: 'ci', publicKey: testKey().pem }];
    return [`deployers/team-${at}`, { keys, threshold: 1 }] as const;
  });
  const entry = { measurement: 'm', note: 'x'.repeat(2000), hostData: 'a' };
  const values = 'workloads/shop/referenceValues';
  const state = teamState(edited(FULL, { ...Object.fromEntries(grants), [values]: [entry] }));
  const large = revisionOf('shop', { secrets: SECRETS, documents: [new Uint8Array(600_000)] });
  const value = new Uint8Array(140_000);
  const held = revisionOf('shop', { secrets: { ...SECRETS, 'shop-token': [2, value] } });
  const named = (name: string) =>
    signed(state, 'shop', [shop], { 'workloads/shop/dnsNames': [name] });
  const results = [
    submit(
      state,
      signed(state, 'shop', [shop], { [values]: Array.from({ length: 40 }, () => entry) }),
    ),
    submit(state, withRevision(state, large)),
    submit(state, withRevision(state, held)),
    run(state, setSecrets(state, { 'shop-token': value }, [shop])),
    approve(state, { ...named('a'), sent: [large] }),
  ];
  expect(results).toEqual(results.map(() => 'DEPLOYER_LIMIT_REACHED'));
  for (const name of ['a', 'b', 'c']) expect(approve(state, named(name))).toBe('approval-recorded');
  expect(state.proposals).toHaveLength(1);
}, 120_000);

it('reserves the digests of workloads without deployers', () => {
  const state = teamState(edited(FULL, { 'deployers/blog': undefined, ...pods('blog', 'bb') }));
  const results = ['bb', 'BB', 'cc'].map((digest) => release(state, digest));
  expect(results).toEqual(['DEPLOYER_NOT_ALLOWED', 'DEPLOYER_NOT_ALLOWED', SET]);
});

it('records who has left a state, also if only the revisions change (I15)', () => {
  const state = teamState();
  submit(state, signed(state, 'shop', BOTH, pods('shop')));
  submit(state, withRevision(state, revisionOf('shop', { secrets: SECRETS })));
  const records = restored(state).sections.table(REMOVALS).of('application')?.entries ?? [];
  expect([...records.values()].map((one) => one.application)).toEqual([undefined, 'shop']);
});

it('evicts the records of a busy deployer before those of others (I17)', () => {
  const table = new RemovalTable(6);
  const signers = [undefined, 'blog', ...Array.from({ length: 10 }, () => 'shop'), undefined];
  for (const [at, signer] of signers.entries())
    table.record(at + 1, [{ kind: 'application', id: `${at}` }], nodeCrypto, signer);
  const { entries, unknownUpTo } = table.of('application') ?? expect.fail();
  expect([...entries.values()].map((one) => one.generation)).toEqual([1, 2, 10, 11, 12, 13]);
  expect(unknownUpTo).toBe(9);
});

it("retains the manifests around the owners' last 64 updates (I17)", () => {
  let state = teamState();
  const update = () => submit(state, signed(state, 'blog', BOTH, pods('blog')));
  const retained = () => [2, 3, 4, 5].filter((one) => retainedManifest(state, generation(one)));
  expect([release(state), release(state), update(), update()]).toEqual([SET, SET, SET, SET]);
  for (let done = 0; done < 64; done += 1) release(state);
  state = restored(state);
  expect(retained()).toEqual([3, 4, 5]);
  for (let done = 0; done < 63; done += 1) update();
  expect(retained()).toEqual([4, 5]);
}, 120_000);

it("does not pass an owner's withdrawn proposal to a deployer (I17)", () => {
  const state = teamState();
  for (const by of [owner, shop])
    approve(state, signed(state, 'shop', [by], { 'workloads/shop/dnsNames': [] }));
  const [{ id, approvals } = expect.fail()] = state.proposals;
  expect(approvals).toHaveLength(2);
  run(state, withdrawal(state, owner, id));
  expect(state.proposals).toEqual([]);
});

it('lets verifiers detect an unused approval from before a whole update (I15)', () => {
  const state = teamState();
  const { approvals } = signed(state, 'shop', [shop], pods('shop', 'b'));
  expect([setWhole(state, FULL), release(state, 'b')]).toEqual([SET, SET]);
  expect(uncheckedIn(state)).toEqual([]);
  Object.assign(state.transitions.at(-1)?.transition ?? {}, { approvals });
  expect(codeOf(() => uncheckedIn(state))).toBe('HISTORY_LINK_BROKEN');
});
