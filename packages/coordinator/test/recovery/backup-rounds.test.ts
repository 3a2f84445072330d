/** Downloads of backups, which anybody can start. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { BackupRounds } from '../../src/services/owner/backup-rounds.ts';

/** Each file ends with the number of its snapshot. */
function downloads(bytesMax = 0) {
  const world = { snapshots: 0, isDown: false };
  const take = () => {
    if (world.isDown) return Promise.reject(new Error('no leader'));
    world.snapshots += 1;
    const state = Uint8Array.of(world.snapshots);
    return Promise.resolve({
      described: [Uint8Array.of(0), state],
      plain: [state],
      receipt: state,
    });
  };
  return { world, rounds: new BackupRounds(take, bytesMax) };
}

async function rest(reader: ReturnType<BackupRounds['read']>): Promise<unknown[]> {
  const firstBytes: unknown[] = [];
  for await (const { chunk } of reader) firstBytes.push(chunk[0]);
  return firstBytes;
}

async function stalled(rounds: BackupRounds, host: string) {
  const reader = rounds.read('described', host);
  await reader.next();
  return reader;
}

it('gives new callers one newer snapshot, without waiting for a reader (I5)', async () => {
  const { rounds } = downloads();
  const first = await stalled(rounds, 'stranger');
  const later = [rest(rounds.read('described', 'a')), rest(rounds.read('plain', 'b'))];
  expect(await Promise.all(later)).toEqual([[0, 2], [2]]);
  expect(await rest(first)).toEqual([1]);
});

it.for([
  [0, 1],
  [6, 2],
] as const)(
  'ends only the greediest address’s downloads, in %d bytes (I10)',
  async ([max, kept]) => {
    const { rounds } = downloads(max);
    const owner = await stalled(rounds, 'owner');
    const strangers = [];
    while (strangers.length < 4) strangers.push(await stalled(rounds, 'stranger'));
    expect(await rest(owner)).toEqual([1]);
    for (const reader of strangers.slice(0, -kept))
      await expect(rest(reader)).rejects.toMatchObject({ code: 'BACKUP_TIMED_OUT' });
    for (const reader of strangers.slice(-kept)) expect(await rest(reader)).toHaveLength(1);
  },
);

it('ends a slow download, and not the idlest, for a caller with several addresses', async () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const described = [1, 4_000_000, 1].map((bytes) => new Uint8Array(bytes));
  const take = () => Promise.resolve({ described, plain: [], receipt: new Uint8Array() });
  const rounds = new BackupRounds(take, 0);
  const owner = await stalled(rounds, 'owner');
  await owner.next();
  const first = await stalled(rounds, 'first');
  // Both keep pace at the first look.
  now.mockReturnValueOnce(0).mockReturnValueOnce(0).mockReturnValue(2500);
  await stalled(rounds, 'second');
  expect(await rest(owner)).toHaveLength(1);
  await expect(rest(first)).rejects.toMatchObject({ code: 'BACKUP_TIMED_OUT' });
});

it('sends the receipt only with the last chunk', async () => {
  const parts: object[] = [];
  for await (const part of downloads().rounds.read('described', 'a')) parts.push(part);
  expect(parts.map((part) => 'receipt' in part)).toEqual([false, true]);
});

it('continues after a snapshot has failed', async () => {
  const { rounds, world } = downloads();
  world.isDown = true;
  await expect(rest(rounds.read('plain', 'a'))).rejects.toThrow('no leader');
  world.isDown = false;
  expect(await rest(rounds.read('plain', 'a'))).toEqual([1]);
});
