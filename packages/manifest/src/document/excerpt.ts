/** The part of the active manifest that is sent to a pod. */
import { utf8 } from '@witan/core';
import { hasAzure, hasGpus } from './reference-kinds.ts';
import { hasLaterSecrets } from './secrets.ts';
import type { ManifestContent, Workload } from './types.ts';

/**
 * The manifest for the pods of one workload. Initializers of the first release reject a manifest
 * that has a wildcard or exceeds their workload limit, yet must keep renewing certificates. For
 * such a manifest the other workloads are omitted, which also saves each of 10,000 pods from
 * fetching the entries of the others.
 *
 * @param hasOrdinal false for a pod that may predate the field `ordinals`
 * @param verifiable the evidence types in the pod's HELLO; default: all
 */
export function manifestFor(
  { bytes, stateVersion, textBeside, coordinators, workloads }: ManifestContent,
  workload: string,
  hasOrdinal: boolean = true,
  verifiable?: readonly string[],
): Uint8Array {
  if (stateVersion === 0) return bytes;
  const found = workloads.get(workload);
  const entry = found && hasGpus(found) ? { ...found, text: withoutGpus(found.text) } : found;
  const full = entry && hasLaterSecrets(entry) ? withoutLaterSecrets(entry) : entry?.text;
  const own = hasOrdinal || full === undefined ? full : withoutOrdinals(full);
  const texts = own === undefined ? '' : `${JSON.stringify(workload)}:${own}`;
  const text = `${textBeside.slice(0, -1)},"workloads":{${texts}}}`;
  const referenceValues = [...coordinators, ...(found?.referenceValues ?? [])];
  const isUnreadable = verifiable?.includes('az-snp') === false && hasAzure({ referenceValues });
  return utf8(isUnreadable ? JSON.stringify(JSON.parse(text), withoutAzure) : text);
}

/** Pods of Witan 0.2.0 reject entries for Azure, and accept no more without them (I14). */
function withoutAzure(key: string, value: unknown): unknown {
  if ((key !== 'coordinators' && key !== 'referenceValues') || !Array.isArray(value)) return value;
  const others = (value as readonly object[]).filter((one) => !('hardware' in one));
  return others.length > 0 ? others : value;
}

/** Only Coordinators read `gpus`, and older pods of the same workload reject it. */
function withoutGpus(entry: string): string {
  const fields = JSON.parse(entry) as { readonly referenceValues: readonly object[] };
  const referenceValues = fields.referenceValues.map((one) => ({ ...one, gpus: undefined }));
  return JSON.stringify({ ...fields, referenceValues });
}

function withoutOrdinals(entry: string): string {
  return JSON.stringify({ ...(JSON.parse(entry) as object), ordinals: undefined });
}

/** Older pods reject these fields. Newer ones do not need them: the response names each secret. */
function withoutLaterSecrets({ text, secrets: grants }: Workload): string {
  const secrets = grants.map((grant) => ({ ...grant, format: undefined }));
  return JSON.stringify({
    ...(JSON.parse(text) as object),
    secrets,
    importedSecrets: undefined,
    brokerSecrets: undefined,
  });
}
