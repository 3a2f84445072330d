/**
 * Changes that are waiting for more approvals, and withdrawn approvals. A new manifest clears the
 * table, unless it is signed for one application.
 *
 * Each owner has a separate quota of open proposals and of withdrawals. No owner can fill the table
 * for the others, and the number of owners bounds its size (I10).
 */
import {
  badValue,
  field,
  inOrder,
  readList,
  writeList,
  type CanonicalReader,
  type CanonicalWriter,
  type Sha256Hex,
  type Slices,
  type UnixMillis,
} from '@witan/core';
import {
  APPROVALS,
  attachmentsSize,
  deployerOf,
  expiryOf,
  OWNERS_MAX,
  PROPOSED_ACTION,
  DEPLOY_KEYS_MAX,
  DEPLOYED_APPLICATIONS_MAX,
  type Approval,
  type ChangeKind,
  type ProposedAction,
  type ValidatedManifest,
} from '@witan/manifest';
import * as limits from '../../limits.ts';

/** A change that does not have enough approvals yet. */
export interface Proposal {
  /** SHA-256 of the bytes that the owners sign. */
  readonly id: Sha256Hex;
  /** The transition that it builds on. */
  readonly previousTransition: Sha256Hex;
  readonly action: ProposedAction;
  /**
   * Fingerprint of the owner whose quota it uses: at first the first approver, later the next owner
   * with a valid approval and free quota.
   */
  readonly opener: Sha256Hex;
  /** One JWS per owner, in log order. */
  readonly approvals: readonly Approval[];
}

/** A record that an owner has withdrawn their approvals of a change. */
export interface Withdrawal {
  readonly owner: Sha256Hex;
  readonly proposal: Sha256Hex;
  /** Approvals that expire at or before this time are void. Unix seconds. */
  readonly untilSeconds: number;
}

const PROPOSAL = field.struct<Proposal>({
  id: field.digest,
  previousTransition: field.digest,
  action: PROPOSED_ACTION,
  opener: field.digest,
  approvals: APPROVALS,
});
const WITHDRAWAL = field.struct<Withdrawal>({
  owner: field.digest,
  proposal: field.digest,
  untilSeconds: field.u64,
});

/** A proposal expires with its last approval. */
function expiresMs({ approvals }: Proposal): number {
  return Math.max(0, ...approvals.map(({ signature }) => expiryOf(signature) ?? 0));
}

/** Returns the total size of the proposed manifests in bytes. */
export function sizeOf(proposals: readonly Proposal[]): number {
  const sizes = proposals.map(({ action }) => manifestSizeOf(action));
  return sizes.reduce((sum, size) => sum + size, 0);
}

/** Returns the size of the proposed manifest with its attachments, or 0 for other actions. */
export function manifestSizeOf(action: ProposedAction): number {
  return action.kind === 'manifest'
    ? action.manifest.byteLength + attachmentsSize(action.attachments)
    : 0;
}

/** Returns the approvals that have not expired at `timeMs`. */
export function liveApprovals(proposal: Proposal, timeMs: UnixMillis): readonly Approval[] {
  return proposal.approvals.filter(({ signature }) => (expiryOf(signature) ?? 0) >= timeMs);
}

/** Returns true if the approval of the proposal's `opener` is still valid. */
function isOpenerValid(proposal: Proposal, timeMs: UnixMillis): boolean {
  const live = liveApprovals(proposal, timeMs);
  return live.some(({ ownerFingerprint }) => ownerFingerprint === proposal.opener);
}

/** The pending proposals and withdrawals under the active manifest. */
export class ProposalTable {
  readonly #proposals: Map<Sha256Hex, Proposal> = new Map();
  readonly #withdrawals: Map<string, Withdrawal> = new Map();

