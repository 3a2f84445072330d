/**
 * Simulated hardware for a pod. A cluster has no daemon, so the guest process simulates the
 * hardware itself, with keys from a Secret that all pods share. Like the daemon, it measures the
 * running program and the pod's initdata.
 *
 * The process, or anyone who can read the Secret, can forge any evidence. This protects nothing,
 * and its root is trusted only if a manifest lists it (I11).
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { isOnAzure } from '@witan/evidence';
import { BUNDLE } from '../bundle.ts';
import { measureProgram } from '../daemon/measure.ts';
import { TeeSimError } from '../errors.ts';
import { decodeFields } from '../hardware/field-table.ts';
import { guestHardware, type GuestHardware } from '../hardware/guest-hardware.ts';
import { SimulatedHost } from '../hardware/host.ts';
import { SNP_OVERRIDES, type SnpOverrides } from '../hardware/snp-overrides.ts';
import { readHierarchy } from '../hierarchy/store.ts';
import { programNamed } from '../programs.ts';
import { FieldReader } from '../wire/fields.ts';
import { INITDATA_VARIABLE } from '../wire/guest-link.ts';

/** Environment variable with the directory of the simulated hardware's keys. */
export const KEYS_VARIABLE = 'WITAN_SIM_KEYS';

/** An optional key of the Secret: one chip for all pods, whose evidence has no endorsements. */
const BARE_CHIP = 'bare-chip';

/** Maximum size of decompressed initdata, in bytes. */
const INITDATA_BYTES_MAX = 1024 * 1024;

/**
 * @param program name of the running program
 * @throws TeeSimError TEESIM_NO_HARDWARE, TEESIM_STATE_CORRUPT, TEESIM_PROGRAM_…
 */
export async function podHardware(program: string, env: NodeJS.ProcessEnv): Promise<GuestHardware> {
  const directory = env[KEYS_VARIABLE] ?? '';
  const hierarchy = readHierarchy(directory);
  if (hierarchy === undefined) throw noHardware(KEYS_VARIABLE, directory);
  const spec =
    BUNDLE === undefined
      ? programNamed(program)
      : { name: program, root: BUNDLE.directory, ...BUNDLE.program(program) };
  if (spec === undefined) throw noHardware('program', program);
  const { digest } = await measureProgram(spec, 1);
  const bareChip = join(directory, BARE_CHIP);
  const isBare = existsSync(bareChip);
  const inputs = {
    program: digest,
    vcpus: 1,
    configDigest: configDigest(env[INITDATA_VARIABLE] ?? ''),
    chip: isBare ? readFileSync(bareChip, 'utf8').trim() : hostname(),
  };
  const overrides = firmwareOf(join(directory, `firmware.${hostname()}`));
  const tee = isOnAzure(env) ? 'az-snp' : 'snp';
  const absent = ['vcek', 'crl', 'root', 'certificateTable'] as const;
  const plan = { tee, overrides, ...(isBare && { collateral: { absent } }) } as const;
  return guestHardware(new SimulatedHost(directory, hierarchy), inputs, plan, {});
}

/** The optional key `firmware.POD` of the Secret holds the pod's TCB after an update. */
function firmwareOf(file: string): SnpOverrides {
  if (!existsSync(file)) return {};
  try {
    const tcb: unknown = JSON.parse(readFileSync(file, 'utf8'));
    return decodeFields(SNP_OVERRIDES, new FieldReader({ tcb }), false);
  } catch (cause) {
    throw noHardware(KEYS_VARIABLE, file, cause);
  }
}

/** Like a confidential runtime, decompresses the annotation and hashes its content. */
function configDigest(file: string): Uint8Array {
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
    const isPacked = bytes.subarray(0, 4).toString('latin1') === 'H4sI';
    if (isPacked) {
      const compressed = Buffer.from(bytes.toString('latin1'), 'base64');
      bytes = gunzipSync(compressed, { maxOutputLength: INITDATA_BYTES_MAX });
    }
  } catch (cause) {
    throw noHardware(INITDATA_VARIABLE, file, cause);
  }
  return new Uint8Array(createHash('sha256').update(bytes).digest());
}

function noHardware(variable: string, found: string, cause?: unknown): TeeSimError {
  const nextStep = 'give the pod the Secret and the initdata that `witan install` wrote';
  return new TeeSimError('TEESIM_NO_HARDWARE', 'this pod has no simulated hardware', {
    fields: { variable, found, nextStep },
    cause,
  });
}
