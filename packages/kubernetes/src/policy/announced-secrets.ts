/** Secrets that a controller creates from a custom resource. The files show only their keys. */
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import { mapIn, textIn } from '../objects/pods.ts';

/** The name and all keys of a Secret. */
export interface AnnouncedSecret {
  readonly name: string;
  readonly keys: readonly string[];
}

/** Undefined for other kinds, and if the object does not list every key. */
export function announcedSecret({
  apiVersion,
  kind,
  top,
}: KubernetesObject): AnnouncedSecret | undefined {
  const type = `${kind}.${apiVersion.split('/')[0]}`;
  if (type === 'SealedSecret.bitnami.com') return ofSealedSecret(top);
  return type === 'ExternalSecret.external-secrets.io' ? ofExternalSecret(top) : undefined;
}

function ofSealedSecret(top: Located<Fields>): AnnouncedSecret {
  const spec = mapIn(top, 'spec');
  const data = {
    ...mapIn(spec, 'encryptedData').value,
    ...mapIn(mapIn(spec, 'template'), 'data').value,
  };
  return { name: nameOf(top), keys: Object.keys(data) };
}

function ofExternalSecret(top: Located<Fields>): AnnouncedSecret | undefined {
  const spec = mapIn(top, 'spec');
  const target = mapIn(spec, 'target');
  const template = mapIn(target, 'template');
  const name = textIn(target, 'name') ?? nameOf(top);
  const templated = Object.keys(mapIn(template, 'data').value);
  const isPartial = textIn(target, 'creationPolicy') === 'Merge';
  if (isPartial || optionalList(template, 'templateFrom').length > 0) return undefined;
  // By default, a template replaces the fetched keys.
  if (templated.length > 0 && textIn(template, 'mergePolicy') !== 'Merge')
    return { name, keys: templated };
  if (optionalList(spec, 'dataFrom').length > 0) return undefined;
  const fetched = optionalList(spec, 'data').flatMap(
    (one) => textIn(asFields(one), 'secretKey') ?? [],
  );
  return { name, keys: [...fetched, ...templated] };
}

function nameOf(top: Located<Fields>): string {
  return textIn(mapIn(top, 'metadata'), 'name') ?? '';
}
