/**
 * The leader's side of state versions: tracks the version that each member announced on its
 * attested channel, and ensures that every member can apply every proposal
 * (docs/development/decisions.md).
 *
 * A version is activated by a command that lists all members. The command has no effect if the list
 * differs from the membership at its log position. So a joining replica is either on the list, or
 * is admitted later by a leader that knows the version. `floor` is the highest version that this
 * leader knows of, including one that it has proposed but not yet applied.
 */
import type { IncarnationId, SlotName } from '@witan/core';
import {
  encodeCommand,
  STATE_VERSION_MAX,
  type CommandResult,
  type VersionsView,
} from '@witan/state-machine';
import type { ConsensusEngine } from '../engine/consensus-engine.ts';
import { ReplicaError } from '../errors.ts';
import type { PeerIdentity } from '../identity.ts';

/** Dependencies of `VersionGate`. */
export interface VersionGateOptions {
  readonly self: PeerIdentity;
  readonly engine: Pick<ConsensusEngine, 'readBarrier' | 'status'>;
  /** Members as applied here. */
  readonly members: () => readonly PeerIdentity[];
  /** The versions recorded in the state. */
  readonly versions: () => VersionsView;
  /** Proposes a command and resolves with its result, or undefined if that is unreadable. */
  readonly propose: (command: Uint8Array) => Promise<CommandResult | undefined>;
  /**
   * Runs with membership changes locked out.
   *
   * @returns undefined if one is in progress
   */
  readonly exclusively: <Value>(run: () => Promise<Value>) => Promise<Value> | undefined;
  readonly timeoutMs: number;
  /** Waits a moment for members to speak. */
  readonly pause: () => Promise<void>;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/** A member that blocks a newer state version. */
export interface Lagging {
  readonly slot: SlotName;
  /** Undefined if the member has not announced its version yet. */
  readonly found: number | undefined;
  readonly needed: number;
}

/** Maximum number of pauses for which a new leader waits for a member's first message. */
const PAUSES_MAX = 15;

/** Determines which state version may be used, and activates it. */
export class VersionGate {
  readonly #options: VersionGateOptions;
  /** Versions announced over each peer's own channel. Limited to members and joining replicas. */
  #heard = new Map<IncarnationId, number>();
  #proposed: { readonly term: number; readonly version: number } | undefined;

  constructor(options: VersionGateOptions) {
    this.#options = options;
  }

  /** Records the version that an attested peer announces. */
  heard({ incarnation, version = 0 }: PeerIdentity): void {
    if (this.#heard.get(incarnation) === version) return;
    const members = new Set(this.#options.members().map((member) => member.incarnation));
    if (!members.has(incarnation)) return;
    const kept = [...this.#heard].filter(([known]) => members.has(known));
    this.#heard = new Map([...kept, [incarnation, Math.min(version, STATE_VERSION_MAX)]]);
  }

  /** The version that a member supports; undefined if unknown. */
  versionOf({ incarnation }: PeerIdentity): number | undefined {
    const { self, versions } = this.#options;
    if (incarnation === self.incarnation) return self.version ?? 0;
    return this.#heard.get(incarnation) ?? versions().of(incarnation);
  }

  /** The minimum version that a joining replica must support. */
  get floor(): number {
    return Math.max(this.#options.versions().inUse, this.#proposed?.version ?? 0);
  }

  /**
   * Call after a ReadIndex round in this term, when all entries of earlier terms are applied.
   *
   * @param term the term before the round
   */
  settle(term: number): void {
    const isSame = this.#options.engine.status().term === term;
    if (isSame && (this.#proposed?.term ?? term) < term) this.#proposed = undefined;
  }

  /**
   * Activates a version before a command that needs it is proposed.
   *
   * @returns a member that does not support it, or undefined once it is active
   * @throws ReplicaError if it cannot be activated now; retry
   */
  async require(version: number): Promise<Lagging | undefined> {
    if (this.#options.versions().inUse >= version) return undefined;
    // A leader that has just been elected hears from every live member within a few ticks.
    for (let paused = 0; paused < PAUSES_MAX && this.#isUnheard; paused += 1) {
      await this.#options.pause();
    }
    return await this.#exclusively(async () => {
      const { engine, versions, timeoutMs } = this.#options;
      const { term } = engine.status();
      await engine.readBarrier({ timeoutMs });
      this.settle(term);
      if (versions().inUse >= version) return undefined;
      const lagging = this.lagging(version);
      if (lagging === undefined) await this.#use(version);
      return lagging;
    });
  }

  /**
   * Call at regular intervals on the leader. Records the versions of new members.
   *
   * @param wanted a version to activate as soon as all members support it
   */
  async tick(wanted: number = 0): Promise<void> {
    const { versions, members } = this.#options;
    const { inUse } = versions();
    if (wanted > inUse && this.lagging(wanted) === undefined) {
      await this.require(wanted).catch(retryLater);
      return;
    }
    if (inUse === 0) return;
    const isNoted = members().every(({ incarnation }) => versions().of(incarnation) !== undefined);
    if (isNoted || this.lagging(inUse) !== undefined) return;
    await this.#exclusively(() => this.#use(inUse)).catch(retryLater);
  }

  get #isUnheard(): boolean {
    return this.#options.members().some((member) => this.versionOf(member) === undefined);
  }

  /** A member that is not known to support a version. */
  lagging(needed: number): Lagging | undefined {
    const lagging = this.#options
      .members()
      .map((member) => ({ slot: member.slot, found: this.versionOf(member), needed }))
      .filter(({ found }) => (found ?? 0) < needed);
    return lagging.find(({ found }) => found !== undefined) ?? lagging[0];
  }

  async #use(version: number): Promise<void> {
    const { engine, members, propose, onEvent } = this.#options;
    const list = members().map((member) => ({
      incarnation: member.incarnation,
      version: this.versionOf(member) ?? 0,
    }));
    const before = this.#proposed;
    const { term } = engine.status();
    this.#proposed = { term, version: Math.max(version, before?.version ?? 0) };
    const result = await propose(encodeCommand({ kind: 'use-version', version, members: list }));
    // Only a known outcome proves that the command is no longer pending in the log.
    this.#proposed = before;
    if (result?.kind !== 'version-in-use') throw busy();
    onEvent('state version in use', { version: result.version });
  }

  #exclusively<Value>(run: () => Promise<Value>): Promise<Value> {
    return this.#options.exclusively(run) ?? Promise.reject(busy());
  }
}

function retryLater(error: unknown): void {
  if (!(error instanceof ReplicaError)) throw error;
}

function busy(): ReplicaError {
  const fields = { code: 'MEMBERS_CHANGE' };
  const message = 'membership changed during a state version upgrade';
  return new ReplicaError('REPLICA_BUSY', message, { fields });
}
