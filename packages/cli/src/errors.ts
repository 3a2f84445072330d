/** CLI errors, in one table for each exit code. Errors from other packages keep their own codes. */
import { CodedError, type CodedErrorOptions, type ErrorFields } from '@witan/core';
import { EXIT, type ExitCode } from './exit-codes.ts';

const FAILED_ERRORS = {
  CLI_CALLS_NOT_APPROVED:
    'the rules were not confirmed, or differ from those of the dry run, and nothing was sent; review them with --dry-run, and leave out a call with --except',
  CLI_LOGS_PENDING:
    'the pod is still starting, or its log was just rotated; use --follow, or try again in five minutes',
  CLI_DEPLOYMENT_REJECTED:
    'Kubernetes would reject the deployment, so the manifest was not changed; fix the errors above and rerun the command',
  CLI_ENDORSEMENTS_NOT_PUSHED:
    'some replicas did not take the bundle, or still lack endorsements; export a current bundle with the missing items, and push it with --owner-key to Coordinators of version 0.4.0 or later',
  CLI_ENDORSEMENTS_INCOMPLETE:
    'the bundle is incomplete, because some endorsements could not be fetched',
  CLI_FILE_NOT_WRITTEN:
    'cannot write the file; check the directory, its permissions and its free space',
  CLI_CHECK_FAILED:
    'the check did not pass; apply the fix and run witan check again, or attach its report to a bug report',
  CLI_FORWARDER_FAILED:
    'the forwarder pod did not start; grant the RBAC permissions in docs/install/kubernetes.md, or run witan in a pod of the cluster',
  CLI_HELM_FAILED: 'Helm failed; fix the error above, and rerun the command',
  CLI_HELM_RELEASE_TOO_LARGE:
    'the release is too large for Helm, which stores it in a Secret of at most 1 MiB, so nothing was signed; split the chart into several releases, or pass the output of helm template to witan deploy',
  CLI_KUBECTL_FAILED:
    'kubectl failed; fix the error that it reports, or check KUBECONFIG if it cannot reach the cluster',
  CLI_MANIFEST_NOT_RETAINED:
    'the cluster keeps only its last 64 manifests, and this machine has no copy; run the command where that generation or the next one was set, or choose a later generation',
  CLI_NO_PODS:
    'the namespace has no Coordinators of this name; find them with kubectl get pods -A, and pass --endpoint kubernetes:NAMESPACE/NAME',
  CLI_NO_SHARES:
    'no owner holds a recovery share; give owners the recovery role, and set recoveryThreshold in the manifest',
  CLI_REVISION_UNREADABLE:
    'a revision record is missing or has an unknown format; upgrade the CLI, or, if a recovery lost the record, deploy or upgrade the application first',
  CLI_OLD_PODS_RUNNING:
    'pods of the previous version are still running, and would lose their identity; finish the rollout or delete these pods, then rerun the command',
  CLI_OUTPUT_OUTDATED:
    'a generated file is out of date; run the command without --check, then review and approve the changes',
  CLI_RECREATE_REQUIRED:
    'a Pod or Job has changed or failed, and cannot be updated in place; wait for it to complete, or replace it with witan deploy -f FILES --recreate',
  CLI_REFERENCE_VALUES_UNAVAILABLE:
    'the cluster has no valid copy of the reference values; rerun witan install --apply on a machine that has them, or pass --reference-values',
  CLI_REMOVAL_DECLINED:
    'the removal was not confirmed, and nothing was sent; to keep those workloads, generate with --application NAME',
  CLI_SLOTS_PENDING:
    'the slots were changed, but timed out waiting for members to join or leave; start a replica for each vacant slot, and watch witan cluster members',
  CLI_STEP_FAILED:
    'a deployment step failed; fix the error above and rerun the command, which skips completed steps',
  CLI_UNHEALTHY: 'the cluster failed a health check',
  CLI_UPGRADE_BLOCKED:
    'the Coordinators cannot be replaced safely now; fix the cause that the message names, and rerun the command',
} as const;

