/**
 * The endorsement store: obtains endorsements from the evidence itself, a disk cache, or the
 * vendors' services.
 *
 * It makes no trust decision. Items are verified against a root so that invalid data never replaces
 * valid data, and `@witan/attestation` verifies them again. A host that controls disk and network
 * can make endorsements missing or stale, but cannot forge them.
 *
 * A store may be shared within a process, and a directory between processes.
 */
import { LruMap, type Clock, type Crypto, type Random } from '@witan/core';
import type {
  SnpEndorsements,
  SnpEvidence,
  SnpRoots,
  TdxEndorsements,
  TdxEvidence,
  TdxRoots,
} from '@witan/attestation';
import { nodeCrypto, nodeRandom } from '@witan/keys';
import { Acquirer, type AgeOptions } from './acquire.ts';
import { EndorsementsError } from './errors.ts';
import type { OnEndorsementEvent } from './events.ts';
import { gathered, type GatherContext, type Gathered } from './gather/choose.ts';
import type { OcspChains, NVIDIA_OCSP } from './gather/nvidia.ts';
import { gatherSnp } from './gather/snp.ts';
import { gatherTdx } from './gather/tdx.ts';
import { EndorsementCache } from './endorsement-cache.ts';
import { downloadOptionsOf, type DownloadOptions } from './net/download.ts';
import { createHttpFetch, type HttpFetch } from './net/http.ts';
import { RateLimiter, type RateLimiterOptions } from './net/rate-limiter.ts';
import { systemTimer, type Timer } from './net/timer.ts';
import { baseUrlsOf, type BaseUrls } from './sources.ts';
import { VENDOR_ROOTS, type Trust } from './verify/trust.ts';

/** Options of a store. Times are in milliseconds. */
export interface EndorsementStoreOptions {
  /** Cache directory; made when it is missing, with mode 0700. Without it: memory only. */
  readonly directory?: string;
  /**
   * Maximum age since the fetch at which CRLs and Intel documents are used without refetching; with
   * `offline`, older ones are withheld. Certificates are used until they expire. Nothing is valid
   * past its own expiry.
   */
  readonly maximumAgeMs: number;
  readonly clock: Clock;
  /** Never use the network. Default false. */
  readonly offline?: boolean;
  /** Age from which they are refreshed in the background. Default a day, at most `maximumAgeMs`. */
  readonly refreshAfterMs?: number;
  /** Backoff after a failed download; doubles each time, up to 10 minutes. Default 15 000. */
  readonly failureDelayMs?: number;
  /** Services or mirrors; each has the vendor's as its default. */
  readonly baseUrls?: Partial<BaseUrls>;
  /** `environment` (default), `none`, or the URL of a proxy. Not used with `fetch`. */
  readonly proxy?: string;
  /** Replaces the HTTP client. */
  readonly fetch?: HttpFetch;
  readonly download?: DownloadOptions;
  readonly pace?: RateLimiterOptions;
  /** Bound on the cache directory. Default 1024 items and 64 MiB. */
  readonly cacheItemsMax?: number;
  readonly cacheBytesMax?: number;
  /**
   * Accepted roots; the default is those of AMD and Intel. A store that accepts development roots
   * should have a directory of its own (invariant I11).
   */
  readonly roots?: { readonly snp?: SnpRoots; readonly tdx?: TdxRoots };
  readonly crypto?: Crypto;
  /** For jitter only. */
  readonly random?: Random;
  /** Timer for retries and backoff. Default: the system timer. */
  readonly timer?: Timer;
  readonly onEvent?: OnEndorsementEvent;
}

/** Options of one gathering. */
export interface GatherOptions {
  /** Maximum wait for downloads, which continue afterwards. Default: no limit. */
  readonly patienceMs?: number;
  /** The unverified sender of the evidence, which gets only a share of the downloads. */
  readonly caller?: string | undefined;
  /** The program's own evidence has no maximum age: its peers judge it. */
  readonly isOwn?: boolean;
}

/** Endorsements for evidence. This is all that a TEE program uses. */
export interface EndorsementGatherer {
  /**
   * Gathers the endorsements for a report or quote from the evidence, then the cache, then the
   * network. Never throws for bad evidence or for network or disk failures: missing items are
   * listed in `parts` with the reason, and the verifier rejects the evidence.
   */
  endorsementsFor(
    evidence: SnpEvidence,
    options?: GatherOptions,
  ): Promise<Gathered<SnpEndorsements>>;
  endorsementsFor(
    evidence: TdxEvidence,
    options?: GatherOptions,
  ): Promise<Gathered<TdxEndorsements>>;
  endorsementsFor(
    evidence: SnpEvidence | TdxEvidence,
    options?: GatherOptions,
  ): Promise<Gathered<SnpEndorsements> | Gathered<TdxEndorsements>>;
  /** Gathers OCSP responses for NVIDIA's certificates in the same way. They may have expired. */
  ocspResponsesFor(
    chains: OcspChains,
    options?: GatherOptions,
  ): Promise<Gathered<readonly Uint8Array[]>>;
  /** Resolves when no download runs, not even one in the background. */
  idle(): Promise<void>;
  /** Cancels downloads; later requests get ENDORSEMENTS_CLOSED. */
  close(): void;
}

