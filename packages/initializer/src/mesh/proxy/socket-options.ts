/**
 * Linux socket options that Node has no API for. This is the only file that uses the experimental
 * `node:ffi` module and a socket's private file descriptor. The images pin the Node version.
 */
import type { Socket } from 'node:net';
import { addressText, type Family } from '../addresses.ts';

const SOL_SOCKET = 1;
const SO_ERROR = 4;
const SO_KEEPALIVE = 9;
const SO_LINGER = 13;
const SOL_IP = 0;
const SOL_IPV6 = 41;
const SO_ORIGINAL_DST = 80;
const ECONNRESET = 104;

const ON = new Int32Array([1]);
const LINGER_ZERO = new Int32Array([1, 0]);
const LINGER_OFF = new Int32Array([0, 0]);
/** Large enough for a `sockaddr_in6`. */
const result = Buffer.alloc(28);
const resultLength = new Uint32Array(1);

interface Libc {
  getsockopt(fd: number, level: number, name: number, value: Buffer, length: Uint32Array): number;
  setsockopt(fd: number, level: number, name: number, value: Int32Array, length: number): number;
}

/** The package is also type-checked against Node 20, which has no `node:ffi`. */
interface Ffi {
  dlopen(path: null, signatures: Record<keyof Libc, object>): { functions: Libc };
}

let loaded: Libc | undefined;

/** Loads the C library. Throws if this Node version has no `node:ffi`. */
export function libc(): Libc {
  loaded ??= (process.getBuiltinModule('node:ffi' as string) as Ffi).dlopen(null, {
    getsockopt: { arguments: ['i32', 'i32', 'i32', 'buffer', 'buffer'], return: 'i32' },
    setsockopt: { arguments: ['i32', 'i32', 'i32', 'buffer', 'u32'], return: 'i32' },
  }).functions;
  return loaded;
}

/** An IP address in canonical form, and a port. */
export interface Endpoint {
  readonly address: string;
  readonly port: number;
}

/** The destination of an accepted connection before the firewall redirected it. */
export function originalDestination(socket: Socket, family: Family): Endpoint | undefined {
  if (!get(socket, family === 4 ? SOL_IP : SOL_IPV6, SO_ORIGINAL_DST)) return undefined;
  const address = family === 4 ? result.subarray(4, 8) : result.subarray(8, 24);
  return { address: addressText(address), port: result.readUInt16BE(2) };
}

/**
 * Makes closing the socket send a reset, even if this process is killed. The peer then cannot
 * mistake a truncated stream for a complete one.
 */
export function resetOnClose(socket: Socket): void {
  set(socket, SO_LINGER, LINGER_ZERO);
}

/** Undoes `resetOnClose`. Call it once all data and the FIN are in the kernel. */
export function flushOnClose(socket: Socket): void {
  set(socket, SO_LINGER, LINGER_OFF);
}

/** Keeps the connection tracking entry of an idle connection from expiring. */
export function keepAlive(socket: Socket): void {
  set(socket, SO_KEEPALIVE, ON);
}

/** libuv reports a reset that directly follows data as a normal end of the stream. */
export function wasReset(socket: Socket): boolean {
  return get(socket, SOL_SOCKET, SO_ERROR) && result.readInt32LE(0) === ECONNRESET;
}

function get(socket: Socket, level: number, name: number): boolean {
  resultLength[0] = result.length;
  return libc().getsockopt(descriptorOf(socket), level, name, result, resultLength) === 0;
}

/** Fails only if the socket is already closed. */
function set(socket: Socket, name: number, value: Int32Array): void {
  libc().setsockopt(descriptorOf(socket), SOL_SOCKET, name, value, value.byteLength);
}

function descriptorOf(socket: Socket): number {
  return (socket as { _handle?: { fd: number } | null })._handle?.fd ?? -1;
}
