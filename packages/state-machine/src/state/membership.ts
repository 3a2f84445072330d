/** The current Raft configuration, with exactly one member record for each node ID (I2). */
import {
  assert,
  badValue,
  type CanonicalReader,
  type CanonicalWriter,
  type SlotName,
} from '@witan/core';
import { SLOT_CHANGES_KEPT_MAX, SLOT_LIST, SLOTS_MAX } from '@witan/manifest';
import * as limits from '../limits.ts';
import {
  checkConfiguration,
  readMember,
  writeMember,
  type Configuration,
  type ConfigurationViolation,
  type MemberInfo,
  type MemberRecord,
  type MembershipChange,
} from './tables/members.ts';
import { checkSlotChanges, SLOT_CHANGE, type SlotChange } from './commands/change-slots.ts';
import type { MembershipResult } from './view.ts';

export class Membership {
  #slots: readonly SlotName[];
  readonly #slotChanges: SlotChange[] = [];
  #members: readonly MemberRecord[] = [];
  #configuration: Configuration = { voters: [], votersOutgoing: [], learners: [] };

  /** @param slots the initial slots, without duplicates */
  constructor(slots: readonly SlotName[]) {
    assert(slots.length > 0 && slots.length <= SLOTS_MAX, 'a cluster has 1 to 64 slots');
    assert(new Set(slots).size === slots.length, 'genesis names each slot once (I2)');
    this.#slots = [...slots];
  }

  /** The current slots. */
  get slots(): readonly SlotName[] {
    return this.#slots;
  }

  get slotChanges(): readonly SlotChange[] {
    return this.#slotChanges;
  }

