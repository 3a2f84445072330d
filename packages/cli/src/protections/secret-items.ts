/** The items about imported secrets, the key broker, transit keys, tokens and renewal. */
import type { Workload } from '@witan/manifest';
import { keyBrokerWarnings } from '../reference-values/key-broker.ts';
import { when, type Items, type Statement } from './items.ts';
import type { Guests } from './subjects.ts';

/** For each workload, with the key broker of its manifest. */
export const SECRET_ITEMS: Items<Workload & Pick<Guests, 'keyBroker'>> = {
  'key-broker': ({ brokerSecrets, keyBroker }) =>
    keyBrokerWarnings(keyBroker).flatMap((text) => when(brokerSecrets.length > 0, 'missing', text)),
  'transit-storage': ({ transitKeys, encryptedVolumes }) =>
    when(
      transitKeys.length > 0 && encryptedVolumes.length === 0,
      'missing',
      'transit keys without an encrypted volume: ' +
        'a host that can write Vault’s storage can replace the recovery keys',
    ),
  grants: ({ importedSecrets, brokerSecrets, transitKeys }) => [
    ...granted('imported secrets', importedSecrets),
    ...granted('key broker secrets', brokerSecrets),
    ...granted('transit keys', transitKeys),
  ],
};

/** For the Coordinators. */
export const TOKEN_ITEMS: Items<Guests> = {
  'token-issuer': ({ tokenIssuer }) =>
    when(
      tokenIssuer !== undefined,
      'ok',
      `the token issuer is ${tokenIssuer}; whoever controls that URL can impersonate ` +
        'any workload to services that fetch keys from it',
    ),
  renewal: ({ renewOnUpdate }) =>
    when(
      renewOnUpdate === 'changed',
      'ok',
      'an update renews only the pods that it changes: programs must trust ca.pem instead of ' +
        'mesh-ca.pem, and in the mesh, crl.pem can lag by a minute except for declared peers',
    ),
};

function granted(kind: string, names: readonly string[]): readonly Statement[] {
  return when(names.length > 0, 'ok', `receives the ${kind} ${names.toSorted().join(', ')}`);
}
