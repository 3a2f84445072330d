/** Witan beside etcd: how long writes stop, and a schedule on real servers. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { etcdVersion, startEtcdSubject, startWitanSubject, waitUntilHealthy } from '@witan/bench';
import { freePorts } from '@witan/devcluster';
import { expect, it, onTestFinished } from 'vitest';
import { skipUnless } from '@witan/testkit/needs';
import { CLIENTS, gapMs, linksOf } from '../src/etcd/target.ts';
import { playSchedule } from '../src/etcd/play.ts';
import { SCHEDULES } from '../src/etcd/schedules.ts';
import { until } from '../src/until.ts';
import { temporary } from './support/kubectl.ts';

it('measures the longest time without a write that touches a fault', () => {
  const writes = [0, 900, 1_000, 1_010, 1_400, 1_410, 5_000];
  expect(gapMs(writes, 1_005, 1_500)).toBe(3_590);
  expect(gapMs(writes, 1_005, 1_405)).toBe(390);
  // What has not come yet is missing up to now.
  expect(gapMs(writes.slice(0, 4), 1_005, 9_010)).toBe(8_000);
  expect(gapMs([], 1_000, 4_000)).toBe(3_000);
});

it('cuts one member off from the others in both directions', () => {
  expect(linksOf('b', ['a', 'b', 'c'], 1)).toEqual([
    { from: 'b', to: 'a', loss: 1 },
    { from: 'a', to: 'b', loss: 1 },
    { from: 'b', to: 'c', loss: 1 },
    { from: 'c', to: 'b', loss: 1 },
  ]);
  expect(linksOf('b', ['a', 'b', 'c'], 0)).toEqual([]);
});

it('tells what a system did not come back to', async () => {
  const never = (): Promise<undefined> => Promise.resolve(undefined);
  await expect(until('a leader', 10, never)).rejects.toMatchObject({
    code: 'SUITE_STEP_LATE',
    fields: { expected: 'a leader' },
  });
});

const needsEtcd = skipUnless(etcdVersion() !== undefined, 'etcd is not installed');

it(
  'kills the leader of etcd and measures an election',
  { ...needsEtcd, timeout: 90_000 },
  async () => {
    const directory = await mkdtemp(join(tmpdir(), 'witan-chaos-etcd-'));
    onTestFinished(() => rm(directory, { recursive: true, force: true }));
    const subject = await startEtcdSubject(directory, CLIENTS);
    try {
      const [schedule] = SCHEDULES;
      if (schedule === undefined) throw new Error('there is a first schedule');
      const { signal } = new AbortController();
      const { leader } = await waitUntilHealthy(subject);
      const downtime = await playSchedule({ subject }, schedule, { seed: 1, rounds: 1, signal });
      // Its followers wait for a second at least before they hold an election.
      expect(downtime.worstMs).toBeGreaterThan(500);
      expect(downtime.writes).toBeGreaterThan(0);
      expect([0, 1, 2]).toContain(leader);
    } finally {
      await subject.close();
    }
  },
);

it('starts Witan behind a command prefix, as in network namespaces', async () => {
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const places = addresses.map((address) => ({ address, listen: address, through: ['env'] }));
  const subject = await startWitanSubject(await temporary(), { ...CLIENTS, places });
  onTestFinished(() => subject.close());
  const isServed = async () => (await subject.requests()).some(({ isFailed }) => !isFailed);
  await expect.poll(isServed, { timeout: 60_000 }).toBe(true);
}, 180_000);
