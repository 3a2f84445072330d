/** The DNS parser of the mesh's resolver, for `npm run fuzz`. */
import { respond, type DnsRecord } from '../../packages/initializer/src/mesh/dns-message.ts';
import type { ImageTarget } from './images.ts';

const BYTES_MAX = 512;
const RECORDS: readonly DnsRecord[] = [
  { type: 'CNAME', target: 'db.shop.svc.cluster.local' },
  { type: 'TXT', texts: ['replicaSet=shop', ''] },
  { type: 'A', address: '198.18.0.1' },
  { type: 'AAAA', address: 'fd77:6974:616e::1' },
  { type: 'SRV', target: 'db-0.db.shop.svc.cluster.local', port: 5432 },
];
/** An EDNS record, as most clients append it. */
const OPTIONS = [0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 0];

function query(name: string, type: number, extra: readonly number[] = []): Uint8Array {
  const labels = name.split('.').flatMap((label) => [label.length, ...Buffer.from(label)]);
  const header = [0x12, 0x34, 1, 0, 0, 1, 0, 0, 0, 0, 0, Number(extra.length > 0)];
  return Uint8Array.from([...header, ...labels, 0, 0, type, 0, 1, ...extra]);
}

function run(bytes: Uint8Array): string | undefined {
  const message = Buffer.from(bytes);
  let name: string | undefined;
  const answer = (question: { name: string; type: number }): readonly DnsRecord[] => {
    name = question.name;
    return Array.from({ length: question.type % 8 }, () => RECORDS).flat();
  };
  const responses: Buffer[] = [];
  respond(message, answer, BYTES_MAX, (one) => responses.push(one));
  const [response] = responses;
  // Names go into the log, so they must not contain control characters.
  if (name !== undefined && !/^[a-z0-9_.-]{0,253}$/.test(name))
    return 'the name is not a host name';
  if (response === undefined) return name === undefined ? undefined : 'a question has no response';
  if (response.length > BYTES_MAX) return 'the response is too long';
  if (response.readUInt16BE(0) !== message.readUInt16BE(0)) return 'the response has another ID';
  return respond(response, answer, BYTES_MAX, () => undefined)
    ? 'a response is answered'
    : undefined;
}

export function dnsTargets(): readonly ImageTarget[] {
  const longest = [63, 63, 63, 61].map((length) => 'a'.repeat(length)).join('.');
  const seeds = [query('db', 1), query('_pg._tcp.db.shop', 33, OPTIONS), query(longest, 28)];
  return [{ name: 'respond (DNS)', seeds, errors: [], run }];
}
