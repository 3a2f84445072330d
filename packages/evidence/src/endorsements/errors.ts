/** The errors of this package. */
import { CodedError, type CodedErrorOptions } from '@witan/core';

const ERRORS = {
  ENDORSEMENTS_OPTION_INVALID: 'an option has an invalid value',
  ENDORSEMENTS_EVIDENCE_UNUSABLE: 'the evidence does not identify its endorsements',
  ENDORSEMENTS_NOT_PUBLISHED: 'the vendor does not publish this endorsement',
  ENDORSEMENTS_OFFLINE:
    'the endorsement is not cached and the store is offline; import a bundle that contains it or allow network access',
  ENDORSEMENTS_TOO_OLD:
    'the cached endorsement is older than the maximum age; import a newer bundle, restore access to the service, or raise the maximum age',
  ENDORSEMENTS_EXPIRED:
    'the endorsement is expired or not yet valid; check the clock and get a current one',
  ENDORSEMENTS_NOT_FOUND:
    'the service does not have the endorsement; check that the chip, TCB and service match',
  ENDORSEMENTS_HTTP_STATUS:
    'the service answered with an unexpected status; try later or check the mirror',
  ENDORSEMENTS_UNREACHABLE:
    'the service is unreachable or closed the connection; check DNS, the proxy setting and the firewall, or import a bundle',
  ENDORSEMENTS_TIMEOUT: 'the request to the service timed out; retry later or use a mirror',
  ENDORSEMENTS_RATE_LIMITED: 'requests to the service are rate limited',
  ENDORSEMENTS_BUSY: 'too many requests are waiting; retry later',
  ENDORSEMENTS_TOO_LARGE: 'the object exceeds its size limit; check its source',
  ENDORSEMENTS_ANSWER_UNUSABLE:
    'the object is not in the requested format; check the mirror or proxy',
  ENDORSEMENTS_UNVERIFIED: 'the object does not chain to an accepted root; do not use its source',
  ENDORSEMENTS_ROLLBACK:
    'the object is older than the cached one; if a mirror changed from early to standard collateral, empty the cache directory and restart',
  ENDORSEMENTS_CLOSED: 'the endorsement store is closed',
  ENDORSEMENTS_CACHE_UNWRITABLE:
    'the cache directory cannot be written; check that it exists, is writable and has space left',
  ENDORSEMENTS_CACHE_DAMAGED: 'a file of the cache is damaged and is ignored',
  ENDORSEMENTS_FILE: 'the bundle file cannot be read or written; check path, permissions and space',
  ENDORSEMENTS_BUNDLE_MALFORMED: 'the file is not a bundle of this version; export it again',
  ENDORSEMENTS_BUNDLE_UNKNOWN_ITEM:
    'the bundle contains an item of an unknown kind; upgrade Witan or export without it',
} as const;

/** Error codes for fetching, caching, exporting and importing endorsements. */
export type EndorsementsErrorCode = keyof typeof ERRORS;

/** An endorsement could not be fetched, cached or transferred. `fields` identify it. */
export class EndorsementsError extends CodedError<EndorsementsErrorCode> {
  constructor(code: EndorsementsErrorCode, options: CodedErrorOptions = {}) {
    super(code, ERRORS[code], options);
  }
}
