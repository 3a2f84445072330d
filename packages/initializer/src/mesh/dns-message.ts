/**
 * The part of the DNS wire format (RFC 1035) that an authoritative server needs: it reads the one
 * question of a query and writes a response. Queries with compressed names are rejected.
 */
import { addressBytes } from './addresses.ts';

export const DNS_TYPE = { A: 1, CNAME: 5, PTR: 12, TXT: 16, AAAA: 28, SRV: 33 } as const;

/** A question. The name is in lower case and has no final dot. */
export interface Question {
  readonly name: string;
  readonly type: number;
}

/** A record for the name in the question, or for the target of a CNAME that is the first record. */
export type DnsRecord =
  | { readonly type: 'A' | 'AAAA'; readonly address: string }
  | { readonly type: 'CNAME' | 'PTR'; readonly target: string }
  | { readonly type: 'TXT'; readonly texts: readonly string[] }
  | {
      readonly type: 'SRV';
      readonly target: string;
      readonly port: number;
      readonly priority?: number;
      readonly weight?: number;
    };

/** The matching records, or undefined if the name does not exist. */
export type Answer = readonly DnsRecord[] | undefined;

/** If it throws or rejects, the client gets SERVFAIL. */
export type Answerer = (question: Question) => Answer | Promise<Answer>;

const HEADER_BYTES = 12;
const NAME_BYTES_MAX = 255;
const LABEL_BYTES_MAX = 63;
const LABEL = /^[A-Za-z0-9_-]+$/;
const CLASS_IN = 1;
const TTL_SECONDS = 5;
/** Marks an offset in the message as a compression pointer. */
const POINTER = 0xc000;
/** A record's pointer to its name, and its type, class, TTL and length. */
const RECORD_HEAD_BYTES = 12;

const FLAG = { response: 0x8000, opcode: 0x7800, truncated: 0x0200, recursionDesired: 0x0100 };
/** Authoritative, and recursion available: stub resolvers skip a server that has neither. */
const RESPONSE_FLAGS = FLAG.response | 0x0400 | 0x0080;
const CODE = { ok: 0, malformed: 1, failure: 2, noSuchName: 3, notImplemented: 4 };

/**
 * @param bytesMax at least 512; a longer response is sent without records and marked as truncated
 * @param send receives the response, at once unless the answer is a promise
 * @returns false if the message is not a query
 */
export function respond(
  query: Buffer,
  answer: Answerer,
  bytesMax: number,
  send: (response: Buffer) => void,
): boolean {
  if (query.length < HEADER_BYTES) return false;
  const [id, asked] = [query.readUInt16BE(0), query.readUInt16BE(2)];
  if ((asked & FLAG.response) !== 0) return false;
  const header = (flags: number, questions: number, answers: number): Buffer => {
    const kept = asked & (FLAG.opcode | FLAG.recursionDesired);
    return words(id, RESPONSE_FLAGS | kept | flags, questions, answers, 0, 0);
  };
  const isStandard = (asked & FLAG.opcode) === 0;
  const read = isStandard && query.readUInt16BE(4) === 1 ? readQuestion(query) : undefined;
  if (read === undefined) {
    send(header(isStandard ? CODE.malformed : CODE.notImplemented, 0, 0));
    return true;
  }
  const question = Buffer.from(query.subarray(HEADER_BYTES, read.end));
  const empty = (flags: number): Buffer => Buffer.concat([header(flags, 1, 0), question]);
  const responseTo = (records: Answer): Buffer => {
    if (records === undefined) return empty(CODE.noSuchName);
    const body = Buffer.concat([question, ...writeRecords(records, read.end)]);
    if (HEADER_BYTES + body.length > bytesMax) return empty(FLAG.truncated);
    return Buffer.concat([header(CODE.ok, 1, records.length), body]);
  };
  // One failed lookup must not end the sidecar (I10).
  const failure = (): Buffer => empty(CODE.failure);
  try {
    const found = read.question && answer(read.question);
    if (found instanceof Promise) void found.then(responseTo).catch(failure).then(send);
    else send(responseTo(found));
  } catch {
    send(failure());
  }
  return true;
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

/** @param offset of the first record in the message */
function writeRecords(records: readonly DnsRecord[], offset: number): readonly Buffer[] {
  const isAlias = records[0]?.type === 'CNAME';
  return records.flatMap((record, index) => {
    const name = POINTER | (isAlias && index > 0 ? offset + RECORD_HEAD_BYTES : HEADER_BYTES);
    const data = dataOf(record);
    return [words(name, DNS_TYPE[record.type], CLASS_IN, 0, TTL_SECONDS, data.length), data];
  });
}

function dataOf(record: DnsRecord): Buffer {
  if ('address' in record) return addressBytes(record.address);
  if ('texts' in record) return strings(record.texts);
  const name = strings([...record.target.split('.'), '']);
  if (record.type !== 'SRV') return name;
  return Buffer.concat([words(record.priority ?? 0, record.weight ?? 1, record.port), name]);
}

/** Each text has at most 255 characters, and is preceded by its length. */
function strings(texts: readonly string[]): Buffer {
  const all = texts.map((text) => String.fromCharCode(text.length) + text);
  return Buffer.from(all.join(''), 'latin1');
}

function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 2);
  for (const [at, value] of values.entries()) bytes.writeUInt16BE(value, at * 2);
  return bytes;
}
