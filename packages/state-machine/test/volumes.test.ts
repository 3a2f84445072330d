/** Owners' changes and the bounds of the volume table. See also coordinator/volume-protocol. */
import { epoch, generation, Secret, sha256Hex, toHex, unixMillis } from '@witan/core';
import {
  volumeChangeBytes,
  volumeChangeOfText,
  type VolumeChange,
  type VolumeChangeSubject,
} from '@witan/manifest';
import { approvalOf, testKey, type TestKey } from '@witan/manifest/testing';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  contentOf,
  decodeCommand,
  encodeCommand,
  ISSUED_WITNESSES,
  VOLUME_RECORDS_MAX,
  versionNeeded,
  type Command,
  type VolumeStep,
} from '../src/index.ts';
import { emptyRecord } from '../src/state/tables/volume-record.ts';
import { VolumeTable } from '../src/state/tables/volume-table.ts';
import { CLOCK_MS, jwsApproval, useVersion } from '../testing/approvals.ts';
import {
  applyNext,
  DAY_MS,
  issue,
  key,
  manifestBytes,
  newState,
  nodeCrypto,
  owner,
  reopened,
  restored,
  setManifest,
  type State,
} from '../testing/support.ts';

const NAME = { workload: 'web', volume: 'data', ordinal: 0 };
const ID = '1d'.repeat(16);
const TOKENS = ['a', 'b', 'c'].map((digit) => sha256Hex(digit.repeat(64)));
const [TOKEN = sha256Hex('a'.repeat(64))] = TOKENS;
const KEY = new Secret(new Uint8Array(32).fill(0x4b));
const ACCEPT: VolumeChange = { ...NAME, action: 'accept', id: ID, counter: 1 };
const bob = testKey();
let requests = 0;

function run(state: State, command: Command): string {
  const { result } = applyNext(state, command);
  return result.kind === 'refused' ? result.code : result.kind;
}

function use(state: State, request: VolumeStep): Command {
  return {
    kind: 'use-volume',
    name: NAME,
    generation: state.generation,
    request,
    timeMs: CLOCK_MS,
  };
}

function change(
  state: State,
  asked: VolumeChange,
  by: readonly TestKey[] = [owner, bob],
  subject: Partial<VolumeChangeSubject> = {},
): Command & { readonly kind: 'change-volume' } {
  const own = { previousTransition: state.head, number: state.volumes.get(asked).changes };
  const place = { clusterId: state.clusterId, epoch: state.epoch, ...own };
  const content = volumeChangeBytes({ ...place, change: asked, ...subject });
  const approvals = by.map((one) => approvalOf(one, content));
  requests += 1;
  const rest = { requestKey: key(requests), approvals, timeMs: CLOCK_MS };
  return { kind: 'change-volume', ...own, change: asked, ...rest };
}

function stateWithVolumes(): State {
  const state = newState();
  useVersion(state);
  const manifest = manifestBytes({
    'workloads/web/encryptedVolumes': ['data'],
    'workloads/web/ordinals': { count: 2 },
    'owners/1': { name: 'bob', publicKey: bob.pem, roles: ['update'] },
    updateThreshold: 2,
  });
  const first = setManifest(state, manifest);
  const content = contentOf(state, { kind: 'manifest', manifest }, nodeCrypto);
  const approvals = [...first.approvals, approvalOf(bob, content)];
  const command = setManifest(state, manifest, { requestKey: key(0), approvals });
  expect(run(state, command)).toBe('manifest-set');
  return state;
}

function heldState(): State {
  const state = stateWithVolumes();
  const steps: readonly VolumeStep[] = [
    { kind: 'create', id: ID, key: KEY },
    { kind: 'ready', id: ID, sizeBytes: 1 },
    { kind: 'open', id: ID, counter: 0, sizeBytes: 0, tokenSha256: TOKEN, key: undefined },
    { kind: 'confirm', counter: 1, tokenSha256: TOKEN },
  ];
  for (const step of steps) expect(run(state, use(state, step))).toBe('volume-used');
  return state;
}

