/** The key broker in a manifest: its DNS name, and the imported secrets that it may release. */
import type { JsonField, JsonFields } from '@witan/core';
import * as limits from '../limits.ts';
import { readDistinct } from './field.ts';
import { isDnsName, isWildcard } from './names.ts';
import { isHeldName } from './secrets.ts';
import type { KeyBroker, Workload } from './types.ts';

/** Reads the field `brokerSecrets` of a workload. @throws ManifestError */
export function parseBrokerSecrets(workload: JsonFields): readonly string[] {
  const list = workload.optional('brokerSecrets');
  return readDistinct(list, [1, limits.NAMES_PER_WORKLOAD_MAX], readName);
}

function readName(field: JsonField): string {
  const name = field.string();
  if (isHeldName(name)) return name;
  throw field.invalid('the name of an imported secret in the form REPOSITORY/TYPE/TAG');
}

/**
 * Reads the top-level field `keyBroker`. Guests authenticate the broker by its name and the root
 * CA, so no workload's certificate may be valid for that name.
 *
 * @throws ManifestError
 */
export function parseKeyBroker(
  top: JsonFields,
  workloads: readonly Workload[],
): KeyBroker | undefined {
  const isNeeded = workloads.some(({ brokerSecrets }) => brokerSecrets.length > 0);
  const section = isNeeded ? top.required('keyBroker') : top.optional('keyBroker');
  if (section === undefined) return undefined;
  const field = section.object(['dnsName']).required('dnsName');
  const dnsName = field.string();
  if (!isDnsName(dnsName) || isWildcard(dnsName)) throw field.invalid('a host name in lower case');
  // OpenSSL matches the common name, which is the workload's, if a certificate has no DNS SAN.
  const holder = workloads.find((one) => one.name === dnsName || isCertifiedFor(one, dnsName));
  if (holder !== undefined) {
    throw field.invalid(`a name that the certificates of workload ${holder.name} do not match`);
  }
  return { dnsName };
}

/** Errs towards true: an ordinal's name matches if it differs only in digits. */
function isCertifiedFor({ dnsNames, ordinals }: Workload, name: string): boolean {
  const withoutDigits = (text: string): string => text.replaceAll(/\d|\{ordinal\}/g, '');
  return [name, name.replace(/^[^.]+/, '*')].some(
    (san) =>
      dnsNames.includes(san) || ordinals.dnsNames.map(withoutDigits).includes(withoutDigits(san)),
  );
}