const USAGE_ERRORS = {
  CLI_APPLICATION_CLASH:
    'a name or secret is already in use outside this application; choose another one (docs/deploy/applications.md)',
  CLI_APPLICATION_DROPPED:
    'the manifest lacks applications of the active one; save the active manifest with witan manifest and edit that, or remove them with witan application remove',
  CLI_APPLICATION_UNKNOWN: 'no application has this name; list them with witan application list',
  CLI_APPROVAL_UNREADABLE:
    'the file does not contain an approval; create one with witan approve --out FILE',
  CLI_BACKUP_NO_INSTALLATION:
    "cannot reproduce the backup's Coordinators; use the version of witan and the --settings that installed them, or restore into other ones (docs/operate/backup.md)",
  CLI_CALLS_INCOMPLETE:
    'some calls may not have been reported; wait until every workload has run on this version of Witan and all replicas are up, or give --allow-incomplete',
  CLI_CALL_NOT_ALLOWED:
    'the Service does not allow calls from this application; add the application to its annotation witan.dev/callers, and set that first',
  CLI_CERTIFICATE_KEY_EXISTS:
    'this certificate already has a key, which stays; renew with its earlier request, pass the output of witan secret get as --tls-key, or choose a new name for a new key',
  CLI_CERTIFICATE_REGRESSES:
    'the chain is older than the current one or lacks one of its names, and nothing was sent; check the file, or pass the named option',
  CLI_CERTIFICATE_UNUSABLE:
    'clients would refuse this key or chain, and nothing was sent; pass the full chain that the CA issued for the request of this certificate',
  CLI_CLUSTER_UNKNOWN:
    'the cluster is not in the configuration directory; check the ID, or add the cluster with witan verify',
  CLI_CONTEXT_UNKNOWN:
    'the context does not exist; list contexts with witan context, or create one: witan context set NAME --endpoint HOST:PORT',
  CLI_DOWNGRADE_REFUSED:
    'the update would undo a restriction that owners made; update or correct the reference values and the list of owners, or pass --allow-downgrade to witan generate, deploy, helm, rollback or upgrade',
  CLI_FILE_EXISTS: 'the file already exists; remove it, or choose another path',
  CLI_FILE_UNREADABLE: 'cannot read the file; check its path, permissions, size and content',
  CLI_FLOOR_UNKNOWN:
    'this machine has no floor for the cluster, so it cannot detect a rollback; run the command where the cluster was verified before, or pass --no-floor',
  CLI_GUEST_CONFIG_INVALID:
    'a guest cannot start or pull images with this cdh.toml; correct it, or replace it with the options in docs/install/network.md',
  CLI_GUEST_NOT_MEASURED:
    'the reference values do not cover this pod; change the pod, or measure its guest with witan evidence reference-values --into FILE',
  CLI_GUEST_TOO_SMALL:
    'the pod’s images cannot fit into the memory of its guest; raise its memory limit, or raise default_memory of its class and measure that again',
  CLI_GUEST_WITHOUT_GPU_EVIDENCE:
    'the measured guest does not serve the evidence of its GPUs; measure its class again with witan evidence reference-values --serve-evidence',
  CLI_GUEST_WITHOUT_SYSTEMD:
    'a guest without systemd, such as Kata’s GPU guests, cannot have encrypted volumes, and needs cgroup v2 for the mesh; remove witan.dev/encrypted-volumes, add the kernel parameter cgroup_no_v1=all, or use another runtime class',
  CLI_TAG_MOVED:
    'a local file gives an image tag another digest than the application has; correct or remove that entry, or pass --resolve-tags to look up the tags again',
  CLI_HELD_VALUE_NOT_ADOPTED:
    'only Kubernetes has these generated values, and the host has seen them, so nothing was changed; pass --adopt to hold them as they are, or --replace-secret to generate new ones',
  CLI_HELD_VALUE_CONFLICT:
    'these held values differ from the stored ones, so nothing was changed; pass the stored value again (for Helm, --reuse-values does), or name each secret with --keep-secret or --replace-secret',
  CLI_NAMESPACE_CHANGED:
    'the application runs in another namespace, so nothing was changed; pass its --namespace, give a second copy its own --application and workload names, or move it with --allow-namespace NAME',
  CLI_PROTECTION_DROPPED:
    'the change would weaken the application, so nothing was changed; restore the protection, or pass the option that the message names',
  CLI_HELD_VALUE_EXPOSED:
    'an object that the host reads has a copy of a held value, so nothing was changed; set the chart’s values so that only the Secret has it, for example with an existing Secret, or accept the copy with --expose-secret NAME',
  CLI_HELM_LOOKUP_UNTRUSTED:
    'the chart takes these fields from the cluster, where the host chooses them, so nothing was signed; set them in the values, or check them with --dry-run and pass --trust-lookup',
  CLI_HELM_MISSING: 'cannot start Helm; install Helm 3.13 or later, and put it on PATH',
  CLI_HELM_VALUES_UNAVAILABLE:
    'the previous values cannot be reused, because no revision records them or the given keys may not read them; pass all values with --values and --set, or pass --reset-values',
  CLI_IMAGES_INVALID: 'the image list is invalid; pass the images.json that npm run images wrote',
  CLI_IMAGE_UNKNOWN:
    'no image is known for this build; build the images with npm run images, or pass --image',
  CLI_INSTALLED_ALREADY:
    'the reference values file belongs to another installation; pass --upgrade-from FILE to upgrade it, or another --reference-values for a second installation',
  CLI_KATA_INVALID:
    'a file or setting of the Kata release is invalid; correct the setting with --drop-in, or see docs/install/reference-values.md',
  CLI_POD_IMAGE_UNSAFE:
    'the host could take over this pod VM image; build it again with the expected kernel parameters (docs/install/azure.md)',
  CLI_KEY_CLUSTER_INVALID:
    'the cluster ID in the key file is damaged; correct the line with the ID that witan verify prints on another machine',
  CLI_KATA_UNSAFE:
    'the host could run code in this guest; change the setting on the nodes, and here with --drop-in (docs/install/reference-values.md)',
  CLI_KEY_ONLY_SIGNS:
    'a signing command cannot decrypt shares, logs or volumes, or authenticate a connection; use a key file for this',
  CLI_KEY_LOCKED:
    'the private key is encrypted; enter the passphrase at a terminal, or set WITAN_PASSPHRASE_FILE or WITAN_PASSPHRASE_COMMAND',
  CLI_KEY_NOT_AN_OWNER:
    'the key does not belong to an owner with the required role; use the key of an owner in the active manifest, or pass --cluster new if the Coordinators were reinstalled',
  CLI_LOGS_NOT_ENCRYPTED:
    'the pod or container has no encrypted log; deploy it with --encrypt-logs, or use kubectl logs for the containers of Witan and those in witan.dev/logs',
  CLI_LOGS_NOT_FOR_KEY:
    'a log is encrypted to other readers; pass --key with the private key of someone who was a reader when the pod was deployed',
  CLI_KUBECTL_MISSING:
    'cannot start kubectl; install kubectl and put it on PATH, or pass --endpoint HOST:PORT',
  CLI_LOCKS_OWNERS_OUT:
    'this manifest can never be updated; add an owner with the update role, or pass --allow-no-updates',
  CLI_LOSS_NOT_ACCEPTED:
    'a restore loses every change after the backup, and nothing was sent; pass --accept-loss to continue',
  CLI_NOTHING_TO_TRUST:
    'no trusted manifest is available; pass the expected manifest with --manifest FILE',
  CLI_NOT_A_SHARE_OWNER:
    'the owner holds no recovery share; list the shareholders with witan share list',
  CLI_NOT_INSTALLED:
    'kubectl finds no Coordinators; install them with witan install --apply, or pass --reference-values',
  CLI_NO_ENDPOINT:
    'no Coordinator endpoint is configured; pass --endpoint or --context, or set WITAN_ENDPOINTS',
  CLI_NO_FLOOR_KEEPER:
    'these Coordinators have no floor keeper; configure floorKeeper in their initdata (docs/operate/floor-keeper.md)',
  CLI_POLICY_MISSING:
    'the file contains no guest policy; generate the pod without --no-policy, and pass the generated YAML or initdata',
  CLI_PORT_TAKEN: 'the port is already in use; pass another --port, or 0 for any free port',
  CLI_PREPARED_STALE:
    'the file was prepared for another change, or the cluster has changed since; rerun witan approve --prepare FILE, and sign the new bytes',
  CLI_PROPOSAL_UNKNOWN: 'no such change is pending; list pending changes with witan approvals',
  CLI_REFERENCE_VALUES_INVALID:
    'the reference values file is invalid; create it with witan evidence reference-values (docs/install/reference-values.md)',
  CLI_RESTORE_OTHER_INSTALLATION:
    "the backup's manifest does not list these Coordinators, and nothing was sent; approve one that does with --manifest and --owner-key, or reinstall the backup's own with witan backup extract",
  CLI_RESTORE_SLOTS_MISSING:
    'a restore needs an endpoint for every slot, and nothing was sent; start all replicas of the installation, and pass all endpoints',
  CLI_RESTORE_TARGET_IN_USE:
    'these Coordinators already serve a cluster, and nothing was sent; restore into a new installation with empty volumes',
  CLI_SECRETS_MISSING:
    'nothing was applied, because pods need secrets that have no value; import them with witan secret set, or leave a Secret to the host with held: false in the --config file',
  CLI_SECRET_DIFFERS:
    'your value or salt file differs from the proposal, and nothing was signed; compare them with the proposer, or use a new salt file to propose another value',
  CLI_SECRET_UNKNOWN: 'no workload uses this secret; check the name against the active manifest',
  CLI_SEED_COMMITMENT_DIFFERS:
    "the cluster's next seed does not match the given commitment; compare the commitment in witan rotate status with the other owners",
  CLI_MESH_CA_INCOMPLETE:
    'a mesh CA has lost records, so this update would also lock out the pods of other applications until they renew or restart; first run the steps of witan rotate mesh-ca, or set WITAN_LOCK_OUT_OTHER_APPLICATIONS=true if the update cannot wait',
  CLI_PODS_TOO_OLD:
    'running pods of version 0.3.0 or earlier cannot follow a seed rotation under this manifest, and would stop renewing; deploy these workloads with this version and retry five minutes later, or pass --strand-old-pods and replace their pods afterwards',
  CLI_SEED_NOT_PREPARED:
    'the cluster has not recorded a next seed yet; run witan rotate seed prepare, and wait until witan rotate status shows the commitment',
  CLI_SIGNATURE_INVALID:
    'the signature does not match the prepared bytes; sign exactly those bytes, with the command in the .txt file next to them',
  CLI_SIGNER_FAILED:
    'the signing command did not return a public key or a valid signature; run it yourself with the argument public-key or sign, and see docs/operate/signing-command.md',
  CLI_SIMULATED_KEYS_MISSING:
    'the simulated TEE keys of the running pods are missing; fetch them: kubectl get secret witan-simulated-tee -o json > witan-simulated-tee.json',
  CLI_SLOT_UNKNOWN: 'the cluster has no such slot; list the slots with witan cluster members',
  CLI_OWNERS_NEEDED:
    'a deploy key may not make this change; add --propose to ask the owners, or have them run the command',
  CLI_THRESHOLD_NOT_MET:
    'too few owners have approved; pass more --owner-key options, or collect approvals with witan approve',
  CLI_TOKEN_FAILED:
    'the PKCS #11 token did not return a public key or signature; check the token with pkcs11-tool',
  CLI_USAGE: 'invalid usage; see --help',
  CLI_VOLUME_NO_LABEL:
    'the image has no intact volume label; use a copy of the whole block device of the claim',
  CLI_VOLUME_UNKNOWN: 'the cluster has no volume with this name; see witan volume list',
} as const;

