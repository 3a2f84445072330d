/** Adds the vendor service's endorsements to a provider's evidence. */
import {
  createTsmProvider,
  createVtpmProvider,
  endorsedProvider,
  type AnyEvidence,
  type AnyEvidenceKind,
  type EvidenceProvider,
} from '@witan/evidence';
import { withTiming, type Timing } from './timing.ts';
import { treeFileSystem } from './tree-file-system.ts';
import type { TsmTree } from './tsm-tree.ts';
import { limitedVtpm, type Vtpm } from './vtpm.ts';

/** Certificates and collateral by the names that evidence has for them. */
export type NamedEndorsements = Readonly<Record<string, Uint8Array>>;

/** @param fetch called after each collection */
export function withEndorsements<Kind extends AnyEvidenceKind>(
  provider: EvidenceProvider<Kind>,
  fetch: () => Promise<NamedEndorsements>,
): EvidenceProvider<Kind> {
  return endorsedProvider(provider, {
    complete: async <Given extends AnyEvidence>(evidence: Given): Promise<Given> => {
      return { ...evidence, endorsements: { ...evidence.endorsements, ...(await fetch()) } };
    },
  });
}

/**
 * The provider of an SEV-SNP or Azure guest whose hardware is in this process.
 *
 * @param wait replaces the vTPM's delay
 */
export function providerOf(
  hardware: {
    readonly tree: TsmTree;
    readonly timing?: Timing;
    readonly vtpm?: Vtpm;
    readonly endorsements: () => NamedEndorsements;
  },
  wait?: (ms: number) => Promise<void>,
): EvidenceProvider<AnyEvidenceKind> {
  const { tree, timing, vtpm, endorsements } = hardware;
  const provider: EvidenceProvider<AnyEvidenceKind> = vtpm
    ? createVtpmProvider(limitedVtpm(vtpm, wait))
    : createTsmProvider<'snp'>({ fs: withTiming(treeFileSystem(tree), timing) });
  return withEndorsements(provider, () => Promise.resolve(endorsements()));
}
