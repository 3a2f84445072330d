/**
 * Client access to the audit log: receipts, leaves with inclusion proofs for a signed head, and
 * consistency proofs. Everything returned has been verified (I6).
 */
import { fromHex, type Crypto } from '@witan/core';
import {
  decodeLeaf,
  LEAF_KINDS,
  leafHash,
  ManifestError,
  MerkleLog,
  openSparse,
  ROUTINE_KINDS,
  verifyConsistency,
  verifyFrontier,
  verifyReceipt,
  type HighWaterMark,
  type LeafKind,
  type LogLeaf,
  type Receipt,
  type TreeHead,
} from '@witan/manifest';
import { AuditService } from '@witan/protocol';
import { RemoteError } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { markFromWire, read } from '../wire.ts';

/** Selects the leaf for a receipt. */
export type ReceiptOf =
  /** 32 hex digits. */
  | { readonly kind: 'serial'; readonly serial: string }
  | { readonly kind: 'generation'; readonly generation: number }
  | { readonly kind: 'recovery'; readonly epoch: number }
  | { readonly kind: 'index'; readonly index: number };

/** A leaf with its number in the log. */
export interface NumberedLeaf {
  readonly number: number;
  readonly leaf: LogLeaf;
}

/** Selects a range of leaves. */
export interface LeafRange {
  /** The first leaf, counted from 0. Default: the oldest retained leaf. */
  readonly from?: number;
  /** The end of the range, exclusive. Default: the end of the log. */
  readonly to?: number;
  /** Maximum number of leaves. The newest ones are returned. */
  readonly limit?: number;
  /**
   * Start at the head that `verify` saw last, if there is one and its leaves are still retained.
   * The log must extend that head.
   */
  readonly sinceSeen?: boolean;
  /**
   * Leaves of other kinds are verified too, but omitted. Without `issuance`, `release` and
   * `membership`, the result also has the owners' changes from the pruned part of the range.
   */
  readonly kinds?: readonly LeafKind[];
}

/** Leaves of a part of the log, every one of them checked against a signed head. */
export interface FetchedLeaves {
  /** All leaves of the part, or those of the kinds asked for. */
  readonly leaves: readonly NumberedLeaf[];
  /** No leaf from here on is missing. Earlier ones are proved one by one. */
  readonly from: number;
  /** Whether requested leaves before `from` have been pruned. */
  readonly isPruned: boolean;
  /** The end of the verified range, exclusive. */
  readonly to: number;
  readonly head: TreeHead;
  readonly mark: HighWaterMark;
  /** No hardware protects the replica that answered (I11). */
  readonly simulated: boolean;
}

/** Maximum number of pages. The replica chooses the page size. */
const PAGES_MAX = 10_000;

interface SignedResponse {
  readonly highWaterMark?: Parameters<typeof markFromWire>[0];
}

/** @throws ClientError; RemoteError, TransportError */
export async function fetchReceipt(
  attempt: Attempt,
  wanted: ReceiptOf,
  crypto: Crypto,
): Promise<{ readonly receipt: Receipt; readonly leaf: LogLeaf }> {
  const { connection, timeoutMs } = attempt;
  const request = { leaf: leafToWire(wanted) };
  const wire = await connection.unary(AuditService.method.getReceipt, request, { timeoutMs });
  const mark = markFromWire(wire.highWaterMark);
  const { historyPublicKey } = wire;
  const index = Number(wire.index);
  const receipt = { leaf: wire.leaf, index, path: wire.path, mark, historyPublicKey };
  const trust = { clusterId: mark.mark.clusterId, historyPublicKey };
  const { leaf } = consistent(() => verifyReceipt(receipt, trust, crypto));
  checkAsked(wanted, index, leaf);
  return { receipt, leaf };
}

/**
 * Fetches a range of the log page by page and verifies it against a signed head: the leaves yield
 * the tree root at the end of the range, and that tree is a prefix of the signed one. This proves
 * that no leaf in the range is missing or forged. It proves nothing about other leaves.
 *
 * @throws ClientError CLIENT_LOG_INCONSISTENT, CLIENT_ANSWER_MALFORMED; RemoteError, TransportError
 */
