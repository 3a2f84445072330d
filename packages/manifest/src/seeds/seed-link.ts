/**
 * Links from one seed of a cluster to the next. The history key derives from the seed, so a seed
 * rotation changes it, and clients that pinned the previous key need a path to the new one. A link
 * is signed by the previous history key and contains the owners' approvals of `seed activate`,
 * which commit to the new seed and its history key. Both are always required: an attacker with the
 * previous seed can sign a link, but has no matching approvals.
 */
import {
  field,
  itemPath,
  sha256Hex,
  toHex,
  type ClusterId,
  type Crypto,
  type Epoch,
  type Generation,
  type Sha256Hex,
  type UnixMillis,
} from '@witan/core';
import {
  areOrdered,
  checkApprovalsAt,
  ORDERED_APPROVALS,
  type Approval,
  type ApprovalRules,
} from '../approvals/approvals.ts';
import { ManifestError, type ManifestErrorCode } from '../errors.ts';
import { SEED_LINK_BYTES_MAX, SEEDS_MAX } from '../limits.ts';
import { labelled, signedFormat, type SignedFormat } from '../records.ts';
import { rotationBytes } from '../approvals/rotation.ts';

const PUBLIC_KEY_BYTES_MAX = 1024;
const FIRST_NUMBER = 2;

/** Public identity of a seed. */
export interface SeedIdentity {
  readonly clusterId: ClusterId;
  /** 1 for the bootstrap seed, incremented by each rotation. */
  readonly number: number;
  /** SHA-256 digest that identifies the seed; see `seedDigest` in `replica`. */
  readonly seedDigest: Sha256Hex;
  /** DER SubjectPublicKeyInfo of the history key that derives from it. */
  readonly historyPublicKey: Uint8Array;
}

/** A seed rotation: its position in the history, and who approved it. */
export interface SeedLink extends SeedIdentity {
  readonly epoch: Epoch;
  /** Manifest generation at the rotation; later ones are signed by the new history key. */
  readonly generation: Generation;
  /** Hash of that generation's transition. */
  readonly previousTransition: Sha256Hex;
  /** Number of rotation steps recorded before this one. */
  readonly steps: number;
  /** One per owner, in ascending order of fingerprints. */
  readonly approvals: readonly Approval[];
  /** The leader's clock. */
  readonly timeMs: UnixMillis;
}

/** A link signed by the previous history key. */
export interface SignedSeedLink {
  readonly link: SeedLink;
  /** ECDSA P-256 with SHA-256 over `seedLinkBytes`, r || s, 64 bytes. */
  readonly signature: Uint8Array;
}

const IDENTITY: field.Fields<SeedIdentity> = {
  clusterId: field.clusterId,
  number: field.u32,
  seedDigest: field.digest,
  historyPublicKey: field.bytes(PUBLIC_KEY_BYTES_MAX),
};
const COMMITTED = labelled<SeedIdentity>('witan/seed-commitment/v1', IDENTITY);
const FIELDS = labelled<SeedLink>('witan/seed-link/v1', {
  ...IDENTITY,
  epoch: field.epoch,
  generation: field.generationNumber,
  previousTransition: field.digest,
  steps: field.u64,
  approvals: ORDERED_APPROVALS,
  timeMs: field.time,
});
const CODEC = field.checked(FIELDS, checkLink);

type Format = SignedFormat<'link', SeedLink>;
const FORMAT: Format = signedFormat('seed link', 'link', SEED_LINK_BYTES_MAX, CODEC);

/**
 * The commitment approved by `seed activate`: SHA-256 over cluster, number, seed and history key.
 */
export function seedCommitment(of: SeedIdentity, crypto: Pick<Crypto, 'hash'>): Sha256Hex {
  return sha256Hex(toHex(crypto.hash('sha256', field.encode(COMMITTED, of))));
}

/** The canonical encoding, which the previous history key signs. */
export const seedLinkBytes: Format['bytes'] = FORMAT.bytes;

/** Canonical encoding of a link and its signature. */
export const encodeSeedLink: Format['encode'] = FORMAT.encode;

/** @throws ManifestError RECORD_MALFORMED */
export const decodeSeedLink: Format['decode'] = FORMAT.decode;

/** Whether the given key made the signature. Approvals are checked by `checkSeedApprovals`. */
export const isSeedLinkSignatureValid: Format['isValid'] = FORMAT.isValid;

/**
 * The history keys of a cluster, one per seed. Each key signs the records between its own link and
 * the next.
 */
export class HistoryKeys {
  readonly #first: Uint8Array;
  readonly #links: readonly SeedLink[];

  private constructor(first: Uint8Array, links: readonly SeedLink[]) {
    this.#first = first;
    this.#links = links;
  }

  /** For a history whose seed was never rotated. */
  static single(publicKey: Uint8Array): HistoryKeys {
    return new HistoryKeys(publicKey, []);
  }

  /** For links that were already verified. */
  static trusted(first: Uint8Array, links: readonly SeedLink[]): HistoryKeys {
    return new HistoryKeys(first, links);
  }

