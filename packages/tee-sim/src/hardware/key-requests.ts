/** Answers MSG_KEY_REQ (AMD document 56860) for a guest without a VLEK or a migration agent. */
import type { SnpReport } from '@witan/attestation';
import { utf8 } from '@witan/core';
import { deriveBytes } from '../hierarchy/derived-keys.ts';

/** Exchanges the bytes of a request for those of the response. */
export type KeyRequests = (request: Uint8Array) => Uint8Array;

export const KEY_REQUEST_BYTES = 32;
const KEY_BYTES = 32;
const INVALID_PARAM = 0x16;
/** ROOT_KEY_SELECT 0, with KEY_SEL 0 or 1. */
const OF_VCEK = [0n, 2n];

/**
 * @param guest the fields of its reports
 * @param status refuses every request unless it is 0
 */
export function keyRequests(secret: Uint8Array, guest: SnpReport, status = 0): KeyRequests {
  return (bytes) => {
    const request = Buffer.from(bytes);
    const response = Buffer.alloc(2 * KEY_BYTES);
    response.writeUInt32LE(isValid(request, guest) ? status : INVALID_PARAM);
    if (response.readUInt32LE() !== 0) return response;
    const selected = [
      utf8(guest.policy.toString(16).padStart(16, '0')),
      guest.imageId,
      guest.familyId,
      guest.measurement,
      request.subarray(0x14, 0x18),
      request.subarray(0x18),
    ].filter((_, bit) => (request.readUInt8(0x08) & (1 << bit)) !== 0);
    const signer = guest.authorKeyEnabled ? guest.authorKeyDigest : guest.idKeyDigest;
    const always = [guest.chipId, guest.hostData, signer, request.subarray(0x08, 0x14)];
    response.set(deriveBytes(secret, KEY_BYTES, 'guest key', ...always, ...selected), KEY_BYTES);
    return response;
  };
}

function isValid(request: Buffer, { vmpl, guestSvn, committedTcb }: SnpReport): boolean {
  return (
    request.length === KEY_REQUEST_BYTES &&
    OF_VCEK.includes(request.readBigUInt64LE()) &&
    request.readBigUInt64LE(0x08) < 1n << 6n &&
    request.readUInt32LE(0x10) >= vmpl &&
    request.readUInt32LE(0x14) <= guestSvn &&
    committedTcb.every((version, at) => request.readUInt8(0x18 + at) <= version)
  );
}
