/** Adds endorsements to this replica's evidence, and logs the events of the endorsement cache. */
import { describeError, type Sha256Hex } from '@witan/core';
import {
  NVIDIA_OCSP,
  openEndorsements,
  type EndorsementEvent,
  type EndorsementSettings,
  type ProgramEndorsements,
} from '@witan/evidence';
import { systemClock } from '@witan/keys';
import type { EventLog } from '@witan/telemetry';

/** The sources of endorsements, and the roots that may sign them. */
export interface EndorsementsOptions {
  readonly settings: EndorsementSettings;
  readonly profile: 'production' | 'development';
  /** Those of the measured configuration. */
  readonly developmentRoots: readonly Sha256Hex[];
  readonly log: EventLog;
}

/** @throws EndorsementsError ENDORSEMENTS_OPTION_INVALID */
export function endorsementsOf({ log, ...options }: EndorsementsOptions): ProgramEndorsements {
  return openEndorsements({
    ...options,
    clock: systemClock,
    ocsp: NVIDIA_OCSP,
    onEvent: (event) => {
      logEndorsement(event, log);
    },
  });
}

/** Constant messages, the endorsement's name as a field. */
function logEndorsement(event: EndorsementEvent, log: EventLog): void {
  switch (event.kind) {
    case 'fetched':
      log.info('endorsement fetched', { endorsement: event.key, bytes: event.bytes });
      return;
    case 'evicted':
      log.info('endorsements evicted', { endorsement: event.keys.join(',').slice(0, 1000) });
      return;
    case 'fetch-failed':
    case 'rollback-refused':
    case 'hint-ignored':
    case 'cache-damaged':
    case 'cache-unwritable': {
      const error = describeError(event.error);
      log.warn('endorsement unusable', { endorsement: event.key, reason: event.kind, error });
      return;
    }
    default:
      event satisfies never;
  }
}
