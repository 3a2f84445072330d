/** A repeated request is neither metered nor audited, so it must not reach the log (I10). */
import { randomBytes } from 'node:crypto';
import { nodeCrypto } from '@witan/keys';
import { testKey } from '@witan/manifest/testing';
import { contentOf } from '@witan/state-machine';
import { CLOCK_MS, jwsApproval } from '@witan/state-machine/testing';
import { assert, expect, it } from 'vitest';
import { LeaderState } from './support/state.ts';

it('answers a repeated manifest or certificate request without a log entry', async () => {
  const state = new LeaderState();
  const { machine } = state;
  await state.must('manifest-set', state.set({ web: {} }));
  assert(machine.manifest);
  const manifest = Uint8Array.of(...machine.manifest.bytes, 10);
  const update = {
    kind: 'set-manifest',
    requestKey: state.newKey(),
    manifest,
    previousTransition: machine.head,
    approvals: [state.approve(contentOf(machine, { kind: 'manifest', manifest }, nodeCrypto))],
  } as const;
  const [key, before] = [state.newKey(), machine.appliedIndex];
  const results = [await state.run(update), await state.issue('web', key)];
  expect(machine.appliedIndex).toBe(before + 2);
  const attachments = { documents: [randomBytes(1024)], values: [] };
  expect([await state.run({ ...update, attachments }), await state.issue('web', key)]).toEqual(
    results,
  );
  expect(machine.appliedIndex).toBe(before + 2);
});

it('answers a repeated approval without a log entry', async () => {
  const state = new LeaderState();
  const { machine } = state;
  state.nowMs = CLOCK_MS;
  state.supported = 5;
  const bob = testKey();
  const owners = Object.entries({ bob, carol: testKey() }).map(([name, { pem }]) => ({
    name,
    publicKey: pem,
    roles: ['update'],
  }));
  await state.must('manifest-set', state.set({}));
  await state.must('manifest-set', state.set({}, { owners, updateThreshold: 2 }));
  assert(machine.manifest);
  const action = { kind: 'manifest', manifest: machine.manifest.bytes } as const;
  const request = {
    kind: 'approve',
    requestKey: state.newKey(),
    previousTransition: machine.head,
    approval: jwsApproval(bob, contentOf(machine, action, nodeCrypto)),
  } as const;
  expect(await state.run({ ...request, action })).toMatchObject({ isNew: true });
  const before = machine.appliedIndex;
  const attachments = { documents: [randomBytes(1024)], values: [] };
  const repeated = await state.run({ ...request, action: { ...action, attachments } });
  expect([repeated, machine.appliedIndex]).toMatchObject([{ isNew: false }, before]);
});
