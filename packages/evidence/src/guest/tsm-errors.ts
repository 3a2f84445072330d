/** Translates configfs-tsm failures into typed errors with a next step. */
import { errnoOf } from '@witan/downloads';
import { AttesterError, type AttesterErrorCode } from './errors.ts';

/** The step of the sequence that failed; part of the error's fields. */
export type TsmStep =
  | 'mkdir'
  | 'provider'
  | 'privlevel_floor'
  | 'privlevel'
  | 'inblob'
  | 'generation'
  | 'outblob'
  | 'auxblob'
  | 'rmdir'
  | 'mrconfigid';

/**
 * Transient errors: EBUSY if the firmware is rate limiting or the item is in use, the others if a
 * wait in the kernel was interrupted.
 */
const TRANSIENT: ReadonlySet<string> = new Set(['EBUSY', 'EINTR', 'EAGAIN', 'ETIMEDOUT']);

export function isTransient(error: unknown): boolean {
  const errno = errnoOf(error);
  return errno !== undefined && TRANSIENT.has(errno);
}

/**
 * After an unanswered request, Linux wipes its key for the SEV firmware (VMPCK) and returns ENOTTY
 * from then on (drivers/virt/coco/sev-guest, `snp_disable_vmpck`).
 */
const VMPCK_DISABLED: ReadonlySet<string> = new Set(['ETIMEDOUT', 'ENOTTY']);

/** The error for a permanently failed SEV-SNP report request; otherwise undefined. */
export function snpRequestError(
  step: TsmStep,
  path: string,
  cause: unknown,
): AttesterError | undefined {
  const errno = errnoOf(cause) ?? 'unknown';
  const isRequest = step === 'outblob' || step === 'auxblob';
  if (!isRequest || !VMPCK_DISABLED.has(errno)) return undefined;
  const nextStep = 'restart the pod or VM: its kernel can produce no more reports';
  const fields = { step, path, errno, nextStep };
  return new AttesterError('ATTESTER_VMPCK_DISABLED', { fields, cause });
}

const REST_NEXT = 'boot the guest with agent.guest_components_rest_api=attestation';
const NO_TSM_NEXT =
  "in a Kata container mount the guest's /sys/kernel/config as a hostPath volume, or " +
  `${REST_NEXT}; elsewhere use Linux 6.7 or newer in a confidential VM, ` +
  'with configfs mounted on /sys/kernel/config and the module "tsm" (or "tsm_report") loaded';
const NO_TEE_NEXT =
  'check that this VM was started as an SEV-SNP or TDX guest and that the module "sev-guest" or ' +
  '"tdx-guest" is loaded';
const FORBIDDEN_NEXT = `run as root with /sys/kernel/config writable, or ${REST_NEXT}`;
const PRIVLEVEL_NEXT = "ask for a level that is not below the item's privlevel_floor";

/** @param error the error of a file operation; an AttesterError passes through unchanged */
export function tsmError(step: TsmStep, path: string, error: unknown): AttesterError {
  if (error instanceof AttesterError) return error;
  const errno = errnoOf(error) ?? 'unknown';
  const make = (code: AttesterErrorCode, message: string, nextStep?: string): AttesterError =>
    new AttesterError(code, message, {
      fields: { step, path, errno, ...(nextStep === undefined ? {} : { nextStep }) },
      cause: error,
    });
  if (TRANSIENT.has(errno))
    return make('ATTESTER_BUSY', 'the TEE stayed busy through all attempts');
  if (errno === 'EACCES' || errno === 'EPERM' || errno === 'EROFS') {
    return make('ATTESTER_FORBIDDEN', 'no permission to request evidence', FORBIDDEN_NEXT);
  }
  if (step === 'mkdir' && errno === 'ENOENT') {
    return make('ATTESTER_NO_TSM', 'this system has no configfs-tsm', NO_TSM_NEXT);
  }
  if (errno === 'ENXIO' || errno === 'ENODEV') {
    return make('ATTESTER_NO_TEE', 'the kernel knows no TEE that could give evidence', NO_TEE_NEXT);
  }
  if (step === 'privlevel' && errno === 'EINVAL') {
    return make(
      'ATTESTER_PRIVLEVEL_REFUSED',
      'the TEE refuses the privilege level',
      PRIVLEVEL_NEXT,
    );
  }
  return make('ATTESTER_IO', 'the TEE interface failed');
}