const REFUSED_ERRORS = {
  CLI_BACKUP_FOREIGN:
    'the backup is not signed by the verified cluster; use a backup that was taken after the last seed rotation (docs/operate/backup.md)',
  CLI_BACKUP_ROOT_OUTDATED:
    'the backup is from before a root CA rotation, so clients and pods would reject the restored cluster; use a later backup, or restore with an empty --config-dir and replace all pods (docs/operate/backup.md)',
  CLI_CLUSTER_SIMULATED:
    'with --strict, a key without a cluster ID does not accept a simulated cluster; if you do want this trial, pass --cluster with its ID',
  CLI_KEY_OF_OTHER_CLUSTER:
    'the key file names another cluster; check the endpoint, or create a separate key for this cluster with witan owner create',
  CLI_REFERENCE_VALUES_UNAPPROVED:
    'too few owners have signed the published reference values; get the file from the owner who installed the cluster, review it, and pass --reference-values',
  CLI_CLUSTER_FILE_OUTDATED:
    'the Coordinators are not those of the cluster file; if they were upgraded, ask an owner for a new file from witan context export',
  CLI_CLUSTER_NOT_OWNED:
    'the active manifest does not go back to a retained one that your key approved; get the active manifest from another owner, run witan verify --manifest FILE first, and in a pipeline keep the configuration directory between runs',
  CLI_HELM_REVISION_UNSIGNED:
    'no retained record matches this revision in Helm’s storage, so nothing was changed; install its chart and values with witan helm upgrade',
  CLI_OTHER_FIRST_OWNERS:
    'these Coordinators were installed for other owners, and have stored nothing; restart them, and install them with the --owner keys of the first manifest',
  CLI_POLICY_REFUSES: 'the guest policy denies a request',
  CLI_QUORUM_WOULD_BE_LOST:
    'the leader would refuse this manifest, because too few running replicas meet it; update or restart the named replicas first',
  CLI_RECEIPT_REFUSED:
    'the receipt failed verification; do not rely on it, and compare it with a new one from witan receipt get',
  CLI_SHARE_MISMATCH:
    'the share is not the one that was issued to its owner; fetch the latest share with witan share get, and decrypt it again',
  CLI_LOGS_DAMAGED:
    'parts of the log are forged, missing or out of order, and only authentic lines were printed; get another copy of the log, and check the collector and the node (docs/operate/logs.md#findings)',
  CLI_VERIFICATION_FAILED:
    'verification failed; do not trust this deployment until the failed checks are explained',
  CLI_VOLUME_DAMAGED:
    'some sectors failed authentication and were written as zeros; use another copy of the disk, or repair the output with e2fsck',
  CLI_VOLUME_UNVERIFIED:
    'the image does not come from a cluster that this machine has verified; pass the --config-dir of an owner who has verified it, or --unverified to accept files that may be forged',
} as const;

