/** The approval that completes a seed rotation can come days after the proposal (I14). */
import { expect, it } from 'vitest';
import { pendingTypeOf } from '../../src/pending/kinds.ts';

const HASH = 'ab'.repeat(32);

async function approve(step: string, options: object = {}): Promise<unknown> {
  const action = { kind: 'rotation', step, number: 0 } as const;
  const getRotations = ({ withStranded = false }) =>
    Promise.resolve({ seed: withStranded ? { stranded: ['db'] } : {} });
  return await pendingTypeOf(action).rebuild(action, {
    options,
    client: { getRotations },
    context: { printer: { note: () => undefined } },
    position: { clusterId: HASH, epoch: 1, previousTransition: HASH },
  } as never);
}

it.for(['seed prepare', `seed activate ${HASH}`])('stops before signing %s', async (step) => {
  await expect(approve(step)).rejects.toMatchObject({ code: 'CLI_PODS_TOO_OLD' });
  await expect(approve(step, { strandOldPods: true })).resolves.toBeDefined();
  await expect(approve('seed retire')).resolves.toBeDefined();
});
