import { expect, test } from 'vitest';
import { pemBlocks, PeerVerifier, readChain } from '@witan/keys';
import { Authority, newKey } from './support.ts';

const spiffeId = 'spiffe://witan.test/workload/own';

function setUp() {
  const authority = new Authority();
  const caSerial = authority.addMeshCa();
  const { chainPem, serial } = authority.issue('db', newKey(), { ordinal: 2 });
  const verify = (blocks = pemBlocks(chainPem), trust = authority.trust(), now?: number) =>
    new PeerVerifier({ spiffeId, ...trust }).verify(readChain(blocks), now);
  return { authority, caSerial, serial, blocks: pemBlocks(chainPem), verify };
}

test('accepts a workload of the cluster, with its ordinal', () => {
  expect(setUp().verify()).toMatchObject({ kind: 'valid', peer: { workload: 'db', ordinal: 2 } });
});

test('refuses every chain but workload, mesh CA, own root', () => {
  const { authority, verify, blocks } = setUp();
  const [leaf, meshCa] = blocks as [Buffer, Buffer];
  const root = Buffer.from(authority.root.certificateDer);
  const other = new Authority();
  other.addMeshCa();
  const foreign = pemBlocks(other.issue('db', newKey()).chainPem) as [Buffer, Buffer];
  const otherDomain = pemBlocks(authority.issue('db', newKey(), { domain: 'other.test' }).chainPem);
  const chains = [[], [leaf], [leaf, leaf], [leaf, root], [meshCa, root], [root, root], foreign];
  chains.push([foreign[0], meshCa], [leaf, foreign[1]], [...otherDomain], [leaf, Buffer.of(1)]);
  expect(chains.map((chain) => verify(chain).kind)).toEqual(chains.map(() => 'foreign'));
});

test.for(['serial', 'caSerial'] as const)('refuses a revoked %s', (which) => {
  const fixture = setUp();
  fixture.authority.revoked.push(fixture[which]);
  expect(fixture.verify().kind).toBe('revoked');
});

test('refuses a certificate outside its validity, or without the CRL of either CA', () => {
  const { authority, verify, blocks } = setUp();
  const trust = authority.trust();
  for (const hours of [-2, 2]) {
    expect(verify(blocks, trust, Date.now() + hours * 3_600_000).kind).toBe('revoked');
  }
  for (const missing of [0, 2]) {
    const crlPems = trust.crlPems.toSpliced(missing, 1);
    expect(verify(blocks, { ...trust, crlPems }).kind).toBe('unknown-ca');
  }
});

test('refuses a certificate of a retired generation that no CRL lists any more', () => {
  const { authority, blocks } = setUp();
  const kindWith = (workload: string, generation: number): string => {
    const validFrom = new Map([[workload, generation]]);
    const verifier = new PeerVerifier({ spiffeId, ...authority.trust(), validFrom });
    return verifier.verify(readChain(blocks)).kind;
  };
  expect([kindWith('db', 7), kindWith('web', 8), kindWith('db', 8)]).toEqual([
    'valid',
    'valid',
    'revoked',
  ]);
});
