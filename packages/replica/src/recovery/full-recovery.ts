/**
 * A replica's part in a full recovery: reports its state to peers, collects input from owners and
 * peers, and creates the new genesis if it is the chosen replica. The decision logic is in
 * decide-recovery.ts.
 *
 * Assumes that every notice arrives over an attested channel (I1), and that a replica that reports
 * its state has left its cluster, so that this state cannot change.
 */
import {
  describeError,
  epoch as toEpoch,
  sha256Hex,
  toHex,
  unixMillis,
  type Epoch,
  type IncarnationId,
  type Secret,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import {
  changesAfter,
  FLOOR_KEEPER_GIVEN_UP,
  NEWER_STATE_GIVEN_UP,
  recoveryHash,
  type Recovery,
  type ValidatedManifest,
} from '@witan/manifest';
import type { StateMachine } from '@witan/state-machine';
import type { CustodyRules, Receiver } from '../custody-types.ts';
import type { Genesis } from '../discovery/genesis.ts';
import type { PeerStatus } from '../discovery/peer-status.ts';
import { ReplicaError } from '../errors.ts';
import type { PeerIdentity } from '../identity.ts';
import type { Keyring } from '../seeds/keyring.ts';
import { activeSeedOf, type SeedBundle } from '../seeds/seed-chain.ts';
import { Authorisations, type ShareAuthorisation } from './authorisations.ts';
import { forkedFloor, isConfirmed } from './confirmation.ts';
import {
  decideRecovery,
  isGivenUp,
  nextEpoch,
  type Opening,
  type RecoveryDecision,
  type RecoveryFacts,
  type RecoveryObstacle,
  type RecoveryReport,
} from './decide-recovery.ts';
import { keeperObstacle, type KeeperReading } from './floor-keeper.ts';
import { RecoverableLogs, type KnownSeed } from './recoverable-logs.ts';
import { NextManifests, type NextManifest, type SetManifest } from './next-manifests.ts';
import type {
  BackupLog,
  OpenedLog,
  RecoveryCalls,
  RecoveryCustody,
  RecoveryNotice,
  RecoveryPorts,
  ShareSubmission,
} from './ports.ts';
import { progressOf, type RecoveryProgress } from './progress.ts';
import { sealReopened, type RecoverableLog, type ReplayOptions } from './replay.ts';

/** Dependencies of `FullRecovery`. */
export interface FullRecoveryOptions extends ReplayOptions {
  readonly self: PeerIdentity;
  readonly recovery: RecoveryPorts;
  readonly peers: RecoveryCalls;
  readonly custody: RecoveryCustody;
  readonly openKeyring: (
    seed: SeedBundle,
    clusterId: KnownSeed['clusterId'],
    epoch: Epoch,
  ) => Keyring;
  readonly setManifest: SetManifest;
  readonly onChange: () => void;
}

interface HowOpened extends Pick<KnownSeed, 'source'> {
  readonly isKeeperGivenUp: boolean;
  readonly isUnconfirmed: boolean;
  readonly next: NextManifest | undefined;
}

const FOREIGN: RecoveryObstacle = { code: 'FIRST_OWNERS_DIFFER' };

/** Exchanges replica states and owner authorisations, and unseals the cluster. */
export class FullRecovery {
  readonly #options: FullRecoveryOptions;
  readonly #logs: RecoverableLogs;
  readonly #authorisations = new Authorisations();
  readonly #nextManifests = new NextManifests();
  /** The last notice from each peer, for status reports. */
  #heard: ReadonlyMap<SlotName, RecoveryNotice> = new Map();
  #promised: Epoch = toEpoch(1);
  /** The epoch of a stored checkpoint that owners have overridden. The next epoch is higher. */
  #keptEpoch = 0;
  #decision: RecoveryDecision | undefined;
  /** Whether this replica has no cluster, and so reports what it holds. */
  #participates = false;
  /** False once an owner has asked that secrets stay at the replicas that owners hand them to. */
  #forwards = true;

  constructor(options: FullRecoveryOptions) {
    this.#options = options;
    this.#logs = new RecoverableLogs(options);
  }

  /** The lowest epoch whose genesis may still be accepted. */
  get promised(): Epoch {
    return this.#promised;
  }

  /** The manifest with which this replica's best decrypted state would continue. */
  get manifest(): ValidatedManifest | undefined {
    const machine = this.#logs.furthest()?.machine;
    return machine && this.#manifestOf(machine);
  }

  /** Takes over this incarnation's log after it has left a cluster that lost quorum. */
  holdOwnLog(log: OpenedLog): void {
    this.#logs.takeMemory(log);
    this.#options.onChange();
  }

  get hasBackup(): boolean {
    return this.#logs.hasBackup;
  }

  /** @throws ReplicaError REPLICA_NOT_EMPTY if this replica has a share for another backup */
  holdBackup(backup: BackupLog): void {
    if (!this.#logs.takeBackup(backup)) throw new ReplicaError('REPLICA_NOT_EMPTY');
    this.#options.onChange();
  }

  /** Asks a peer whether it is recovering this backup. */
  async isRestoredBy(peer: PeerIdentity, { claim }: BackupLog): Promise<boolean> {
    const held = (await this.#exchange(peer))?.held ?? [];
    return held.some(({ incarnation }) => incarnation === claim.held.incarnation);
  }

  /** Whether a threshold of owners, with valid shares of this seed, has given up a slot. */
  isGivenUp(slot: SlotName, seed: SeedBundle): boolean {
    return isGivenUp(slot, this.#authorised(seed));
  }

  /**
   * Takes an owner's share, and what the owner authorises with it.
   *
   * @throws KeysError KEYS_SHARE_*; ReplicaError REPLICA_OTHER_CLUSTER, REPLICA_BUSY; nothing
   *   has changed then
   */
  submit(submission: ShareSubmission): { readonly owner: Sha256Hex } {
    const { floor, acceptMissing, share, nextManifest } = submission;
    const digest = this.#digestOf(share);
    if (!this.#authorisations.hasRoomFor(digest)) {
      throw new ReplicaError('REPLICA_BUSY', 'this replica holds too many different shares');
    }
    const owner = this.#addShare(share);
    this.#authorisations.add({ share: digest, owner, floor, acceptMissing });
    if (submission.noForwarding === true) this.#forwards = false;
    if (nextManifest !== undefined) this.#nextManifests.add(nextManifest);
    this.#options.onEvent('recovery share accepted', { owner });
    this.#options.onChange();
    return { owner };
  }

  /**
   * Handles a peer's notice.
   *
   * @returns the notice to send in reply
   */
  async noticed(notice: RecoveryNotice): Promise<RecoveryNotice> {
    await this.#logs.readClaims();
    this.#take(notice);
    await this.#logs.open();
    if (this.#participates && this.#logs.seed !== undefined) {
      this.#promise([this.#report(), ...reportsOf([notice])]);
    }
    this.#options.onChange();
    return this.#noticeFor(notice.self, notice);
  }

  /**
   * Exchanges notices with all reachable peers that have no leader.
   *
   * @param participates whether this replica has no cluster
   * @returns the new genesis, if this replica is the one to create it and there is no obstacle
   */
  async round(
    answers: ReadonlyMap<SlotName, PeerStatus>,
    participates: boolean,
  ): Promise<Genesis | undefined> {
    this.#participates = participates;
    await this.#logs.readClaims();
    await this.#logs.open();
    const others = [...answers.values()].filter(({ cluster }) => cluster?.leader === undefined);
    const notices = new Map<SlotName, RecoveryNotice>();
    await Promise.all(
      others.map(async ({ self }) => {
        const notice = await this.#exchange(self);
        if (notice !== undefined) notices.set(self.slot, notice);
      }),
    );
    this.#heard = notices;
    for (const notice of notices.values()) this.#take(notice);
    await this.#logs.open();
    return this.#conclude([...notices.values()]);
  }

  progress(): RecoveryProgress {
    const progress = progressOf({
      share: this.#options.recovery.shares.count(),
      headers: this.#options.recovery.shares.headers(),
      seed: this.#logs.seed,
      boundTo: this.#options.custody.boundTo,
      self: this.#options.self,
      held: this.#logs.held(),
      notices: [...this.#heard.values()],
      authorisations: this.#authorisations.all(),
      decision: this.#decision,
    });
    const log = progress.best && this.#logs.find(progress.best);
    return { ...progress, manifest: log?.machine.manifest?.bytes };
  }

  /** Discards the collected data once the cluster is unsealed or this replica has joined it. */
  close(): void {
    this.#participates = false;
    this.#forwards = true;
    this.#options.recovery.shares.wipe();
    this.#authorisations.clear();
    this.#nextManifests.clear();
    this.#logs.clear();
    this.#heard = new Map();
    this.#decision = undefined;
  }

  async #exchange(peer: PeerIdentity): Promise<RecoveryNotice | undefined> {
    try {
      const { peers } = this.#options;
      const notice = await this.#noticeFor(peer, this.#heard.get(peer.slot));
      const answer = await peers.recover(peer.slot, peer.incarnation, notice);
      const { from, value } = answer;
      const isIt = from === peer.incarnation && isFrom(value, peer.slot, from);
      return isIt ? value : undefined;
    } catch (error) {
      const fields = { peer: peer.slot, error: describeError(error) };
      this.#options.onEvent('exchanging recovery status failed', fields);
      return undefined;
    }
  }

  #take(notice: RecoveryNotice): void {
    const { custody, recovery } = this.#options;
    const { boundTo } = notice;
    if (boundTo !== undefined && !custody.mayBind(boundTo)) return;
    // Peers send secrets only to a bound process, so it binds before it has any.
    if (boundTo !== undefined && this.#participates && this.#logs.suits(boundTo)) {
      custody.bind(boundTo);
    }
    for (const header of notice.headers) recovery.shares.learn(header);
    if (notice.seed !== undefined) this.#logs.takeSeed(notice.seed);
    // Another build may be a retired one, and could alter what owners have authorised.
    const isTrusted = custody.isBoundTwin(senderOf(notice));
    for (const next of notice.nextManifests) {
      if (isTrusted) this.#nextManifests.add(next);
      else this.#nextManifests.hear(next);
    }
    if (isTrusted) this.#takeShares(notice);
  }

  #takeShares({ self, shares, authorisations }: RecoveryNotice): void {
    for (const share of shares) {
      try {
        const owner = this.#addShare(share);
        const digest = this.#digestOf(share);
        const given = authorisations.find((authorisation) => authorisation.share === digest);
        if (given !== undefined) this.#authorisations.add({ ...given, owner });
      } catch (error) {
        const fields = { peer: self.slot, error: describeError(error) };
        this.#options.onEvent('share of a peer refused', fields);
      }
    }
  }

  /** @returns its owner @throws ReplicaError REPLICA_OTHER_CLUSTER; KeysError KEYS_SHARE_* */
  #addShare(share: Secret): Sha256Hex {
    const { custody, recovery } = this.#options;
    const found = recovery.shares.clusterOf(share);
    if (!custody.mayBind(found)) {
      const fields = { expected: custody.boundTo ?? 'the cluster that it has joined', found };
      throw new ReplicaError('REPLICA_OTHER_CLUSTER', { fields });
    }
    const { owner } = recovery.shares.add(share);
    custody.bind(found);
    return owner;
  }

  #digestOf(share: Secret): Sha256Hex {
    return sha256Hex(toHex(this.#options.crypto.hash('sha256', share.expose())));
  }

  /** @param heard the last notice from that slot, which says what its sender is bound to */
  async #noticeFor(peer: PeerIdentity, heard: RecoveryNotice | undefined): Promise<RecoveryNotice> {
    const { incarnation } = peer;
    const isKnown = heard?.self.incarnation === incarnation;
    const receiver = { incarnation, boundTo: isKnown ? heard.boundTo : undefined };
    const needsSeed = receiver.boundTo !== undefined && heard?.opened === false;
    const rules = await this.#rulesFor(needsSeed ? [receiver] : []);
    const { self, recovery: ports, custody } = this.#options;
    const seed = this.#logs.seed;
    const opened = this.#participates && seed !== undefined;
    const notice = {
      self,
      boundTo: custody.boundTo,
      opened,
      held: this.#participates ? this.#logs.held() : [],
      headers: ports.shares.headers(),
      shares: ports.shares.shares(),
      authorisations: this.#authorisations.all(),
      nextManifests: this.#nextManifests.all(),
      promised: this.#promised,
      ...(opened ? { seed } : {}),
    };
    // An unbound receiver gets no secret.
    return custody.noticeFor(this.#forwards ? receiver : { incarnation }, notice, rules);
  }

  /**
   * The rules of the furthest log. The keeper is asked anew each time, and only if one of these
   * peers depends on it: an earlier answer says nothing about a peer that appears later.
   */
  async #rulesFor(peers: readonly Receiver[]): Promise<CustodyRules> {
    const log = this.#logs.furthest();
    const rules = { manifest: log && this.#manifestOf(log.machine), isConfirmed: false };
    const depends = (peer: Receiver): boolean =>
      this.#options.custody.refusal(peer, rules) === 'MANIFEST_UNCONFIRMED';
    if (log === undefined || !peers.some(depends)) return rules;
    // Shares of a former seed, which former owners and thieves have, must not release a newer one.
    if (seedNumberOf(log.seed) < seedNumberOf(this.#logs.seed?.seed)) return rules;
    const reading = await this.#options.recovery.floorKeeper?.(log);
    return { ...rules, isConfirmed: this.#isConfirmed(log, reading) };
  }

  #isConfirmed({ machine, seed }: RecoverableLog, reading: KeeperReading | undefined): boolean {
    const authorised = this.#authorised(seed);
    const keeper = isGivenUp(FLOOR_KEEPER_GIVEN_UP, authorised) ? undefined : reading;
    return isConfirmed(machine, { ...authorised, keeper }, this.#options);
  }

  #manifestOf(machine: StateMachine): ValidatedManifest | undefined {
    const approved = this.#nextManifests.approvedFor(machine, this.#approvalOptions());
    return approved?.manifest ?? machine.manifest;
  }

  #authorised(
    seed: SeedBundle,
  ): Pick<RecoveryFacts, 'authorisations' | 'unproven' | 'shareThreshold'> {
    const { shares } = this.#options.recovery;
    const { seed: active } = activeSeedOf(seed) ?? { seed };
    const proven = shares.authorisers(active);
    const all = this.#authorisations.all();
    const isProven = ({ share }: ShareAuthorisation): boolean =>
      proven?.digests.includes(share) === true;
    return {
      authorisations: all.filter(isProven),
      unproven: all.filter((authorisation) => !isProven(authorisation)),
      shareThreshold: proven?.threshold ?? shares.count().threshold,
    };
  }

  #report(): RecoveryReport {
    return { self: this.#options.self, held: this.#logs.held(), promised: this.#promised };
  }

  #promise(reports: readonly RecoveryReport[]): void {
    const seed = this.#logs.seed?.seed;
    // Clients follow an accepted loss only into an epoch above their floor.
    const authorised = seed && this.#authorised(seed);
    const held = reports.flatMap((report) => report.held);
    const isLoss = authorised && held.some((state) => isGivenUp(changesAfter(state), authorised));
    const floors = isLoss ? authorised.authorisations.map(({ floor }) => floor) : [];
    const taken = Math.max(this.#keptEpoch, ...floors.map((floor) => floor?.epoch ?? 0));
    this.#promised = toEpoch(Math.max(nextEpoch(reports), taken + 1));
  }

  async #conclude(notices: readonly RecoveryNotice[]): Promise<Genesis | undefined> {
    const rules = await this.#rulesFor(this.#participates ? notices.map(senderOf) : []);
    const { seed } = this.#logs;
    this.#decision = undefined;
    this.#options.onChange();
    if (!this.#participates || seed === undefined) return undefined;
    this.#promise([this.#report(), ...reportsOf(notices)]);
    const decision = this.#decide(notices, rules, seed);
    this.#decision = decision;
    if (decision.kind === 'wait' || decision.at !== this.#options.self.slot) return undefined;
    const log = this.#logs.find(decision.best);
    if (log === undefined) return undefined;
    // The keeper is asked last, by the replica that would start the epoch.
    const reading = await this.#options.recovery.floorKeeper?.(log);
    const isKeeperGivenUp = this.isGivenUp(FLOOR_KEEPER_GIVEN_UP, seed.seed);
    const isLossAccepted = decision.acceptedMissing.includes(NEWER_STATE_GIVEN_UP);
    const isUnconfirmed = !this.#isConfirmed(log, reading);
    const now = this.#approvalOptions();
    const obstacle =
      (this.#options.recovery.isForeign?.(log.machine) === true ? FOREIGN : undefined) ??
      (isLossAccepted ? undefined : this.#loss(log)) ??
      this.#keeperObstacle(log, reading, isKeeperGivenUp) ??
      (isUnconfirmed ? this.#doubt(log, isKeeperGivenUp ? undefined : reading) : undefined) ??
      this.#nextManifests.obstacleFor(log.machine, now);
    const next = this.#nextManifests.approvedFor(log.machine, now)?.next;
    const how = { ...seed, isKeeperGivenUp, isUnconfirmed, next };
    const genesis = obstacle ?? (await this.#reopen(decision, log, how));
    if ('code' in genesis) {
      this.#decision = { kind: 'wait', obstacle: genesis, best: decision.best };
      return undefined;
    }
    // A later epoch may have been promised meanwhile.
    return this.#promised <= decision.epoch ? genesis : undefined;
  }

  /** Whoever reports becomes a member, so only peers that may have the seed count (I12). */
  #decide(
    notices: readonly RecoveryNotice[],
    rules: CustodyRules,
    seed: KnownSeed,
  ): RecoveryDecision {
    const refusalOf = (notice: RecoveryNotice) =>
      this.#options.custody.refusal(senderOf(notice), rules);
    // A foreign disk is passed on too: it ends in CLUSTERS_DIFFER, never in an opening.
    const counts = (notice: RecoveryNotice): boolean =>
      refusalOf(notice) === undefined ||
      notice.held.some(({ clusterId }) => clusterId !== seed.clusterId);
    const decision = decideRecovery({
      reports: [this.#report(), ...reportsOf(notices.filter(counts))],
      ...this.#authorised(seed.seed),
      seedInMemory: seed.source !== 'shares',
    });
    if (decision.kind === 'open' || decision.obstacle.code !== 'STATE_MISSING') return decision;
    const waiting = notices.filter((notice) => refusalOf(notice) === 'MANIFEST_UNCONFIRMED');
    const slots = decision.obstacle.slots.filter((slot) =>
      waiting.some(({ self }) => self.slot === slot),
    );
    if (slots.length === 0) return decision;
    return { ...decision, obstacle: { code: 'MANIFEST_UNCONFIRMED', slots } };
  }

  /** Why recovering this state would lose changes. */
  #loss({ isBackup, machine, held }: RecoverableLog): RecoveryObstacle | undefined {
    if (isBackup) return { code: 'STATE_MISSING', slots: [changesAfter(held)] };
    return forkedFloor(machine, this.#authorisations.all(), this.#options);
  }

  /** Why an unconfirmed state may be forged and must not be recovered at all. */
  #doubt(log: RecoverableLog, reading: KeeperReading | undefined): RecoveryObstacle | undefined {
    if (reading?.kind === 'kept') {
      return { code: 'BELOW_KEPT_MARK', kept: reading.kept, found: log.machine.floor() };
    }
    const { authorisations, shareThreshold } = this.#authorised(log.seed);
    const [expected, found] = [Math.max(1, shareThreshold), authorisations.length];
    const isTrusted = log.isSealedByItsSeed || found >= expected;
    return isTrusted ? undefined : { code: 'SHARES_MISSING', expected, found };
  }

  /** Even if owners have overridden the keeper, it still shows which epochs are taken. */
  #keeperObstacle(
    log: RecoverableLog,
    reading: KeeperReading | undefined,
    isGivenUp: boolean,
  ): RecoveryObstacle | undefined {
    if (reading === undefined) return undefined;
    if (!isGivenUp) return keeperObstacle(reading, log.machine);
    if (reading.kind !== 'kept' || reading.kept.mark.epoch < this.#promised) return undefined;
    this.#keptEpoch = reading.kept.mark.epoch;
    return { code: 'PROMISES_MISSING', slots: [] };
  }

  #approvalOptions() {
    const { machine, crypto, recovery: ports } = this.#options;
    return { ...machine, crypto, timeMs: unixMillis(ports.nowMs()) };
  }

  async #reopen(
    opening: Opening,
    log: RecoverableLog,
    { source, isKeeperGivenUp, isUnconfirmed, next }: HowOpened,
  ): Promise<Genesis | RecoveryObstacle> {
    const { self, recovery: ports, openKeyring, setManifest, crypto, onEvent } = this.#options;
    const { best, epoch, acceptedMissing, owners } = opening;
    // Exclude replicas of slots that owners removed or never configured (I2).
    const members = opening.members.filter(({ slot }) => log.machine.slots.includes(slot));
    const { clusterId, term, index, generation, transitionHash } = best;
    const recovery: Recovery = {
      clusterId,
      epoch,
      previous: log.machine.recoveryHead,
      from: { epoch: best.epoch, term, index, generation, transitionHash },
      key: source,
      owners,
      participants: members.map(({ slot, incarnation }) => ({ slot, incarnation })),
      acceptedMissing: isKeeperGivenUp
        ? [...acceptedMissing, FLOOR_KEEPER_GIVEN_UP].toSorted()
        : acceptedMissing,
      timeMs: unixMillis(ports.nowMs()),
    };
    const signed = ports.sign(log.seed, recovery);
    const machine = log.machine.reopened(signed, members, { ...this.#options.machine, crypto });
    if (next !== undefined) {
      const command = await setManifest(machine, log.seed, next);
      if (command === undefined) return { code: 'MANIFEST_REFUSED' };
      machine.apply(machine.appliedIndex + 1, command, crypto);
      onEvent('manifest set with the recovery', { generation: machine.generation });
    }
    // Use that log's seeds, which name the active one; those from a peer may lack it.
    const keyring = openKeyring(log.seed, clusterId, epoch);
    const state = sealReopened(log, machine, keyring, this.#options);
    onEvent('cluster reopened', { epoch, index, generation, at: self.slot, key: source });
    return {
      clusterId,
      seed: log.seed,
      slots: log.machine.slots,
      members,
      reopening: { epoch, recoveryHash: recoveryHash(recovery, crypto), state, isUnconfirmed },
    };
  }
}

/** The reports of the replicas that have decrypted their disks. */
function reportsOf(notices: readonly RecoveryNotice[]): readonly RecoveryReport[] {
  return notices
    .filter(({ opened }) => opened)
    .map(({ self, held, promised }) => ({ self, held, promised }));
}

function seedNumberOf(seed: SeedBundle | undefined): number {
  return (seed && activeSeedOf(seed)?.number) ?? 0;
}

function senderOf({ self, boundTo }: RecoveryNotice): Receiver {
  return { incarnation: self.incarnation, boundTo };
}

function isFrom({ self }: RecoveryNotice, slot: SlotName, incarnation: IncarnationId): boolean {
  return self.slot === slot && self.incarnation === incarnation;
}
