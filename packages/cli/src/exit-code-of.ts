/** The exit code for an error. */
import { ClientError, isTrustFailure } from '@witan/client';
import { CodedError } from '@witan/core';
import { CliError } from './errors.ts';
import {
  EXIT_CONFLICT,
  EXIT_FAILED,
  EXIT_NOT_KEPT,
  EXIT_REFUSED,
  EXIT_UNSAFE,
  EXIT_USAGE,
  EXIT_WAITING,
} from './exit-codes.ts';
import { ProblemsError } from './problems.ts';

/** Codes of errors that say that a file or an option is wrong. */
const INPUT_PREFIXES = [
  'MANIFEST_',
  'KUBERNETES_',
  'IMAGE_REFERENCE_',
  'IMAGE_SETTING_',
  'KEYS_',
  'ID_',
  'BYTES_',
  'RECEIPT_',
  'REFERENCE_VALUES_',
  'LAUNCH_',
];

export function exitCodeOf(error: unknown): number {
  if (error instanceof ProblemsError) return exitCodeOf(error.first);
  if (error instanceof ClientError) return exitCodeOfClient(error);
  if (error instanceof CliError) {
    const refusals: readonly string[] = [
      'CLI_VERIFICATION_FAILED',
      'CLI_CLUSTER_NOT_OWNED',
      'CLI_HELM_REVISION_UNSIGNED',
      'CLI_SHARE_MISMATCH',
      'CLI_BACKUP_FOREIGN',
      'CLI_BACKUP_ROOT_OUTDATED',
      'CLI_OTHER_FIRST_OWNERS',
      'CLI_RECEIPT_REFUSED',
      'CLI_POLICY_REFUSES',
      'CLI_QUORUM_WOULD_BE_LOST',
      'CLI_VOLUME_UNVERIFIED',
      'CLI_VOLUME_DAMAGED',
    ];
    // Pass on the exit code of the failed step.
    if (error.code === 'CLI_STEP_FAILED') return Number(error.fields['exitCode']);
    if (refusals.includes(error.code)) return EXIT_REFUSED;
    if (error.code === 'CLI_TRANSITION_STALE') return EXIT_CONFLICT;
    if (error.code === 'CLI_MANIFEST_NOT_ACTIVE') return EXIT_CONFLICT;
    if (error.code === 'CLI_APPROVALS_PENDING') return EXIT_WAITING;
    if (error.code === 'CLI_HELM_BUSY') return EXIT_CONFLICT;
    if (error.code === 'CLI_NOT_KEPT') return EXIT_NOT_KEPT;
    if (error.code === 'CLI_STOP_UNSAFE') return EXIT_UNSAFE;
    if (error.code === 'CLI_RECOVERY_WAITING' || error.code === 'CLI_UPGRADE_WAITING')
      return EXIT_WAITING;
    const failures: readonly string[] = [
      'CLI_FILE_NOT_WRITTEN',
      'CLI_ENDORSEMENTS_INCOMPLETE',
      'CLI_NO_SHARES',
      'CLI_FORWARDER_FAILED',
      'CLI_KUBECTL_FAILED',
      'CLI_HELM_FAILED',
      'CLI_REFERENCE_VALUES_UNAVAILABLE',
      'CLI_DEPLOYMENT_REJECTED',
      'CLI_OLD_PODS_RUNNING',
      'CLI_RECREATE_REQUIRED',
      'CLI_MANIFEST_NOT_RETAINED',
      'CLI_REMOVAL_DECLINED',
      'CLI_CALLS_NOT_APPROVED',
      'CLI_NO_PODS',
      'CLI_OUTPUT_OUTDATED',
      'CLI_SLOTS_PENDING',
      'CLI_UNHEALTHY',
      'CLI_UPGRADE_BLOCKED',
    ];
    return failures.includes(error.code) ? EXIT_FAILED : EXIT_USAGE;
  }
  if (!(error instanceof CodedError)) return EXIT_FAILED;
  const code = String(error.code);
  if (code.startsWith('ENDORSEMENTS_')) return exitCodeOfEndorsements(code);
  if (code === 'IMAGE_DIGEST_DIFFERS' || code === 'BACKUP_INVALID') return EXIT_REFUSED;
  return INPUT_PREFIXES.some((prefix) => code.startsWith(prefix)) ? EXIT_USAGE : EXIT_FAILED;
}

function exitCodeOfEndorsements(code: string): number {
  if (code === 'ENDORSEMENTS_UNVERIFIED') return EXIT_REFUSED;
  const inputs: readonly string[] = [
    'ENDORSEMENTS_OPTION_INVALID',
    'ENDORSEMENTS_FILE',
    'ENDORSEMENTS_TOO_LARGE',
    'ENDORSEMENTS_ANSWER_UNUSABLE',
    'ENDORSEMENTS_BUNDLE_MALFORMED',
    'ENDORSEMENTS_BUNDLE_UNKNOWN_ITEM',
  ];
  return inputs.includes(code) ? EXIT_USAGE : EXIT_FAILED;
}

function exitCodeOfClient(error: ClientError): number {
  if (error.code === 'CLIENT_CONFLICT') return EXIT_CONFLICT;
  if (error.code === 'CLIENT_ENDPOINTS_INVALID') return EXIT_USAGE;
  const refusals: readonly string[] = ['CLIENT_EVIDENCE_REFUSED', 'CLIENT_REQUEST_REFUSED'];
  if (isTrustFailure(error.code) || refusals.includes(error.code)) return EXIT_REFUSED;
  return EXIT_FAILED;
}
