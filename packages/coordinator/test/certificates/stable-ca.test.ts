/** When the mesh CA stays, and what an update revokes under it (I17). */
import { X509Certificate } from 'node:crypto';
import { fromUtf8 } from '@witan/core';
import { generationOfSerial, narrowedWorkloads } from '@witan/manifest';
import { MANIFESTS_KEPT_MAX } from '@witan/state-machine';
import { expect, it, vi } from 'vitest';
import { trustOf } from '../../src/services/trust/trust.ts';
import { credentialsTag } from '../../src/services/trust/update-scope.ts';
import { DAY_MS, Pki, type Chain } from '../support/pki.ts';

const BOTH = { web: {}, db: {} };
const daysOf = ({ leaf }: Chain): number =>
  Math.round((leaf.validToDate.getTime() - leaf.validFromDate.getTime()) / DAY_MS);

async function founded(workloads: Record<string, object> = BOTH, limits = {}): Promise<Pki> {
  const pki = new Pki(limits);
  await pki.update(workloads);
  return pki;
}

it('leaves a workload alone through any number of updates of another', async () => {
  const pki = await founded();
  const web = await pki.certify('web');
  const signals = (name: string) => [
    credentialsTag(pki.machine, name),
    trustOf(pki.context, pki.cluster, '', 0, { matching: [name] }).version,
  ];
  const [ofWeb, ofDb] = [signals('web'), signals('db')];
  for (let at = 0; at <= MANIFESTS_KEPT_MAX; at += 1)
    expect(await pki.update({ web: {}, db: { dnsNames: [`n${at}`], secrets: ['key'] } })).toBe(
      true,
    );
  const tag = credentialsTag(pki.machine, 'db');
  await pki.rotate('secret key', 'sealing');
  expect(credentialsTag(pki.machine, 'db')).not.toBe(tag);
  expect([pki.verdicts(web), signals('web'), daysOf(web)]).toEqual([['valid'], ofWeb, 7]);
  expect(signals('db').filter((one) => ofDb.includes(one))).toEqual([]);
  expect(trustOf(pki.context, pki.cluster, 'web', 1).oldestGeneration).toBe(0n);
});

it('replaces the CA with the simulation mark, Coordinators, owners or seed', async () => {
  const pki = await founded();
  const text = fromUtf8(pki.machine.manifest?.bytes ?? new Uint8Array());
  const {
    coordinators: [build],
    owners: [owner],
  } = JSON.parse(text) as Record<'coordinators' | 'owners', [object]>;
  const reordered = Object.fromEntries(Object.entries(build).toReversed());
  expect(await pki.update(BOTH, { coordinators: [reordered], renewOnUpdate: 'all' })).toBe(true);
  const referenceValues = [{ ...build, developmentRoots: ['ab'.repeat(32)] }];
  for (const [workloads, top] of [
    [{ web: { referenceValues } }, {}],
    [BOTH, { coordinators: [build, { ...build, hostData: '11'.repeat(32) }] }],
    [BOTH, { owners: [{ ...owner, name: 'bob' }] }],
  ] as const) {
    expect([await pki.update(workloads, top), await pki.update(workloads, top)]).toEqual([
      false,
      true,
    ]);
    expect(pki.verdicts(await pki.certify('web'))).toEqual(['valid']);
    await pki.update(BOTH);
  }
  vi.spyOn(pki.machine.rotations.seeds, 'number', 'get').mockReturnValue(2);
  expect(await pki.update(BOTH)).toBe(false);
});

it('continues rotations across updates, and revokes under every CA', async () => {
  const pki = await founded();
  const chains = [await pki.certify('web')];
  for (const ca of ['mesh-ca', 'root']) {
    for (const step of ['prepare', 'activate', 'retire']) {
      const tag = credentialsTag(pki.machine, 'web');
      await pki.rotate(`${ca} ${step}`);
      expect(credentialsTag(pki.machine, 'web')).not.toBe(tag);
      if (pki.follower === undefined) pki.addFollower();
      expect(await pki.update(BOTH)).toBe(true);
      chains.push(await pki.certify('web'));
    }
  }
  expect(new Set(pki.verdicts(...chains))).toEqual(new Set(['valid']));
  await pki.update({ db: {} });
  expect(new Set(pki.verdicts(...chains))).toEqual(new Set(['revoked']));
  expect(pki.follower?.encodeSnapshot()).toEqual(pki.machine.encodeSnapshot());
});

it('never extends a CA that was made for one manifest, and can switch back', async () => {
  const pki = new Pki();
  await pki.update(BOTH, { renewOnUpdate: 'all' });
  expect([await pki.update(BOTH), daysOf(await pki.certify('web'))]).toEqual([false, 1]);
  await pki.rotate('mesh-ca-policy stable');
  expect([await pki.update(BOTH), await pki.update(BOTH)]).toEqual([false, true]);
  await pki.rotate('mesh-ca-policy per-update');
  expect([await pki.update(BOTH), await pki.update(BOTH)]).toEqual([false, false]);
});

it('revokes lost names and ordinals for good, and nothing else', async () => {
  const first = { web: { dnsNames: ['a', 'b'] }, db: { ordinals: { count: 2 } } };
  const pki = await founded(first);
  const chains = [await pki.certify('web'), await pki.certify('db', 0), await pki.certify('db', 1)];
  await pki.update({ web: { dnsNames: ['c', 'b', 'a'] }, db: { ordinals: { count: 3 } } });
  expect(pki.verdicts(...chains)).toEqual(['valid', 'valid', 'valid']);
  await pki.update({ web: { dnsNames: ['a'] }, db: { ordinals: { count: 1 } } });
  await pki.update(first);
  expect(pki.verdicts(...chains, await pki.certify('db', 1))).toEqual([
    'revoked',
    'valid',
    'revoked',
    'valid',
  ]);
});

