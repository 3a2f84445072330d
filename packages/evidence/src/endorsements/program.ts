/**
 * Sets up endorsements for an attester, a verifier or both. In production they come from the
 * vendors' services or mirrors. In development the evidence includes them all, because simulated
 * hardware has no such services; a cache or mirror is used only if configured (I11).
 */
import { AMD_ROOTS, hardwareOf, INTEL_ROOTS, type ReferenceValues } from '@witan/attestation';
import type { Clock } from '@witan/core';
import type { AnyEvidenceKind, EvidenceProvider } from '../guest/provider.ts';
import type { OnEndorsementEvent } from './events.ts';
import type { NVIDIA_OCSP } from './gather/nvidia.ts';
import type { EndorsementSettings } from './settings.ts';
import { endorsedProvider, endorsementSource, type EndorsementSource } from './source.ts';
import { openGatherer } from './store.ts';

/** Maximum wait of a handshake for a download, in milliseconds. The download continues. */
const HANDSHAKE_DOWNLOAD_TIMEOUT_MS = 3_000;

/** Startup options of a program. */
export interface ProgramOptions {
  readonly settings: EndorsementSettings;
  readonly profile: 'production' | 'development';
  /** Fingerprints of roots listed in measured configuration; ignored in production. */
  readonly developmentRoots: readonly string[];
  readonly clock: Clock;
  /** For a program that verifies GPUs. */
  readonly ocsp?: typeof NVIDIA_OCSP;
  readonly onEvent: OnEndorsementEvent;
}

/** A program's access to endorsements. */
export interface ProgramEndorsements {
  /** For verifiers; undefined if only endorsements supplied with the evidence are used. */
  readonly source: EndorsementSource | undefined;
  /** Adds endorsements to the program's evidence at startup, waiting for downloads. */
  startProvider<Kind extends AnyEvidenceKind>(
    provider: EvidenceProvider<Kind>,
  ): EvidenceProvider<Kind>;
  /** Adds endorsements to the program's evidence for handshakes, with a short timeout. */
  provider<Kind extends AnyEvidenceKind>(provider: EvidenceProvider<Kind>): EvidenceProvider<Kind>;
  /** Cancels downloads. */
  close(): void;
}

/** @throws EndorsementsError ENDORSEMENTS_OPTION_INVALID */
export function openEndorsements(options: ProgramOptions): ProgramEndorsements {
  const { settings, profile, clock, onEvent } = options;
  if (profile === 'development' && !settings.given) {
    const asItIs = <Provider>(provider: Provider): Provider => provider;
    return { source: undefined, startProvider: asItIs, provider: asItIs, close: () => undefined };
  }
  const { given: _given, ...chosen } = settings;
  const development = profile === 'development' ? options.developmentRoots : [];
  const roots = {
    snp: { production: AMD_ROOTS, development },
    tdx: { production: INTEL_ROOTS, development },
  };
  const { gatherer: store } = openGatherer({ ...chosen, clock, roots, onEvent }, options.ocsp);
  const source = endorsementSource(store, { patienceMs: HANDSHAKE_DOWNLOAD_TIMEOUT_MS });
  const patient = endorsementSource(store);
  return {
    source,
    startProvider: (provider) => endorsedProvider(provider, patient),
    provider: (provider) => endorsedProvider(provider, source),
    close: () => {
      store.close();
    },
  };
}

/** Fingerprints of development roots that any of these reference values list. */
export function developmentRootsOf(values: readonly ReferenceValues[]): readonly string[] {
  return [...new Set(values.flatMap((one) => hardwareOf(one).developmentRoots ?? []))];
}
