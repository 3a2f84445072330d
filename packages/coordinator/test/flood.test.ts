/** A workload that asks for certificates without end (I10). */
import { sha256Hex } from '@witan/core';
import { createVolumeKey } from '@witan/keys';
import type { VolumeStep } from '@witan/state-machine';
import { expect, it } from 'vitest';
import { LeaderState } from './support/state.ts';

const DAY_MS = 86_400_000;

async function issueAll(leader: LeaderState, workload: string, count: number): Promise<void> {
  for (let at = 0; at < count; at += 1) await leader.must('issued', leader.issue(workload));
}

it('leaves half of all places to the other workloads', async () => {
  const leader = new LeaderState();
  leader.issuedMax = 12;
  await leader.must('manifest-set', leader.set({ web: {}, flood: {} }));
  const [first, key] = [leader.issue('web'), leader.newKey()];
  await leader.must('issued', first);
  const known = leader.issue('flood', key);
  await leader.must('issued', known);
  await issueAll(leader, 'flood', 5);
  expect(await leader.issue('flood')).toEqual({ kind: 'issued-full', expected: 6 });
  // A retry of what was issued takes no place.
  expect(await leader.issue('flood', key)).toEqual(await known);
  await issueAll(leader, 'web', 5);
  expect(await leader.issue('web')).toEqual({ kind: 'issued-full', expected: 6 });
});

it('has its places back when its certificates have expired, without anybody else', async () => {
  const leader = new LeaderState();
  leader.issuedMax = 8;
  await leader.must('manifest-set', leader.set({ web: {}, flood: {} }));
  await issueAll(leader, 'flood', 2);
  leader.nowMs += DAY_MS / 2;
  await issueAll(leader, 'flood', 2);
  await leader.must('issued-full', leader.issue('flood'));
  // A certificate lives for a day, and its record for one day more.
  leader.nowMs += DAY_MS * 1.75;
  await issueAll(leader, 'flood', 2);
  expect(leader.machine.issuedCount).toBe(6);
});

it('has all places where no other workload is listed', async () => {
  const leader = new LeaderState();
  leader.issuedMax = 4;
  await leader.must('manifest-set', leader.set({ web: {} }));
  await issueAll(leader, 'web', 4);
  expect(await leader.issue('web')).toEqual({ kind: 'issued-full', expected: 4 });
});

it('cannot fill the CRL by displacing itself from its volume', async () => {
  const leader = new LeaderState();
  leader.issuedMax = 3 * 64;
  await leader.must('manifest-set', leader.set({ db: { encryptedVolumes: ['data'] } }));
  const name = { workload: 'db', volume: 'data', ordinal: 0 };
  const use = (request: VolumeStep): Promise<void> => {
    const { generation } = leader.machine;
    return leader.must(
      'volume-used',
      leader.run({ kind: 'use-volume', name, generation, request }),
    );
  };
  const { id, key } = createVolumeKey();
  await use({ kind: 'create', id, key });
  await use({ kind: 'ready', id, sizeBytes: 1 });
  const reopen = async (counter: number): Promise<string> => {
    const tokenSha256 = sha256Hex(String(counter).repeat(64));
    await use({ kind: 'open', id, counter, tokenSha256, sizeBytes: 1, key: undefined });
    await use({ kind: 'confirm', counter: counter + 1, tokenSha256 });
    return (await leader.issue('db', leader.newKey(), { ordinal: 0, tokenSha256 })).kind;
  };
  for (const counter of [0, 1, 2]) expect(await reopen(counter)).toBe('issued');
  expect(await reopen(3)).toBe('issued-full');
  leader.nowMs += DAY_MS;
  expect(await reopen(4)).toBe('issued');
});
