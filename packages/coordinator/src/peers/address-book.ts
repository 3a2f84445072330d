/** The address book of slots. Addresses carry no trust: the replica that answers is attested. */
import type { SlotName } from '@witan/core';
import type { PeerIdentity } from '@witan/replica';

/** Members that are remembered: more than can be in a cluster, former incarnations included. */
const MEMBERS_MAX = 64;

/**
 * Combines the configured addresses with those that members announce, because slots are added after
 * startup and replicas come back at new addresses.
 */
export class AddressBook {
  readonly #given: ReadonlyMap<SlotName, string>;
  /** Members by incarnation, the newest last. */
  readonly #members = new Map<string, PeerIdentity>();

  constructor(given: ReadonlyMap<SlotName, string>) {
    this.#given = given;
  }

  learn(member: PeerIdentity): void {
    this.#members.delete(member.incarnation);
    this.#members.set(member.incarnation, member);
    const [oldest] = this.#members.keys();
    if (this.#members.size > MEMBERS_MAX && oldest !== undefined) this.#members.delete(oldest);
  }

  /** Distinct addresses: the configured one, then those that members announced, newest first. */
  addressesOf(slot: SlotName): readonly string[] {
    const members = [...this.#members.values()].filter((member) => member.slot === slot);
    const given = this.#given.get(slot) ?? [];
    return [...new Set([given, members.reverse().map(({ address }) => address)].flat())];
  }

  /** The slot of an incarnation; undefined while it is not known as a member. */
  slotOf(incarnation: string): SlotName | undefined {
    return this.#members.get(incarnation)?.slot;
  }
}
