/** Intel's `early` collateral can rate a platform as outdated that its `standard` one accepts. */
import { healthyTdReport } from '@witan/attestation/testing';
import { unixMillis, utf8 } from '@witan/core';
import {
  EndorsementInventory,
  endorsementSettings,
  openEndorsements,
  type CachedItem,
} from '@witan/evidence';
import { createIntelVendor } from '@witan/evidence/testing';
import type { EventLog } from '@witan/telemetry';
import { assert, expect, it, onTestFinished, vi } from 'vitest';
import { KeptEndorsements } from '../../src/evidence/kept-endorsements.ts';

const { hierarchy } = createIntelVendor();
const identity = JSON.parse(new TextDecoder().decode(hierarchy.endorsements.qeIdentity)) as {
  issueDate: string;
};
const now = unixMillis(Date.parse(identity.issueDate) + 1000);

function collateral(tcbEvaluationDataNumber: number): readonly CachedItem[] {
  const { answers } = createIntelVendor({
    keys: hierarchy.keys,
    qeIdentity: { tcbEvaluationDataNumber },
  });
  const body = answers('/tdx/certification/v4/qe/identity')?.body ?? utf8('');
  const issuerChain = hierarchy.endorsements.qeIdentityIssuerChain ?? utf8('');
  return [{ content: { key: 'intel-qe-identity', issuerChain, body }, fetchedAt: now }];
}

it('keeps its collateral from strangers until it has had time to join', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { store } = openEndorsements({
    settings: endorsementSettings({ 'endorsements-offline': true }, {}),
    profile: 'development',
    developmentRoots: [hierarchy.fingerprint],
    clock: { now: () => now },
    onEvent: () => undefined,
  });
  assert(store !== undefined);
  const own = { kind: 'tdx', quote: hierarchy.quote(healthyTdReport()), endorsements: {} } as const;
  const kept = new KeptEndorsements(new EndorsementInventory(store), own, '', {} as EventLog);
  const [standard, early] = [collateral(18), collateral(19)];
  // A slot sends the document that a stranger has lent to it after its own.
  expect(await kept.addOwn([...standard, ...early], 'copy')).toEqual(['added', 'skipped']);
  expect(await kept.addOwn(early, 'stranger')).toEqual(['skipped']);
  vi.advanceTimersByTime(120_000);
  expect(await kept.addOwn(early, 'copy')).toEqual(['skipped']);
  expect(await kept.addOwn(early, 'stranger')).toEqual(['added']);
});
