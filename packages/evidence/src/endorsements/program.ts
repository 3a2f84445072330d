/**
 * Sets up endorsements for an attester, a verifier or both. In production, Coordinators get them
 * from the vendors' services or mirrors. In development the evidence includes them all, because
 * simulated hardware has no such services; a cache or mirror is used only if configured (I11).
 */
import { AMD_ROOTS, hardwareOf, INTEL_ROOTS, type ReferenceValues } from '@witan/attestation';
import type { Clock, Crypto } from '@witan/core';
import type { AnyEvidenceKind, EvidenceProvider } from '../guest/provider.ts';
import type { OnEndorsementEvent } from './events.ts';
import type { NVIDIA_OCSP } from './gather/nvidia.ts';
import type { EndorsementSettings } from './settings.ts';
import { endorsedProvider, endorsementSource, type EndorsementSource } from './source.ts';
import { openGatherer, type OpenedGatherer } from './store.ts';

/** Maximum wait of a handshake for a download, in milliseconds. The download continues. */
const HANDSHAKE_DOWNLOAD_TIMEOUT_MS = 3_000;

/** Startup options of a program. */
export interface ProgramOptions {
  readonly settings: EndorsementSettings;
  readonly profile: 'production' | 'development';
  /** Fingerprints of roots listed in measured configuration; ignored in production. */
  readonly developmentRoots: readonly string[];
  readonly clock: Clock;
  readonly crypto?: Crypto;
  /** For pods: download nothing unless a source is configured, but remember the newest CRLs. */
  readonly onlyIfConfigured?: boolean;
  /** For a program that verifies GPUs. */
  readonly ocsp?: typeof NVIDIA_OCSP;
  readonly onEvent: OnEndorsementEvent;
}

/** A program's access to endorsements. */
export interface ProgramEndorsements {
  /** For verifiers; undefined if only endorsements supplied with the evidence are used. */
  readonly source: EndorsementSource | undefined;
  /** The store behind `source`. */
  readonly store?: OpenedGatherer;
  /** Adds endorsements to the program's evidence, with a short timeout. */
  provider<Kind extends AnyEvidenceKind>(provider: EvidenceProvider<Kind>): EvidenceProvider<Kind>;
  /** Cancels downloads. */
  close(): void;
}

/** @throws EndorsementsError ENDORSEMENTS_OPTION_INVALID */
export function openEndorsements(options: ProgramOptions): ProgramEndorsements {
  const { settings, profile, clock, crypto, onEvent } = options;
  const asItIs = <Provider>(provider: Provider): Provider => provider;
  if (profile === 'development' && !settings.given) {
    return { source: undefined, provider: asItIs, close: () => undefined };
  }
  const { given: _given, ...chosen } = settings;
  const isPassive =
    options.onlyIfConfigured === true && !settings.given && settings.proxy === undefined;
  const development = profile === 'development' ? options.developmentRoots : [];
  const roots = {
    snp: { production: AMD_ROOTS, development },
    tdx: { production: INTEL_ROOTS, development },
  };
  const store = openGatherer(
    {
      ...chosen,
      ...(isPassive && { offline: true }),
      clock,
      roots,
      onEvent,
      ...(crypto && { crypto }),
    },
    options.ocsp,
  );
  const patienceMs = HANDSHAKE_DOWNLOAD_TIMEOUT_MS;
  const source = endorsementSource(store.gatherer, { patienceMs });
  const own = endorsementSource(store.gatherer, { patienceMs, isOwn: true });
  return {
    source,
    store,
    provider: isPassive ? asItIs : (provider) => endorsedProvider(provider, own),
    close: () => {
      store.gatherer.close();
    },
  };
}

/** Fingerprints of development roots that any of these reference values list. */
export function developmentRootsOf(values: readonly ReferenceValues[]): readonly string[] {
  return [...new Set(values.flatMap((one) => hardwareOf(one).developmentRoots ?? []))];
}