const CONFLICT_ERRORS = {
  CLI_HELM_BUSY:
    'Helm is changing this release; wait for it, or, if it was killed, delete its revision with the command that the message names',
  CLI_MANIFEST_NOT_ACTIVE:
    'the cluster is serving, but not with the approved manifest; check it with witan manifest, and set the approved one with witan set',
  CLI_TRANSITION_STALE:
    'the update is not based on the latest transition; review the changes with witan history, then retry',
} as const;

const UNSAFE_ERRORS = {
  CLI_STOP_UNSAFE:
    'stopping this replica now would risk the quorum; retry when the other replicas are ready, or pass --wait SECONDS',
} as const;

const WAITING_ERRORS = {
  CLI_APPROVALS_PENDING:
    'other owners must approve the change; they can run the same command, or witan approve --proposal ID',
  CLI_OLD_PODS_ACCEPTED:
    'the update is applied, but the previous version stays accepted, because these pods still run it; replace them and run the command again, or run witan application retire',
  CLI_PREVIOUS_VALUES_ACCEPTED:
    'the update is applied, but the previous guest image or minimum TCB is still accepted, because these pods were not replaced; restart them on updated nodes, and rerun the command with --upgrade-done',
  CLI_RECOVERY_WAITING: 'the cluster is still sealed',
  CLI_UPGRADE_WAITING:
    'the next step needs other owners or another tool; do what the message says, and rerun the command',
} as const;