describe('a change of a volume', () => {
  it('needs the threshold, for exactly this change and position (I6)', () => {
    const state = heldState();
    const others: readonly Partial<VolumeChangeSubject>[] = [
      { change: { ...ACCEPT, counter: 2 } },
      { change: { ...ACCEPT, id: '2d'.repeat(16) } },
      { change: { ...ACCEPT, ordinal: 1 } },
      { change: { ...NAME, action: 'erase' } },
      { number: 1 },
      { epoch: epoch(2) },
      { previousTransition: TOKEN },
    ];
    const commands = [
      change(state, ACCEPT, [owner]),
      change(state, ACCEPT, [owner, owner]),
      change(state, ACCEPT, [owner, testKey()]),
      ...others.map((subject) => change(state, ACCEPT, undefined, subject)),
    ];
    for (const command of commands) expect(run(state, command)).toMatch(/^APPROVAL/);
    expect(state.volumes.get(NAME)).toMatchObject({ state: 'ready', changes: 0 });
  });

  it('takes effect once, also after a full recovery', () => {
    const state = heldState();
    const command = change(state, ACCEPT);
    expect(run(reopened(state), command)).toMatch(/^APPROVAL/);
    expect(run(state, command)).toBe('volume-changed');
    expect(applyNext(state, command).repeated).toBe(true);
    expect(run(state, { ...command, requestKey: key(9000) })).toBe('VOLUME_NUMBER_STALE');
    expect(state.volumes.get(NAME).changes).toBe(1);
  });

  it("drops this volume's other proposals, and keeps those of other volumes", () => {
    const state = heldState();
    const erase = { ...NAME, action: 'erase' } as const;
    for (const asked of [erase, { ...erase, ordinal: 1 }]) {
      const action = { kind: 'volume', number: 0, change: asked } as const;
      const approval = jwsApproval(bob, contentOf(state, action, nodeCrypto));
      const command = { previousTransition: state.head, action, approval, timeMs: CLOCK_MS };
      expect(versionNeeded({ kind: 'approve', action })).toBe(3);
      expect(run(state, { kind: 'approve', ...command })).toBe('approval-recorded');
    }
    run(state, change(state, ACCEPT));
    expect(restored(state).proposals).toMatchObject([{ action: { change: { ordinal: 1 } } }]);
  });

  it('can be decoded with the longest name and counter', () => {
    const name = { workload: 'w'.repeat(63), volume: 'v'.repeat(63), ordinal: 2 ** 31 - 1 };
    const command = change(heldState(), { ...ACCEPT, ...name, counter: 10 ** 15 - 1 });
    expect(decodeCommand(encodeCommand(command))).toMatchObject({ change: command.change });
  });

  it.each([
    'erase web/data',
    'erase web/data/00',
    'erase web/data/0 ',
    'erase web/data/2147483648',
    'erase Web/data/0',
    `accept web/data/0 id ${ID} counter 0`,
    `accept web/data/0 ID ${ID} counter 1`,
    `accept web/data/0 id ${ID} counter 1 more`,
    `accept web/data/0 id ${ID} counter ${2 ** 53}`,
  ])('has no second spelling such as "%s"', (text) => {
    expect(volumeChangeOfText(text)).toBeUndefined();
  });
});

it('refuses a step that was appraised under an earlier manifest (I5)', () => {
  const state = heldState();
  const step = use(state, { kind: 'advance', tokenSha256: TOKEN, sizeBytes: 1 });
  expect(run(state, { ...step, generation: generation(0) } as Command)).toBe('stale-generation');
});

it('gives a retry with another ordinal no stored certificate', () => {
  const state = heldState();
  const instance = { ordinal: 0, tokenSha256: TOKEN };
  const command = issue(state, { requestKey: key(9001), instance });
  expect(run(state, command)).toBe('issued');
  expect(run(state, { ...command, instance: { ...instance, ordinal: 1 } })).toBe('key-reused');
});

