/**
 * Collects owners' shares (see `RecoveryShares` in `replica`).
 *
 * A host can write a forged header to a disk, so several headers are tracked at once and a share is
 * added to each that accepts it. If a complete set of shares does not decrypt its header, that
 * header was modified: it is dropped, and the shares are kept for their real header. A header
 * forged together with its shares yields a seed, but that seed decrypts no disk.
 */
import { CodedError, Secret, sha256Hex, toHex, type ClusterId } from '@witan/core';
import {
  KeysError,
  SHARES_MAX,
  ShareCollector,
  decodeShare,
  nodeCrypto,
  type KeysErrorCode,
  type RecoveryShare,
} from '@witan/keys';
import { decodeRecoveryHeaderUnverified, type RecoveryHeader } from '@witan/manifest';
import {
  decodeSeeds,
  type OpeningShares,
  type SeedBundle,
  type PossibleSeed,
  type ShareCount,
  type RecoveryShares,
} from '@witan/replica';

/** Maximum number of headers. One is current; others may belong to older sets of shares. */
export const HEADERS_MAX = 8;
/** Maximum number of shares: a full set for each header. */
export const HELD_SHARES_MAX: number = HEADERS_MAX * SHARES_MAX;
/** Maximum number of modified headers that are remembered, so that they are not added again. */
const ALTERED_MAX = 1024;

/** A header and the shares that it has accepted. */
interface ShareSet {
  readonly digest: string;
  readonly bytes: Uint8Array;
  readonly header: RecoveryHeader;
  readonly collector: ShareCollector;
  /** The reconstructed seed, once there are enough shares. */
  seed: SeedBundle | undefined;
  /** The result of trying the seed on this slot's disks. */
  verdict: 'untried' | 'opens' | 'opens nothing';
}

/** Errors for a share that no header accepts, most informative first. */
const TELLING: readonly KeysErrorCode[] = [
  'KEYS_SHARE_DAMAGED',
  'KEYS_SHARE_MIXED',
  'KEYS_SHARE_WRONG_RESHARING',
  'KEYS_SHARE_WRONG_CLUSTER',
];

/** Recovery headers and the shares that owners have submitted for them. */
export class CollectedShares implements RecoveryShares {
  /** Sheets by the digest of their header. */
  readonly #sheets = new Map<string, ShareSet>();
  /** Shares by their digest. */
  readonly #shares = new Map<string, Secret>();
  readonly #altered = new Set<string>();
  #seeds: readonly PossibleSeed[] = [];

