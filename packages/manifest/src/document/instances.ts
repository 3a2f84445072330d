/**
 * The ordinals and encrypted volumes of a workload. The host chooses a pod's ordinal, so the
 * manifest bounds the choice: a host can neither invent an instance nor grow the state (I10).
 */
import type { JsonField, JsonFields } from '@witan/core';
import { ManifestError } from '../errors.ts';
import * as limits from '../limits.ts';
import { readDistinct } from './field.ts';
import { isDnsName, readLabel } from './names.ts';
import type { Ordinals, Workload } from './types.ts';

const PLACEHOLDER = '{ordinal}';

/** The ordinals of a workload that declares none. */
export const SINGLE_ORDINAL: Ordinals = { start: 0, count: 1, dnsNames: [] };

/** Reads the field `encryptedVolumes` of a workload. @throws ManifestError */
export function parseEncryptedVolumes(workload: JsonFields): readonly string[] {
  const list = workload.optional('encryptedVolumes');
  return readDistinct(list, [1, limits.VOLUMES_PER_WORKLOAD_MAX], readLabel);
}

/** Reads the field `transitKeys` of a workload. @throws ManifestError */
export function parseTransitKeys(workload: JsonFields): readonly string[] {
  const list = workload.optional('transitKeys');
  return readDistinct(list, [1, limits.TRANSIT_KEYS_PER_WORKLOAD_MAX], readLabel);
}

/**
 * Reads the field `ordinals` of a workload.
 *
 * @param sharedNames number of the workload's `dnsNames`, which go into the same certificate
 * @throws ManifestError
 */
export function parseOrdinals(workload: JsonFields, sharedNames: number): Ordinals {
  const object = workload.optional('ordinals')?.object(['start', 'count', 'dnsNames']);
  if (object === undefined) return SINGLE_ORDINAL;
  const start = object.field('start', 0).integer(0, limits.ORDINAL_MAX);
  const count = object.required('count').integer(1, limits.ORDINAL_MAX - start + 1);
  const most = limits.NAMES_PER_WORKLOAD_MAX - sharedNames;
  const read = (item: JsonField): string => readTemplate(item, start + count - 1);
  return { start, count, dnsNames: readDistinct(object.optional('dnsNames'), [0, most], read) };
}

/** @param last the highest ordinal, which gives the longest name */
function readTemplate(field: JsonField, last: number): string {
  const text = field.string();
  if (text.includes(PLACEHOLDER) && isDnsName(expand(text, last))) return text;
  throw field.invalid(`a host name that contains ${PLACEHOLDER}, such as db-${PLACEHOLDER}.db.svc`);
}

function expand(template: string, ordinal: number): string {
  return template.replaceAll(PLACEHOLDER, String(ordinal));
}

/** @throws ManifestError if the workloads have more volumes than a cluster can record */
export function checkVolumeCount(workloads: Iterable<Workload>): void {
  let found = 0;
  for (const { encryptedVolumes, ordinals } of workloads) {
    found += encryptedVolumes.length * ordinals.count;
  }
  if (found <= limits.VOLUMES_MAX) return;
  const path = 'workloads.*.encryptedVolumes';
  throw new ManifestError('MANIFEST_TOO_MANY', { path, expected: limits.VOLUMES_MAX, found });
}

/** Returns true if a pod of the workload may have this ordinal. */
export function hasOrdinal({ ordinals }: Pick<Workload, 'ordinals'>, ordinal: number): boolean {
  return ordinal >= ordinals.start && ordinal < ordinals.start + ordinals.count;
}

/** Returns the DNS SANs of one pod: the workload's names and those of the pod's ordinal. */
export function dnsNamesOf(
  workload: Pick<Workload, 'dnsNames' | 'ordinals'>,
  ordinal: number | undefined,
): readonly string[] {
  if (ordinal === undefined || !hasOrdinal(workload, ordinal)) return workload.dnsNames;
  const own = workload.ordinals.dnsNames.map((template) => expand(template, ordinal));
  return [...new Set([...workload.dnsNames, ...own])];
}
