/** Which attested peers count as twins, and so may receive secrets without a current manifest. */
import { expect, it } from 'vitest';
import { toHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import type { InProcessGuest } from '@witan/tee-sim';
import {
  OLD_TCB,
  OTHER_PROGRAM,
  digestOf,
  initdataWith,
  judge,
  manifestWith,
  ruleOf,
  rulesOf,
  selfOf,
  snp,
  snpValues,
  tdx,
  tdxValues,
  useHardware,
} from '../support/rules.ts';

useHardware();

const KEY = Uint8Array.of(7);
const PEER = toHex(nodeCrypto.hash('sha256', KEY));
const MITIGATED = { launchMitigations: 1n, currentMitigations: 1n };

it.each<[string, InProcessGuest['overrides'], boolean]>([
  ['nothing but its chip', {}, true],
  ['more mitigations', { launchMitigations: 3n, currentMitigations: 3n }, true],
  ['an older launch TCB', { launchTcb: OLD_TCB }, false],
  ['a missing mitigation at launch', { launchMitigations: 0n }, false],
  ['a missing mitigation now', { currentMitigations: 2n }, false],
  ['other platform flags', { platformInfo: 0x3fn }, false],
  ['another ID key', { idKeyDigest: new Uint8Array(48).fill(1) }, false],
])('a similar SEV-SNP peer that differs in %s (I12)', async (_name, overrides, isTwin) => {
  const initdata = initdataWith();
  const rules = rulesOf(await selfOf(snp(initdata, { overrides: MITIGATED }), initdata), initdata);
  const peer = snp(initdata, { chip: 'another', overrides: { ...MITIGATED, ...overrides } });
  expect(ruleOf(await judge(rules, peer, 'replica', KEY))).toBe('similar');
  expect(rules.isTwin(PEER)).toBe(isTwin);
});

it('knows a TDX twin, and takes no listed or unattested peer for one (I12)', async () => {
  const initdata = initdataWith([snpValues(), tdxValues()]);
  const rules = rulesOf(await selfOf(tdx(initdata), initdata), initdata);
  expect([rules.isTwin(PEER), rules.isAccepted(PEER, undefined)]).toEqual([false, false]);
  await judge(rules, tdx(initdata, { chip: 'another' }), 'replica', KEY);
  expect([rules.isTwin(PEER), rules.isAccepted(PEER, undefined)]).toEqual([true, true]);
  expect(ruleOf(await judge(rules, snp(initdata), 'replica', KEY))).toBe('listed');
  expect([rules.isTwin(PEER), rules.isAccepted(PEER, undefined)]).toEqual([false, false]);
});

it('takes no TDX peer with older firmware for a twin, however Intel rates it (I12)', async () => {
  const initdata = initdataWith();
  const self = await selfOf(tdx(initdata), initdata);
  const pceSvn = (self.claims.tcb['pceSvn'] ?? 0) + 1;
  const newer = rulesOf(await selfOf(tdx(initdata, { overrides: { pceSvn } }), initdata), initdata);
  expect(ruleOf(await judge(newer, tdx(initdata), 'replica', KEY))).toBe('similar');
  expect(newer.isTwin(PEER)).toBe(false);
});

it('appraises a peer anew, whichever manifest admitted its connection (I12)', async () => {
  const initdata = initdataWith();
  const hostData = toHex(digestOf(initdata));
  const own = { ...snpValues(), hostData };
  const retired = { ...own, measurement: [toHex(OTHER_PROGRAM)] };
  const before = manifestWith([own, retired], {});
  const rules = rulesOf(await selfOf(snp(initdata), initdata), initdata, before);
  await judge(rules, snp(initdata, { measurement: OTHER_PROGRAM }), 'replica', KEY);
  expect(rules.isAccepted(PEER, before)).toBe(true);
  expect(rules.isAccepted(PEER, manifestWith([own], {}))).toBe(false);
  expect(rules.isTwin(PEER)).toBe(false);
});