const UNCONFIRMED_ERRORS = {
  CLI_NOT_KEPT:
    'the change is active, but the host can roll it back: no floor keeper has confirmed it; restore the connection to etcd, and check with witan floor get',
} as const;

const TABLES: readonly (readonly [ExitCode, Partial<Record<CliErrorCode, string>>])[] = [
  [EXIT.failed, FAILED_ERRORS],
  [EXIT.usage, USAGE_ERRORS],
  [EXIT.refused, REFUSED_ERRORS],
  [EXIT.conflict, CONFLICT_ERRORS],
  [EXIT.unsafe, UNSAFE_ERRORS],
  [EXIT.waiting, WAITING_ERRORS],
  [EXIT.unconfirmed, UNCONFIRMED_ERRORS],
];

/** Error codes of the CLI. */
export type CliErrorCode =
  | keyof typeof FAILED_ERRORS
  | keyof typeof USAGE_ERRORS
  | keyof typeof REFUSED_ERRORS
  | keyof typeof CONFLICT_ERRORS
  | keyof typeof UNSAFE_ERRORS
  | keyof typeof WAITING_ERRORS
  | keyof typeof UNCONFIRMED_ERRORS;

/** Options of a CLI error. */
export interface CliErrorOptions extends CodedErrorOptions {
  /** Names that the user may have meant instead of one that does not exist. */
  readonly nearest?: readonly string[];
}

