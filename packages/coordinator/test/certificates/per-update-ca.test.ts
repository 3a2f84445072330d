/** A cluster from before state version 5, which keeps a mesh CA for each update (I17). */
import { finishSlices } from '@witan/core';
import { isPruningDue, MANIFESTS_KEPT_MAX, type StateView } from '@witan/state-machine';
import { expect, it } from 'vitest';
import { ClusterRevocations } from '../../src/services/trust/revocations.ts';
import { DAY_MS, Pki, type Chain } from '../support/pki.ts';
import { revokedByIssuer, withinBudget } from '../../src/services/trust/list-contents.ts';

const ALL = { web: {}, db: {}, batch: { certificateLifetimeSeconds: 30 * 86_400 } };

async function existing(limits = {}): Promise<Pki> {
  const pki = new Pki(limits);
  pki.supported = undefined;
  await pki.update(ALL);
  pki.supported = 5;
  return pki;
}

it('migrates before pruning revokes a certificate, and keeps what was revoked', async () => {
  const pki = await existing();
  const chains = [await pki.certify('batch')];
  await pki.update({ ...ALL, web: { dnsNames: ['lost'] } });
  await pki.rotate('mesh-ca prepare', 'mesh-ca activate force');
  chains.push(await pki.certify('web'), await pki.certify('db'));
  for (let at = 0; at < 10; at += 1) await pki.update(ALL);
  expect([pki.machine.versions.inUse, pki.verdicts(...chains)]).toEqual([
    0,
    ['valid', 'revoked', 'valid'],
  ]);
  pki.addFollower();
  for (let at = 0; at < MANIFESTS_KEPT_MAX; at += 1) expect(await pki.update(ALL)).toBe(false);
  expect([pki.machine.versions.inUse, pki.verdicts(...chains)]).toEqual([
    5,
    ['valid', 'revoked', 'valid'],
  ]);
  expect(pki.machine.certificates.cas).toHaveLength(3);
  expect(pki.follower?.encodeSnapshot()).toEqual(pki.machine.encodeSnapshot());
});

it('is due for the migration when certificates alone crowd its records', async () => {
  const pki = await existing({ records: 16 });
  for (const isDue of [false, true]) {
    await pki.certify('web');
    expect(isPruningDue(pki.machine)).toBe(isDue);
  }
});

it('finishes a rotation that began before the migration', async () => {
  const pki = await existing();
  await pki.rotate('mesh-ca prepare', 'mesh-ca-policy stable', 'mesh-ca activate');
  expect(pki.verdicts(await pki.certify('web'))).toEqual(['valid']);
  expect(await pki.update(ALL)).toBe(false);
});

it('keeps one record for a key that renews at every update, and can revoke them all', async () => {
  const pki = await existing({ records: 16, witnesses: 4 });
  const batch = await pki.certify('batch');
  const [web, db]: [Chain[], Chain[]] = [[], []];
  for (let at = 0; at < 50; at += 1) {
    pki.nowMs += DAY_MS / 16;
    await pki.update(ALL);
    if (at % 3 > 0) web.push(await pki.certify('web'));
    db.push(await pki.certify('db'));
    if (at === 20) pki.addFollower();
  }
  expect(pki.machine.issuedCount).toBe(3);
  expect(pki.machine.certificates.cas.length).toBeLessThan(25);
  expect(new Set([...web, ...db].map(({ leaf }) => leaf.serialNumber)).size).toBe(83);
  await pki.update({ db: ALL.db, batch: ALL.batch });
  const verdicts = (chains: Chain[]) =>
    pki.verdicts(...chains.filter(({ leaf }) => leaf.validToDate.getTime() > pki.nowMs));
  expect(verdicts(web)).toEqual(Array(11).fill('revoked'));
  expect(verdicts(db)).toEqual(Array(16).fill('valid'));
  await pki.update(ALL);
  expect(pki.verdicts(await pki.certify('web'), ...web.slice(-1))).toEqual(['valid', 'revoked']);
  expect(pki.follower?.encodeSnapshot()).toEqual(pki.machine.encodeSnapshot());

  const { issuers } = finishSlices(
    revokedByIssuer(pki.machine, pki.machine.certificates, pki.nowMs, 0),
  );
  expect(withinBudget(issuers, Infinity).map(({ ca }) => ca.generation)).toEqual([1, 53]);

  // Too little room: CAs whose certificates were all renewed lose their CRLs first.
  pki.revocations = new ClusterRevocations(pki.cluster, pki.clock, 7_000);
  expect(pki.revocations.current().listsLeftOut).toBeGreaterThan(0);
  expect(pki.verdicts(batch, ...db.slice(-1))).toEqual(['valid', 'valid']);
});

it('yields to other work while it scans many records', async () => {
  const pki = await existing();
  await pki.certify('web');
  const [record] = pki.machine.issued();
  const view = {
    issued: () => Array.from({ length: 10_000 }, () => record),
    revocationOf: () => undefined,
  };
  const scan = revokedByIssuer(view as unknown as StateView, pki.machine.certificates, pki.nowMs);
  expect([scan.next().done, scan.next().done, scan.next().done]).toEqual([false, false, true]);
});