it('revokes an ordinal that loses its name between two that keep theirs', async () => {
  const pki = await founded({ db: { ordinals: { count: 3, dnsNames: ['db-{ordinal}'] } } });
  const before = pki.machine.manifest ?? expect.fail();
  const chains = [await pki.certify('db', 0), await pki.certify('db', 1)];
  await pki.update({ db: { dnsNames: ['db-0', 'db-2'], ordinals: { count: 3 } } });
  expect(pki.verdicts(...chains)).toEqual(['valid', 'revoked']);
  expect(narrowedWorkloads(before, pki.machine.manifest ?? before)).toEqual(['db']);
});

it('tells proxies from which generation their peers are valid', async () => {
  const workloads = {
    web: { namespace: 'n', address: 1, callsPods: ['db:80'] },
    db: { namespace: 'n', address: 2 },
  };
  const pki = await founded();
  const removed = await pki.certify('web');
  await pki.update({ db: {} });
  await pki.update({ ...BOTH, other: {} }, { mesh: { workloads } });
  expect(trustOf(pki.context, pki.cluster, 'db', 1).validFrom).toEqual({ web: 3n });
  const chains = [removed, await pki.certify('web')];
  expect(chains.map(({ leaf }) => generationOfSerial(leaf.serialNumber))).toEqual([1, 3]);
});

it('refuses only the application that would overflow the CRL, then replaces the CA', async () => {
  const jobs = { a: { application: 'cron' }, b: { application: 'cron' } };
  const pki = await founded({ ...BOTH, ...jobs }, { revoked: 32 });
  await pki.flood('db', 8);
  expect(await pki.update({ web: {}, ...jobs })).toBe(true);
  expect([await pki.flood('a', 20), await pki.flood('b', 20)]).toEqual([20, 4]);
  const web = await pki.certify('web');
  expect(await pki.update(BOTH)).toBe(false);
  expect([pki.verdicts(web), pki.revocations.current().revokedCount]).toEqual([['valid'], 32]);
  expect(await pki.update(BOTH)).toBe(true);
});

it.for([60, 20 * 365])(
  'heals after clocks were %d days ahead until the table was full',
  async (days) => {
    const pki = new Pki({ records: 16 });
    pki.issuedMax = 16;
    pki.nowMs += days * DAY_MS;
    await pki.update(BOTH);
    await pki.rotate('root prepare', 'root activate');
    const postdated = await pki.certify('db');
    expect([await pki.flood('web', 20), await pki.flood('db', 20)]).toEqual([8, 7]);
    pki.nowMs -= days * DAY_MS;
    const { meshCa } = await pki.certify('web');
    const { rootCertificate, rotations } = pki.machine;
    for (const der of [
      meshCa.raw,
      rootCertificate,
      rotations.root.beside,
      rotations.rootLinks[0]?.cross,
    ]) {
      const { validFromDate, validToDate } = new X509Certificate(der ?? '');
      expect(validFromDate.getTime()).toBeLessThan(pki.nowMs);
      expect(validToDate.getTime()).toBeGreaterThan(pki.nowMs + 19 * 365 * DAY_MS);
    }
    expect([await pki.update(BOTH), pki.verdicts(postdated)]).toEqual([false, ['valid']]);
    await pki.update({ web: {} });
    expect(pki.verdicts(postdated, await pki.certify('web'))).toEqual(['no CRL', 'valid']);
  },
);

it('keeps a revocation if one clock jumps, and gives up a CA that has forgotten it', async () => {
  const pki = await founded(BOTH, { witnesses: 2 });
  const db = await pki.certify('db');
  await pki.update({ web: {} });
  pki.nowMs += 60 * DAY_MS;
  expect(pki.verdicts(db)).toEqual(['revoked']);
  await pki.flood('web', 6);
  pki.nowMs -= 60 * DAY_MS;
  await pki.certify('web');
  expect([await pki.update({ other: {} }), pki.verdicts(db)]).toEqual([false, ['no CRL']]);
});

it('makes room among postdated certificates that are revoked, without reviving them', async () => {
  const pki = await founded(BOTH, { records: 8, revoked: 8 });
  pki.nowMs += 60 * DAY_MS;
  const postdated = await pki.certify('db');
  expect(await pki.flood('web', 20)).toBe(7);
  pki.nowMs -= 60 * DAY_MS;
  await pki.update({ other: {} });
  await pki.certify('other');
  pki.nowMs += 60 * DAY_MS;
  expect(pki.verdicts(postdated)).toEqual(['no CRL']);
});

it('gives up a former CA with pruned records when owners retire it', async () => {
  const pki = await founded(BOTH, { witnesses: 2 });
  const db = await pki.certify('db');
  await pki.update({ web: {} });
  await pki.rotate('mesh-ca prepare', 'mesh-ca activate');
  pki.nowMs += 60 * DAY_MS;
  await pki.flood('web', 6);
  pki.nowMs -= 60 * DAY_MS;
  const web = await pki.certify('web');
  await pki.rotate('mesh-ca retire');
  expect(pki.verdicts(db, web)).toEqual(['no CRL', 'valid']);
  // The postdated certificates do not let one clock take entries off the list.
  await pki.update({ db: {} });
  pki.nowMs += 30 * DAY_MS;
  expect(pki.verdicts(web)).toEqual(['revoked']);
});
