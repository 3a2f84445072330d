/** The error of this package: the settings name an unknown log level. */
import { CodedError, type ErrorFields } from '@witan/core';

const ERRORS = {
  TELEMETRY_LEVEL_UNKNOWN: 'unknown log level; use debug, info, warn, error or silent',
} as const;

/** Codes of this package. */
export type TelemetryErrorCode = keyof typeof ERRORS;

/** An invalid logging setting. */
export class TelemetryError extends CodedError<TelemetryErrorCode> {
  constructor(code: TelemetryErrorCode, fields: ErrorFields = {}) {
    super(code, ERRORS[code], { fields });
  }
}
