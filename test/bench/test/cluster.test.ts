import { expect, it } from 'vitest';
import { isSwapOf, parsed } from '../cluster/logged.ts';
import { costOf, describeCosts, timesOf } from '../cluster/mesh/mesh-cost.ts';
import { summariseOverload } from '../cluster/mesh/mesh-overload.ts';
import type { PodLine } from '../cluster/mesh/mesh-pods-guest.ts';
import { describeUpdates } from '../cluster/mesh/mesh-update.ts';
import { heldAgainAt } from '../cluster/mesh/release-scenes.ts';
import { describeVersions } from '../cluster/mesh/release.ts';
import { cpuMsOf, residentBytesOf } from '../cluster/process-figures.ts';

it('tells when a slot’s newcomer was swapped in, and no other line', () => {
  const line = (fields: object): string => JSON.stringify(fields);
  const isIt = (text: string, slot: string): boolean => isSwapOf(parsed(text) ?? {}, slot);
  const swap = line({ msg: 'joining replica promoted to voter', peer: 'witan-1' });
  expect(isIt(swap, 'witan-1')).toBe(true);
  expect(isIt(line({ msg: 'vacant slot filled', peer: 'witan-1' }), 'witan-1')).toBe(true);
  expect(isIt(swap, 'witan-2')).toBe(false);
  expect(isIt(line({ msg: 'joined', peer: 'witan-1' }), 'witan-1')).toBe(false);
  expect(isIt(swap.slice(0, -5), 'witan-1')).toBe(false);
  expect(isIt('witan-coordinator: COORDINATOR_USAGE', 'witan-1')).toBe(false);
});

it('counts the certificates of a span, and pods without an answer as failed', () => {
  const line = (kind: PodLine['kind'], sentMs: number, atMs: number): PodLine => ({
    kind,
    sentMs,
    atMs,
    detail: '',
  });
  const lines = [
    line('issued', 900, 1_100),
    line('issued', 1_200, 1_250),
    line('issued', 1_900, 4_900),
    line('deferred', 1_300, 1_310),
    line('failed', 1_500, 1_501),
    line('failed', 2_500, 2_501),
  ];
  const span = { fromMs: 1_000, untilMs: 2_000, cpuMs: 30 };
  expect(costOf(span, timesOf(lines, 'issued'))).toEqual({ rate: 2, cpuMs: 15 });
  const found = { rate: 2, failed: 2, deferralMs: 10, certificateMs: 3_000 };
  expect(summariseOverload(lines, span, 4)).toEqual(found);
  expect(summariseOverload(lines, span, 12).failed).toBe(8);
});

it('holds each run against Vault, and reports a missed ratio', () => {
  const cost = (cpuMs: number) => ({ cpuMs, rate: 1 });
  const run = { vault: cost(8), vaultKept: cost(4), first: cost(6), renewal: cost(7) };
  expect(describeCosts([run]).filter(({ target }) => target !== undefined)).toMatchObject([
    { median: 0.75, met: true },
    { median: 1, met: true },
    { median: 1.75, met: false },
  ]);
});

it('holds an update against that of a small cluster, and lets no noise pass', () => {
  const small = { cpuMs: 100, revokedMs: 500, otherRenewals: 0 };
  const missed = (change: Partial<typeof small>) =>
    describeUpdates([small], [{ ...small, ...change }]).filter(({ met }) => met === false);
  expect(missed({ cpuMs: 200 })).toEqual([]);
  for (const change of [{ cpuMs: 201 }, { cpuMs: -5 }, { revokedMs: 2_501 }, { otherRenewals: 1 }])
    expect(missed(change)).toHaveLength(1);
});

it('reads CPU time and memory of a process whose name has brackets and blanks', async () => {
  const { title } = process;
  process.title = 'a ) b (';
  const before = await cpuMsOf(process.pid);
  const own = process.cpuUsage();
  while (process.cpuUsage(own).user < 100_000) performance.now();
  const grown = (await cpuMsOf(process.pid)) - before;
  expect(grown).toBeGreaterThanOrEqual(80);
  process.title = title;
  expect(await residentBytesOf(process.pid)).toBeGreaterThan(20 * 1024 * 1024);
});

it('reports each target that is missed beside 0.3.0', () => {
  const good = {
    upgradeMs: 5,
    checkBytes: 3_000,
    held: 9,
    peakMib: 8,
    failoverSeconds: 1,
    elections: 0,
  };
  const missed = (change: object) =>
    describeVersions(
      { sidecars: 9, memoryMib: 8 },
      { ...good, ...change },
      { upgradeMs: 100, failoverSeconds: 2 },
    ).filter(({ met }) => met === false);
  expect(missed({})).toEqual([]);
  for (const [key, value] of Object.entries(good))
    expect(missed({ [key]: key === 'held' ? value - 1 : value + 1 })).toHaveLength(1);
  expect(missed({ upgradeMs: -1, failoverSeconds: Number.NaN })).toHaveLength(2);
});

it('times a reconnection only if the pods are back', () => {
  const kinds = ['held', 'held', 'unheld', 'held', 'checked'] as const;
  const lines = kinds.map((kind, atMs) => ({ kind, atMs, sentMs: 0, detail: '' }));
  expect([heldAgainAt(lines, 2), heldAgainAt(lines.slice(0, 3), 2)]).toEqual([3, Number.NaN]);
});
