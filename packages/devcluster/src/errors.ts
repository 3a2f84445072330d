/** Errors of development clusters. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  DEVCLUSTER_DIRECTORY_NOT_WRITTEN: 'cannot write the directory; choose another with --directory',
  DEVCLUSTER_DRILL_FAILED: 'a security drill failed; keep its files and report it',
  DEVCLUSTER_EXISTS: 'a development cluster is already running here; stop it with witan dev down',
  DEVCLUSTER_FILES_INCOMPLETE:
    "the stopped cluster's files are incomplete; restore them, or remove the cluster with witan dev down",
  DEVCLUSTER_INTERRUPTED: 'interrupted, and all started processes were stopped',
  DEVCLUSTER_KEY_BROKER_PORT:
    'a port for the key broker is invalid or in use; pass another port to --key-broker',
  DEVCLUSTER_KEPT_DIFFERS:
    'the stopped cluster in this directory has different options; omit the option to resume it, remove it with witan dev down, or choose another --directory',
  DEVCLUSTER_NOT_RUNNING:
    'no development cluster runs in this directory; start one with witan dev up',
  DEVCLUSTER_PORT_TAKEN:
    "a replica's port is in use; stop the program that uses it, and rerun witan dev up",
  DEVCLUSTER_START_FAILED: 'the development cluster did not start',
  DEVCLUSTER_SLOT_UNKNOWN: 'the cluster has no such slot',
  DEVCLUSTER_STATE_UNREADABLE:
    'cluster.json cannot be read; stop its processes and remove the directory',
  DEVCLUSTER_STEP_FAILED: 'a step failed or timed out',
  DEVCLUSTER_TEE_UNKNOWN: 'unknown TEE type',
} as const;

/** Error codes of development clusters. */
export type DevClusterErrorCode = keyof typeof ERRORS;

/** A development cluster error, with the expected and the found value. */
export class DevClusterError extends CodedError<DevClusterErrorCode> {
  constructor(code: DevClusterErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}
