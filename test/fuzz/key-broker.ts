/** The parsers of key broker requests, for `npm run fuzz`. */
import { utf8 } from '@witan/core';
import { encryptToGuest } from '@witan/keys';
import {
  parseAttest,
  parseAuth,
  type Tee,
} from '../../packages/coordinator/src/key-broker/messages.ts';
import { RECORDINGS } from '../support/key-broker-recording.ts';
import type { ImageTarget } from './images.ts';

const errors = ['PublicError'];

/** Small requests, so that most mutations hit the key or the evidence. */
function attestSeeds(tee: Tee): readonly Uint8Array[] {
  return Object.values(RECORDINGS).map(({ attest }) => {
    const body = JSON.parse(attest.request.body) as {
      readonly 'tee-evidence': { readonly primary_evidence: object };
    };
    const snp = { ...body['tee-evidence'].primary_evidence, cert_chain: null };
    const primary = tee === 'snp' ? snp : { quote: 'BAACAIEAAAA=', cc_eventlog: null };
    const evidence = { primary_evidence: primary, additional_evidence: '' };
    return utf8(JSON.stringify({ ...body, 'init-data': null, 'tee-evidence': evidence }));
  });
}

export function keyBrokerTargets(): readonly ImageTarget[] {
  const auth: ImageTarget = {
    name: 'parseAuth (key broker)',
    seeds: [utf8(RECORDINGS['RSA-OAEP-256'].auth.request.body)],
    errors,
    run: (bytes) => (['snp', 'tdx'].includes(parseAuth(bytes)) ? undefined : 'an unknown TEE'),
  };
  const attest = (['snp', 'tdx'] as const).map((tee): ImageTarget => ({
    name: `parseAttest (key broker, ${tee})`,
    seeds: attestSeeds(tee),
    errors,
    run: async (bytes) => {
      const { key, evidence } = parseAttest(bytes, tee);
      // An accepted key must be usable.
      await encryptToGuest(key, new Uint8Array(1));
      return evidence.kind === tee ? undefined : 'evidence of another TEE';
    },
  }));
  return [auth, ...attest];
}