  get proposals(): readonly Proposal[] {
    return [...this.#proposals.values()];
  }

  get withdrawals(): readonly Withdrawal[] {
    return [...this.#withdrawals.values()];
  }

  get(id: Sha256Hex): Proposal | undefined {
    return this.#proposals.get(id);
  }

  /** Returns the withdrawal's `untilSeconds`, or undefined if the owner has not withdrawn. */
  voidUntil(owner: Sha256Hex, proposal: Sha256Hex): number | undefined {
    return this.#withdrawals.get(`${owner} ${proposal}`)?.untilSeconds;
  }

  /** Returns true if the owner's withdrawal covers this approval's expiry time. */
  isWithdrawn(approval: Approval, proposal: Sha256Hex): boolean {
    const until = this.voidUntil(approval.ownerFingerprint, proposal);
    return until !== undefined && (expiryOf(approval.signature) ?? 0) <= until * 1000;
  }

  /** Returns the proposals that use the quotas of these keys at `timeMs`. */
  openOf(keys: readonly Sha256Hex[], timeMs: UnixMillis): readonly Proposal[] {
    return this.proposals.filter((one) => keys.includes(one.opener) && isOpenerValid(one, timeMs));
  }

  /**
   * Returns true if another manifest fits into the owner's equal share of the size limit. Manifests
   * within the first release's size limit always fit, so replicas of that release decide the same.
   */
  hasRoomFor(
    bytes: number,
    owner: Sha256Hex,
    owners: readonly Sha256Hex[],
    timeMs: UnixMillis,
  ): boolean {
    const open = this.openOf(owners, timeMs);
    const own = open.filter((one) => one.opener === owner);
    const total = limits.PROPOSALS_BYTES_MAX;
    return sizeOf(own) + bytes <= total / owners.length && sizeOf(open) + bytes <= total;
  }

  /**
   * @param timeMs the leader's clock; proposals with expired approvals are dropped or reassigned
   */
  put(proposal: Proposal, timeMs: UnixMillis, active: ValidatedManifest | undefined): void {
    for (const [id, one] of this.#proposals) {
      if (expiresMs(one) < timeMs) this.#proposals.delete(id);
    }
    this.#proposals.set(proposal.id, proposal);
    for (const one of this.proposals) {
      if (!isOpenerValid(one, timeMs)) this.#move(one, liveApprovals(one, timeMs), active);
    }
  }

  withdraw(withdrawal: Withdrawal, active: ValidatedManifest | undefined): void {
    const { owner, proposal: id } = withdrawal;
    this.#withdrawals.set(`${owner} ${id}`, withdrawal);
    const proposal = this.#proposals.get(id);
    if (proposal === undefined) return;
    const approvals = proposal.approvals.filter((one) => one.ownerFingerprint !== owner);
    const rest = { ...proposal, approvals };
    if (proposal.opener === owner) this.#move(rest, approvals, active);
    else this.#proposals.set(id, rest);
  }

  /**
   * Moves a proposal to another owner's quota, or drops it. Otherwise an owner could keep other
   * owners' quotas full by approving their proposals.
   *
   * @param approvals the approvals of the owners who may take it over
   */
  #move(
    proposal: Proposal,
    approvals: readonly Approval[],
    active: ValidatedManifest | undefined,
  ): void {
    this.#proposals.delete(proposal.id);
    const taken = (owner: Sha256Hex): number =>
      this.proposals.filter(({ opener }) => opener === owner).length;
    // An owner's proposal was never checked against the deployers' share (I17).
    const heirs = deployerOf(active, proposal.opener)
      ? approvals
      : approvals.filter((one) => !deployerOf(active, one.ownerFingerprint));
    const next = heirs.find(
      ({ ownerFingerprint }) => taken(ownerFingerprint) < limits.PROPOSALS_PER_OWNER_MAX,
    );
    if (next === undefined) return;
    this.#proposals.set(proposal.id, { ...proposal, opener: next.ownerFingerprint });
  }

  /**
   * Returns the table after a full recovery. Proposals are dropped, so owners approve again.
   * Withdrawals remain, because manifest approvals would still be valid in the new epoch.
   */
  recovered(): ProposalTable {
    const table = new ProposalTable();
    for (const [name, withdrawal] of this.#withdrawals) table.#withdrawals.set(name, withdrawal);
    return table;
  }

  /** Called when a new manifest becomes active. */
  clear(): void {
    this.#proposals.clear();
    this.#withdrawals.clear();
  }

  /** Keeps only some proposals, which build on this transition from now on. */
  keep(previousTransition: Sha256Hex, stays: (proposal: Proposal) => boolean): void {
    for (const [id, one] of this.#proposals) {
      if (stays(one)) this.#proposals.set(id, { ...one, previousTransition });
      else this.#proposals.delete(id);
    }
  }

  /** Called when a change is applied, to drop the proposals of its kind that it makes stale. */
  drop<Kind extends ChangeKind>(
    kind: Kind,
    isStale: (action: ProposedAction<Kind>) => boolean = () => true,
  ): void {
    for (const [id, { action }] of this.#proposals) {
      if (action.kind === kind && isStale(action as ProposedAction<Kind>))
        this.#proposals.delete(id);
    }
  }

  /** Writes the table as it is at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    return inOrder([
      writeList(writer, [...this.proposals], PROPOSAL.write),
      writeList(writer, [...this.withdrawals], WITHDRAWAL.write),
    ]);
  }

  /** @param head hash of the latest transition, which every proposal must build on */
  static *read(reader: CanonicalReader, head: Sha256Hex): Slices<ProposalTable> {
    const table = new ProposalTable();
    const keysMax = OWNERS_MAX + DEPLOYED_APPLICATIONS_MAX * DEPLOY_KEYS_MAX;
    const proposalsMax = limits.PROPOSALS_PER_OWNER_MAX * keysMax;
    for (const proposal of yield* readList(reader, proposalsMax, PROPOSAL.read)) {
      const isFresh = !table.#proposals.has(proposal.id) && proposal.approvals.length > 0;
      if (!isFresh || proposal.previousTransition !== head)
        throw badValue('a duplicate, empty or stale proposal');
      table.#proposals.set(proposal.id, proposal);
    }
    const withdrawals = reader.list(limits.WITHDRAWALS_PER_OWNER_MAX * OWNERS_MAX, WITHDRAWAL.read);
    for (const withdrawal of withdrawals) {
      const { owner, proposal } = withdrawal;
      if (table.voidUntil(owner, proposal) !== undefined) throw badValue('a duplicate withdrawal');
      table.#withdrawals.set(`${owner} ${proposal}`, withdrawal);
    }
    return table;
  }
}
