/**
 * The manifest history: the transitions, the latest manifests, and their public keys and
 * certificates (I6, I8).
 */
import {
  assert,
  badValue,
  byteLengthOf,
  CanonicalWriter,
  generation,
  inOrder,
  readList,
  writeBytes,
  writeList,
  type CanonicalReader,
  type ClusterId,
  type Crypto,
  type Epoch,
  type Generation,
  type Sha256Hex,
  type Slices,
} from '@witan/core';
import {
  checkSeedApprovals,
  decodeSignedRecovery,
  decodeSignedTransition,
  encodeSignedRecovery,
  encodeSignedTransition,
  manifestDigest,
  MANIFEST_BYTES_MAX,
  HistoryKeys,
  NO_TRANSITION,
  RECOVERIES_MAX,
  recoveryHash,
  SIGNED_RECOVERY_BYTES_MAX,
  SIGNED_TRANSITION_BYTES_MAX,
  transitionHash,
  TRANSITIONS_HELD_MAX,
  verifyHistorySlices,
  verifyRecoveries,
  type SignedRecovery,
  type SignedSeedLink,
  type SignedTransition,
  type ValidatedManifest,
} from '@witan/manifest';
import * as limits from '../../limits.ts';
import type { StateMachineOptions } from '../options.ts';
import { NO_SHARES, readShares, writeShares, type GivenShares } from './recovery-shares.ts';
import { HISTORY_RETENTION, type HistoryRetention } from './milestones.ts';

/** The trust anchors that are set with the first manifest (I8). */
export interface BootstrapKeys {
  /** DER */
  readonly rootCertificate: Uint8Array;
  /** DER SubjectPublicKeyInfo */
  readonly historyPublicKey: Uint8Array;
}

/** The state that a new manifest adds. */
export interface NewGeneration {
  readonly signed: SignedTransition;
  /** Hash of the transition. */
  readonly head: Sha256Hex;
  readonly manifest: ValidatedManifest;
  readonly meshCaCertificate: Uint8Array;
  /** Present only in the first generation. */
  readonly bootstrap: BootstrapKeys | undefined;
  /** The recovery shares that are valid in this generation. */
  readonly shares: GivenShares;
  /** Workloads whose earlier certificates are revoked. */
  readonly withdrawn: readonly string[];
}

/** Inputs for decoding a ledger. */
export interface LedgerContext extends StateMachineOptions {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly crypto: Crypto;
}

const FIRST_EPOCH = 1;
/** Pruning runs this often while the kept transitions are replaced once. */
const PRUNING_STEPS = 16;

export class Ledger {
  readonly #retention: HistoryRetention;
  #transitions: SignedTransition[] = [];
  /** The latest manifests, sorted by generation. */
  readonly #manifestBytes: Map<Generation, Uint8Array> = new Map();
  readonly #recoveries: SignedRecovery[] = [];
  #head: Sha256Hex = NO_TRANSITION;
  #recoveryHead: Sha256Hex = NO_TRANSITION;
  #manifest: ValidatedManifest | undefined;
  #meshCaCertificate: Uint8Array | undefined;
  #bootstrap: BootstrapKeys | undefined;
  #shares: GivenShares = NO_SHARES;

  constructor(retention: HistoryRetention = HISTORY_RETENTION) {
    this.#retention = { ...retention, kept: Math.max(retention.kept, limits.MANIFESTS_KEPT_MAX) };
  }

  get needsPruning(): boolean {
    return this.generation >= this.#retention.wholeUpTo;
  }

