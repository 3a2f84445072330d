/** Converts wire messages to validated values of the `manifest` package's types. */
import {
  CanonicalWriter,
  CodedError,
  clusterId,
  concatBytes,
  generation,
  epoch,
  sha256Hex,
  toHex,
  type ClusterId,
  type Epoch,
  type Generation,
  type Sha256Hex,
} from '@witan/core';
import {
  decodeSignedHighWaterMark,
  decodeSignedRecovery,
  decodeSignedTransition,
  type SignedHighWaterMark,
  type SignedRecovery,
  type SignedTransition,
} from '@witan/manifest';
import type {
  SignedHighWaterMark as WireMark,
  SignedRecovery as WireRecovery,
  SignedTransition as WireTransition,
} from '@witan/protocol';
import { ClientError } from './errors.ts';

/** Runs a decoder and names the part of the answer that it fails on. */
export function read<Value>(part: string, decode: () => Value): Value {
  try {
    return decode();
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause;
    throw new ClientError('CLIENT_ANSWER_MALFORMED', { part }, cause);
  }
}

/** @throws ClientError CLIENT_MARK_INVALID where it is absent, CLIENT_ANSWER_MALFORMED */
export function markFromWire(wire: WireMark | undefined): SignedHighWaterMark {
  if (wire === undefined) throw new ClientError('CLIENT_MARK_INVALID', { found: 'no mark' });
  return read('high-water mark', () =>
    decodeSignedHighWaterMark(withSignature(wire.mark, wire.signature)),
  );
}

/** @throws ClientError CLIENT_ANSWER_MALFORMED */
export function transitionFromWire(wire: WireTransition | undefined): SignedTransition {
  return read('transition', () =>
    decodeSignedTransition(
      withSignature(wire?.transition ?? new Uint8Array(), wire?.signature ?? new Uint8Array()),
    ),
  );
}

/** @throws ClientError CLIENT_ANSWER_MALFORMED */
export function recoveryFromWire(wire: WireRecovery): SignedRecovery {
  return read('recovery', () => decodeSignedRecovery(withSignature(wire.recovery, wire.signature)));
}

function withSignature(record: Uint8Array, signature: Uint8Array): Uint8Array {
  return concatBytes(record, new CanonicalWriter().bytes(signature).finish());
}

/** @throws ClientError CLIENT_ANSWER_MALFORMED */
export function clusterIdFromWire(bytes: Uint8Array): ClusterId {
  return read('cluster id', () => clusterId(toHex(bytes)));
}

/** @throws ClientError CLIENT_ANSWER_MALFORMED */
export function digestFromWire(part: string, bytes: Uint8Array): Sha256Hex {
  return read(part, () => sha256Hex(toHex(bytes)));
}

/** @throws ClientError CLIENT_ANSWER_MALFORMED */
export function epochFromWire(value: bigint): Epoch {
  return read('epoch', () => epoch(Number(value)));
}

/** @throws ClientError CLIENT_ANSWER_MALFORMED */
export function generationFromWire(value: bigint): Generation {
  return read('generation', () => generation(Number(value)));
}

/** Text for a terminal: short, and without control characters. @param charsMax longest result */
export function plainText(text: string, charsMax: number): string {
  return text.slice(0, charsMax).replaceAll(/[\p{Cc}\p{Cf}]/gu, ' ');
}

/** Where the rules by which a restarted replica joins differ from the manifest. */
export interface JoiningView {
  /** Coordinators that the replica's initdata lists under `peers`, and the manifest does not. */
  readonly retiredPeers?: readonly string[];
  /**
   * The minimum firmware in its initdata, compared with the manifest's: `none`, `lower`, `equal` or
   * `higher`. Absent without a manifest, and up to 0.3.0.
   */
  readonly measuredMinimum?: string;
}

/** Leaves out what is empty. An initdata lists at most 64 peers. */
export function joiningFromWire(wire: Required<JoiningView>): JoiningView {
  const retiredPeers = wire.retiredPeers.slice(0, 64).map((name) => plainText(name, 128));
  return {
    ...(retiredPeers.length > 0 && { retiredPeers }),
    ...(wire.measuredMinimum !== '' && { measuredMinimum: plainText(wire.measuredMinimum, 16) }),
  };
}