export async function fetchLeaves(
  attempt: Attempt,
  range: LeafRange,
  anchors: Anchors,
  crypto: Crypto,
): Promise<FetchedLeaves> {
  const { connection } = attempt;
  const reader = new LeafReader(attempt, anchors, crypto);
  const { seen, from, to: end } = await reader.locate(range);
  const kinds = new Set(range.kinds ?? LEAF_KINDS);
  const wantsArchive = !ROUTINE_KINDS.some((kind) => kinds.has(kind));
  const simulated = connection.peer.claims?.claims.simulated === true;
  const part = await reader.read(from, end, kinds).catch((error: unknown) => {
    const isPruned = error instanceof RemoteError && error.detail?.code === 'MERKLE_PRUNED';
    if (isPruned && wantsArchive && seen === undefined) return undefined;
    throw error;
  });
  if (part === undefined) {
    const archived = await reader.readArchive(from, end, kinds);
    return { ...archived, from: end, isPruned: true, to: end, simulated };
  }
  const { mark, head } = await reader.vouchFor(part);
  if (seen !== undefined && part.from !== seen.size) {
    await checkLogContinues(attempt, seen, crypto);
  } else if (seen !== undefined) {
    consistent(() => {
      verifyFrontier(seen, part.frontier, crypto);
    });
  }
  const isPruned = part.from > from;
  const to = part.root.size;
  const archived =
    isPruned && wantsArchive ? await reader.readArchive(from, part.from, kinds) : undefined;
  const leaves = [...(archived?.leaves ?? []), ...part.leaves];
  return { leaves, from: part.from, isPruned, to, head, mark, simulated };
}

/** A contiguous range of the log. */
interface Part {
  readonly from: number;
  /** Roots of the perfect subtrees before the range. */
  readonly frontier: readonly Uint8Array[];
  readonly leaves: readonly NumberedLeaf[];
  /** The head of the log at the end of this range. */
  readonly root: TreeHead;
  /** The verified mark of the first page. */
  readonly vouched: ReturnType<typeof vouched>;
}

/** A position past every possible leaf, so that the response contains none. */
const NO_LEAF = Number.MAX_SAFE_INTEGER;

/** Reads one part of a log from one replica. */
class LeafReader {
  readonly #attempt: Attempt;
  readonly #anchors: Anchors;
  readonly #crypto: Crypto;

  constructor(attempt: Attempt, anchors: Anchors, crypto: Crypto) {
    this.#attempt = attempt;
    this.#anchors = anchors;
    this.#crypto = crypto;
  }

