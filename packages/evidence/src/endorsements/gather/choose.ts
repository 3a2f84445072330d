/** Selects the source of one endorsement: the evidence, the cache or the network. */
import type { Clock, UnixMillis } from '@witan/core';
import { requireValid, type Acquirer } from '../acquire.ts';
import type { Content } from '../content.ts';
import { EndorsementsError } from '../errors.ts';
import type { OnEndorsementEvent } from '../events.ts';
import type { EndorsementCache } from '../endorsement-cache.ts';
import { keyOf, type EndorsementRequest } from '../request.ts';
import { isOlder, verifyItem } from '../verify/item.ts';
import type { Trust, VerifiedItem } from '../verify/trust.ts';

/** Where a part of the endorsements came from. */
export type PartSource = 'evidence' | 'cache' | 'network' | 'missing';

/** The outcome for one endorsement. */
export interface GatheredPart {
  /**
   * Key of the endorsement, such as `amd-crl/Milan/VCEK`, or a label if no key could be derived.
   */
  readonly key: string;
  readonly source: PartSource;
  /** Expiry; undefined if the endorsement is missing. */
  readonly validUntil: UnixMillis | undefined;
  /** Why it is missing, or why it is not a fresh one. */
  readonly problem: EndorsementsError | undefined;
}

/** Endorsements for one piece of evidence. */
export interface Gathered<Endorsements> {
  /** The endorsements found, falling back to those supplied with the evidence. */
  readonly endorsements: Endorsements;
  readonly parts: readonly GatheredPart[];
  /** Whether nothing is missing. The verifier decides what that means. */
  readonly complete: boolean;
}

/** Dependencies for gathering endorsements. */
export interface GatherContext {
  readonly acquirer: Acquirer;
  /** How long to wait for downloads, in milliseconds. */
  readonly patienceMs: number;
  readonly caller?: string | undefined;
  readonly isOwn?: boolean | undefined;
  readonly keeper: EndorsementCache;
  readonly trust: Trust;
  readonly clock: Clock;
  readonly onEvent: OnEndorsementEvent;
}

/** One part with its endorsement, when there is one. */
export interface Chosen {
  readonly part: GatheredPart;
  readonly item: VerifiedItem | undefined;
  /** The endorsement supplied with the evidence is older than a known one and must not be used. */
  readonly superseded: boolean;
}

/**
 * Uses the endorsement supplied with the evidence if it verifies, is valid, and is not older than
 * the cached one; otherwise tries the cache and the network. A newer CRL is cached, so that later
 * evidence cannot use an older one. A supplied Intel document applies only to its own evidence (see
 * `EndorsementCache.lend`).
 *
 * @param hint the endorsement supplied with the evidence, with a chain
 * @param issuerChain PEM chain for sources that do not send one
 */
export async function choose(
  request: EndorsementRequest,
  hint: Omit<Content, 'key'> | undefined,
  issuerChain: Uint8Array | undefined,
  context: GatherContext,
): Promise<Chosen> {
  const key = keyOf(request);
  const hinted = hint === undefined ? undefined : verifiedHint(request, hint, context);
  const newest = hinted !== undefined && (await isNewest(hinted, issuerChain, context));
  if (newest) return chosen(key, 'evidence', hinted, undefined);
  const { patienceMs, caller, isOwn } = context;
  const acquired = await context.acquirer.get(request, { issuerChain, patienceMs, caller, isOwn });
  if (acquired.kind === 'missing') {
    return { ...missing(key, acquired.problem), superseded: hinted !== undefined };
  }
  return chosen(key, acquired.source, acquired.item, acquired.problem);
}

/** The result for an endorsement that could not be obtained. */
export function missing(key: string, problem: EndorsementsError): Chosen {
  const part = { key, source: 'missing', validUntil: undefined, problem } as const;
  return { part, item: undefined, superseded: false };
}

/** The result for evidence from which no request can be derived; the verifier reports why. */
export function unusable<Endorsements>(
  endorsements: Endorsements,
  cause: unknown,
): Gathered<Endorsements> {
  const problem = new EndorsementsError('ENDORSEMENTS_EVIDENCE_UNUSABLE', { cause });
  return { endorsements, parts: [missing('evidence', problem).part], complete: false };
}

/** Puts the report of all parts together. */
export function gathered<Endorsements>(
  endorsements: Endorsements,
  all: readonly Chosen[],
): Gathered<Endorsements> {
  const parts = all.map(({ part }) => part);
  return { endorsements, parts, complete: parts.every(({ source }) => source !== 'missing') };
}

function chosen(
  key: string,
  source: PartSource,
  item: VerifiedItem,
  problem: EndorsementsError | undefined,
): Chosen {
  return { part: { key, source, validUntil: item.notAfter, problem }, item, superseded: false };
}

function verifiedHint(
  request: EndorsementRequest,
  hint: Omit<Content, 'key'>,
  { trust, clock, onEvent }: GatherContext,
): VerifiedItem | undefined {
  try {
    const item = verifyItem(request, hint, trust);
    requireValid(item, clock.now());
    return item;
  } catch (error) {
    if (!(error instanceof EndorsementsError)) throw error;
    onEvent({ kind: 'hint-ignored', key: keyOf(request), error });
    return undefined;
  }
}

/**
 * Whether a supplied endorsement is at least as new as any known one. Otherwise an attester, or a
 * host relaying for it, could keep using an old CRL or TCB info until its nextUpdate.
 */
async function isNewest(
  hint: VerifiedItem,
  issuerChain: Uint8Array | undefined,
  context: GatherContext,
): Promise<boolean> {
  const { issuedAt, tcbEvaluationDataNumber } = hint.version;
  if (issuedAt === undefined) return true;
  const { keeper, acquirer, clock } = context;
  const known = await keeper.find(hint.request);
  const comparable = known?.item.rootFingerprint === hint.rootFingerprint;
  if (comparable && isOlder(hint.version, known.item.version)) return false;
  if (tcbEvaluationDataNumber !== undefined) {
    // Only the configured source can tell whether this evaluation data number is still current.
    if (known === undefined || acquirer.isDue(known)) acquirer.refresh(hint.request, issuerChain);
    return keeper.lend(hint, clock.now());
  }
  // It was not fetched here, so its issue date serves as the fetch time.
  if (known === undefined || (comparable && isOlder(known.item.version, hint.version))) {
    if (!(await learn(hint, issuedAt, context))) return false;
  }
  const held = (await keeper.find(hint.request)) ?? { item: hint, fetchedAt: issuedAt };
  if (acquirer.isDue(held)) acquirer.refresh(hint.request, issuerChain);
  return true;
}

async function learn(
  hint: VerifiedItem,
  issuedAt: UnixMillis,
  { keeper, onEvent }: GatherContext,
): Promise<boolean> {
  try {
    await keeper.keep(hint, issuedAt);
    return true;
  } catch (error) {
    // A concurrent request has stored a newer one.
    if (!(error instanceof EndorsementsError)) throw error;
    onEvent({ kind: 'hint-ignored', key: hint.key, error });
    return false;
  }
}
