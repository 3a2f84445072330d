/**
 * Reads what a TLS client asks for (RFC 8446 section 4.1.2), only to choose a certificate. OpenSSL
 * validates the message afterwards. Node's `SNICallback` does not see the ALPN protocols.
 */

export const RECORD_HEADER_BYTES = 5;
const RECORD_BYTES_MAX = 2 ** 14;
/** The record and handshake headers, the version and the random value. */
const SESSION_ID_AT = RECORD_HEADER_BYTES + 4 + 2 + 32;
const SERVER_NAME = 0;
const ALPN = 16;

/** Empty where the record has no such value. */
export interface ClientHello {
  serverName: string;
  firstProtocol: string;
}

/** The length of the record that starts with these bytes, including its header. */
export function recordLength(start: Buffer): number {
  return RECORD_HEADER_BYTES + Math.min(numberAt(start, 3, 2), RECORD_BYTES_MAX);
}

/** Accepts any bytes. */
export function readClientHello(record: Buffer): ClientHello {
  const after = (at: number, width: 1 | 2): number => at + width + numberAt(record, at, width);
  const text = (at: number, width: 1 | 2): string =>
    record.toString('latin1', at + width, after(at, width));
  const hello = { serverName: '', firstProtocol: '' };
  // The session ID, the cipher suites and the compression methods come first.
  const extensions = after(after(after(SESSION_ID_AT, 1), 2), 1);
  const end = Math.min(after(extensions, 2), record.length);
  for (let at = extensions + 2; at < end; at = after(at + 2, 2)) {
    const [type, firstItem] = [numberAt(record, at, 2), at + 6];
    if (type === SERVER_NAME) hello.serverName ||= text(firstItem + 1, 2);
    if (type === ALPN) hello.firstProtocol ||= text(firstItem, 1);
  }
  // `checkHost` throws for a NUL, and takes a leading dot for any subdomain.
  return /^\w[\w.-]{0,252}$/.test(hello.serverName) ? hello : { ...hello, serverName: '' };
}

function numberAt(bytes: Buffer, at: number, width: 1 | 2): number {
  return at + width <= bytes.length ? bytes.readUIntBE(at, width) : 0;
}
