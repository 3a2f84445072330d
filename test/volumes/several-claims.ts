/** A pod with two encrypted volumes. */
import assert from 'node:assert/strict';
import { Pod } from './pod.ts';
import { assertExit, blankDisk, boot, digestOf, MIB, type Context } from './scenario.ts';

/** Each claim keeps its own files, and opens only with its own disk. */
export async function severalClaims(context: Context): Promise<void> {
  const { passed } = context;
  const deployment = { ...context.deployment, ...context.deployment.twoClaims };
  const disks = [
    await blankDisk(context, 'first-claim', 128 * MIB),
    await blankDisk(context, 'second-claim', 128 * MIB),
  ];
  await using machine = await boot(context, disks);
  const filesOf = (pod: Pod): string[] =>
    deployment.mounts.map((name) => `${pod.directory}/${name}/file`);
  const first = await Pod.create(machine, deployment, 0);
  await first.mount();
  for (const [index, file] of filesOf(first).entries()) {
    await machine.run(`echo ${index} >${file} && sync -f ${file}`);
  }
  assertExit(await first.runInitializer(), 0, 'certificate');
  await first.stop('sidecar', 'TERM');
  await first.remove(0, 1);
  passed('a pod mounts two volumes and gets its credentials');

  const before = await Promise.all(disks.map(digestOf));
  const swapped = await Pod.create(machine, deployment, 0);
  assertExit(await swapped.startSidecar({ disk: 1 }), 3, 'VOLUME_DISK_FOREIGN');
  assert.deepEqual(await Promise.all(disks.map(digestOf)), before);
  passed('swapped disks are refused and left unchanged');

  const second = await Pod.create(machine, deployment, 0);
  await second.mount();
  assert.equal(await machine.run(`cat ${filesOf(second).join(' ')}`), '0\n1');
  passed('the next pod finds the files of both volumes');
}
