/**
 * The port that adds missing endorsements to evidence: the vendor's certificates, CRLs and
 * collateral. Provers use it to send complete evidence, and verifiers to fill any gaps. It makes no
 * trust decision; the verifier checks everything.
 */
import {
  EVIDENCE_BYTES_MAX,
  HCL_OFFSETS,
  type SnpEndorsements,
  type SnpEvidence,
  type TdxEndorsements,
  type TdxEvidence,
} from '@witan/attestation';
import { unreachable } from '@witan/core';
import type {
  AnyEvidence,
  AnyEvidenceKind,
  CollectOptions,
  EvidenceOf,
  EvidenceProvider,
} from '../guest/provider.ts';
import type { OcspChains } from './gather/nvidia.ts';
import type { EndorsementGatherer, GatherOptions } from './store.ts';

/** Supplies endorsements that the evidence does not include. */
export interface EndorsementSource {
  /**
   * Returns the evidence with all endorsements that could be obtained. A supplied one stays unless
   * a better one is known, so that the verifier can report its fault. Never rejects for bad
   * evidence or for network or disk failures.
   *
   * @param caller as in `GatherOptions`
   */
  complete<Given extends AnyEvidence>(evidence: Given, caller?: string): Promise<Given>;
  /** The OCSP responses that could be obtained for NVIDIA's certificates. Never rejects either. */
  ocspResponses?(chains: OcspChains): Promise<readonly Uint8Array[]>;
}

/** Larger endorsements would exceed the channel's frame limit and are omitted. */
const ENDORSEMENTS_BYTES_MAX: number = EVIDENCE_BYTES_MAX - 64 * 1024;

/**
 * @param options `patienceMs` is the maximum time that a handshake waits for a download; the
 *   download continues and serves the next handshake
 */
export function endorsementSource(
  store: EndorsementGatherer,
  options: GatherOptions = {},
): EndorsementSource {
  return {
    complete: async <Given extends AnyEvidence>(
      evidence: Given,
      caller?: string,
    ): Promise<Given> => {
      const endorsements = await endorsementsOf(store, evidence, { ...options, caller });
      return sizeOf(endorsements) > ENDORSEMENTS_BYTES_MAX
        ? evidence
        : { ...evidence, endorsements };
    },
    ocspResponses: async (chains) => (await store.ocspResponsesFor(chains, options)).endorsements,
  };
}

async function endorsementsOf(
  store: EndorsementGatherer,
  evidence: AnyEvidence,
  options: GatherOptions,
): Promise<SnpEndorsements | TdxEndorsements> {
  return (await store.endorsementsFor(hardwareEvidence(evidence), options)).endorsements;
}

/** The part that the vendor endorses; on Azure, the hardware's report or quote. */
export function hardwareEvidence(evidence: AnyEvidence): SnpEvidence | TdxEvidence {
  switch (evidence.kind) {
    case 'snp':
    case 'tdx':
      return evidence;
    case 'az-snp': {
      const report = evidence.hclReport.slice(HCL_OFFSETS.hardwareReport, HCL_OFFSETS.dataSize);
      return { kind: 'snp', report, endorsements: evidence.endorsements };
    }
    case 'az-tdx': {
      const { quote, endorsements } = evidence;
      return { kind: 'tdx', quote, endorsements };
    }
    default:
      return unreachable(evidence);
  }
}

function sizeOf(endorsements: SnpEndorsements | TdxEndorsements): number {
  const parts: readonly (Uint8Array | undefined)[] = Object.values(endorsements);
  return parts.reduce((sum, part) => sum + (part?.byteLength ?? 0), 0);
}

/** Wraps a provider so that its evidence includes endorsements. */
export function endorsedProvider<Kind extends AnyEvidenceKind>(
  provider: EvidenceProvider<Kind>,
  source: EndorsementSource,
): EvidenceProvider<Kind> {
  const { localConfigId } = provider;
  return {
    ...(localConfigId === undefined ? {} : { localConfigId }),
    get kind(): Kind {
      return provider.kind;
    },
    collect: async (reportData: Uint8Array, options?: CollectOptions): Promise<EvidenceOf<Kind>> =>
      source.complete(await provider.collect(reportData, options)),
  };
}