  /** Determines the start and end of the range. An end of 0 means the newest leaf. */
  async locate(
    range: LeafRange,
  ): Promise<{ readonly seen: TreeHead | undefined; readonly from: number; readonly to: number }> {
    const { from = 0, to, limit, sinceSeen = false } = range;
    const isWhole = from === 0 && to === undefined && limit === undefined;
    const seenOf = (mark: HighWaterMark): TreeHead | undefined =>
      sinceSeen ? this.#anchors.knownOf(mark.clusterId).log : undefined;
    if (isWhole && !sinceSeen) return { seen: undefined, from, to: 0 };
    const { mark, head } = vouched(await this.#ask(NO_LEAF, 0));
    const seen = seenOf(mark);
    checkGrown(seen, head);
    const end = Math.min(to ?? head.size, head.size);
    const begin = Math.max(from, seen?.size ?? 0, limit === undefined ? 0 : end - limit);
    return { seen, from: Math.min(begin, end), to: end };
  }

  async read(from: number, to: number, kinds: ReadonlySet<LeafKind>): Promise<Part> {
    const first = await this.#ask(from, to);
    const whole = vouched(first);
    const begin = Number(first.from);
    const end = to === 0 ? whole.head.size : to;
    if (begin < from || (begin > end && end > 0)) throw malformed(`leaves from ${from}`, begin);
    const log = consistent(() => MerkleLog.fromFrontier(begin, first.frontier, this.#crypto));
    const leaves: NumberedLeaf[] = [];
    let page = first;
    for (let pages = 0; ; pages += 1) {
      for (const bytes of page.leaves.slice(0, Math.max(0, end - log.size))) {
        const leaf = read('leaf', () => decodeLeaf(bytes));
        if (kinds.has(leaf.kind)) leaves.push({ number: log.size, leaf });
        log.append(leafHash(bytes, this.#crypto));
      }
      if (log.size >= end) break;
      if (page.leaves.length === 0 || pages > PAGES_MAX) throw malformed(`${end} leaves`, log.size);
      page = await this.#ask(log.size, end);
    }
    const { frontier } = first;
    return { from: begin, frontier, leaves, root: log.head(), vouched: whole };
  }

  /** Reads the owners' changes among pruned leaves. Replicas up to 0.3.0 have none. */
  async readArchive(
    from: number,
    to: number,
    kinds: ReadonlySet<LeafKind>,
  ): Promise<Pick<FetchedLeaves, 'leaves' | 'mark' | 'head'>> {
    const leaves: NumberedLeaf[] = [];
    for (let pages = 0, at = from; pages < PAGES_MAX; pages += 1) {
      const page = await this.#ask(at, 0, true);
      const { mark, head } = vouched(page);
      if (page.archive.byteLength === 0) return { leaves, mark, head };
      const tree = { start: 0, end: head.size, bytes: page.archive };
      const opened = read('archive', () => openSparse(tree, this.#crypto));
      consistent(() => verifyConsistency({ ...head, root: opened.root }, head, [], this.#crypto));
      for (const { index, bytes } of opened.leaves) {
        const leaf = read('leaf', () => decodeLeaf(bytes));
        const isNext = index > (leaves.at(-1)?.number ?? from - 1) && index < to;
        if (isNext && kinds.has(leaf.kind)) leaves.push({ number: index, leaf });
      }
      at = Number(page.archiveNext);
      if (at === 0 || at >= to) return { leaves, mark, head };
    }
    throw malformed(`at most ${PAGES_MAX} pages`, PAGES_MAX + 1);
  }

  /**
   * Verifies that the range belongs to a log covered by a signed mark.
   *
   * @returns that mark
   */
  async vouchFor({ root, vouched: first }: Part): Promise<ReturnType<typeof vouched>> {
    if (root.size === first.head.size) {
      consistent(() => {
        verifyConsistency(root, first.head, [], this.#crypto);
      });
      return first;
    }
    const { connection, timeoutMs } = this.#attempt;
    const method = AuditService.method.getConsistency;
    const wire = await connection.unary(method, { size: BigInt(root.size) }, { timeoutMs });
    const later = vouched(wire);
    consistent(() => {
      verifyConsistency(root, later.head, wire.path, this.#crypto);
    });
    return later;
  }

  #ask(from: number, size: number, archived = false) {
    const { connection, timeoutMs } = this.#attempt;
    const request = { from: BigInt(from), size: BigInt(size), archived };
    return connection.unary(AuditService.method.getLeaves, request, { timeoutMs });
  }
}

/** @throws ClientError CLIENT_LOG_INCONSISTENT; RemoteError, TransportError */
export async function checkLogContinues(
  attempt: Attempt,
  seen: TreeHead,
  crypto: Crypto,
): Promise<TreeHead> {
  const { connection, timeoutMs } = attempt;
  const request = { size: BigInt(seen.size) };
  const method = AuditService.method.getConsistency;
  const wire = await connection.unary(method, request, { timeoutMs });
  const { head } = vouched(wire);
  consistent(() => {
    verifyConsistency(seen, head, wire.path, crypto);
  });
  return head;
}

/** The signed head of a response. */
function vouched(wire: SignedResponse): { readonly mark: HighWaterMark; readonly head: TreeHead } {
  const { mark } = markFromWire(wire.highWaterMark);
  return { mark, head: mark.log };
}

/** @throws ClientError CLIENT_LOG_INCONSISTENT */
export function checkGrown(seen: TreeHead | undefined, head: TreeHead): void {
  if (seen === undefined || head.size >= seen.size) return;
  const fields = { check: 'MERKLE_LOG_SHRANK', expected: seen.size, found: head.size };
  throw new ClientError('CLIENT_LOG_INCONSISTENT', fields);
}

function checkAsked(wanted: ReceiptOf, index: number, leaf: LogLeaf): void {
  const isAsked =
    (wanted.kind === 'index' && wanted.index === index) ||
    (wanted.kind === 'serial' && leaf.kind === 'issuance' && leaf.serial === wanted.serial) ||
    (wanted.kind === 'generation' &&
      leaf.kind === 'update' &&
      leaf.generation === wanted.generation) ||
    (wanted.kind === 'recovery' && leaf.kind === 'recovery' && leaf.epoch === wanted.epoch);
  if (isAsked) return;
  const fields = { part: 'receipt', expected: wanted.kind, found: `${leaf.kind} ${index}` };
  throw new ClientError('CLIENT_ANSWER_INCONSISTENT', fields);
}

function leafToWire(wanted: ReceiptOf) {
  switch (wanted.kind) {
    case 'serial':
      return { case: 'serial', value: fromHex(wanted.serial) } as const;
    case 'generation':
      return { case: 'generation', value: BigInt(wanted.generation) } as const;
    case 'recovery':
      return { case: 'recovery', value: BigInt(wanted.epoch) } as const;
    case 'index':
      return { case: 'index', value: BigInt(wanted.index) } as const;
  }
}

/** A proof that fails means that the replica shows another log. */
function consistent<Value>(check: () => Value): Value {
  try {
    return check();
  } catch (cause) {
    if (!(cause instanceof ManifestError)) throw cause;
    const fields = { check: cause.code, ...cause.fields };
    throw new ClientError('CLIENT_LOG_INCONSISTENT', fields, cause);
  }
}

function malformed(expected: string, found: number): ClientError {
  return new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'leaves', expected, found });
}
