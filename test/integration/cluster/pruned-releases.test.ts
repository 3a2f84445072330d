/** Checks of the history reach past deployers' pruned releases, but not past a forgery (I17). */
import { generation, sha256Hex } from '@witan/core';
import * as format from '@witan/manifest';
import { bytesOf, draftManifest, parse, signWith, type TestKey } from '@witan/manifest/testing';
import { retainedManifest } from '@witan/state-machine';
import { beforeAll, expect, it } from 'vitest';
import { removalsOf } from '../../../packages/cli/src/checks/removals.ts';
import {
  fetchManifests,
  type ManifestsOfHistory,
} from '../../../packages/client/src/responses/manifests.ts';
import { checkOwnerApprovals } from '../../../packages/client/src/verify/checks/approvals.ts';
import { historyPage } from '../../../packages/coordinator/src/services/trust/whole-history.ts';
import { forkedFloor, type History } from '../../../packages/replica/src/recovery/confirmation.ts';
import { OWNER_UPDATES } from '../../../packages/state-machine/src/state/tables/owner-updates.ts';
import * as teams from '../../../packages/state-machine/test/deployers/support.ts';
import { BOTH } from '../../../packages/state-machine/test/revisions/support.ts';
import { CLOCK_MS, jwsApproval } from '../../../packages/state-machine/testing/approvals.ts';
import {
  historyKey,
  nodeCrypto as crypto,
  options,
} from '../../../packages/state-machine/testing/support.ts';

const { blog, editor, pods, release, shop, signed, submit } = teams;
const state = teams.teamState();
const keys = state.historyKeys ?? expect.fail();
const stolen = bytesOf(draftManifest([shop]));
let floor: format.Floor;

/** Owners set generations 1, 4 and 5. The manifests of 2 and of 6 to 8 are pruned. */
beforeAll(() => {
  release(state);
  floor = state.floor();
  release(state);
  teams.setWhole(state, teams.FULL);
  submit(state, signed(state, 'shop', BOTH, pods('shop', 'freed')));
  release(state);
  submit(state, signed(state, 'blog', [blog, editor], pods('blog', 'freed')));
  for (let done = 0; done < 65; done += 1) release(state);
}, 120_000);

/** The verdict on the floor, after these keys approved a seed rotation at the history's end. */
function recover(by: readonly TestKey[], forged: Partial<History> = {}): string {
  const { clusterId, epoch, recoveries, sections } = state;
  const { transitions = state.transitions } = forged;
  const { transition: last } = transitions.at(-1) ?? expect.fail();
  const at = { clusterId, epoch, previousTransition: format.transitionHash(last, crypto) };
  const seedDigest = sha256Hex('0'.repeat(64));
  const seed = { ...at, number: 2, seedDigest, historyPublicKey: keys.newest };
  const commitment = format.seedCommitment(seed, crypto);
  const step = { target: 'seed', step: 'activate', commitment } as const;
  const content = format.rotationBytes({ ...at, number: 0, step });
  const approvals = by.map((one) => jwsApproval(one, content));
  const link = { ...seed, generation: last.generation, steps: 0, approvals, timeMs: CLOCK_MS };
  const history: History = {
    clusterId,
    recoveries,
    sections,
    transitions,
    generation: last.generation,
    historyKeys: format.HistoryKeys.trusted(keys.newest, [link]),
    manifestBytes: (one) => (one > state.generation ? stolen : state.manifestBytes(one)),
    ...forged,
  };
  return forkedFloor(history, [{ floor }] as never, { crypto, machine: options })?.code ?? 'ok';
}

it('recovers with a floor from before the releases and a seed rotation', () => {
  expect(retainedManifest(state, floor.generation)).toBeUndefined();
  expect([recover(BOTH), recover([shop])]).toEqual(['ok', 'BELOW_FLOOR']);
});

it("refuses a gap that hides or swaps the owners' manifest (I12)", () => {
  const others = state.sections.get(OWNER_UPDATES)?.manifests.filter((one) => one.generation !== 4);
  const get = (one: unknown) => (one === OWNER_UPDATES ? { manifests: others } : undefined);
  expect([
    recover(BOTH, { sections: { get } as never }),
    recover(BOTH, { transitions: state.transitions.toSpliced(6, 1) }),
    recover([shop], { manifestBytes: (at) => (at === 4 ? stolen : undefined) }),
  ]).toEqual(['BELOW_FLOOR', 'BELOW_FLOOR', 'BELOW_FLOOR']);
});

it.each([4, 6])("refuses a thief's owners, set with the approvals of generation %i (I12)", (at) => {
  const transition = {
    ...(state.transitions[at - 1] ?? expect.fail()).transition,
    generation: generation(state.generation + 1),
    previous: state.head,
    manifestDigest: format.manifestDigest(stolen, crypto),
  };
  const signature = signWith(historyKey, format.transitionBytes(transition));
  const transitions = [...state.transitions, { transition, signature }];
  format.verifyHistory(transitions, keys, crypto);
  expect(recover([shop], { transitions })).toBe('BELOW_FLOOR');
});

it("verifies the owners' earlier updates, and both ends of the releases (I6)", async () => {
  const history = format.verifyHistory(state.transitions, keys, crypto);
  const unary = (_: unknown, range: never) => ({ records: historyPage(state, range, Infinity) });
  const attempt = { connection: { unary }, timeoutMs: 1 };
  const manifests: ManifestsOfHistory = new Map();
  // The state machine's fixture only imitates reference values.
  await fetchManifests(attempt as never, history, manifests, { crypto } as never, (one) =>
    parse(one),
  );
  const missing = history.hashes.flatMap((hash, at) => (manifests.has(hash) ? [] : at + 1));
  expect(missing).toEqual([2, 6, 7, 8]);
  const settled = [{ history: { history, keys, mark: state.floor() } }];
  const check = () => checkOwnerApprovals({ settled, manifests } as never);
  expect(check().detail).toContain('up to generation 9 as recorded');
  for (const edits of [{ 'workloads/shop/dnsNames': [] }, pods('blog')]) {
    const { manifest } = signed(teams.teamState(), 'shop', [], edits);
    manifests.set(history.hashes[2] ?? expect.fail(), parse(manifest));
    expect(check()).toMatchObject({ code: 'DEPLOYER_NOT_ALLOWED' });
  }
});

it('searches for unrecorded removals while their manifests are retained (I15)', async () => {
  const searchFrom = async (unknownUpTo: number) => {
    const client = {
      getRemovals: () => ({ found: new Map(), unknownUpTo }),
      getManifests: ({ to }: { to: number }) =>
        [retainedManifest(state, generation(to))].filter(Boolean),
    };
    const deployment = { mark: { generation: 1000 }, manifest: state.manifest };
    const asked = { context: { printer: { note: () => undefined } }, client, deployment };
    return (await removalsOf(asked as never, 'removed', ['owner'])).searchFrom;
  };
  expect(await Promise.all([4, 2, Infinity].map(searchFrom))).toEqual([4, undefined, 1000]);
});
