/** What the measured `peers` exclude for a replica without a manifest (I12, I14). */
import { toHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { expect, it } from 'vitest';
import { refuseLockout } from '../../src/services/write/quorum-guard.ts';
import {
  OLD_TCB,
  PROGRAM,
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

const TCB = { ...OLD_TCB, microcode: 84 };
const NEW_TCB = { ...TCB, microcode: 85 };
const BELOW = 'SNP_TCB_BELOW_MINIMUM';

it.each([
  ['older firmware', {}, TCB, { tcb: OLD_TCB }, BELOW],
  ['the same, if its own host reports that level', {}, OLD_TCB, { tcb: OLD_TCB }, BELOW],
  ['an older launch', { minimumLaunchTcb: TCB }, TCB, { launchTcb: OLD_TCB }, BELOW],
  ['a missing mitigation', { mitigationMask: '0x8000' }, TCB, {}, 'SNP_MITIGATIONS'],
  ['another product', { products: ['Milan'] }, TCB, {}, 'SNP_PRODUCT'],
  ['an uncommitted update', {}, TCB, { tcb: NEW_TCB, committedTcb: TCB }, 'listed'],
])('appraises its own build on SEV-SNP with %s', async (_, more, tcb, overrides, expected) => {
  const initdata = initdataWith([{ ...snpValues(), ...more }]);
  const rules = rulesOf(await selfOf(snp(initdata, { overrides: { tcb } }), initdata), initdata);
  expect(ruleOf(await judge(rules, snp(initdata, { overrides })))).toMatch(expected);
});

const OUTDATED = { collateral: { tcbStatus: 'OutOfDate', advisoryIds: ['INTEL-SA-1'] } } as const;
const TOLERANT = { tcbStatuses: ['UpToDate', 'OutOfDate'], outOfDateGraceDays: 3650 };

it.each([
  ['an outdated platform', {}, OUTDATED, 'TDX_TCB_STATUS'],
  ['another advisory', TOLERANT, OUTDATED, 'TDX_ADVISORIES'],
  ['a tolerated one', { ...TOLERANT, advisoriesTolerated: ['INTEL-SA-1'] }, OUTDATED, 'similar'],
  ['old collateral', { minimumTcbEvaluationDataNumber: 999 }, {}, 'TDX_TCB_EVALUATION_NUMBER'],
  ['a new module', { mrSeam: ['11'.repeat(48)] }, { overrides: { mrSeam: PROGRAM } }, 'listed'],
])('appraises its own build on TDX with %s', async (_, more, peer, expected) => {
  const initdata = initdataWith([{ ...tdxValues(), ...more }]);
  const rules = rulesOf(await selfOf(tdx(initdata), initdata), initdata);
  expect(ruleOf(await judge(rules, tdx(initdata, peer)))).toBe(expected);
});

it('trusts only the listed processes of a replaced build, and still attests them', async () => {
  const [running, restarted, old] = [Uint8Array.of(1), Uint8Array.of(2), initdataWith()];
  const incarnations = [toHex(nodeCrypto.hash('sha256', running))];
  const initdata = initdataWith([{ ...snpValues(), hostData: toHex(digestOf(old)), incarnations }]);
  const self = await selfOf(snp(initdata), initdata);
  const rules = rulesOf(self, initdata);
  expect(ruleOf(await judge(rules, snp(old), 'replica', running))).toBe('listed');
  expect((await judge(rules, snp(old), 'replica', restarted)).ok).toBe(false);
  expect((await judge(rules, tdx(old), 'replica', running)).ok).toBe(false);
  const manifest = manifestWith([{ ...snpValues(), hostData: toHex(digestOf(initdata)) }], {});
  expect(rulesOf(self, initdata, manifest).joining()).toEqual({
    retiredPeers: [],
    measuredMinimum: 'none',
  });
});

it.each([
  [{}, 'equal'],
  [{ provisionalFirmware: true }, 'equal'],
  [{ minimumTcb: NEW_TCB }, 'lower'],
  [{ minimumTcb: OLD_TCB }, 'higher'],
  [{ products: ['Genoa', 'Milan'] }, 'higher'],
])('compares a manifest with %j, and refuses a lockout', async (change, expected) => {
  const initdata = initdataWith([snpValues()]);
  const own = { ...snpValues(), hostData: toHex(digestOf(initdata)) };
  const successor = { ...own, hostData: 'ab'.repeat(32), minimumTcb: OLD_TCB };
  const self = await selfOf(snp(initdata), initdata);
  const next = manifestWith([{ ...own, ...change }, successor], {});
  const refusal = refuseLockout(rulesOf(self, initdata, manifestWith([own], {})), next);
  expect(refusal !== undefined).toBe(expected === 'higher');
  const overridden = rulesOf(self, initdata, next);
  expect(overridden.joining().measuredMinimum).toBe(expected);
  expect(refuseLockout(overridden, next)).toBeUndefined();
});
