/**
 * The part of the DNS wire format (RFC 1035) that an authoritative server needs: it reads the one
 * question of a query and writes a response. Queries with compressed names are rejected.
 */
import { addressBytes } from './addresses.ts';

export const DNS_TYPE = { A: 1, PTR: 12, AAAA: 28, SRV: 33 } as const;

/** A question. The name is in lower case and has no final dot. */
export interface Question {
  readonly name: string;
  readonly type: number;
}

/** A record for the name in the question. */
export type DnsRecord =
  | { readonly type: 'A' | 'AAAA'; readonly address: string }
  | { readonly type: 'PTR'; readonly target: string }
  | { readonly type: 'SRV'; readonly target: string; readonly port: number };

/** Returns the matching records, or undefined if the name does not exist. */
export type Answerer = (question: Question) => readonly DnsRecord[] | undefined;

const HEADER_BYTES = 12;
const NAME_BYTES_MAX = 255;
const LABEL_BYTES_MAX = 63;
const LABEL = /^[A-Za-z0-9_-]+$/;
const CLASS_IN = 1;
const TTL_SECONDS = 5;
/** A compression pointer to the name in the question. */
const QUESTION_NAME = 0xc000 | HEADER_BYTES;

const FLAG = { response: 0x8000, opcode: 0x7800, truncated: 0x0200, recursionDesired: 0x0100 };
/** Authoritative, and recursion available: stub resolvers skip a server that has neither. */
const RESPONSE_FLAGS = FLAG.response | 0x0400 | 0x0080;
const CODE = { ok: 0, malformed: 1, failure: 2, noSuchName: 3, notImplemented: 4 };

/**
 * @param bytesMax at least 512; a longer response is sent without records and marked as truncated
 * @returns undefined if the message is not a query
 */
export function respond(query: Buffer, answer: Answerer, bytesMax: number): Buffer | undefined {
  if (query.length < HEADER_BYTES) return undefined;
  const asked = query.readUInt16BE(2);
  if ((asked & FLAG.response) !== 0) return undefined;
  const header = (flags: number, questions: number, answers: number): Buffer => {
    const kept = asked & (FLAG.opcode | FLAG.recursionDesired);
    return words(query.readUInt16BE(0), RESPONSE_FLAGS | kept | flags, questions, answers, 0, 0);
  };
  if ((asked & FLAG.opcode) !== 0) return header(CODE.notImplemented, 0, 0);
  const read = query.readUInt16BE(4) === 1 ? readQuestion(query) : undefined;
  if (read === undefined) return header(CODE.malformed, 0, 0);
  const question = query.subarray(HEADER_BYTES, read.end);
  let records: readonly Buffer[] | undefined;
  try {
    records = read.question && answer(read.question)?.map(writeRecord);
  } catch {
    // One failed lookup must not end the sidecar (I10).
    return Buffer.concat([header(CODE.failure, 1, 0), question]);
  }
  if (records === undefined) return Buffer.concat([header(CODE.noSuchName, 1, 0), question]);
  const body = Buffer.concat([question, ...records]);
  return HEADER_BYTES + body.length <= bytesMax
    ? Buffer.concat([header(CODE.ok, 1, records.length), body])
    : Buffer.concat([header(FLAG.truncated, 1, 0), question]);
}

/** The question is undefined if it is well-formed but is not about a host name. */
function readQuestion(query: Buffer): { question: Question | undefined; end: number } | undefined {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (let length = query[at]; length !== 0; length = query[at]) {
    if (length === undefined || length > LABEL_BYTES_MAX) return undefined;
    labels.push(query.toString('latin1', at + 1, at + 1 + length));
    at += 1 + length;
    if (at - HEADER_BYTES >= NAME_BYTES_MAX) return undefined;
  }
  const end = at + 5;
  if (end > query.length) return undefined;
  const isHostName = query.readUInt16BE(at + 3) === CLASS_IN && labels.every((l) => LABEL.test(l));
  const question = { name: labels.join('.').toLowerCase(), type: query.readUInt16BE(at + 1) };
  return { question: isHostName ? question : undefined, end };
}

function writeRecord(record: DnsRecord): Buffer {
  const data = dataOf(record);
  const head = words(QUESTION_NAME, DNS_TYPE[record.type], CLASS_IN, 0, TTL_SECONDS, data.length);
  return Buffer.concat([head, data]);
}

function dataOf(record: DnsRecord): Buffer {
  if ('address' in record) return addressBytes(record.address);
  const labels = [...record.target.split('.'), ''];
  const name = labels.map((label) => String.fromCharCode(label.length) + label).join('');
  // Priority, weight and port.
  const head = record.type === 'SRV' ? words(0, 1, record.port) : words();
  return Buffer.concat([head, Buffer.from(name, 'latin1')]);
}

function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 2);
  for (const [at, value] of values.entries()) bytes.writeUInt16BE(value, at * 2);
  return bytes;
}
