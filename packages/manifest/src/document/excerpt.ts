/** The part of the active manifest that is sent to a pod. */
import { utf8 } from '@witan/core';
import type { ManifestContent } from './types.ts';

/**
 * The manifest for the pods of one workload. Initializers of the first release reject a manifest
 * that has a wildcard or exceeds their workload limit, yet must keep renewing certificates. For
 * such a manifest the other workloads are omitted, which also saves each of 10,000 pods from
 * fetching the entries of the others.
 */
export function manifestFor(
  { bytes, stateVersion, textBeside, workloads }: ManifestContent,
  workload: string,
): Uint8Array {
  if (stateVersion === 0) return bytes;
  const own = workloads.get(workload);
  const texts = own === undefined ? '' : `${JSON.stringify(workload)}:${own.text}`;
  return utf8(`${textBeside.slice(0, -1)},"workloads":{${texts}}}`);
}
