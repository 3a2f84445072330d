/** Downloads of backups, which anybody can start. */
import { expect, it } from 'vitest';
import { BackupRounds } from '../../src/services/owner/backup-rounds.ts';

/** Each file ends with the number of its snapshot. */
function downloads() {
  const world = { nowMs: 0, snapshots: 0, isDown: false };
  const take = () => {
    if (world.isDown) return Promise.reject(new Error('no leader'));
    world.snapshots += 1;
    const state = Uint8Array.of(world.snapshots);
    return Promise.resolve({ described: [Uint8Array.of(0), state], plain: [state] });
  };
  return { world, rounds: new BackupRounds(take, () => world.nowMs) };
}

async function rest(reader: ReturnType<BackupRounds['read']>): Promise<unknown[]> {
  const firstBytes: unknown[] = [];
  for await (const { chunk } of reader) firstBytes.push(chunk[0]);
  return firstBytes;
}

it('lets a reader finish, and gives all who waited one newer snapshot (I5, I10)', async () => {
  const { rounds } = downloads();
  const first = rounds.read('described');
  await first.next();
  const waiting = [rest(rounds.read('described')), rest(rounds.read('plain'))];
  // The same wait as theirs, on an idle replica.
  await rest(downloads().rounds.read('plain'));
  expect(await rest(first)).toEqual([1]);
  expect(await Promise.all(waiting)).toEqual([[0, 2], [2]]);
});

it('ends a slow download only when another is waiting', async () => {
  const { rounds, world } = downloads();
  const [slow, stalled] = [rounds.read('described'), rounds.read('described')];
  await Promise.all([slow.next(), stalled.next()]);
  world.nowMs = 6_000;
  expect(await rest(slow)).toEqual([1]);
  expect(await rest(rounds.read('plain'))).toEqual([2]);
  await expect(rest(stalled)).rejects.toMatchObject({ code: 'BACKUP_TIMED_OUT' });
});

it('continues after a snapshot has failed', async () => {
  const { rounds, world } = downloads();
  world.isDown = true;
  await expect(rest(rounds.read('plain'))).rejects.toThrow('no leader');
  world.isDown = false;
  expect(await rest(rounds.read('plain'))).toEqual([1]);
});
