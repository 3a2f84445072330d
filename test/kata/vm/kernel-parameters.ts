/** Kata's runtimes pass the measured command line, and it closes a guest with a real kernel. */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { Kubernetes, until } from '@witan/suite';
import { clusterOf, WAIT_MS } from '../cluster.ts';
import { PAUSE_IMAGE } from '../registry.ts';
import { step, type Rig } from '../rig.ts';
import { outcomeWith } from '../scenarios/closed-guest.ts';
import { missingFor, setUpClass, type ClassName } from './classes.ts';
import { bootFiles } from './disks.ts';
import { machinesOf, type Machine, type Treatment } from './machines.ts';

const [CLOSED, OPEN] = ['kata-qemu-snp-vm', 'kata-qemu-snp-open'] as const;
const RUST = 'kata-qemu-tdx-runtime-rs';
const CLASSES: readonly ClassName[] = [CLOSED, OPEN, 'kata-qemu-tdx', RUST];
const TARGET_UNIT = 'Description=Kata Containers Agent Target';

/** Creates a pod without initdata, and returns the first launch of its class. */
async function launch(rig: Rig, name: ClassName, treatment: Treatment): Promise<Machine> {
  const [machines, cluster] = [machinesOf(rig), new Kubernetes('default')];
  const before = machines.launched.length;
  const find = (): Machine | undefined =>
    machines.launched.slice(before).find(({ runtimeClass }) => runtimeClass === name);
  // The kubelet tries again after each failure.
  machines.treat = (other) => (other === name && find() === undefined ? treatment : 'refuse');
  const metadata = { name: `launch-${before}` };
  const spec = { runtimeClassName: name, containers: [{ name: 'pause', image: PAUSE_IMAGE }] };
  await cluster.apply(JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec }));
  const machine = await until(`a launch of ${name}`, WAIT_MS, () => Promise.resolve(find()));
  await cluster.kubectl('delete', 'pod', metadata.name, '--force');
  return machine;
}

/** Whether a guest of the class serves requests if the host withholds the initdata. */
export async function outcomeWithoutInitdata(rig: Rig, name: ClassName): Promise<string> {
  const machine = await launch(rig, name, 'boot without the shim');
  const agent = await machine.agent;
  assert.ok(agent !== undefined, `the guest has ended; see ${machine.directory}`);
  return await outcomeWith(rig, agent).finally(machine.stop);
}

/** Changes one byte of the unit that starts the agent, while `body` runs. */
async function withDamagedRoot(rig: Rig, body: () => Promise<void>): Promise<void> {
  const { path } = bootFiles(rig).root;
  const offset = readFileSync(path).indexOf(TARGET_UNIT);
  assert.ok(offset > 0, "the image has Kata's target");
  const file = openSync(path, 'r+');
  writeSync(file, '#', offset);
  await body().finally(() => {
    writeSync(file, TARGET_UNIT, offset);
    closeSync(file);
  });
}

async function checkDamage(rig: Rig): Promise<void> {
  await step('a damaged block stopped the guest', async () => {
    const machine = await launch(rig, CLOSED, 'boot without the shim');
    assert.equal(await machine.agent, undefined);
    assert.match(machine.read('console'), /Kernel panic.*dm-verity device corrupted/);
  });
  await step('without the parameters, the guest went on to its rescue mode', async () => {
    const machine = await launch(rig, OPEN, 'boot without the shim');
    const isRescued = (): Promise<true | undefined> =>
      Promise.resolve(machine.read('console').includes('rescue mode') || undefined);
    await until(`the rescue mode in ${machine.directory}`, WAIT_MS, isRescued);
    machine.stop();
  });
}

export async function kernelParametersScenario(rig: Rig): Promise<string | void> {
  const missing = missingFor(rig, ...CLASSES);
  if (missing !== undefined) return missing;
  await clusterOf(rig);
  for (const name of CLASSES) {
    await step(`${name} passed the measured command line to QEMU`, async () => {
      const measured = await setUpClass(rig, name);
      assert.equal((await launch(rig, name, 'refuse')).commandLine, measured);
    });
  }
  for (const name of [CLOSED, RUST] as const) {
    await step(`without initdata, a guest of ${name} refused every request`, async () => {
      assert.equal(await outcomeWithoutInitdata(rig, name), 'refuses');
    });
  }
  await step('without the parameters, it served them', async () => {
    assert.equal(await outcomeWithoutInitdata(rig, OPEN), 'serves');
  });
  return await withDamagedRoot(rig, () => checkDamage(rig));
}
