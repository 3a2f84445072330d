/** Which peers a replica without a manifest accepts while nodes run different firmware. */
import { expect, it, vi } from 'vitest';
import { toHex, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { inProcessEvidenceProvider } from '@witan/tee-sim';
import { commonVendor } from '@witan/tee-sim/testing';
import { parseInitdata, type CoordinatorInitdata } from '../../src/initdata.ts';
import type { ServiceContext } from '../../src/services/context.ts';
import { refuseUnlistedMembers } from '../../src/services/refusals.ts';
import {
  OLD_TCB,
  OTHER_PROGRAM,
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
  type Provider,
} from '../support/rules.ts';

useHardware();

const KEY = Uint8Array.of(7);
const PEER = toHex(nodeCrypto.hash('sha256', KEY));
const TCB = { bootloader: 10, tee: 0, snp: 23, microcode: 84 };
const NEW_TCB = { ...TCB, microcode: 85 };

type Guest = (initdata: CoordinatorInitdata) => Provider;

const at =
  (tcb: typeof TCB): Guest =>
  (initdata) =>
    snp(initdata, { overrides: { tcb } });

/** The rule that accepts the peer, whether it may get a new cluster's seed, and if it is a twin. */
async function standing(initdata: CoordinatorInitdata, own: Guest, peer: Guest) {
  const rules = rulesOf(await selfOf(own(initdata), initdata), initdata);
  const rule = ruleOf(await judge(rules, peer(initdata), 'replica', KEY));
  return [rule, rules.isAccepted(PEER, undefined), rules.isTwin(PEER)];
}

const UPDATES: readonly (readonly [string, Guest, Guest])[] = [
  ...(['bootloader', 'tee', 'snp', 'microcode'] as const).map(
    (part) => [`a newer ${part}`, at({ ...TCB, [part]: TCB[part] + 1 }), snp] as const,
  ),
  ['a TCB that is neither newer nor older', at(NEW_TCB), at({ ...TCB, snp: 24 })],
  ['another TDX module', (i) => tdx(i, { overrides: { mrSeam: PROGRAM } }), tdx],
];

it.each(UPDATES)(
  'with %s, joins through a peer but sends it no secret (I12, I14)',
  async (_name, own, peer) => {
    expect(await standing(initdataWith(), own, peer)).toEqual(['listed', false, false]);
  },
);

it.each(UPDATES)(
  'with %s, bootstraps with a peer that its initdata lists (I14)',
  async (_name, own, peer) => {
    const initdata = initdataWith([snpValues(), tdxValues()]);
    expect(await standing(initdata, own, peer)).toEqual(['similar', true, false]);
  },
);

it('bootstraps with neither unlisted older firmware nor another build (I12)', async () => {
  const measurement = [PROGRAM, OTHER_PROGRAM].map((one) => toHex(one));
  const initdata = initdataWith([{ ...snpValues(), measurement }]);
  expect(await standing(initdata, snp, at(OLD_TCB))).toEqual([
    'SNP_TCB_BELOW_MINIMUM',
    false,
    false,
  ]);
  const other: Guest = (i) => snp(i, { measurement: OTHER_PROGRAM });
  expect(await standing(initdata, snp, other)).toEqual(['listed', false, false]);
});

it('joins through a TDX peer that Intel rates as out of date (I14)', async () => {
  const collateral = { tcbStatus: 'OutOfDate', advisoryIds: ['INTEL-SA-1'] } as const;
  const old: Guest = (i) => tdx(i, { collateral });
  expect(await standing(initdataWith(), tdx, old)).toEqual(['listed', false, false]);
});

it('joins through a peer on another processor generation (I14)', async () => {
  const milan = commonVendor('Milan');
  const developmentRoots = [...initdataWith().developmentRoots, milan.rootFingerprint];
  const document = { apiVersion: 'witan.dev/v1', kind: 'Coordinator', slots: ['witan-0'] };
  const initdata = parseInitdata(utf8(JSON.stringify({ ...document, developmentRoots })));
  const peer: Guest = (i) =>
    inProcessEvidenceProvider(milan, { measurement: PROGRAM, hostData: digestOf(i) });
  expect(await standing(initdata, snp, peer)).toEqual(['listed', false, false]);
});

it('starts on firmware that is loaded but not yet committed (I14)', async () => {
  const loaded =
    (committedTcb: typeof TCB): Guest =>
    (i) =>
      snp(i, { overrides: { tcb: NEW_TCB, committedTcb } });
  expect(await standing(initdataWith(), loaded(TCB), loaded(TCB))).toEqual(['similar', true, true]);
  const refused = ['listed', false, false];
  expect(await standing(initdataWith(), loaded(TCB), loaded(OLD_TCB))).toEqual(refused);
  expect(await standing(initdataWith(), at(NEW_TCB), loaded(TCB))).toEqual(refused);
});

it('leaves the decision to the manifest once it has one (I1)', async () => {
  const initdata = initdataWith([snpValues()]);
  const raised = { ...snpValues(), hostData: toHex(digestOf(initdata)), minimumTcb: NEW_TCB };
  const self = await selfOf(at(NEW_TCB)(initdata), initdata);
  const rules = rulesOf(self, initdata, manifestWith([raised], {}));
  expect(ruleOf(await judge(rules, snp(initdata)))).toBe('SNP_TCB_BELOW_MINIMUM');
});

it('refuses a first manifest that does not accept a member that has the seed (I12)', async () => {
  const initdata = initdataWith([snpValues()]);
  const rules = rulesOf(await selfOf(at(NEW_TCB)(initdata), initdata), initdata);
  const founders = [{ slot: 'witan-1', incarnation: PEER }];
  const greet = vi.fn<() => Promise<unknown>>(() => Promise.reject(new Error('unreachable')));
  const check = (minimumTcb: typeof TCB, generation: number, more = {}) => {
    const cluster = { generation, founders, members: () => [], ...more };
    const replica = { cluster, peerStatus: () => ({ self: {} }) };
    const context = { rules, replica, network: { greet } } as unknown as ServiceContext;
    const values = { ...snpValues(), hostData: toHex(digestOf(initdata)), minimumTcb };
    return refuseUnlistedMembers(context, cluster as never, manifestWith([values], {}));
  };
  const unknown = { code: 'FOUNDERS_UNKNOWN' };
  await expect(check(TCB, 0)).rejects.toMatchObject(unknown);
  greet.mockImplementation(() => judge(rules, snp(initdata), 'replica', KEY));
  await expect(check(TCB, 0, { founders: undefined })).rejects.toMatchObject(unknown);
  await expect(check(NEW_TCB, 0)).rejects.toMatchObject({
    code: 'COORDINATOR_NOT_LISTED',
    fields: { found: 'not accepted: witan-1' },
  });
  await expect(check(TCB, 0)).resolves.toBeUndefined();
  await expect(check(NEW_TCB, 1)).resolves.toBeUndefined();
});

it('names the peers in its initdata that the manifest has dropped (I13)', async () => {
  const replaced = { ...snpValues(), hostData: 'ab'.repeat(32) };
  const initdata = initdataWith([replaced, snpValues()]);
  const own = { ...snpValues(), hostData: toHex(digestOf(initdata)) };
  const self = await selfOf(snp(initdata), initdata);
  const retired = (...listed: (typeof own)[]) =>
    rulesOf(self, initdata, manifestWith(listed, {})).joining().retiredPeers;
  expect(retired(own, replaced)).toEqual([]);
  expect(retired(own)).toEqual([`snp with initdata ${replaced.hostData}`]);
});
