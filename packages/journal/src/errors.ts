/** Errors of this package. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  JOURNAL_LOCKED:
    'another live process on this machine uses the journal directory; stop it or choose another directory',
  JOURNAL_DIRECTORY_UNREADABLE:
    'the journal directory cannot be read; correct its path, owner or mount',
  JOURNAL_DAMAGED:
    'the journal is corrupt, and not as the result of a crash; check the disk, and discard this journal only while live replicas have the state',
  JOURNAL_VERSION_UNKNOWN:
    'a journal file has a format version that this build does not know; use the version of Witan that wrote it, or a newer one',
  JOURNAL_RECOVERY_TOO_LARGE:
    'the journal is too large to read; raise the limit if they are genuine',
  JOURNAL_SYNC_FAILED:
    'disk sync failed, so the process must exit; check the disk before restarting it',
  JOURNAL_DISK_FULL:
    'the journal disk is full; free or add space (docs/install/coordinator-storage.md)',
  JOURNAL_WRITE_FAILED: 'a journal file could not be written',
  JOURNAL_NOT_STARTED: 'no segment was started in this journal',
  JOURNAL_CLOSED: 'the journal is closed',
  JOURNAL_BACKLOG_FULL: 'the write backlog is full',
  JOURNAL_VALUE_SIZE: 'value size is out of range for the journal',
  JOURNAL_DEVICE_FOREIGN:
    'the volume contains data that Witan did not write, and was not modified; check the path, or erase the volume with blkdiscard --zeroout DEVICE',
  JOURNAL_DEVICE_DAMAGED:
    "both copies of the volume's catalogue are corrupt, and the volume was not modified; check the disk, and overwrite it with zeros only if other replicas have the state",
  JOURNAL_DEVICE_TOO_SMALL:
    'the block device is too small for a journal; see docs/install/coordinator-storage.md for the minimum size',
  JOURNAL_DEVICE_UNUSABLE:
    "the block device cannot be used; for EACCES, let the container's user own the device (docs/install/coordinator-storage.md)",
} as const;

/** Codes of `JournalError`. */
export type JournalErrorCode = keyof typeof ERRORS;

/** Thrown by every function of this package, and the reason of every rejection. */
export class JournalError extends CodedError<JournalErrorCode> {
  constructor(code: JournalErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}

/** The `code` of an error of the operating system, such as 'ENOSPC'. */
export function systemCodeOf(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

/** Whether an operation failed because the disk is full or a quota is exceeded. */
export function isDiskFull(error: unknown): boolean {
  const systemCode = systemCodeOf(error);
  return systemCode === 'ENOSPC' || systemCode === 'EDQUOT';
}

/** Wraps a failed file operation. A full disk has its own code, because its remedy differs. */
export function writeFailure(operation: string, path: string, cause: unknown): JournalError {
  if (cause instanceof JournalError) return cause;
  const systemCode = systemCodeOf(cause) ?? 'unknown';
  const fields = { operation, path, systemCode };
  if (isDiskFull(cause)) {
    return new JournalError('JOURNAL_DISK_FULL', { fields, cause });
  }
  const message = 'the journal cannot be written';
  return new JournalError('JOURNAL_WRITE_FAILED', message, { fields, cause });
}

/** Wraps a failed sync, after which the state on disk is unknown. */
export function syncFailure(path: string, cause: unknown): JournalError {
  if (cause instanceof JournalError) return cause;
  const fields = { path, systemCode: systemCodeOf(cause) ?? 'unknown' };
  return new JournalError('JOURNAL_SYNC_FAILED', { fields, cause });
}

/** Wraps a failed read while the journal is opened. */
export function readFailure(path: string, cause: unknown): JournalError {
  if (cause instanceof JournalError) return cause;
  const fields = { path, systemCode: systemCodeOf(cause) ?? 'unknown' };
  return new JournalError('JOURNAL_DIRECTORY_UNREADABLE', { fields, cause });
}

/** Corruption that a crash cannot explain. */
export function damaged(path: string, offset: number, check: string): JournalError {
  return new JournalError('JOURNAL_DAMAGED', {
    fields: { path, offset, check },
  });
}
