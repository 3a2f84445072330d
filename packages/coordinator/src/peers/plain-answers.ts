/**
 * Peer responses that are encoded as plain JSON: command results and leader queries. The first
 * release uses this format, and clusters are upgraded one replica at a time. Every field is
 * validated before use.
 */
import { BytesError, fromUtf8, isObject, utf8 } from '@witan/core';
import type { MemberReport, MembersReport, StepDown, StopVerdict } from '@witan/replica';
import { isResult, type CommandResult } from '@witan/state-machine';
import { malformed } from './wire.ts';

/** Questions that only a leader can answer, and the answers. */
export interface LeaderAnswers {
  readonly members: MembersReport;
  readonly canStop: StopVerdict;
  readonly stepDown: StepDown;
}

type Check = (value: unknown) => boolean;
/** A check for each field of an object. */
type Fields<Type> = { readonly [Name in keyof Type]-?: Check };

const text: Check = (value) => typeof value === 'string';
const number: Check = (value) => typeof value === 'number';
const flag: Check = (value) => typeof value === 'boolean';
const listOf =
  (item: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(item);
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const object =
  <Type>(fields: Fields<Type>): Check =>
  (value) =>
    isObject(value) && Object.entries<Check>(fields).every(([name, check]) => check(value[name]));

const MEMBER: Fields<MemberReport> = {
  slot: text,
  incarnation: text,
  nodeId: number,
  address: text,
  version: optional(number),
  role: text,
  reachable: flag,
  matchIndex: number,
  behind: number,
  leaving: flag,
};

const ANSWERS: { readonly [Name in keyof LeaderAnswers]: Fields<LeaderAnswers[Name]> } = {
  members: {
    term: number,
    commitIndex: number,
    slots: listOf(text),
    members: listOf(object(MEMBER)),
    changeUnderWay: flag,
    versionInUse: number,
  },
  canStop: {
    safe: flag,
    code: optional(text),
    needed: number,
    ready: listOf(text),
    missing: listOf(text),
    holder: optional(text),
    reservedMs: optional(number),
  },
  stepDown: { from: optional(text), to: text, term: number },
};

export function encodePlain(
  answer: CommandResult | LeaderAnswers[keyof LeaderAnswers],
): Uint8Array {
  return utf8(JSON.stringify(answer));
}

/** @throws CoordinatorError COORDINATOR_WIRE_MALFORMED */
export function decodeResult(bytes: Uint8Array): CommandResult {
  const value = parsed(bytes);
  if (isResult(value)) return value;
  throw malformed('result');
}

/** @throws CoordinatorError COORDINATOR_WIRE_MALFORMED */
export function decodeAnswer<Name extends keyof LeaderAnswers>(
  question: Name,
  bytes: Uint8Array,
): LeaderAnswers[Name] {
  const value = parsed(bytes);
  if (isAnswer(question, value)) return value;
  throw malformed(question);
}

function isAnswer<Name extends keyof LeaderAnswers>(
  question: Name,
  value: unknown,
): value is LeaderAnswers[Name] {
  return object<LeaderAnswers[Name]>(ANSWERS[question])(value);
}

function parsed(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(fromUtf8(bytes));
  } catch (cause) {
    if (!(cause instanceof SyntaxError) && !(cause instanceof BytesError)) throw cause;
    throw malformed('JSON', cause);
  }
}
