/** What a pod downloads of a trust bundle that it mostly has. */
import { create, toBinary } from '@bufbuild/protobuf';
import { parseCrl } from '@witan/attestation';
import { TrustCache } from '@witan/client/testing';
import { KnownTrustSchema, TrustSchema, type Trust } from '@witan/protocol';
import { expect, it } from 'vitest';
import { ClusterRevocations } from '../../src/services/trust/revocations.ts';
import { trustOf } from '../../src/services/trust/trust.ts';
import { DAY_MS, Pki } from '../support/pki.ts';

const mesh = { workloads: { web: { namespace: 'n', address: 1 } } };

async function setUp() {
  const [pki, cache] = [new Pki(), new TrustCache()];
  const upgrade = async (pods: number): Promise<void> => {
    await pki.flood('blog', pods);
    await pki.update({ web: {}, blog: { dnsNames: [`v${pki.machine.generation}`] } }, { mesh });
  };
  const check = (damage?: (wire: Trust) => void) => {
    const exchange = cache.begin(pki.machine.rootCertificate);
    const known = create(KnownTrustSchema, exchange.known);
    const wire = create(TrustSchema, trustOf(pki.context, pki.cluster, 'web', 1, { known }));
    damage?.(wire);
    return { bytes: toBinary(TrustSchema, wire).byteLength, ...exchange.complete(wire) };
  };
  await upgrade(0);
  await pki.rotate('root prepare', 'root activate', 'root retire');
  await upgrade(200);
  return { pki, upgrade, check, first: check() };
}

it('sends only changes while entries come and expire, and everything to older pods', async () => {
  const { pki, upgrade, check, first } = await setUp();
  expect(first.bytes).toBeGreaterThan(7_000);
  for (let at = 0; at < 30; at += 1) {
    pki.nowMs += DAY_MS / 3;
    await upgrade(at % 5);
    const { revocationLists, mesh: rules, rootLinks } = trustOf(pki.context, pki.cluster, 'web', 1);
    expect(rootLinks).toHaveLength(1);
    for (const bytesMax of [1_300, 450]) {
      const trust = check();
      expect(trust.bytes).toBeLessThan(bytesMax);
      expect(trust.mesh).toEqual(rules);
      const [found, expected] = [trust.revocationLists, revocationLists].map((lists) =>
        lists?.map((der) => [...parseCrl(der).revokedSerials]),
      );
      expect(found).toEqual(expected);
    }
  }
});

it('sends nothing again after a move to another replica, which can patch the lists', async () => {
  const { pki, upgrade, check } = await setUp();
  pki.revocations = new ClusterRevocations(pki.cluster, pki.clock, 2 ** 21);
  expect(check().bytes).toBeLessThan(450);
  await upgrade(1);
  const { bytes, revocationLists } = check();
  expect([bytes < 1_300, revocationLists]).toEqual([true, pki.revocations.current().lists]);
});

it.for([-0.01, -0.4, -60, 1, 60])('replaces the lists after %d days on the clock', async (days) => {
  const { pki, check } = await setUp();
  pki.nowMs += days * DAY_MS;
  const ages = check().revocationLists?.map((der) => pki.nowMs - parseCrl(der).thisUpdate);
  expect(ages?.map((ms) => Math.round(ms / 60_000))).toEqual([5, 5]);
});

it.for([{ offset: 35 }, { length: 0 }, { length: 2 ** 31 }])(
  'rejects a patch with %o',
  async (fault) => {
    const { upgrade, check } = await setUp();
    await upgrade(1);
    expect(() =>
      check((wire) => void Object.assign(wire.listPatches[1]?.parts[0] ?? {}, fault)),
    ).toThrow(expect.objectContaining({ code: 'CLIENT_ANSWER_MALFORMED' }));
    expect(check().bytes).toBeGreaterThan(7_000);
  },
);
