/** The Coordinator's and the CLI's checks, on states that a live cluster takes long to reach. */
import type { SettledDeployment } from '@witan/client';
import { COORDINATOR, makeHardware, WORKLOAD } from '@witan/client/testing';
import { generation } from '@witan/core';
import { highWaterMarkBytes, TRANSITIONS_MAX, TRANSITIONS_RESERVE } from '@witan/manifest';
import { bytesOf, draftManifest, parse, type TestKey } from '@witan/manifest/testing';
import { expect, it } from 'vitest';
import { generationsOf, openHistory } from '../../../packages/cli/src/applications/history.ts';
import { planFile, type Target } from '../../../packages/cli/src/applications/plan.ts';
import { previousGeneration } from '../../../packages/cli/src/approvals/application-update.ts';
import { changeFor } from '../../../packages/cli/src/approvals/submit.ts';
import { refuseRenewals } from '../../../packages/cli/src/commands/applications/deployers.ts';
import { parseStored } from '../../../packages/cli/src/manifests/manifest-file.ts';
import { followOwners } from '../../../packages/client/src/trust/owner-history.ts';
import { LeaderCommands } from '../../../packages/coordinator/src/commands/leader-commands.ts';
import { senderOf } from '../../../packages/coordinator/src/services/owner/manifest-senders.ts';
import { historyPage } from '../../../packages/coordinator/src/services/trust/whole-history.ts';
import * as teams from '../../../packages/state-machine/test/deployers/support.ts';
import { BOTH } from '../../../packages/state-machine/test/revisions/support.ts';
import { CLOCK_MS } from '../../../packages/state-machine/testing/approvals.ts';
import {
  key,
  nodeCrypto as crypto,
  type State,
} from '../../../packages/state-machine/testing/support.ts';

const { pods, release, shop, signed, submit, teamState } = teams;

function requestOf(state: State, by: readonly TestKey[]) {
  const request = signed(state, 'shop', by, pods('shop'));
  return { ...request, requestKey: key(77), previousTransition: state.head };
}

/** @param available the generations whose manifests are not pruned */
function targetOf(state: State, available: readonly number[]): Target<SettledDeployment> {
  const transitions = state.transitions.map((one) => one.transition);
  const client = {
    getHistory: ({ recent = false } = {}) => {
      const omittedUpTo = recent ? state.generation - 1 : 0;
      const hashes = transitions.map(() => '');
      return { history: { transitions: transitions.slice(omittedUpTo), hashes, omittedUpTo } };
    },
    getRemovals: () => ({ found: new Map(), unknownUpTo: 0 }),
    getManifests: ({ from }: { from: number }) =>
      available.includes(from)
        ? [parse(state.manifestBytes(generation(from)) ?? expect.fail())]
        : [],
  };
  const deployment = {
    kind: 'settled',
    clusterId: state.clusterId,
    epoch: state.epoch,
    scopes: state.scopes,
    manifest: state.manifest,
    mark: state.floor(),
    transitionHash: state.head,
  };
  const options = { configDir: import.meta.dirname };
  return { context: { env: {} }, options, client, deployment } as never;
}

it('holds only deployers back while a recovery is unconfirmed (I12)', async () => {
  const machine = teamState();
  const clock = { now: () => CLOCK_MS };
  const commands = new LeaderCommands({ crypto, clock, parseManifest: parse });
  const isHeld = async (by: TestKey, isUnconfirmed: boolean): Promise<boolean> => {
    const { manifest, approvals } = signed(machine, 'blog', [by], pods('blog'));
    const prepared = await commands.prepare(
      { isUnconfirmed, state: { machine }, versions: { require: () => undefined } } as never,
      {
        kind: 'approve',
        requestKey: key(77),
        previousTransition: machine.head,
        action: { kind: 'manifest', manifest },
        approval: approvals[0] ?? expect.fail(),
      },
    );
    return (
      prepared.kind === 'answer' &&
      'code' in prepared.result &&
      prepared.result.code === 'DEPLOYERS_ON_HOLD'
    );
  };
  expect(await isHeld(teams.blog, true)).toBe(true);
  expect(await isHeld(teams.blog, false)).toBe(false);
  for (const owner of BOTH) expect(await isHeld(owner, true)).toBe(false);
});

