/** After a loss, one application's update locks out the others only with consent (I16). */
import { expect, it } from 'vitest';
import { refuseDroppedCrl } from '../../src/checks/lost-records.ts';
import { checkAgainstHistory, type Proposed } from '../../src/checks/stale-manifest.ts';
import type { Review } from '../../src/protections/review.ts';

const WORKLOAD = {
  referenceTexts: ['old'],
  dnsNames: ['name'],
  ipAddresses: [],
  ordinals: { start: 0, count: 2, dnsNames: [] },
};

function manifestOf(changes: Readonly<Record<string, object>>): object {
  const entries = Object.entries(changes).map(
    ([name, one]) =>
      [name, { ...WORKLOAD, name, application: name, text: JSON.stringify(one), ...one }] as const,
  );
  return { digest: JSON.stringify(changes), workloads: new Map(entries) };
}

function update(next: Readonly<Record<string, object>>, consent = '', isLost = true): Proposed {
  return {
    // Consent to another loss must not count.
    context: { env: { WITAN_STRAND_OLD_PODS: 'true', WITAN_LOCK_OUT_OTHER_APPLICATIONS: consent } },
    deployment: { meshCaLostRecords: isLost, manifest: manifestOf({ web: {}, db: {} }) },
    manifest: manifestOf(next),
  } as unknown as Proposed;
}

it.each([
  ['a workload', {}],
  ['a reference value', { web: { referenceTexts: ['new'] } }],
  ['a name', { web: { dnsNames: [] } }],
  ['an ordinal', { web: { ordinals: { ...WORKLOAD.ordinals, count: 1 } } }],
])('stops the removal of %s', async (_, next) => {
  const checked = checkAgainstHistory({} as Review, update({ ...next, db: {} }), {});
  await expect(checked).rejects.toMatchObject({
    code: 'CLI_MESH_CA_INCOMPLETE',
    fields: { affected: 'db' },
  });
});

it.each([
  ['with consent', update({ db: {} }, 'true')],
  ['without a loss', update({ db: {} }, '', false)],
  ['that revokes nothing', update({ db: {}, web: { referenceTexts: ['new', 'old'] } })],
  ['that leaves no other application', update({})],
])('allows an update %s', (_, proposed) => {
  expect(() => refuseDroppedCrl(proposed, proposed.manifest)).not.toThrow();
});
