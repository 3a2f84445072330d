/**
 * Members and the rules for Raft configurations (I2). A restarted replica is a new member, so a
 * slot may have two incarnations at once, one leaving and one joining. They must never be in the
 * same voter set, or one machine could vote twice.
 */
import {
  badValue,
  type CanonicalWriter,
  field,
  type CanonicalReader,
  type IncarnationId,
  type SlotName,
} from '@witan/core';
import * as limits from '../../limits.ts';

/** Printable ASCII only, because addresses appear in logs and status output. */
const ADDRESS = /^[\x21-\x7e]+$/;

/** The identity and address of one incarnation of a replica. */
export interface MemberInfo {
  readonly slot: SlotName;
  readonly incarnation: IncarnationId;
  /** The Raft node ID; always `nodeIdOf(incarnation)`. */
  readonly nodeId: number;
  /** Host and port of its peer service. Not used for authentication. */
  readonly address: string;
}

/** A member of the configuration. `voter` includes the outgoing voters of a joint configuration. */
export interface MemberRecord extends MemberInfo {
  readonly role: 'voter' | 'learner';
}

/** The configuration as the consensus core reports it after a change. */
export interface Configuration {
  readonly voters: readonly number[];
  /** The outgoing half of a joint configuration; otherwise empty. */
  readonly votersOutgoing: readonly number[];
  readonly learners: readonly number[];
}

/** A new configuration and the members that it adds. */
export interface MembershipChange extends Configuration {
  readonly added?: readonly MemberInfo[];
}

/** The first reason found for rejecting a configuration. */
export type ConfigurationViolation =
  | { readonly kind: 'no-voters' }
  | { readonly kind: 'too-many-members'; readonly expected: number; readonly found: number }
  | { readonly kind: 'repeated-node'; readonly nodeId: number }
  | { readonly kind: 'learner-votes'; readonly nodeId: number }
  | { readonly kind: 'unknown-node'; readonly nodeId: number }
  | { readonly kind: 'node-id-mismatch'; readonly nodeId: number; readonly expected: number }
  | { readonly kind: 'unknown-slot'; readonly nodeId: number; readonly slot: SlotName }
  | { readonly kind: 'bad-address'; readonly nodeId: number }
  /** One change would add, remove or replace the voters of more than one slot. */
  | { readonly kind: 'two-slots-at-once'; readonly slots: readonly SlotName[] }
  | {
      readonly kind: 'two-incarnations';
      readonly slot: SlotName;
      readonly half: 'voters' | 'votersOutgoing';
      readonly nodeIds: readonly [number, number];
    };

/** Returns the first 52 bits of the incarnation's digest. 0 is not a valid node ID. */
export function nodeIdOf(incarnation: IncarnationId): number {
  return Number.parseInt(incarnation.slice(0, 13), 16);
}

/**
 * Checks a configuration before it is proposed and again when it is applied. Every voter needs an
 * approved slot and neither half may contain a slot twice, so joining can never grow the voter set.
 *
 * @param slots the approved slots
 * @param members the member for each node ID; later entries override earlier ones
 */
export function checkConfiguration(
  slots: readonly SlotName[],
  members: Iterable<MemberInfo>,
  configuration: Configuration,
): ConfigurationViolation | undefined {
  const { voters, votersOutgoing, learners } = configuration;
  if (voters.length === 0) return { kind: 'no-voters' };
  const found = voters.length + votersOutgoing.length + learners.length;
  if (found > limits.MEMBERS_MAX) {
    return { kind: 'too-many-members', expected: limits.MEMBERS_MAX, found };
  }
  const byId = new Map<number, MemberInfo>();
  for (const member of members) byId.set(member.nodeId, member);
  const voting = new Set([...voters, ...votersOutgoing]);
  const learner = learners.find((nodeId) => voting.has(nodeId));
  if (learner !== undefined) return { kind: 'learner-votes', nodeId: learner };
  return (
    checkSet(slots, byId, learners, undefined) ??
    checkSet(slots, byId, voters, 'voters') ??
    checkSet(slots, byId, votersOutgoing, 'votersOutgoing')
  );
}

function checkSet(
  slots: readonly SlotName[],
  members: ReadonlyMap<number, MemberInfo>,
  nodeIds: readonly number[],
  half: 'voters' | 'votersOutgoing' | undefined,
): ConfigurationViolation | undefined {
  const seen = new Set<number>();
  const nodeIdBySlot = new Map<SlotName, number>();
  for (const nodeId of nodeIds) {
    if (seen.has(nodeId)) return { kind: 'repeated-node', nodeId };
    seen.add(nodeId);
    const member = members.get(nodeId);
    if (member === undefined) return { kind: 'unknown-node', nodeId };
    const expected = nodeIdOf(member.incarnation);
    if (nodeId !== expected || nodeId === 0) return { kind: 'node-id-mismatch', nodeId, expected };
    const { slot } = member;
    if (!slots.includes(slot)) return { kind: 'unknown-slot', nodeId, slot };
    if (!isAddress(member.address)) return { kind: 'bad-address', nodeId };
    const other = nodeIdBySlot.get(slot);
    if (half !== undefined && other !== undefined) {
      return { kind: 'two-incarnations', slot, half, nodeIds: [other, nodeId] };
    }
    nodeIdBySlot.set(slot, nodeId);
  }
  return undefined;
}

function isAddress(text: string): boolean {
  return text.length <= limits.ADDRESS_BYTES_MAX && ADDRESS.test(text);
}

/** Appends a member. The node ID is derived from the incarnation and is not written. */
export function writeMember(writer: CanonicalWriter, member: MemberInfo): void {
  writer.text(member.slot);
  field.incarnation.write(writer, member.incarnation);
  writer.text(member.address);
}

/** Reads the output of `writeMember`. */
export function readMember(reader: CanonicalReader): MemberInfo {
  const slot = field.slot.read(reader);
  const incarnation = field.incarnation.read(reader);
  const nodeId = nodeIdOf(incarnation);
  if (nodeId === 0) throw badValue('an incarnation without a node id');
  const address = reader.text(limits.ADDRESS_BYTES_MAX);
  if (!isAddress(address)) throw badValue('an address with invalid characters');
  return { slot, incarnation, nodeId, address };
}
