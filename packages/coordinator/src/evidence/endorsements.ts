/** Opens this replica's sources of endorsements, and logs the events of their cache. */
import { rememberingSignatures, type Evidence } from '@witan/attestation';
import { describeError, type Sha256Hex } from '@witan/core';
import {
  EndorsementInventory,
  NVIDIA_OCSP,
  openEndorsements,
  type EndorsementEvent,
  type EndorsementSettings,
  type ProgramEndorsements,
} from '@witan/evidence';
import { nodeCrypto, systemClock } from '@witan/keys';
import type { EventLog } from '@witan/telemetry';
import { KeptEndorsements } from './kept-endorsements.ts';

/** Each item comes with its issuers, which most items share. */
const SIGNATURES_MAX = 1024;

/** The sources of endorsements, and the roots that may sign them. */
export interface EndorsementsOptions {
  readonly settings: EndorsementSettings;
  readonly profile: 'production' | 'development';
  /** Those of the measured configuration. */
  readonly developmentRoots: readonly Sha256Hex[];
  readonly log: EventLog;
}

/** A replica's access to endorsements. */
export interface ReplicaEndorsements extends ProgramEndorsements {
  /** Undefined on simulated hardware, unless a source is configured. */
  readonly kept: KeptEndorsements | undefined;
}

/** @throws EndorsementsError ENDORSEMENTS_OPTION_INVALID */
export function endorsementsOf({ log, ...options }: EndorsementsOptions): ProgramEndorsements {
  return openEndorsements({
    ...options,
    clock: systemClock,
    crypto: rememberingSignatures(nodeCrypto, SIGNATURES_MAX),
    ocsp: NVIDIA_OCSP,
    onEvent: (event) => {
      logEndorsement(event, log);
    },
  });
}

/** Adds storage and sharing. @param own this replica's evidence, as the hardware gave it */
export function withKept(
  opened: ProgramEndorsements,
  own: Evidence,
  dataDirectory: string,
  log: EventLog,
): ReplicaEndorsements {
  const inventory = opened.store && new EndorsementInventory(opened.store);
  return { ...opened, kept: inventory && new KeptEndorsements(inventory, own, dataDirectory, log) };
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
