/**
 * Asks the SEV-SNP processor for a derived key: MSG_KEY_REQ and MSG_KEY_RSP of AMD document 56860,
 * which are `snp_derived_key_req` and `snp_derived_key_resp` in Linux's sev-guest.h.
 */
import { execFile } from 'node:child_process';
import { getSystemErrorName } from 'node:util';
import { CoordinatorError } from '../errors.ts';

/** Where the images have the executable of derive-key/derive-key.c. */
export const DERIVE_KEY_PATH = '/opt/witan/libexec/derive-key';

/** Exchanges a request's bytes for a response's. */
export type KeyDevice = (request: Uint8Array) => Promise<Uint8Array>;

const REQUEST_BYTES = 32;
const RESPONSE_BYTES = 64;
const OFFSETS = { fields: 0x08, tcb: 0x18, key: 0x20 };
/** KEY_SEL 1. The default prefers a VLEK, which the host loads and other processors share. */
const VCEK_ONLY = 1 << 1;
/** The firmware always adds the host data and the VMPL, which is 0. */
const FIELDS = { guestPolicy: 1 << 0, measurement: 1 << 3, tcbVersion: 1 << 5 };
/** The host can throttle requests, and a recovery with shares waits for this one. */
const TIMEOUT_MS = 10_000;

/** The guest's /dev/sev-guest. */
export function guestKeyDevice(program: string = DERIVE_KEY_PATH): KeyDevice {
  return (request) =>
    new Promise((resolve, reject) => {
      const signal = AbortSignal.timeout(TIMEOUT_MS);
      const child = execFile(
        program,
        { encoding: 'buffer', env: {}, signal },
        (error, response) => {
          if (error === null) return resolve(response);
          const { code } = error;
          const found =
            typeof code === 'number'
              ? `${getSystemErrorName(-code)} from /dev/sev-guest`
              : `${code ?? error.signal} from ${program}`;
          reject(noProcessorKey(found));
        },
      );
      // The callback reports a program that has ended early.
      child.stdin?.on('error', () => undefined).end(request);
    });
}

/**
 * @param tcb a TCB_VERSION. The firmware refuses one above its committed level.
 * @returns 32 bytes, for the caller to wipe
 * @throws CoordinatorError COORDINATOR_SEALING_NO_PROCESSOR_KEY
 */
export async function deriveProcessorKey(device: KeyDevice, tcb: Uint8Array): Promise<Uint8Array> {
  const request = Buffer.alloc(REQUEST_BYTES);
  request.writeUInt32LE(VCEK_ONLY);
  request.writeUInt32LE(
    FIELDS.guestPolicy | FIELDS.measurement | FIELDS.tcbVersion,
    OFFSETS.fields,
  );
  request.set(tcb, OFFSETS.tcb);
  const response = await device(request);
  if (response.length !== RESPONSE_BYTES) throw noProcessorKey(`${response.length} bytes`);
  // The ioctl succeeds even if the firmware refuses, and the key is then all zeros.
  const status = new DataView(response.buffer, response.byteOffset).getUint32(0, true);
  if (status !== 0) throw noProcessorKey(`firmware status 0x${status.toString(16)}`);
  const key = response.subarray(OFFSETS.key);
  if (key.reduce((all, byte) => all | byte) === 0) throw noProcessorKey('only zeros');
  return key;
}

/** The error for anything but a key. */
export function noProcessorKey(found: string): CoordinatorError {
  const fields = { expected: 'a derived key', found };
  return new CoordinatorError('COORDINATOR_SEALING_NO_PROCESSOR_KEY', { fields });
}