  /** Slots that were removed and whose members have not left yet. */
  get leaving(): readonly SlotName[] {
    const slots = this.#members.map(({ slot }) => slot);
    return [...new Set(slots)].filter((slot) => !this.#slots.includes(slot));
  }

  /** @param change already accepted by `CHANGE_SLOTS.decide` */
  changeSlots(change: SlotChange): void {
    const count = this.#slotChanges.at(-1)?.number ?? 0;
    assert(change.number === count + 1, 'lists of slots have no gap');
    this.#slots = change.slots;
    this.#slotChanges.push(change);
    if (this.#slotChanges.length > SLOT_CHANGES_KEPT_MAX) this.#slotChanges.shift();
  }

  /** Returns a copy with the same slots and slot history, but no members. */
  vacated(): Membership {
    const vacated = new Membership(this.#slots);
    vacated.#slotChanges.push(...this.#slotChanges);
    return vacated;
  }

  get members(): readonly MemberRecord[] {
    return this.#members;
  }

  get configuration(): Configuration {
    return this.#configuration;
  }

  /** Checks a change before it is proposed. It may affect the voter of only one slot (I2). */
  check(change: MembershipChange): ConfigurationViolation | undefined {
    return this.#checkApproved(change) ?? this.#checkForm(change) ?? this.#checkStep(change);
  }

  /** A removed slot keeps its replica until that leaves, but gets no new member or voter. */
  #checkApproved(change: MembershipChange): ConfigurationViolation | undefined {
    const slotOf = new Map(this.#candidates(change).map(({ nodeId, slot }) => [nodeId, slot]));
    const { voters, votersOutgoing, learners } = this.#configuration;
    const voting = [...voters, ...votersOutgoing];
    for (const [ids, office] of [
      [[...change.voters, ...change.votersOutgoing], voting],
      [change.learners, [...voting, ...learners]],
    ] as const) {
      for (const nodeId of ids) {
        const slot = slotOf.get(nodeId);
        const isNew = slot !== undefined && !office.includes(nodeId);
        if (isNew && !this.#slots.includes(slot)) return { kind: 'unknown-slot', nodeId, slot };
      }
    }
    return undefined;
  }

  /**
   * Checks the invariants of every committed configuration. A slot may be removed between the
   * leader's check and the log entry; its joining replica is then removed like the slot's others.
   */
  #checkForm(change: MembershipChange): ConfigurationViolation | undefined {
    const ever = new Set([...this.#slots, ...this.#slotChanges.flatMap(({ from }) => from)]);
    return checkConfiguration([...ever], this.#candidates(change), change);
  }

  #checkStep(change: MembershipChange): ConfigurationViolation | undefined {
    const before = this.#configuration.voters;
    if (before.length === 0) return undefined;
    const slotOf = new Map(this.#candidates(change).map(({ nodeId, slot }) => [nodeId, slot]));
    const changed = [
      ...before.filter((nodeId) => !change.voters.includes(nodeId)),
      ...change.voters.filter((nodeId) => !before.includes(nodeId)),
    ];
    const slots = [...new Set(changed.flatMap((nodeId) => slotOf.get(nodeId) ?? []))];
    return slots.length > 1 ? { kind: 'two-slots-at-once', slots } : undefined;
  }

  /** The leader checked the change before proposing it, so a violation here is fatal. */
  apply(change: MembershipChange): MembershipResult {
    assert(this.#checkForm(change) === undefined, 'a committed configuration obeys I2');
    const before = new Map(this.#members.map((member) => [member.nodeId, member]));
    const known = new Map(this.#candidates(change).map((member) => [member.nodeId, member]));
    const voters = ascending(change.voters);
    const votersOutgoing = ascending(change.votersOutgoing);
    const learners = ascending(change.learners);
    const voting = new Set([...voters, ...votersOutgoing]);
    this.#configuration = { voters, votersOutgoing, learners };
    this.#members = ascending([...new Set([...voting, ...learners])]).map((nodeId) => {
      const member = known.get(nodeId);
      assert(member !== undefined, 'every id of a configuration has a record');
      const { slot, incarnation, address } = member;
      const role = voting.has(nodeId) ? 'voter' : 'learner';
      return { slot, incarnation, nodeId, address, role };
    });
    const after = new Set(this.#members.map((member) => member.nodeId));
    return {
      added: this.#members.filter((member) => !before.has(member.nodeId)),
      removed: [...before.values()].filter((member) => !after.has(member.nodeId)),
    };
  }

  /** An existing member keeps its record: a node ID identifies one key and that key's address. */
  #candidates(change: MembershipChange): readonly MemberInfo[] {
    return [...(change.added ?? []), ...this.#members];
  }

  write(writer: CanonicalWriter): void {
    SLOT_LIST.write(writer, this.slots);
    writer.list(this.#members, writeMember);
    const { voters, votersOutgoing, learners } = this.#configuration;
    for (const ids of [voters, votersOutgoing, learners]) {
      writer.list(ids, (to, nodeId) => to.u64(nodeId));
    }
    writer.list(this.#slotChanges, SLOT_CHANGE.write);
  }

  /** @throws CanonicalError if the membership violates I2 */
  static read(reader: CanonicalReader): Membership {
    const slots = SLOT_LIST.read(reader);
    if (slots.length === 0 || new Set(slots).size !== slots.length) {
      throw badValue('an invalid list of slots');
    }
    const membership = new Membership(slots);
    const added = reader.list(limits.MEMBERS_MAX, readMember);
    const voters = readIds(reader);
    const votersOutgoing = readIds(reader);
    const learners = readIds(reader);
    const changes = reader.list(SLOT_CHANGES_KEPT_MAX, SLOT_CHANGE.read);
    checkSlotChanges(changes, slots);
    membership.#slotChanges.push(...changes);
    const change = { voters, votersOutgoing, learners, added };
    if (membership.#checkForm(change) !== undefined)
      throw badValue('a configuration that violates I2');
    membership.apply(change);
    const same = membership.#members.every((member, at) => member.nodeId === added[at]?.nodeId);
    if (!same || membership.#members.length !== added.length)
      throw badValue('members that do not match the configuration');
    return membership;
  }
}

function readIds(reader: CanonicalReader): readonly number[] {
  const ids = reader.list(limits.MEMBERS_MAX, (from) => from.u64());
  if (ids.some((id, at) => id <= (ids[at - 1] ?? 0))) throw badValue('node ids out of order');
  return ids;
}

function ascending(ids: readonly number[]): readonly number[] {
  return ids.toSorted((left, right) => left - right);
}
