/** The check for looser platform requirements scales with the number of workloads. */
import { parseReferenceValues } from '@witan/attestation';
import { azureGuest } from '@witan/tee-sim/testing';
import { expect, it } from 'vitest';
import { loosenedBy } from '../../src/protections/downgrades.ts';
import type { Guests } from '../../src/protections/subjects.ts';

const hardware = azureGuest({ tee: 'az-snp' }).values['hardware'] as object;

/** A workload for each set of fields. */
function guestsOf(prefix: string, all: readonly object[], onRead?: () => void): Guests {
  const workloads = all.map((fields, at) => {
    const own = { measurement: ['ab'.repeat(48)], hostData: String(at).padStart(64, 'f') };
    const values = new Proxy(parseReferenceValues({ ...hardware, ...own, ...fields }, ''), {
      get: (target, key): unknown => {
        onRead?.();
        return Reflect.get(target, key);
      },
    });
    const name = `${prefix}${at}`;
    return [name, { name, referenceValues: [values] }] as const;
  });
  return { coordinators: [], workloads: new Map(workloads) } as unknown as Guests;
}

it('compares a new workload once with all that differ only in their initdata', () => {
  const [few, many] = [1, 50].map((length) => {
    let reads = 0;
    const before = guestsOf(
      'old',
      Array.from({ length }, () => ({})),
    );
    const after = guestsOf('new', [{ debug: true }], () => (reads += 1));
    expect(loosenedBy(before, after)).toEqual(['new0: debug is loosened from false to true']);
    return reads;
  });
  expect(many).toBe(few);
});

it('accepts a new workload with the requirements of any existing one', () => {
  const before = guestsOf('old', [{}, { debug: true }, {}]);
  expect(loosenedBy(before, guestsOf('new', [{ debug: true }]))).toEqual([]);
});
