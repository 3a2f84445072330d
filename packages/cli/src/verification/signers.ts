/** Who signed the latest generations of a cluster with deployers. */
import type { Client } from '@witan/client';
import { scopeOf, type ValidatedManifest } from '@witan/manifest';
import { namesIn, signersOf } from '../output/owner-names.ts';
import { table } from '../output/printer.ts';

const SHOWN_MAX = 10;

/** Only describes. The check `approvals` has verified the signatures and their rights. */
export async function describeSigners(client: Client, active: ValidatedManifest): Promise<string> {
  const { transitions } = (await client.getHistory({ recent: true })).history;
  const nameOf = namesIn(signersOf(active));
  const rows = transitions
    .slice(-SHOWN_MAX)
    .map((one) => [
      `  ${one.generation}`,
      scopeOf(one) ?? 'whole manifest',
      one.approvals.map(({ ownerFingerprint }) => nameOf(ownerFingerprint)).join(', '),
    ]);
  return `Latest generations and their signers (all: witan history)\n${table(rows)}\n`;
}