  /** The last generation that may have been pruned. */
  get #prunableUpTo(): number {
    const { wholeUpTo, kept } = this.#retention;
    return this.generation > wholeUpTo ? Math.max(0, this.generation - kept) : 0;
  }

  get transitions(): readonly SignedTransition[] {
    return this.#transitions;
  }

  get generation(): Generation {
    return this.#transitions.at(-1)?.transition.generation ?? generation(0);
  }

  get head(): Sha256Hex {
    return this.#head;
  }

  get manifest(): ValidatedManifest | undefined {
    return this.#manifest;
  }

  get meshCaCertificate(): Uint8Array | undefined {
    return this.#meshCaCertificate;
  }

  get bootstrap(): BootstrapKeys | undefined {
    return this.#bootstrap;
  }

  /** Every full recovery, oldest first (I7). */
  get recoveries(): readonly SignedRecovery[] {
    return this.#recoveries;
  }

  /** Hash of the latest recovery, or `NO_TRANSITION` if there was none. */
  get recoveryHead(): Sha256Hex {
    return this.#recoveryHead;
  }

  /** The current recovery shares. */
  get shares(): GivenShares {
    return this.#shares;
  }

  manifestBytes(number: Generation): Uint8Array | undefined {
    return this.#manifestBytes.get(number);
  }

  append(next: NewGeneration): void {
    const { transition } = next.signed;
    assert(transition.generation === this.generation + 1, 'generations have no gap (I6)');
    assert(transition.previous === this.#head, 'a transition builds on the newest (I6)');
    assert(
      (this.#bootstrap === undefined) === (next.bootstrap !== undefined),
      'one bootstrap (I8)',
    );
    this.#transitions.push(next.signed);
    this.#head = next.head;
    this.#manifest = next.manifest;
    this.#meshCaCertificate = next.meshCaCertificate;
    this.#bootstrap ??= next.bootstrap;
    this.#shares = next.shares;
    this.#manifestBytes.set(transition.generation, next.manifest.bytes);
    let bytes = byteLengthOf([...this.#manifestBytes.values()]);
    for (const [number, document] of this.#manifestBytes) {
      const isKept =
        this.#manifestBytes.size <= limits.MANIFESTS_KEPT_MAX &&
        bytes <= limits.MANIFESTS_KEPT_BYTES_MAX;
      if (isKept) break;
      bytes -= document.byteLength;
      this.#manifestBytes.delete(number);
    }
  }

  /** Drops old transitions in batches. Call it after each `append`. */
  prune(milestones: () => ReadonlySet<number>): void {
    const last = this.#prunableUpTo;
    if (last === 0 || this.generation % Math.ceil(this.#retention.kept / PRUNING_STEPS) > 0) return;
    const needed = milestones();
    this.#transitions = this.#transitions.filter(
      ({ transition }) => transition.generation > last || needed.has(transition.generation),
    );
  }

  /** Replaces the recovery shares after a seed rotation. */
  reshared(shares: GivenShares): void {
    this.#shares = shares;
  }

  /** @param signed already verified against this history */
  recovered(signed: SignedRecovery, crypto: Crypto): void {
    assert(signed.recovery.previous === this.#recoveryHead, 'a recovery builds on the newest (I7)');
    this.#recoveries.push(signed);
    this.#recoveryHead = recoveryHash(signed.recovery, crypto);
  }

  /** Writes the ledger as it is at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    const transitions = writeList(writer, [...this.#transitions], (to, signed) => {
      to.bytes(encodeSignedTransition(signed));
    });
    const [bootstrap, meshCa] = [this.#bootstrap, this.#meshCaCertificate];
    if (bootstrap === undefined || meshCa === undefined) return transitions;
    const keys = new CanonicalWriter()
      .bytes(bootstrap.rootCertificate)
      .bytes(bootstrap.historyPublicKey)
      .bytes(meshCa);
    const rest = new CanonicalWriter().list(this.#recoveries, (to, signed) =>
      to.bytes(encodeSignedRecovery(signed)),
    );
    writeShares(rest, this.#shares);
    return inOrder([
      transitions,
      writeBytes(writer, keys.finish()),
      writeList(writer, [...this.#manifestBytes.values()], (to, bytes) => to.bytes(bytes)),
      writeBytes(writer, rest.finish()),
    ]);
  }

  /** Reads a history. Call `verify` before using it. */
  static *read(reader: CanonicalReader, context: LedgerContext): Slices<Ledger> {
    const ledger = new Ledger(context.history);
    const transitions = yield* readList(reader, TRANSITIONS_HELD_MAX, (from) =>
      decodeSignedTransition(from.bytes(SIGNED_TRANSITION_BYTES_MAX)),
    );
    const newest = transitions.at(-1);
    if (newest === undefined) return ledger;
    const { clusterId, epoch } = newest.transition;
    if (clusterId !== context.clusterId) throw badValue('the history of a different cluster');
    if (epoch > context.epoch) throw badValue('a history from a later epoch');
    ledger.#bootstrap = {
      rootCertificate: reader.bytes(limits.CERTIFICATE_BYTES_MAX),
      historyPublicKey: reader.bytes(limits.PUBLIC_KEY_BYTES_MAX),
    };
    ledger.#head = transitionHash(newest.transition, context.crypto);
    ledger.#meshCaCertificate = reader.bytes(limits.CERTIFICATE_BYTES_MAX);
    for (const signed of transitions) ledger.#transitions.push(signed);
    const manifest = yield* ledger.#readManifests(reader, context);
    ledger.#readRecoveries(reader);
    ledger.#shares = readShares(reader, clusterId, manifest);
    return ledger;
  }

  /**
   * Verifies the links, numbers and signatures of the history.
   *
   * @param links the chain from the first history key to the current one
   */
  *verify(links: readonly SignedSeedLink[], context: LedgerContext): Slices {
    const { clusterId, epoch, crypto } = context;
    const bootstrap = this.#bootstrap?.historyPublicKey;
    if (bootstrap === undefined) {
      if (links.length > 0) throw badValue('links between seeds without a history');
      return;
    }
    const keys = HistoryKeys.verified(bootstrap, links, clusterId, crypto);
    const history = yield* verifyHistorySlices(this.#transitions, keys, crypto, this.#prunableUpTo);
    // Checks only positions: approvals cannot be verified against manifests that were pruned.
    checkSeedApprovals(keys.links, history, () => undefined, crypto);
    this.#recoveryHead = verifyRecoveries(this.#recoveries, clusterId, keys, crypto);
    const newest = this.#recoveries.at(-1)?.recovery.epoch ?? FIRST_EPOCH;
    if (newest !== epoch) throw badValue('an epoch without a recovery record');
  }

  *#readManifests(reader: CanonicalReader, context: LedgerContext): Slices<ValidatedManifest> {
    const { crypto } = context;
    const most = Math.min(this.#transitions.length, limits.MANIFESTS_KEPT_MAX);
    const documents = yield* readList(reader, limits.MANIFESTS_KEPT_MAX, (from) =>
      from.bytes(MANIFEST_BYTES_MAX),
    );
    const kept = documents.length;
    // Fewer manifests are stored only if the next one would have exceeded the size limit.
    const isFull = byteLengthOf(documents) + MANIFEST_BYTES_MAX > limits.MANIFESTS_KEPT_BYTES_MAX;
    if (kept > most || (kept < most && !isFull)) throw badValue('the wrong number of manifests');
    for (const [offset, bytes] of documents.entries()) {
      yield;
      const position = this.#transitions.length - kept + offset;
      const expected = this.#transitions[position]?.transition.manifestDigest;
      if (manifestDigest(bytes, crypto) !== expected)
        throw badValue('a manifest that does not match its digest');
      this.#manifestBytes.set(generation(Math.max(0, this.generation - kept) + offset + 1), bytes);
    }
    const active = documents.at(-1);
    assert(active !== undefined, 'a history has a newest manifest');
    const { parseManifest: parse } = context;
    const manifest = parse.slices === undefined ? parse(active) : yield* parse.slices(active);
    this.#manifest = manifest;
    return manifest;
  }

  #readRecoveries(reader: CanonicalReader): void {
    const recoveries = reader.list(RECOVERIES_MAX, (from) =>
      decodeSignedRecovery(from.bytes(SIGNED_RECOVERY_BYTES_MAX)),
    );
    this.#recoveries.push(...recoveries);
  }
}
