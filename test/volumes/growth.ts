/** The cost of the first use, and disks that grow between two lives of a pod. */
import assert from 'node:assert/strict';
import { truncate } from 'node:fs/promises';
import { execute } from './deployment.ts';
import type { Machine } from './machine.ts';
import { Pod } from './pod.ts';
import { blankDisk, boot, MIB, restore, type Context } from './scenario.ts';

const GIB = 1024 * MIB;

/** The large volume grows past 24 GiB, where ext4 needs another block of group descriptors. */
export async function growth(context: Context): Promise<void> {
  const { passed } = context;
  const small = await blankDisk(context, 'small', 128 * MIB);
  const large = await blankDisk(context, 'large', 16 * GIB);
  {
    await using machine = await boot(context, [small, large]);
    for (const pod of await mountBoth(context, machine)) {
      await machine.run(`seq 100000 >${pod.data}/kept && sync -f ${pod.data}`);
    }
    const share = (await machine.bytesWritten(machine.devices[1] ?? '')) / (16 * GIB);
    assert.ok(share < 0.03, `${share}`);
    passed(`the first use of 16 GiB writes ${(share * 100).toFixed(2)} % of it`);
  }
  await truncate(small, 301 * MIB);
  await truncate(large, 25 * GIB);
  {
    await using machine = await boot(context, [small, large]);
    const [first, second] = await mountBoth(context, machine);
    assert.ok(first && second);
    const full = await machine.attempt(`dd if=/dev/zero of=${first.data}/fill bs=1M conv=fsync`);
    assert.match(full.output, /No space left on device/);
    const filled = Number(await machine.run(`stat -c %s ${first.data}/fill`));
    assert.ok(filled > 240 * MIB, `${filled}`);
    // Allocating reads the bitmap of every group, and writes no data.
    await machine.run(`fallocate -l 24G ${second.data}/fill`);
    for (const { data } of [first, second]) {
      await machine.run(`seq 100000 | cmp - ${data}/kept && sync -f ${data}`);
    }
    assert.equal(await machine.run('sort -u /sys/fs/ext4/dm-*/errors_count'), '0');
  }
  for (const image of [small, large]) {
    const ext4 = await restore(context, image);
    const { stdout } = await execute('/sbin/debugfs', ['-R', 'cat /data/kept', ext4]);
    assert.ok(stdout.endsWith('\n99999\n100000\n'));
  }
  passed('grown volumes keep their files, can be filled, and are clean for e2fsck');
}

async function mountBoth({ deployment }: Context, machine: Machine): Promise<readonly Pod[]> {
  const pods: Pod[] = [];
  for (const disk of [0, 1]) {
    const pod = await Pod.create(machine, deployment, 7 + disk);
    await pod.mount({ disk });
    pods.push(pod);
  }
  return pods;
}