/** A CLI error, with the expected and the found value. */
export class CliError extends CodedError<CliErrorCode> {
  readonly nearest: readonly string[];
  readonly exitCode: number;

  constructor(
    code: CliErrorCode,
    ...details: [options?: CliErrorOptions] | [message: string, options?: CliErrorOptions]
  ) {
    const [exitCode = EXIT.failed, table] = TABLES.find(([, one]) => code in one) ?? [];
    super(code, table?.[code] ?? code, ...details);
    // A failed step passes on the exit code of its own error.
    this.exitCode = code === 'CLI_STEP_FAILED' ? Number(this.fields['exitCode']) : exitCode;
    const [first, second] = details;
    this.nearest = (typeof first === 'string' ? second : first)?.nearest ?? [];
  }
}

/** @param fields the option, its allowed values and the given value */
export function wrongOption(fields: ErrorFields): CliError {
  return new CliError('CLI_USAGE', 'invalid option', { fields });
}

/**
 * @param fields the option and its allowed values
 * @param next for an option that only the cluster's state requires, which the help cannot explain
 */
export function missingOption(fields: ErrorFields, next: string = 'see --help'): CliError {
  return new CliError('CLI_USAGE', `missing option; ${next}`, { fields });
}

/** An error that names the place in reference values. */
export function invalidValues(path: string, expected: string, found: string): CliError {
  const fields = { path, expected, found };
  const message = 'the reference values are not valid';
  return new CliError('CLI_REFERENCE_VALUES_INVALID', message, { fields });
}