const OCSP_PACE: RateLimiterOptions = { burst: 32, intervalMs: 200 };
const USED_KEYS_MAX = 4096;
const DAY_MS: number = 24 * 60 * 60 * 1000;
const FAILURE_DELAY_MS_MAX: number = 10 * 60 * 1000;

/** A gatherer, and the parts that `createEndorsementStore` needs for its other methods. */
export interface OpenedGatherer {
  readonly gatherer: EndorsementGatherer;
  readonly context: GatherContext;
  readonly ages: AgeOptions;
  /** When evidence last needed an endorsement, by its key. */
  readonly usedAt: LruMap<string, number>;
}

/**
 * Creates a gatherer. It does no I/O until first use.
 *
 * @param ocsp without it, no OCSP responses are gathered
 * @throws EndorsementsError ENDORSEMENTS_OPTION_INVALID
 */
export function openGatherer(
  options: EndorsementStoreOptions,
  ocsp?: typeof NVIDIA_OCSP,
): OpenedGatherer {
  const { clock, timer = systemTimer } = options;
  const ages = agesOf(options);
  const onEvent = options.onEvent ?? ((): void => undefined);
  const trust: Trust = {
    crypto: options.crypto ?? nodeCrypto,
    snp: options.roots?.snp ?? VENDOR_ROOTS.snp,
    tdx: options.roots?.tdx ?? VENDOR_ROOTS.tdx,
    ...(ocsp && { verifyOcsp: ocsp.verify }),
  };
  const limits = {
    itemsMax: positive('cacheItemsMax', options.cacheItemsMax ?? 1024),
    bytesMax: positive('cacheBytesMax', options.cacheBytesMax ?? 64 * 1024 * 1024),
  };
  const keeper = new EndorsementCache(options.directory, trust, limits, onEvent);
  const acquirer = new Acquirer({
    keeper,
    trust,
    clock,
    random: options.random ?? nodeRandom,
    timer,
    ages,
    offline: options.offline ?? false,
    baseUrls: baseUrlsOf(options.baseUrls),
    fetch: options.fetch ?? createHttpFetch(proxyOf(options)),
    pace: new RateLimiter(options.pace, timer),
    ocspPace: new RateLimiter({ ...OCSP_PACE, ...options.pace }, timer),
    download: downloadOptionsOf(options.download),
    onEvent,
  });
  const patient = { acquirer, keeper, trust, clock, onEvent, patienceMs: Number.POSITIVE_INFINITY };
  const usedAt = new LruMap<string, number>(USED_KEYS_MAX);
  const gatherer: EndorsementGatherer = {
    endorsementsFor: gathering(patient, usedAt),
    ocspResponsesFor: (chains, { patienceMs = Number.POSITIVE_INFINITY } = {}) =>
      ocsp
        ?.gather(chains, { ...patient, patienceMs }, options.baseUrls?.nvidiaOcsp !== undefined)
        .then((found) => noteUse(found, usedAt, clock)) ?? Promise.resolve(gathered([], [])),
    idle: () => acquirer.idle(),
    close: () => {
      acquirer.close();
    },
  };
  return { gatherer, context: patient, ages, usedAt };
}

/** One implementation for three signatures: the kind of the evidence decides. */
function gathering(
  patient: GatherContext,
  usedAt: OpenedGatherer['usedAt'],
): (evidence: SnpEvidence | TdxEvidence, options?: GatherOptions) => Promise<Gathered<object>> {
  return async (evidence, { patienceMs = Number.POSITIVE_INFINITY, ...rest } = {}) => {
    const context: GatherContext = { ...patient, patienceMs, ...rest };
    const found = await (evidence.kind === 'snp'
      ? gatherSnp(evidence, context)
      : gatherTdx(evidence, context));
    return noteUse(found, usedAt, context.clock);
  };
}

function noteUse<Found extends Gathered<object>>(
  found: Found,
  usedAt: OpenedGatherer['usedAt'],
  clock: Clock,
): Found {
  for (const { key, source } of found.parts) {
    if (source !== 'missing') usedAt.set(key, clock.now());
  }
  return found;
}

function agesOf(options: EndorsementStoreOptions): AgeOptions {
  const maximumAgeMs = positive('maximumAgeMs', options.maximumAgeMs);
  const refreshAfterMs = options.refreshAfterMs ?? DAY_MS;
  return {
    maximumAgeMs,
    refreshAfterMs: Math.min(positive('refreshAfterMs', refreshAfterMs), maximumAgeMs),
    failureDelayMs: Math.max(0, options.failureDelayMs ?? 15_000),
    failureDelayMsMax: FAILURE_DELAY_MS_MAX,
  };
}

function positive(option: string, value: number): number {
  if (Number.isFinite(value) && value > 0) return value;
  const fields = { option, expected: 'a number above 0', found: value };
  throw new EndorsementsError('ENDORSEMENTS_OPTION_INVALID', { fields });
}

function proxyOf({ proxy }: EndorsementStoreOptions): { readonly proxy?: string } {
  return proxy === undefined ? {} : { proxy };
}