it('reserves the last generations that released pods accept for the owners (I14)', async () => {
  const state = teamState();
  const send = (at: number, by: readonly TestKey[], oldPods: readonly string[]) => {
    const { manifest, clusterId, epoch, scopes } = state;
    const machine = {
      manifest,
      clusterId,
      epoch,
      scopes,
      generation: at,
      resultOf: () => undefined,
    };
    const cluster = {
      state: { machine },
      engine: { readBarrier: () => undefined },
      members: () => [],
    };
    const context = {
      crypto,
      replica: { cluster },
      signing: { confirmed: () => undefined },
      oldPods: { below: () => oldPods },
    };
    return senderOf(context as never, requestOf(state, by));
  };
  const first = TRANSITIONS_MAX - TRANSITIONS_RESERVE;
  for (const at of [first, TRANSITIONS_MAX])
    await expect(send(at, [shop], ['blog'])).rejects.toMatchObject({ code: 'DEPLOYERS_ON_HOLD' });
  await send(first - 1, [shop], ['blog']);
  await send(first, [shop], []);
  await send(first, BOTH, ['blog']);
});

it("finds an application's previous pods behind another team's pruned releases (I17)", async () => {
  const state = teamState();
  submit(state, signed(state, 'blog', BOTH, pods('blog')));
  for (const digest of ['b', 'c']) release(state, digest);
  const { context, options, client, deployment } = targetOf(state, [1, 4]);
  const history = await openHistory(context, options, client);
  expect([...(await generationsOf(history, 'blog')).changed]).toEqual([2, 1]);
  // A rollback parses reference values, which the state machine's fixture only imitates.
  const hardware = makeHardware();
  const blogWith = (byte: string) => {
    const referenceValues = [hardware.referenceValues({ ...WORKLOAD, hostData: byte.repeat(32) })];
    const coordinators = [hardware.referenceValues(COORDINATOR)];
    const workloads = { blog: { application: 'blog', referenceValues } };
    return parseStored(bytesOf({ ...draftManifest(BOTH), coordinators, workloads }));
  };
  const read = (at: number) => Promise.resolve(at === 1 ? blogWith('01') : undefined);
  const active = { ...deployment, manifest: blogWith('02') };
  expect(await previousGeneration({ ...history, read }, active, 'blog')).toBe(1);
});

it('refuses a copy with earlier mesh rules that a deployer has pushed out (I15)', async () => {
  const state = teamState();
  const manifest = state.manifest ?? expect.fail();
  submit(state, signed(state, 'blog', BOTH, { 'mesh/workloads/blog/calls': undefined }));
  for (const digest of ['b', 'a']) release(state, digest);
  await expect(
    planFile(targetOf(state, [3, 4]), { manifest, application: undefined }, ''),
  ).rejects.toMatchObject({ code: 'CLI_TRANSITION_STALE', fields: { application: 'blog' } });
});

it('proposes in the form that is already pending', async () => {
  const state = teamState();
  const next = parse(requestOf(state, []).manifest);
  const idOf = async (options: object, pending: readonly string[]): Promise<string> => {
    const client = { getPending: () => ({ changes: pending.map((id) => ({ id })) }) };
    const attempt = { ...targetOf(state, []), client, options, signers: [], given: [] };
    return (await changeFor(attempt as never, next)).proposal;
  };
  const whole = await idOf({ previous: state.head }, []);
  expect(await idOf({ propose: true }, [])).not.toBe(whole);
  expect(await idOf({ propose: true }, [whole])).toBe(whole);
});

it('stops a grant if each release would renew all pods (I17)', () => {
  const [all, changed] = [{}, { renewOnUpdate: 'changed' }];
  expect(() => refuseRenewals({ meshCaPolicy: 'per-update', manifest: all } as never)).toThrow(
    'each release would renew',
  );
  refuseRenewals({ meshCaPolicy: 'per-update', manifest: changed } as never);
  refuseRenewals({ meshCaPolicy: 'stable', manifest: all } as never);
});

it('leads a pod to the anchor if a quorum read ends in a release (I12)', async () => {
  const state = teamState();
  const checkpoint = { generation: 1, transitionHash: state.head };
  release(state);
  const log = { size: 0, root: new Uint8Array(32) };
  const mark = highWaterMarkBytes({ ...state.floor(), timeMs: CLOCK_MS, log });
  const highWaterMark = { mark, signature: new Uint8Array(64) };
  const ask = (from: number, to: number) => {
    // A search for changed owners gets no manifests, and ends with CLIENT_HISTORY_UNAPPROVED.
    const withManifests = from === to;
    const range = { fromGeneration: BigInt(from), toGeneration: BigInt(to), withManifests };
    return { records: historyPage(state, range, Infinity), highWaterMark };
  };
  // Only an approved manifest is parsed, which fails on the fixture's imitated reference values.
  await expect(followOwners({ checkpoint } as never, ask as never, crypto)).rejects.toMatchObject({
    code: 'CLIENT_MANIFEST_INVALID',
  });
});
