/** Compares the measured `peers`, which cannot follow the manifest, with the active manifest. */
import { wantedConfigDigest, type ReferenceValues } from '@witan/attestation';
import type { ValidatedManifest } from '@witan/manifest';
import type { ListedPeer } from '../initdata.ts';

/** Names the entries that a host can start again, although the manifest does not list them. */
export function retiredPeers(
  peers: readonly ListedPeer[],
  manifest: ValidatedManifest | undefined,
): string[] {
  if (manifest === undefined) return [];
  const accepted = new Set(manifest.coordinators.map(nameOf));
  const startable = peers.filter(({ incarnations }) => incarnations === undefined);
  return [...new Set(startable.map(nameOf))].filter((name) => !accepted.has(name));
}

function nameOf(values: ReferenceValues): string {
  return `${values.tee} with initdata ${wantedConfigDigest(values).slice(0, 64)}`;
}
