/** What signers are told about entries for Azure (I13). */
import { parseReferenceValues, type ReferenceValues } from '@witan/attestation';
import { azureGuest } from '@witan/tee-sim/testing';
import { expect, it } from 'vitest';
import { loosenedBy } from '../../src/protections/downgrades.ts';
import { PEER_POD_ITEMS } from '../../src/protections/peer-pod-items.ts';
import { PLATFORM_ITEMS } from '../../src/protections/platform-items.ts';

const { values } = azureGuest({ tee: 'az-snp' });
const hardware = values['hardware'] as object;
const pinned = { ...hardware, measurement: ['ab'.repeat(48)] };
const entry = (changes: object = {}) => parseReferenceValues({ ...values, ...changes }, '');
const guests = (one: ReferenceValues) => ({ coordinators: [one], workloads: new Map() });

it.each([
  ['paravisor is trusted', parseReferenceValues(pinned, ''), entry()],
  ['paravisor pinning', entry({ hardware: pinned }), entry()],
  [
    'UEFI drivers',
    entry(),
    entry({ pcrs: { ...(values['pcrs'] as object), 2: ['ab'.repeat(32)] } }),
  ],
  ['secureBoot', entry({ secureBoot: true }), entry()],
  ['idKeyDigest', entry(), entry({ hardware: { ...hardware, idKeyDigest: ['cd'.repeat(48)] } })],
])('names the downgrade: %s', (text, before, after) => {
  expect(loosenedBy(guests(before), guests(after))).toEqual([expect.stringContaining(text)]);
});

it('takes new initdata and a pinned paravisor as routine', () => {
  const after = entry({ initData: 'ab'.repeat(32), hardware: pinned });
  expect(loosenedBy(guests(entry()), guests(after))).toEqual([]);
});

it('lists the paravisor, and what its values leave open', () => {
  const pcrs = { ...(values['pcrs'] as object), 2: ['ab'.repeat(32)], 12: ['ab'.repeat(32)] };
  const open = entry({ pcrs, hardware: { ...hardware, debug: true } });
  const found = Object.entries(PLATFORM_ITEMS).flatMap(([id, item]) =>
    item(open).map(([level]) => `${level} ${id}`),
  );
  expect(found).toEqual([
    'missing simulated',
    'missing debug',
    'host paravisor',
    'missing uefi-drivers',
    'missing boot-additions',
  ]);
});

it('refuses an entry with a PCR that varies between VMs (I14)', () => {
  const pcrs = { ...(values['pcrs'] as object), 7: ['ab'.repeat(32)] };
  const fields: unknown = expect.objectContaining({ found: '4, 7, 9, 11, 12' });
  expect(() => entry({ pcrs })).toThrow(expect.objectContaining({ fields }) as Error);
});

it("names the trust in the vTPM's stored state (I13)", () => {
  expect(PLATFORM_ITEMS['paravisor']?.(entry()).join()).toContain('vTPM’s stored state');
});

it.each([
  [{}, 'PCR 2 is not listed, so Witan 0.4.0 and later refuse every UEFI driver'],
  [{ 2: ['ab'.repeat(32)] }, 'PCR 2 is abab'],
])('says what an entry accepts in PCR 2: %j (I13)', (more, text) => {
  const one = entry({ pcrs: { ...(values['pcrs'] as object), ...more } });
  expect(PEER_POD_ITEMS['pod-image']?.({ values: one, document: undefined }).join()).toContain(
    text,
  );
});
