/**
 * Reads a TDX guest's own measurement registers from the TDX module, without involving the host
 * (Linux 6.16, Documentation/ABI/testing/sysfs-devices-virtual-misc-tdx_guest). A quote cannot
 * serve here: it comes from a host service, which could return another guest's genuine quote.
 */
import { isAzureKind } from '@witan/attestation';
import { errnoOf } from '@witan/downloads';
import { AttesterError } from './errors.ts';
import type { TsmFileSystem } from './file-system.ts';
import { requirePrivateLoopback } from './loopback.ts';
import type { AnyEvidenceKind, EvidenceProvider } from './provider.ts';
import { tsmError } from './tsm-errors.ts';

/** Where the kernel shows MRCONFIGID. */
export const TD_CONFIG_ID_PATH = '/sys/devices/virtual/misc/tdx_guest/measurements/mrconfigid';

const REGISTER_BYTES = 48;

/**
 * @returns MRCONFIGID, 48 bytes, or undefined where the kernel does not show it
 * @throws AttesterError ATTESTER_FORBIDDEN, ATTESTER_IO
 */
export async function readLocalConfigId(
  fs: Pick<TsmFileSystem, 'readFile'>,
): Promise<Uint8Array | undefined> {
  const path = TD_CONFIG_ID_PATH;
  let register: Uint8Array;
  try {
    register = await fs.readFile(path, REGISTER_BYTES);
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined;
    throw tsmError('mrconfigid', path, error);
  }
  if (register.byteLength === REGISTER_BYTES) return register;
  const fields = { path, expected: REGISTER_BYTES, found: register.byteLength };
  throw new AttesterError('ATTESTER_IO', 'the register has the wrong length', { fields });
}

/**
 * Whether the owner accepts a TDX guest that cannot read MRCONFIGID. This is an environment
 * variable, which the agent policy pins, because unconfirmed initdata cannot vouch for itself.
 */
export function allowsOldTdxKernel(env: Readonly<Record<string, string | undefined>>): boolean {
  return env['WITAN_ALLOW_OLD_TDX_KERNEL'] === 'true';
}

/**
 * Reads the register against which a guest verifies its initdata. A missing file is an error: an
 * old kernel looks the same as a host that hides `/sys` (I13).
 *
 * @param kind kind of the guest's own evidence
 * @returns MRCONFIGID; undefined on SEV-SNP and Azure, where the digest does not pass the host, and
 *   on an old kernel that is allowed
 * @throws AttesterError ATTESTER_REGISTER_MISSING, ATTESTER_FORBIDDEN, ATTESTER_IO
 */
export async function requireLocalConfigId(
  provider: Pick<EvidenceProvider, 'localConfigId'>,
  kind: AnyEvidenceKind,
  allowOldKernel: boolean,
): Promise<Uint8Array | undefined> {
  // The digest comes from a service on the loopback interface.
  if (isAzureKind(kind)) requirePrivateLoopback();
  const register = await provider.localConfigId?.();
  if (register !== undefined || kind !== 'tdx' || allowOldKernel) return register;
  const nextStep =
    'use a guest kernel of Linux 6.16 or newer with /sys mounted, or accept the risk with ' +
    'WITAN_ALLOW_OLD_TDX_KERNEL=true (docs/concepts/attestation.md)';
  const fields = { expected: TD_CONFIG_ID_PATH, found: 'no such file', nextStep };
  throw new AttesterError('ATTESTER_REGISTER_MISSING', { fields });
}
