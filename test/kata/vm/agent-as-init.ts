/** With the agent as its only init, as in Kata's GPU images, a guest is closed and has the mesh. */
import assert from 'node:assert/strict';
import { step, type Rig } from '../rig.ts';
import { missingFor } from './classes.ts';
import { outcomeWithoutInitdata } from './kernel-parameters.ts';
import { machinesOf } from './machines.ts';
import { meshedCaller } from './runtime-rs.ts';

const CLASS = 'kata-qemu-nvidia-gpu-tdx';

export async function agentAsInitScenario(rig: Rig): Promise<string | void> {
  const missing = missingFor(rig, CLASS);
  if (missing !== undefined) return missing;
  await meshedCaller(rig, { namespace: 'agent-as-init', runtimeClass: CLASS });
  const booted = machinesOf(rig).launched.findLast(({ runtimeClass }) => runtimeClass === CLASS);
  assert.match(booted?.read('console') ?? '', /process 1 is kata-agent/);
  await step('without initdata, the guest refused every request', async () => {
    assert.equal(await outcomeWithoutInitdata(rig, CLASS), 'refuses');
  });
}
