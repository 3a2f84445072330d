/** Rotations and changes of slots with their approvals, as a replica recorded them. */
import { sha256Hex, slotName, toHex, unixMillis } from '@witan/core';
import { rotationOfText, type RecordedChange } from '@witan/manifest';
import { AuditService, type GetApprovedChangesResponse_Change as Change } from '@witan/protocol';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { digestFromWire, markFromWire, plainText } from '../wire.ts';

/** One replica's records, each kind oldest first. Their contents are not verified yet. */
export interface RecordedChanges {
  readonly rotations: readonly RecordedChange[];
  readonly slotChanges: readonly RecordedChange[];
  /** Log index of the state that they were read from. */
  readonly asOfIndex: number;
}

/** Maximum number of pages. */
const PAGES_MAX = 10_000;
const TEXT_CHARS_MAX = 100;

/** @throws ClientError; RemoteError, TransportError */
export async function fetchRecordedChanges(attempt: Attempt): Promise<RecordedChanges> {
  const rotations: RecordedChange[] = [];
  const slotChanges: RecordedChange[] = [];
  let asOfIndex: number | undefined;
  for (let page = 0; page < PAGES_MAX; page += 1) {
    const wire = await pageOf(attempt, countOf(rotations) + 1, countOf(slotChanges) + 1);
    const { mark } = markFromWire(wire.highWaterMark);
    // Records added between two pages are left for the next run.
    asOfIndex ??= mark.commitIndex;
    rotations.push(...wire.rotations.map(rotationFromWire));
    slotChanges.push(...wire.slotChanges.map(slotsFromWire));
    const isWhole =
      countOf(rotations) >= wire.rotationCount && countOf(slotChanges) >= wire.slotChangeCount;
    if (isWhole) return { rotations, slotChanges, asOfIndex };
    if (wire.rotations.length + wire.slotChanges.length === 0) break;
  }
  const counts = `${rotations.length} and ${slotChanges.length}`;
  const fields = { part: 'approved changes', expected: 'all of them', found: counts };
  throw new ClientError('CLIENT_ANSWER_MALFORMED', fields);
}

/** The number of changes so far, including pruned ones. */
export function countOf(changes: readonly RecordedChange[]): number {
  return changes.at(-1)?.number ?? 0;
}

async function pageOf({ connection, timeoutMs }: Attempt, rotations: number, slots: number) {
  const request = { rotationsFrom: BigInt(rotations), slotsFrom: BigInt(slots) };
  return await connection.unary(AuditService.method.getApprovedChanges, request, { timeoutMs });
}

function rotationFromWire(wire: Change): RecordedChange {
  const step = rotationOfText(wire.step);
  if (step !== undefined) return { kind: 'rotation', step, ...commonOf(wire) };
  const found = plainText(wire.step, TEXT_CHARS_MAX);
  const fields = { part: 'rotation step', expected: 'a step that this build supports', found };
  throw new ClientError('CLIENT_ANSWER_MALFORMED', fields);
}

function slotsFromWire(wire: Change): RecordedChange {
  const [from, to] = [wire.fromSlots.map(slotName), wire.toSlots.map(slotName)];
  return { kind: 'slots', from, to, ...commonOf(wire) };
}

function commonOf({ number, transitionHash, approvals, timeMs, index }: Change) {
  return {
    number: Number(number),
    transition: digestFromWire('transition hash', transitionHash),
    approvals: approvals.map(({ ownerFingerprint, signature }) => ({
      ownerFingerprint: sha256Hex(toHex(ownerFingerprint)),
      signature,
    })),
    timeMs: unixMillis(Number(timeMs)),
    index: Number(index),
  };
}
