/** What to do when the cluster refuses a request at one of its limits. */
import { splitErrorText, type ErrorFields } from '@witan/core';

/** These arrive as the `remoteCode` or `reason` of an error. */
const LIMIT_ERRORS = {
  HISTORY_FULL: 'the history has reached the limit of earlier releases; upgrade all Coordinators',
  ISSUED_FULL:
    'the workload or the cluster has too many certificate records; stop pods that are recreated in a loop, or shorten their certificate lifetime, and wait for records to expire',
  PROPOSALS_FULL:
    'the owner has too many pending proposals; have them approved, or withdraw one (see witan approvals)',
  REVISIONS_FULL:
    'the revisions of all applications exceed their size limit; remove applications, also uninstalled ones, with witan application remove',
  ROTATIONS_FULL:
    'a limit of rotations is reached; upgrade all Coordinators, and run witan doctor to see which limit remains (docs/operate/limits.md)',
  SECRETS_FULL:
    'the cluster has too many imported secrets, or they are too large; delete unused ones with witan purge',
  SLOT_CHANGES_FULL:
    'the slot changes have reached the limit of earlier releases; upgrade all Coordinators',
  TRANSIT_KEYS_FULL: 'the cluster has too many transit keys; delete unused ones with witan purge',
  VOLUMES_FULL: 'the cluster has too many encrypted volumes; delete unused ones with witan purge',
  WITHDRAWALS_FULL:
    'the owner has withdrawn too many approvals under this manifest; update the manifest, which invalidates all pending approvals',
} as const;

/** The next step after a refusal at a limit; undefined for any other error. */
export function limitStepOf({ remoteCode, reason }: ErrorFields): string | undefined {
  const [, text] =
    Object.entries(LIMIT_ERRORS).find(([code]) => code === (remoteCode ?? reason)) ?? [];
  return text && splitErrorText(text)[1];
}
