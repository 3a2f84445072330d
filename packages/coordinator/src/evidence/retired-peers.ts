/** Compares the measured `peers`, which cannot follow the manifest, with the active manifest. */
import { wantedConfigDigest, type ReferenceValues } from '@witan/attestation';
import type { ValidatedManifest } from '@witan/manifest';

/** Names the entries whose hardware and initdata the manifest does not list. */
export function retiredPeers(
  peers: readonly ReferenceValues[],
  manifest: ValidatedManifest | undefined,
): string[] {
  if (manifest === undefined) return [];
  const accepted = new Set(manifest.coordinators.map(nameOf));
  return [...new Set(peers.map(nameOf))].filter((name) => !accepted.has(name));
}

function nameOf(values: ReferenceValues): string {
  return `${values.tee} with initdata ${wantedConfigDigest(values).slice(0, 64)}`;
}
