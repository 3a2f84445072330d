/** Secrets that a controller creates. */
import { mapsAt, type NamedObject } from './named.ts';
import { textIn } from './pods.ts';

/** Custom resources from which a controller makes a Secret, with the field that names it. */
const PRODUCERS: ReadonlyMap<string, readonly [parent: string, key: string]> = new Map([
  ['SealedSecret.bitnami.com', ['metadata', 'name']],
  ['ExternalSecret.external-secrets.io', ['spec.target', 'name']],
  ['Certificate.cert-manager.io', ['spec', 'secretName']],
  ['VaultStaticSecret.secrets.hashicorp.com', ['spec.destination', 'name']],
  ['VaultDynamicSecret.secrets.hashicorp.com', ['spec.destination', 'name']],
  ['VaultPKISecret.secrets.hashicorp.com', ['spec.destination', 'name']],
  ['SopsSecret.isindir.github.com', ['spec.secretTemplates[]', 'name']],
  ['SecretProviderClass.secrets-store.csi.x-k8s.io', ['spec.secretObjects[]', 'secretName']],
  ['OnePasswordItem.onepassword.com', ['metadata', 'name']],
]);

/** The names of the Secrets that a controller makes from an object. */
export function productsOf({ type, top, name }: NamedObject): readonly string[] {
  if (!PRODUCERS.has(type)) return [];
  const [parent = '', key = ''] = PRODUCERS.get(type) ?? [];
  const names = mapsAt(top, parent).flatMap((one) => textIn(one, key) ?? []);
  return names.length > 0 ? names : [name];
}
