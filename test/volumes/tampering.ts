/** A host that changes the disk between two lives of a pod. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { VOLUME_LAYOUT, volumeBlockAt } from '@witan/keys';
import { execute } from './deployment.ts';
import type { Machine } from './machine.ts';
import { Pod } from './pod.ts';
import { assertExit, blankDisk, boot, digestOf, MIB, type Context } from './scenario.ts';

const { blockBytes, tagBytes, superblockOffset, headBytes, areasOffset } = VOLUME_LAYOUT;
const FILES = ['data', 'tag', 'iv', 'left', 'right', 'replayed', 'untouched'] as const;

/** Changed sectors give errors. Replayed sectors do not, which is a documented limit. */
export async function tampering(context: Context): Promise<void> {
  const { passed } = context;
  const image = await blankDisk(context, 'tampering', 128 * MIB);
  await using machine = await boot(context, [image]);
  const life = <Value>(use: (data: string) => Promise<Value>): Promise<Value> =>
    withVolume(context, machine, 1, use);
  const [blocks, old] = await life(async (data) => {
    await machine.run(
      `for file in ${FILES.join(' ')}; do echo old >${data}/$file; done; sync -f ${data}`,
    );
    const numbers: number[] = [];
    for (const file of FILES) {
      const extents = await machine.run(`filefrag -v ${data}/${file}`);
      numbers.push(Number(/^ *0: +0\.\. +0: +(\d+)/m.exec(extents)?.[1]));
    }
    return numbers.map(volumeBlockAt);
  }).then(async (found) => [found, await readFile(image)] as const);
  await life((data) =>
    machine.run(`echo new | dd of=${data}/replayed conv=notrunc,fsync status=none`),
  );
  const [data, tag, iv, left, right, replayed] = blocks;
  assert.ok(data && tag && iv && left && right && replayed);
  const current = await readFile(image);
  const disk = Buffer.from(current);
  const copyBlock = (from: typeof left, to: typeof left): void => {
    old.copy(disk, to.data, from.data, from.data + blockBytes);
    old.copy(disk, to.tag, from.tag, from.tag + tagBytes);
  };
  for (const at of [data.data + 100, tag.tag, iv.tag + tagBytes - 1]) {
    disk.writeUInt8(disk.readUInt8(at) ^ 1, at);
  }
  copyBlock(left, right);
  copyBlock(right, left);
  copyBlock(replayed, replayed);
  await overwrite(image, disk);
  const read = (directory: string): Promise<string> =>
    machine.run(
      `for file in ${FILES.join(' ')}; do cat ${directory}/$file 2>&- || echo error; done`,
    );
  assert.equal(await life(read), 'error\nerror\nerror\nerror\nerror\nold\nold');
  passed('a flipped bit in data, tag or IV, and swapped sectors, give read errors');
  passed('limit: a sector that is replayed with its tag gives old data and no error');
  (await readFile(image)).copy(old, 0, 0, superblockOffset);
  await overwrite(image, old);
  assert.equal(await life(read), FILES.map(() => 'old').join('\n'));
  passed('limit: an old disk under the latest label opens');
}

/** Every refusal leaves the disk unchanged. */
export async function refusals(context: Context): Promise<void> {
  const image = await blankDisk(context, 'refusals', 128 * MIB);
  await using machine = await boot(context, [image]);
  await withVolume(context, machine, 2, (data) => machine.run(`echo kept >${data}/file`));
  const snapshot = await readFile(image);
  await withVolume(context, machine, 2, (data) => machine.run(`grep kept ${data}/file`));
  const current = await readFile(image);
  const edited = Buffer.from(current);
  edited.writeUInt8(14, superblockOffset + 9);
  const cases: readonly (readonly [string, Buffer, number, string])[] = [
    ['a blank disk', Buffer.alloc(current.length), 2, 'VOLUME_DISK_BLANK'],
    ['a snapshot', snapshot, 2, 'VOLUME_DISK_STALE'],
    ["another ordinal's disk", current, 3, 'VOLUME_DISK_FOREIGN'],
    ['a LUKS disk', await luksDisk(context), 3, 'INITIALIZER_VOLUME_DISK_UNKNOWN'],
    ['an edited superblock', edited, 2, 'INITIALIZER_VOLUME_DISK_DAMAGED'],
  ];
  for (const [what, contents, ordinal, code] of cases) {
    await overwrite(image, contents);
    const before = await digestOf(image);
    const refused = await Pod.create(machine, context.deployment, ordinal);
    assertExit(await refused.startSidecar(), 3, code);
    await machine.run('sync');
    assert.equal(await digestOf(image), before);
    context.passed(`${what} is refused with ${code} and left unchanged`);
  }
  await overwrite(image, Buffer.from(current).fill(0xab, headBytes, areasOffset));
  const damaged = await Pod.create(machine, context.deployment, 2);
  assertExit(await damaged.startSidecar(), 1, 'INITIALIZER_VOLUME_TOOL_FAILED');
  context.passed('an overwritten dm-integrity journal gives an error');
}

async function withVolume<Value>(
  { deployment }: Context,
  machine: Machine,
  ordinal: number,
  use: (data: string) => Promise<Value>,
): Promise<Value> {
  const pod = await Pod.create(machine, deployment, ordinal);
  await pod.mount();
  const value = await use(pod.data);
  await pod.stop('sidecar', 'KILL');
  await pod.remove();
  return value;
}

/** In place, because the machine has the file open. */
async function overwrite(image: string, contents: Uint8Array): Promise<void> {
  await writeFile(image, contents, { flag: 'r+' });
}

async function luksDisk(context: Context): Promise<Buffer> {
  const image = await blankDisk(context, 'luks', 128 * MIB);
  const options = '-q --pbkdf pbkdf2 --pbkdf-force-iterations 1000 --key-file /etc/passwd';
  await execute('/sbin/cryptsetup', ['luksFormat', ...options.split(' '), image]);
  return await readFile(image);
}
