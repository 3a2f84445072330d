/** Several malicious applications together leave the others their certificates (I17). */
import { expect, it } from 'vitest';
import { Pki } from '../support/pki.ts';

const MALICIOUS = ['a', 'b', 'c'];

it('keeps records for an application, also after the others are removed', async () => {
  const pki = new Pki({ records: 32 });
  pki.issuedMax = 32;
  await pki.update({ web: {}, a: {}, b: {}, c: {} });
  const counts: number[] = [];
  for (const name of MALICIOUS) counts.push(await pki.flood(name, 40));
  expect(counts).toEqual([16, 8, 4]);
  await pki.update({ web: {}, c: {} });
  expect([await pki.flood('c', 40), await pki.flood('web', 40)]).toEqual([0, 4]);
});

it.for([{}, { renewOnUpdate: 'all' }])('fits displaced holders into the CRL: %j', async (top) => {
  const [pki, db] = [new Pki({ revoked: 32 }), { encryptedVolumes: ['data'] }];
  await pki.update({ web: {}, db, a: db, b: db, c: db }, top);
  const counts: number[] = [];
  for (const name of [...MALICIOUS, 'db']) {
    const pod = { ordinal: 0, tokenSha256: await pki.displace(name) };
    let count = 0;
    while (count < 40 && (await pki.issue(name, pki.newKey(), pod)).kind === 'issued') count += 1;
    counts.push(count);
  }
  for (const name of [...MALICIOUS, 'db']) await pki.displace(name);
  expect([counts, pki.revocations.current().revokedCount]).toEqual([[20, 4, 4, 4], 32]);
  expect(pki.verdicts(await pki.certify('web'))).toEqual(['valid']);
});

it('replaces the CA if one update removes more than its CRL holds', async () => {
  const pki = new Pki({ revoked: 16 });
  await pki.update({ web: {}, a: {}, b: {}, c: {} });
  for (const name of MALICIOUS) expect(await pki.flood(name, 8)).toBe(8);
  expect(await pki.update({ web: {} })).toBe(false);
});
