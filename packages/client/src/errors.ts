/**
 * The errors of this package. The code identifies the failure, and the fields hold the expected and
 * found values. Text from the remote side is unverified and kept separate (`remoteCode`).
 */
import { CodedError, splitErrorText, type ErrorFields } from '@witan/core';
import { refusalText } from './refusals/errors.ts';

const ERRORS = {
  CLIENT_ENDPOINTS_INVALID: 'the endpoints are not a list of HOST:PORT addresses',
  CLIENT_UNREACHABLE:
    'timed out waiting for a Coordinator to serve the request; check the addresses, and each replica with witan status',
  CLIENT_ABORTED: 'the caller aborted the operation',
  CLIENT_COORDINATOR_REFUSED:
    'the Coordinator failed attestation; check that the manifest lists its measurement, and otherwise do not continue',
  CLIENT_EVIDENCE_REFUSED:
    "the Coordinator rejected this machine's evidence; check that the active manifest lists this workload's measurement and host data",
  CLIENT_CONFLICT:
    'another update was applied first; review it with witan history, then set the manifest again',
  CLIENT_REQUEST_REFUSED:
    'the Coordinator rejected the request; check the fields of the error, and upgrade this client if the cluster runs a newer version',
  CLIENT_CLUSTER_UNCONFIRMED:
    'the cluster has recovered without its owners, so its manifest may be outdated; run witan cluster confirm before you import or read a secret',
  CLIENT_NOT_PINNED: 'secrets are sent only to a verified cluster; run witan verify first',
  CLIENT_NO_MANIFEST:
    'the cluster has no manifest yet; set the first manifest with witan set if it is new, and otherwise restore a backup',
  CLIENT_NOT_SERVED:
    'the Coordinator cannot serve this client yet; check witan status, and if all replicas were lost, have the owners run witan recover',
  CLIENT_ANSWER_MALFORMED:
    "the Coordinator's response is malformed; check whether it runs a different version",
  CLIENT_ANSWER_INCONSISTENT: 'the response contradicts itself; do not trust this Coordinator',
  CLIENT_MARK_INVALID:
    "the response's high-water mark is missing or not signed by the cluster; do not trust the response, and try another replica",
  CLIENT_BELOW_FLOOR:
    'the response is older than a state that this client has seen; do not trust it, and ask the operators whether they restored a backup',
  CLIENT_HISTORY_FORKED:
    'the history differs from the one that this client has seen; do not trust the cluster, keep your files, and tell the other owners',
  CLIENT_LOG_INCONSISTENT:
    'the audit log does not extend the one that this client has seen; do not trust the cluster, keep your files, and tell the other owners',
  CLIENT_OTHER_CLUSTER:
    'the response is from a different cluster than expected; check the address, or pass --cluster new to the CLI if you expect a new cluster',
  CLIENT_FIRST_OWNERS_DIFFER:
    "the owners in the pods' initdata did not approve this cluster's first manifest; check the endpoint, and see docs/security/pod-binding.md",
  CLIENT_PIN_MISMATCH:
    'the root certificate or history key is not the pinned one; do not trust the response, because no owner-approved rotation leads to these keys',
  CLIENT_SEED_LINK_UNCHECKED:
    "cannot verify the owners' approval of a later history key; copy the cluster's record from an owner who followed the seed rotation, or run witan verify with an empty --config-dir",
  CLIENT_MANIFEST_INVALID:
    'the manifest in the response cannot be parsed; upgrade this client if the cluster runs a newer version',
  CLIENT_COORDINATOR_UNLISTED:
    'the manifest does not list the Coordinator that responded; add its reference values to the manifest, or try another replica',
  CLIENT_TRANSITION_INVALID:
    'the recorded transition differs from the requested change; do not trust the response, and try another replica',
  CLIENT_HISTORY_INVALID:
    'the history is not an unbroken chain signed by the cluster; do not trust the response, and try another replica',
  CLIENT_HISTORY_UNAPPROVED:
    "the Coordinator's history does not prove that this pod's owners approved its manifest; check that the pod connects to your cluster, and after a restore generate it again with --refuse-retired",
  CLIENT_CERTIFICATE_INVALID:
    'the certificate is malformed, expired, or for another key or name; do not use it, and try another replica',
  CLIENT_APPLICATION_DIFFERS:
    'the application or the Coordinators are not as in your files, as after a rollout or an upgrade; get the current file from its owners, review it, and pass it with --manifest',
  CLIENT_PORT_CLOSED:
    'the port does not admit this client; ask the owners to set witan.dev/ingress, and for PORT/clients to list your key in witan.dev/clients',
  CLIENT_POD_REFUSED:
    'the server is not an accepted pod of the workload, so nothing was sent; check that the address passes TLS through, and look for retired pods with witan doctor',
  CLIENT_POD_UNREACHABLE:
    'cannot open a TLS connection to the application; check the address, and that a pod is ready with witan doctor',
  CLIENT_STORE_FAILED:
    'cannot read or write the directory of known clusters; check its permissions',
  CLIENT_STORE_DAMAGED:
    'the record of a known cluster is corrupt; restore it from a backup, because rollback detection depends on it',
} as const;

/** All error codes of the client. */
export type ClientErrorCode = keyof typeof ERRORS;

/** An error of the client, with a code and details. */
export class ClientError extends CodedError<ClientErrorCode> {
  constructor(code: ClientErrorCode, fields: ErrorFields = {}, cause?: unknown) {
    super(code, ERRORS[code], textOf(code, fields), { fields, cause });
  }
}

/** Adds what the Coordinator's own code means. Its next step replaces the general one. */
function textOf(code: ClientErrorCode, { remoteCode, reason }: ErrorFields): string {
  const isRemote = code === 'CLIENT_REQUEST_REFUSED' || code === 'CLIENT_UNREACHABLE';
  const remote = isRemote ? refusalText(remoteCode ?? reason) : undefined;
  return remote === undefined ? ERRORS[code] : `${splitErrorText(ERRORS[code])[0]}: ${remote}`;
}

/** Codes for a response that must not be trusted, as opposed to an operational failure. */
const REFUSALS: ReadonlySet<ClientErrorCode> = new Set<ClientErrorCode>([
  'CLIENT_COORDINATOR_REFUSED',
  'CLIENT_ANSWER_INCONSISTENT',
  'CLIENT_MARK_INVALID',
  'CLIENT_BELOW_FLOOR',
  'CLIENT_HISTORY_FORKED',
  'CLIENT_LOG_INCONSISTENT',
  'CLIENT_OTHER_CLUSTER',
  'CLIENT_FIRST_OWNERS_DIFFER',
  'CLIENT_PIN_MISMATCH',
  'CLIENT_SEED_LINK_UNCHECKED',
  'CLIENT_COORDINATOR_UNLISTED',
  'CLIENT_TRANSITION_INVALID',
  'CLIENT_HISTORY_INVALID',
  'CLIENT_HISTORY_UNAPPROVED',
  'CLIENT_CERTIFICATE_INVALID',
  'CLIENT_APPLICATION_DIFFERS',
  'CLIENT_POD_REFUSED',
]);

/** Whether a code means that attestation or verification failed. */
export function isTrustFailure(code: ClientErrorCode): boolean {
  return REFUSALS.has(code);
}
