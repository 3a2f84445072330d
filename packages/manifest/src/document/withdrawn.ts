/** Finds what a manifest update means for existing certificates. */
import { dnsNamesOf, hasOrdinal } from './instances.ts';
import { identityOf, type JsonValue } from './json.ts';
import type { ManifestContent, Workload } from './types.ts';

/**
 * Workloads that the later manifest removes, or from which it removes reference values. Like
 * `diffManifests`, it compares the documents: key order is ignored, and any other change to an
 * entry counts as a removal.
 */
export function withdrawnWorkloads(
  before: Pick<ManifestContent, 'workloads'>,
  after: Pick<ManifestContent, 'workloads'>,
): readonly string[] {
  const withdrawn: string[] = [];
  for (const { name, referenceTexts } of before.workloads.values()) {
    const now = after.workloads.get(name)?.referenceTexts ?? [];
    let others: ReadonlySet<string> | undefined;
    // Entries usually keep their position, so avoid building thousands of sets.
    const isKept = (text: string, at: number): boolean => {
      if (now[at] === text) return true;
      others ??= new Set(now);
      return others.has(text);
    };
    if (!referenceTexts.every(isKept)) withdrawn.push(name);
  }
  return withdrawn;
}

type Names = Pick<Workload, 'dnsNames' | 'ipAddresses' | 'ordinals'>;

/** Whether a pod loses its ordinal, or a DNS name or IP address of its certificate. */
export function losesNames(before: Names, after: Names, ordinal?: number): boolean {
  if (ordinal !== undefined && !hasOrdinal(after, ordinal)) return true;
  const kept = new Set([...dnsNamesOf(after, ordinal), ...after.ipAddresses]);
  return ![...dnsNamesOf(before, ordinal), ...before.ipAddresses].every((one) => kept.has(one));
}

/** Workloads that stay, and of which a pod may lose a name or its ordinal. */
export function narrowedWorkloads(
  before: Pick<ManifestContent, 'workloads'>,
  after: Pick<ManifestContent, 'workloads'>,
): readonly string[] {
  const narrowed: string[] = [];
  for (const now of after.workloads.values()) {
    const then = before.workloads.get(now.name);
    if (then === undefined || then.text === now.text) continue;
    const { start, count, dnsNames } = then.ordinals;
    const pods = [undefined, start, start + count - 1];
    // Other names can replace a template for the first and the last ordinal alone.
    const losesTemplate = count > 2 && dnsNames.some((one) => !now.ordinals.dnsNames.includes(one));
    if (losesTemplate || pods.some((one) => losesNames(then, now, one))) narrowed.push(now.name);
  }
  return narrowed;
}

/** Whether the owners, their thresholds or the Coordinators change. Key order is ignored. */
export function changesAuthority(before: ManifestContent, after: ManifestContent): boolean {
  const [one, other] = [before, after].map(({ textBeside }) =>
    identityOf(JSON.parse(textBeside) as JsonValue),
  );
  return one !== other;
}
