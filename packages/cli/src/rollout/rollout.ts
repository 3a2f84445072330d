/**
 * The rollout of `witan deploy`, `helm upgrade` and `helm rollback`. It validates first, only adds
 * to the manifest until the new pods run, and then retires the old ones (I16).
 */
import { clusterId, describeError } from '@witan/core';
import type { Updated } from '../approvals/submit.ts';
import type { KubeObject } from '../kubernetes/objects.ts';
import { moveToCluster, recordCluster } from '../owner-keys/cluster-line.ts';
import { keysIn } from '../workspace/stored.ts';
import { showLastLines } from './last-lines.ts';
import { applyAdmissionPolicy, copySimulatedKeys } from './namespaces.ts';
import { digestOf } from './old-pods.ts';
import { deleteRecreated, type Plan } from './plan.ts';
import { withCluster, writeActive, type Session } from './session.ts';
import { switchToRecreate } from './strategy.ts';
import { waitForPods } from './wait.ts';

/** The steps of a rollout in the Coordinators. */
export interface ManifestSteps {
  /** Undefined for the workloads that belong to none. */
  readonly application: string | undefined;
  /** Whether a deploy key signs. Its job has no rights outside the application's namespaces. */
  readonly isDeployer?: boolean;
  /** The namespace of each new pod, by the digest of its initdata. */
  readonly pods: ReadonlyMap<string, string>;
  /** Shows the change, and adds the new pods to the manifest. */
  readonly add: (session: Session, isDryRun: boolean) => Promise<Updated>;
  /** Checks what owners can supply only once the manifest is active. */
  readonly require?: (session: Session) => Promise<void>;
  /** Runs between the apply and the wait. */
  readonly unblock?: (session: Session, objects: readonly KubeObject[]) => Promise<void>;
  /** @param isUndone whether Kubernetes is back at the previous revision */
  readonly fail?: (session: Session, isUndone: boolean) => Promise<void>;
  readonly retire?: (session: Session, waits: boolean) => Promise<Retired>;
}

/** The steps of a rollout in Kubernetes. */
export interface ApplySteps {
  /** Everything that can fail before the manifest changes. */
  readonly validate: () => Promise<Plan>;
  readonly apply: (plan: Plan) => Promise<void>;
  /** After `apply` has failed: whether it has restored the previous revision. */
  readonly isUndone?: () => Promise<boolean>;
  /** Objects whose pods the rollout does not wait for. */
  readonly hooks?: readonly KubeObject[];
  /** The command that returns to the previous revision, if there is one. */
  readonly rollback?: string | undefined;
  readonly isDryRun: boolean;
  readonly waits: boolean;
  /** Whether the pods need the Secret of a simulated TEE. */
  readonly isSimulated: boolean;
}

/** The end of a rollout. */
export interface Retired {
  readonly generation: number | undefined;
  /** The pods for which an earlier version stays accepted. */
  readonly oldPods: readonly string[];
}

/** The result of a rollout. */
export interface RolledOut {
  /** Names the cluster, which may have been new. */
  readonly session: Session;
  readonly updated: Updated;
  readonly retired?: Retired | undefined;
}

/** A dry run takes the same path until the first signature. @throws CliError, ClientError */
export async function rollOut(
  opened: Session,
  manifest: ManifestSteps,
  kubernetes: ApplySteps,
): Promise<RolledOut> {
  const plan = await kubernetes.validate();
  const updated = await manifest.add(opened, kubernetes.isDryRun);
  if (kubernetes.isDryRun) return { session: opened, updated };
  const session = withCluster(opened, updated);
  const { steps, workspace, version } = session;
  await writeActive(session, updated);
  // The key that this workspace has created belongs to the cluster from its first manifest on.
  const bind = opened.workspace.cluster.cluster === 'new' ? moveToCluster : recordCluster;
  if (updated.generation === 1)
    for (const path of await keysIn(workspace.directory))
      await bind(path, clusterId(updated.json.clusterId));
  for (const { owner, file } of updated.json.recovery?.shares ?? [])
    steps.noteOnce(`Recovery share of ${owner}: ${file}`);
  try {
    await manifest.require?.(session);
    if (kubernetes.isSimulated)
      await copySimulatedKeys(steps, workspace, [...manifest.pods.values()]);
    if (manifest.application !== undefined && !manifest.isDeployer)
      await applyAdmissionPolicy(steps, version);
    await deleteRecreated(steps, plan);
    await switchToRecreate(steps, plan.apply);
    await kubernetes.apply(plan);
  } catch (error) {
    if (!steps.context.signal.aborted) await restore(session, manifest, kubernetes);
    await showLastLines(session, [...plan.apply, ...(kubernetes.hooks ?? [])]);
    throw error;
  }
  await manifest.unblock?.(session, plan.apply);
  const digests = new Map(manifest.pods);
  for (const hook of kubernetes.hooks ?? []) digests.delete(digestOf(hook));
  if (kubernetes.waits) {
    await waitForPods(steps, { objects: plan.apply, digests }).catch(async (error: unknown) => {
      await showLastLines(session, plan.apply);
      if (kubernetes.rollback !== undefined)
        steps.noteOnce(`To return to the previous revision: ${kubernetes.rollback}`);
      throw error;
    });
  }
  return { session, updated, retired: await manifest.retire?.(session, kubernetes.waits) };
}

/** Its own failure, such as a missing approval, must not hide that of the apply. */
async function restore(
  session: Session,
  manifest: ManifestSteps,
  kubernetes: ApplySteps,
): Promise<void> {
  try {
    await manifest.fail?.(session, (await kubernetes.isUndone?.()) === true);
  } catch (error) {
    session.steps.noteOnce(`Warning: the failed revision stays accepted: ${describeError(error)}`);
  }
}
