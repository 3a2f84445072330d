/** A manifest that adds Coordinators on the other of bare metal and Azure (I14). */
import { parseReferenceValues } from '@witan/attestation';
import { sha256Hex, toHex, utf8 } from '@witan/core';
import { developmentRootsOf } from '@witan/evidence';
import { nodeCrypto as crypto, systemClock as clock } from '@witan/keys';
import { azureGuest, type AzureGuest } from '@witan/tee-sim/testing';
import { expect, it } from 'vitest';
import { Rules } from '../../src/evidence/rules.ts';
import { collectSelfEvidence } from '../../src/evidence/self.ts';
import { quorumGuard } from '../../src/services/write/quorum-guard.ts';
import { manifestWith } from '../support/rules.ts';

type Entries = readonly object[];

const common = { crypto, clock, profile: 'development' } as const;
const azure = azureGuest({ tee: 'az-snp' });
const otherAzure = azureGuest({ tee: 'az-snp' }, 'other').values;
const metalWith = (initdata: string): object => ({
  ...(azure.values['hardware'] as object),
  measurement: [toHex(crypto.hash('sha384', utf8('image')))],
  hostData: toHex(crypto.hash('sha256', utf8(initdata))),
});
const [metal, otherMetal] = [metalWith('initdata'), metalWith('other')];
const onMetal = azureGuest({ tee: 'snp' });

/** What a leader with these `peers` does with an update, if all members would keep running. */
async function outcomeOf(leader: AzureGuest, peers: Entries, active: Entries, next: Entries) {
  const developmentRoots = developmentRootsOf([parseReferenceValues(metal, '')]).map(sha256Hex);
  const initdata = { bytes: utf8('initdata'), developmentRoots };
  const rules = new Rules({
    ...common,
    self: await collectSelfEvidence({ ...common, provider: leader.provider, initdata }),
    listed: peers.map((one) => parseReferenceValues(one, '')),
    manifest: () => (active.length === 0 ? undefined : manifestWith(active, {})),
    generation: () => 1,
  });
  const keepingQuorum = () => Promise.resolve({ committed: undefined });
  const cluster = { leaderQueries: { keepingQuorum }, state: { machine: { appliedIndex: 7 } } };
  const change = { manifest: manifestWith(next, { web: [metal, otherAzure] }) };
  const commit = () => Promise.resolve(undefined);
  const written = await quorumGuard(rules)(cluster as never, change, 1000, commit);
  return written?.result.kind === 'refused' ? written.result.code : 'committed';
}

it.each([
  ['Azure with other initdata', onMetal, [], [metal], [metal, otherAzure]],
  ['the same in a first manifest', onMetal, [], [], [metal, otherAzure]],
  ['Azure that is not under peers', onMetal, [], [metal], [metal, azure.values]],
  ['a peer that cannot list it', azure, [otherMetal], [azure.values], [azure.values, otherMetal]],
])('refuses to add %s', async (_, leader, peers, active, next) => {
  expect(await outcomeOf(leader, peers, active, next)).toBe('QUORUM_WOULD_BE_LOST');
});

it.each([
  ['initdata that lists both platforms', onMetal, [azure.values], [metal], [metal, azure.values]],
  ['an upgrade on bare metal', onMetal, [], [metal], [metal, otherMetal]],
  ['an upgrade on Azure', azure, [], [azure.values], [azure.values, otherAzure]],
  ['an update during a migration', onMetal, [], [metal, otherAzure], [metal, otherAzure]],
])('accepts %s', async (_, leader, peers, active, next) => {
  expect(await outcomeOf(leader, peers, active, next)).toBe('committed');
});
