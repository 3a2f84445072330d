/** A repeated request is neither metered nor audited, so it must not reach the log (I10). */
import { randomBytes } from 'node:crypto';
import { nodeCrypto } from '@witan/keys';
import { contentOf } from '@witan/state-machine';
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
