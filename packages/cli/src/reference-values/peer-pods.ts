/**
 * The member `peerPods` of a file of reference values: the pod VM images that peer pods may run,
 * with the owner's statement about them.
 */
import { isObject } from '@witan/core';
import { isOnAzure } from '@witan/kubernetes';
import { invalidValues } from '../errors.ts';
import { checkedTemplate } from './values-template.ts';

type Values = Readonly<Record<string, unknown>>;

const ENTRIES_MAX = 16;

/** Witan cannot verify this, so an owner has to state it (I13). */
export const HARDENED_IMAGE = 'the pod VM image has the changes in docs/install/azure.md';

/** @throws CliError CLI_REFERENCE_VALUES_INVALID */
export function parsePeerPods(value: unknown): readonly Values[] {
  const { hardenedImage, values } = isObject(value) ? value : ({} as Values);
  if (hardenedImage === true) return parseAzureValues(values, 'peerPods.values');
  const expected = `true, to state that ${HARDENED_IMAGE}`;
  throw invalidValues('peerPods.hardenedImage', expected, 'no such statement');
}

/**
 * The output of `witan evidence azure-values`, without a digest of initdata.
 *
 * @throws CliError CLI_REFERENCE_VALUES_INVALID
 */
export function parseAzureValues(value: unknown, path: string): readonly Values[] {
  if (!Array.isArray(value) || value.length === 0 || value.length > ENTRIES_MAX) {
    const expected = `a list of 1 to ${ENTRIES_MAX}, as witan evidence azure-values writes it`;
    throw invalidValues(path, expected, typeof value);
  }
  return value.map((entry: unknown, index) => {
    const at = `${path}[${index}]`;
    if (!isObject(entry)) throw invalidValues(at, 'an object', typeof entry);
    const { tee } = checkedTemplate(entry, at);
    if (!isOnAzure(tee)) throw invalidValues(`${at}.tee`, 'az-snp or az-tdx', tee);
    const { initData: _digest, ...values } = entry;
    return values;
  });
}