  learn(header: Uint8Array): void {
    const digest = digestOf(header);
    if (this.#sheets.has(digest) || this.#altered.has(digest)) return;
    const decoded = headerOf(header);
    if (decoded === undefined) return;
    const collector = new ShareCollector(decoded);
    for (const share of this.#shares.values()) offer(collector, share);
    if (!this.#makeRoom(collector)) {
      collector.wipe();
      return;
    }
    const bytes = Uint8Array.from(header);
    const start = { seed: undefined, verdict: 'untried' } as const;
    const sheet: ShareSet = { digest, bytes, header: decoded, collector, ...start };
    this.#sheets.set(digest, sheet);
    this.#tryToOpen(sheet);
  }

  headers(): readonly Uint8Array[] {
    return [...this.#sheets.values()].map(({ bytes }) => bytes);
  }

  add(share: Secret): Pick<RecoveryShare, 'owner' | 'clusterId'> {
    const { owner, clusterId, value } = decodeShare(share);
    value.wipe();
    const refusals: KeysError[] = [];
    let isTaken = false;
    for (const { collector } of this.#sheets.values()) {
      const refusal = offer(collector, share);
      if (refusal === undefined) isTaken = true;
      else refusals.push(refusal);
    }
    if (!isTaken) throw mostTelling(refusals);
    this.#keep(share);
    // Deleting the current entry while iterating over a Map is safe.
    for (const sheet of this.#sheets.values()) this.#tryToOpen(sheet);
    return { owner, clusterId };
  }

  clusterOf(share: Secret): ClusterId {
    const { clusterId, value } = decodeShare(share);
    value.wipe();
    return clusterId;
  }

  shares(): readonly Secret[] {
    return [...this.#shares.values()];
  }

  count(): ShareCount {
    const none = { received: 0, threshold: 0, owners: [], missing: [] };
    return this.#inOrder()[0]?.collector.progress ?? none;
  }

  seeds(): readonly PossibleSeed[] {
    const now = this.#inOrder().flatMap(({ seed, header: { clusterId } }) =>
      seed === undefined ? [] : [{ seed, clusterId }],
    );
    const isSame =
      now.length === this.#seeds.length &&
      now.every(({ seed }, at) => this.#seeds[at]?.seed === seed);
    if (!isSame) this.#seeds = now;
    return this.#seeds;
  }

  /** If several sets of shares yield the same seed, the newest set is used. */
  authorisers(seed: SeedBundle): OpeningShares | undefined {
    const [sheet] = [...this.#sheets.values()]
      .filter((candidate) => candidate.seed?.equals(seed) === true)
      .toSorted((left, right) => right.header.resharing - left.header.resharing);
    if (sheet === undefined) return undefined;
    const digests = [...this.#shares]
      .filter(([, share]) => offer(sheet.collector, share) === undefined)
      .map(([digest]) => sha256Hex(digest));
    return { ...sheet.collector.progress, digests };
  }

  /**
   * Records the result of trying a seed on the local disks.
   *
   * @param opened whether it decrypted any of them
   * @param clusters the clusters that the disks claim to belong to
   */
  tried(seed: SeedBundle, opened: boolean, clusters: readonly ClusterId[]): void {
    const { seeds, candidates } = decodeSeeds(seed);
    const of = seeds.at(-1)?.seed ?? candidates[0];
    for (const sheet of this.#sheets.values()) {
      if (of === undefined || sheet.seed?.equals(of) !== true || sheet.verdict === 'opens')
        continue;
      if (opened) sheet.verdict = 'opens';
      // A replica whose disk is empty learns nothing of a seed.
      else if (clusters.includes(sheet.header.clusterId)) sheet.verdict = 'opens nothing';
    }
  }

  wipe(): void {
    for (const share of this.#shares.values()) share.wipe();
    this.#shares.clear();
    for (const { collector, seed } of this.#sheets.values()) {
      collector.wipe();
      seed?.wipe();
    }
    this.#sheets.clear();
  }

  /** Headers sorted by their seed's verdict, then by most shares, then by newest set. */
  #inOrder(): readonly ShareSet[] {
    return [...this.#sheets.values()].toSorted(
      (left, right) =>
        worthOf(right) - worthOf(left) ||
        right.collector.progress.received - left.collector.progress.received ||
        right.header.resharing - left.header.resharing,
    );
  }

  #tryToOpen(sheet: ShareSet): void {
    if (sheet.seed !== undefined || !sheet.collector.isComplete) return;
    try {
      sheet.seed = sheet.collector.open();
    } catch (error) {
      if (!(error instanceof KeysError)) throw error;
      this.#sheets.delete(sheet.digest);
      sheet.collector.wipe();
      if (this.#altered.size < ALTERED_MAX) this.#altered.add(sheet.digest);
    }
  }

  /** A header that accepts shares has priority over one that accepts none. */
  #makeRoom(offered: ShareCollector): boolean {
    if (this.#sheets.size < HEADERS_MAX) return true;
    const isIdle = ({ collector }: { readonly collector: ShareCollector }): boolean =>
      collector.progress.received === 0;
    const idle = [...this.#sheets.values()].find(isIdle);
    if (idle === undefined || isIdle({ collector: offered })) return false;
    this.#sheets.delete(idle.digest);
    return true;
  }

  #keep(share: Secret): void {
    if (this.#shares.size >= HELD_SHARES_MAX) this.#dropUnwanted();
    const digest = digestOf(share.expose());
    if (!this.#shares.has(digest)) this.#shares.set(digest, new Secret(share.expose()));
  }

  /** Drops the shares whose modified header was removed. */
  #dropUnwanted(): void {
    const sheets = [...this.#sheets.values()];
    for (const [digest, share] of this.#shares) {
      const isWanted = sheets.some(({ collector }) => offer(collector, share) === undefined);
      if (isWanted) continue;
      share.wipe();
      this.#shares.delete(digest);
    }
  }
}

/** Tries a share on headers, and keeps nothing. @throws KeysError KEYS_SHARE_* */
export function checkShare(headers: readonly Uint8Array[], share: Secret): void {
  const trial = new CollectedShares();
  try {
    for (const header of headers) trial.learn(header);
    trial.add(share);
  } finally {
    trial.wipe();
  }
}

function worthOf({ seed, verdict }: ShareSet): number {
  if (seed === undefined) return 1;
  return { opens: 3, untried: 2, 'opens nothing': 0 }[verdict];
}

/** @returns undefined when the collector has the share now, or had it before */
function offer(collector: ShareCollector, share: Secret): KeysError | undefined {
  try {
    collector.add(share);
    return undefined;
  } catch (error) {
    if (!(error instanceof KeysError)) throw error;
    return error.code === 'KEYS_SHARE_DUPLICATE' ? undefined : error;
  }
}

function mostTelling(refusals: readonly KeysError[]): KeysError {
  const rank = ({ code }: KeysError): number => TELLING.indexOf(code);
  const [best] = refusals.toSorted((left, right) => rank(left) - rank(right));
  if (best !== undefined) return best;
  return new KeysError('KEYS_SHARE_HEADER_UNKNOWN');
}

function headerOf(bytes: Uint8Array): RecoveryHeader | undefined {
  try {
    return decodeRecoveryHeaderUnverified(bytes);
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}

function digestOf(bytes: Uint8Array): string {
  return toHex(nodeCrypto.hash('sha256', bytes));
}
