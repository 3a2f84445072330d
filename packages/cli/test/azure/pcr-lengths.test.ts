/** A quote signs the concatenation of the PCRs, so only their lengths tell them apart. */
import { readConfigDigestUnverified } from '@witan/attestation';
import { concatBytes } from '@witan/core';
import { azureGuest } from '@witan/tee-sim/testing';
import { expect, it } from 'vitest';

it('refuses PCRs that are cut at other places', async () => {
  const evidence = await azureGuest({ tee: 'az-snp' }).provider.collect(new Uint8Array(64));
  if (!('tpmQuote' in evidence)) throw new Error('no quote of a vTPM');
  const [first = new Uint8Array(), ...rest] = evidence.tpmQuote.pcrs;
  const last = rest.pop() ?? new Uint8Array();
  // Each value in between moves to the next PCR.
  const pcrs = [
    new Uint8Array(),
    first,
    ...rest.slice(0, -1),
    concatBytes(...rest.slice(-1), last),
  ];
  const shifted = { ...evidence, tpmQuote: { ...evidence.tpmQuote, pcrs } };
  expect(concatBytes(...pcrs)).toEqual(concatBytes(...evidence.tpmQuote.pcrs));
  expect(() => readConfigDigestUnverified(shifted)).toThrow(
    expect.objectContaining({ code: 'AZURE_PCR_SELECTION' }) as Error,
  );
});