describe('the table (I10)', () => {
  it('forgets a certificate with its record', () => {
    const state = heldState();
    const serialOf = (at: number): string => key(10_000 + at);
    for (let at = 0; at <= 2 * ISSUED_WITNESSES; at += 1) {
      const notBeforeMs = unixMillis((at === 0 ? 1 : 10) * DAY_MS);
      const times = { notBeforeMs, notAfterMs: unixMillis(notBeforeMs + DAY_MS) };
      const ids = { requestKey: key(10_000 + at), serial: serialOf(at) };
      run(state, issue(state, { ...ids, ...times, instance: { ordinal: 0, tokenSha256: TOKEN } }));
    }
    const ordinals = [0, 1].map((at) => state.volumes.certificateOf(serialOf(at))?.ordinal);
    expect(ordinals).toEqual([undefined, 0]);
  });

  it('refuses a new name once it is full, and keeps serving the others', () => {
    const state = heldState();
    const { volumes } = state;
    if (!(volumes instanceof VolumeTable)) throw new Error('the view is the table');
    for (let ordinal = 1; ordinal < VOLUME_RECORDS_MAX; ordinal += 1) {
      volumes.put(emptyRecord({ ...NAME, workload: 'gone', ordinal }), CLOCK_MS);
    }
    const create = use(state, { kind: 'create', id: ID, key: KEY });
    const name = { ...NAME, ordinal: 1 };
    expect(run(state, { ...create, name } as Command)).toBe('VOLUMES_FULL');
    expect(run(state, change(state, { ...name, action: 'erase' }))).toBe('VOLUMES_FULL');
    expect(run(state, change(state, ACCEPT))).toBe('volume-changed');
  });
});

it('keeps its invariants under any sequence of steps, changes and snapshots', () => {
  const id = fc.constantFrom(ID, '2d'.repeat(16));
  const tokenSha256 = fc.constantFrom(...TOKENS);
  const counter = fc.nat(6);
  const sizeBytes = fc.integer({ min: 1, max: 3 });
  const kind = <const Kind extends string>(value: Kind) => fc.constant(value);
  const anyStep: fc.Arbitrary<VolumeStep | VolumeChange> = fc.oneof(
    fc.record({ kind: kind('create'), id, key: fc.constant(KEY) }),
    fc.record({ kind: kind('ready'), id, sizeBytes }),
    fc.record({ kind: kind('open'), id, counter, sizeBytes, tokenSha256, key: fc.constant(KEY) }),
    fc.record({ kind: kind('advance'), tokenSha256, sizeBytes }),
    fc.record({ kind: kind('confirm'), tokenSha256, counter }),
    fc.oneof(
      fc.record({ id, counter }).map((disk) => ({ ...ACCEPT, ...disk, counter: disk.counter + 1 })),
      fc.constantFrom('reset', 'erase').map((action) => ({ ...NAME, action })),
    ),
  );
  const start = heldState();
  const property = fc.property(fc.array(anyStep, { maxLength: 40, size: 'max' }), (steps) => {
    const [state, replica] = [restored(start), restored(start)];
    const issued = new Set([1]);
    for (const step of steps) {
      const before = state.volumes.get(NAME);
      const command = 'kind' in step ? use(state, step) : change(state, step);
      const { result } = applyNext(state, command);
      applyNext(replica, encodeCommand(decodeCommand(encodeCommand(command))));
      const after = state.volumes.get(NAME);
      expect(JSON.stringify(result)).not.toContain(toHex(KEY.expose()));
      if (result.kind === 'refused') expect(after).toBe(before);
      if (result.kind !== 'volume-used' || !('kind' in step)) continue;
      // Without the owners, a volume with data is never formatted and an erased one never returns.
      expect(before.state).not.toBe('erased');
      if (before.state === 'ready') {
        expect(after).toMatchObject({ state: 'ready', current: before.current });
        expect(after.confirmed).toBeGreaterThanOrEqual(before.confirmed);
      }
      if (step.kind === 'open' && step.counter > 0) {
        expect(step.counter).toBeGreaterThan(before.erasedUpTo);
      }
      if (step.kind === 'advance' || step.kind === 'confirm') {
        expect(before.holder?.tokenSha256).toBe(step.tokenSha256);
      }
      if (step.kind !== 'open' && step.kind !== 'advance') continue;
      expect(issued.has(result.counter)).toBe(false);
      issued.add(result.counter);
    }
    expect(toHex(restored(replica).encodeSnapshot())).toBe(toHex(state.encodeSnapshot()));
  });
  fc.assert(property, { numRuns: 40 });
});
