/** Only the pod that holds the volume and sees it mounted gets a certificate. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import type { Machine, ShellResult } from './machine.ts';
import { Pod } from './pod.ts';
import { assertExit, blankDisk, boot, MIB, type Context } from './scenario.ts';

const NOT_MOUNTED = 'INITIALIZER_VOLUME_NOT_MOUNTED';

/** A mount that is missing, private or late. */
export async function gate(context: Context): Promise<void> {
  const { deployment, passed } = context;
  const disks = [
    await blankDisk(context, 'private', 128 * MIB),
    await blankDisk(context, 'late', 128 * MIB),
  ];
  await using machine = await boot(context, disks);
  const hidden = await Pod.create(machine, deployment, 4);
  await assertNoCredentials(machine, hidden, await hidden.runInitializer());
  passed('no credentials before the sidecar has run');
  await hidden.mount({ propagation: 'rprivate' });
  await assertNoCredentials(machine, hidden, await hidden.runInitializer());
  passed("no credentials if the sidecar's mount does not propagate");
  const late = await Pod.create(machine, deployment, 5);
  const ran = await late.runInitializer('rprivate', () => late.mount({ disk: 1 }));
  await assertNoCredentials(machine, late, ran);
  passed('no credentials for an initializer that was created before the mount and misses it');
  assertExit(await late.runInitializer(), 0, 'certificate');
  await machine.run(`(cd ${late.directory}/output && test -s cert.pem -a -s secrets/password)`);
  passed('the same pod gets its credentials once the initializer sees the mount');
}

/** Two pods with copies of one disk. */
export async function fencing(context: Context): Promise<void> {
  const { deployment, passed } = context;
  const original = await blankDisk(context, 'original', 128 * MIB);
  const clone = await blankDisk(context, 'clone', 128 * MIB);
  await using machine = await boot(context, [original, clone]);
  const first = await Pod.create(machine, deployment, 6);
  await first.mount();
  await machine.run(`echo kept >${first.data}/file && sync -f ${first.data}`);
  await first.stop('sidecar', 'KILL');
  await writeFile(clone, await readFile(original), { flag: 'r+' });
  const second = await Pod.create(machine, deployment, 6);
  await second.mount({ disk: 1 });
  assert.equal(await machine.run(`cat ${second.data}/file`), 'kept');
  assertExit(await first.runInitializer(), 3, 'VOLUME_NOT_HOLDER');
  passed('the pod that opened a clone is the holder, and the other gets no credentials');
  await first.startSidecar();
  assertExit(await first.wait('sidecar'), 3, 'VOLUME_NOT_HOLDER');
  const write = (pod: Pod): Promise<ShellResult> =>
    machine.attempt(`echo more | dd of=${pod.data}/file conv=fsync`);
  assert.notEqual((await write(first)).code, 0);
  assert.equal((await write(second)).code, 0);
  assertExit(await second.stop('sidecar', 'TERM'), 0, 'mounted');
  passed("the displaced pod's sidecar does not take the volume back, and its writes fail");
}

async function assertNoCredentials(machine: Machine, pod: Pod, ran: ShellResult): Promise<void> {
  assertExit(ran, 2, NOT_MOUNTED);
  assert.equal(await machine.run(`ls -A ${pod.directory}/output`), '');
}