  /**
   * Verifies that links form an unbroken chain: numbers, cluster, order, and each signature under
   * the previous key. Approvals need the manifests; see `checkSeedApprovals`.
   *
   * @param first DER SubjectPublicKeyInfo of the first history key
   * @throws ManifestError SEED_LINKS_TOO_MANY, SEED_LINK_BROKEN, SEED_LINK_SIGNATURE_INVALID
   */
  static verified(
    first: Uint8Array,
    links: readonly SignedSeedLink[],
    cluster: ClusterId,
    crypto: Crypto,
  ): HistoryKeys {
    if (links.length > SEEDS_MAX) throw refuse('SEED_LINKS_TOO_MANY', 0, SEEDS_MAX, links.length);
    let publicKey = first;
    for (const [index, signed] of links.entries()) {
      const { link } = signed;
      checkOrder(link, links[index - 1]?.link, cluster, index);
      if (!isSeedLinkSignatureValid(signed, publicKey, crypto)) {
        const expected = 'a signature by the history key before it';
        throw refuse('SEED_LINK_SIGNATURE_INVALID', index, expected, 'another');
      }
      publicKey = link.historyPublicKey;
    }
    return new HistoryKeys(
      first,
      links.map(({ link }) => link),
    );
  }

  /** All keys, oldest first; the last one is active. */
  get all(): readonly Uint8Array[] {
    return [this.#first, ...this.#links.map(({ historyPublicKey }) => historyPublicKey)];
  }

  get newest(): Uint8Array {
    return this.#links.at(-1)?.historyPublicKey ?? this.#first;
  }

  get links(): readonly SeedLink[] {
    return this.#links;
  }

  /** The key that signed the transition of a generation. */
  ofGeneration(number: number): Uint8Array {
    const link = this.#links.findLast((candidate) => candidate.generation < number);
    return link?.historyPublicKey ?? this.#first;
  }

  /** The key that signed the recovery that began an epoch. */
  ofRecovery(begun: Epoch): Uint8Array {
    const link = this.#links.findLast((candidate) => candidate.epoch < begun);
    return link?.historyPublicKey ?? this.#first;
  }
}

/**
 * Verifies that each link follows the transition that it names, and that the owners of the manifest
 * active at the time approved exactly its seed and history key.
 *
 * @param history verified
 * @param manifestOf the manifest of a generation; undefined if it has been pruned
 * @returns numbers of the seeds whose approvals could not be checked, ascending
 * @throws ManifestError SEED_LINK_OFF_HISTORY; as `checkApprovalsOf`, with the link in its path
 */
export function checkSeedApprovals(
  links: readonly SeedLink[],
  history: { readonly hashes: readonly Sha256Hex[] },
  manifestOf: (generation: number) => ApprovalRules | undefined,
  crypto: Crypto,
): readonly number[] {
  return links.flatMap((link, index) => {
    const found = history.hashes[link.generation - 1];
    if (found !== link.previousTransition) {
      const what = found ?? 'no such transition';
      throw refuse('SEED_LINK_OFF_HISTORY', index, link.previousTransition, what);
    }
    const active = manifestOf(link.generation);
    if (active === undefined) return [link.number];
    const { clusterId: cluster, approvals, timeMs, previousTransition } = link;
    const commitment = seedCommitment(link, crypto);
    const data = rotationBytes({
      clusterId: cluster,
      epoch: link.epoch,
      previousTransition,
      number: link.steps,
      step: { target: 'seed', step: 'activate', commitment },
    });
    const check = { active, isFirst: false, approvals, timeMs, crypto };
    checkApprovalsAt(itemPath('seedLinks', index), data, check);
    return [];
  });
}

function checkOrder(
  link: SeedLink,
  before: SeedLink | undefined,
  cluster: ClusterId,
  index: number,
): void {
  const number = FIRST_NUMBER + index;
  if (link.clusterId !== cluster) throw refuse('SEED_LINK_BROKEN', index, cluster, link.clusterId);
  if (link.number !== number) throw refuse('SEED_LINK_BROKEN', index, number, link.number);
  const isLater =
    before === undefined ||
    (link.epoch >= before.epoch &&
      link.generation >= before.generation &&
      link.steps > before.steps);
  if (isLater) return;
  const place = ({ epoch: era, generation: at, steps }: SeedLink): string =>
    `epoch ${era}, generation ${at}, step ${steps}`;
  throw refuse('SEED_LINK_BROKEN', index, `behind ${place(before)}`, place(link));
}

function refuse(
  code: ManifestErrorCode,
  index: number,
  expected: string | number,
  found: string | number,
): ManifestError {
  return new ManifestError(code, { path: itemPath('seedLinks', index), expected, found });
}

function checkLink(link: SeedLink): SeedLink {
  if (link.generation > 0 && areOrdered(link.approvals)) return link;
  const expected = 'a generation, and ascending fingerprints, each once';
  throw new ManifestError('RECORD_MALFORMED', { path: 'seed link', expected, found: 'others' });
}
