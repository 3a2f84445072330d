/** The owners' part of an upgrade: reads the cluster, and approves changes with their keys. */
import { join } from 'node:path';
import {
  ClientError,
  type Client,
  type MembersAnswer,
  type SettledDeployment,
} from '@witan/client';
import { epoch, fromUtf8, slotName, utf8 } from '@witan/core';
import { approvalRule, TRANSITIONS_MAX, type ValidatedManifest } from '@witan/manifest';
import { storeManifest } from '../../applications/history.ts';
import { manifestChange, slotChange, type Change } from '../../approvals/change.ts';
import { sendEach } from '../../approvals/one-by-one.ts';
import { secondsOf } from '../../approvals/signing.ts';
import { approveWith, ownersOf } from '../../checks/owner-keys.ts';
import { trusted, type TrustOptions } from '../../trust/trust.ts';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { exists, writeOutput } from '../../files.ts';
import { DEPLOY_DIRECTORY } from '../../workspace/file-names.ts';
import { shellWord } from '../../output/shell-word.ts';
import { requireKept } from '../../output/kept.ts';
import { KubernetesPods } from '../../kubectl/pods.ts';
import { formatManifest } from '../../manifests/manifest-text.ts';
import { openSigners, type Signer } from '../../owner-keys/signer.ts';
import { inCluster } from '../../protections/cluster-items.ts';
import type { Documents } from '../../protections/documents.ts';
import { reviewOfUpdate, showReview } from '../../protections/review.ts';
import { parseStored } from '../../manifests/manifest-file.ts';
import { allowingForSkew } from '../../checks/clocks.ts';
import { refuseLastGenerations } from '../../checks/last-generation.ts';

/** Options for reaching the cluster and signing. */
export interface OwnerOptions extends TrustOptions {
  readonly ownerKey?: readonly string[];
  readonly out: string;
}

/** The cluster at one moment, and a client of it. */
export interface ClusterState {
  readonly client: Client;
  readonly deployment: SettledDeployment;
  readonly members: MembersAnswer;
}

/** The key that `witan deploy` creates by default. */
const DEPLOY_KEY = join(DEPLOY_DIRECTORY, 'keys', 'owner.key.pem');

/** The manifest with other Coordinators, formatted as `witan generate` does. */
export function withCoordinators(
  { bytes }: ValidatedManifest,
  coordinators: readonly unknown[],
): ValidatedManifest {
  const document = { ...(JSON.parse(fromUtf8(bytes)) as object), coordinators };
  return parseStored(utf8(formatManifest(document)));
}

/** The error for a step that somebody else has to take. */
export function waiting(reason: string, nextStep: string): CliError {
  return new CliError('CLI_UPGRADE_WAITING', `${reason}; ${nextStep}, then rerun this command`);
}

/** The owners whose keys this command has. */
export class Owners {
  readonly #context: CommandContext;
  readonly #options: OwnerOptions;
  #signers: readonly Signer[] | undefined;
  #hasReviewed = false;

  constructor(context: CommandContext, options: OwnerOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Each call finds the pods again, because the previous step may have replaced them. */
  async withNewTunnels<Value>(use: (context: CommandContext) => Promise<Value>): Promise<Value> {
    const { env, signal, printer } = this.#context;
    const kubernetes = new KubernetesPods(env, signal, (text) => printer.note(text));
    kubernetes.kubeContext = this.#context.kubernetes.kubeContext;
    const clients: Client[] = [];
    try {
      return await use({ ...this.#context, kubernetes, clients });
    } finally {
      for (const client of clients) client.close();
      kubernetes.close();
    }
  }

  withCluster<Value>(use: (state: ClusterState) => Promise<Value>): Promise<Value> {
    return this.withNewTunnels(async (context) => {
      const { client } = await trusted(context, this.#options);
      const deployment = await client.getDeployment();
      if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
      return await use({ client, deployment, members: await client.getMembers() });
    });
  }

  /** Opens the keys once. @throws CliError CLI_KEY_NOT_AN_OWNER; KeysError */
  async signers(manifest: ValidatedManifest): Promise<readonly Signer[]> {
    const paths = this.#options.ownerKey ?? ((await exists(DEPLOY_KEY)) ? [DEPLOY_KEY] : []);
    this.#signers ??= await openSigners(this.#context, paths);
    const others = this.#signers.filter((one) => !mayApprove(one, manifest, 'membership'));
    ownersOf(others, manifest, { othersFollow: true });
    return this.#signers;
  }

  /** Shows what a new manifest changes (I13). */
  review(
    { deployment }: Pick<ClusterState, 'deployment'>,
    next: ValidatedManifest,
    documents: Documents,
  ): void {
    const update = reviewOfUpdate(deployment.manifest, next, documents);
    const review = inCluster(update, deployment, next, documents);
    const { printer } = this.#context;
    // The second manifest of a run only removes the Coordinators that the first one replaced.
    if (this.#hasReviewed && !printer.isVerbose && !review.items.some(({ isNew }) => isNew))
      for (const line of review.advice) printer.note(`${line}\n`);
    else showReview(this.#context, review);
    this.#hasReviewed = true;
  }

  /** @throws CliError CLI_UPGRADE_WAITING if other owners have to approve */
  async setManifest(
    state: ClusterState,
    next: ValidatedManifest,
    documents: Documents,
  ): Promise<void> {
    const { clusterId, transitionHash: previousTransition, manifest } = state.deployment;
    // Earlier generations are not held back, because only an upgrade lifts the limit.
    if (state.deployment.mark.generation === TRANSITIONS_MAX)
      await refuseLastGenerations({ ...state, context: this.#context }, next);
    const path = join(this.#options.out, 'proposed-manifest.json');
    await writeOutput({ path, content: next.bytes });
    this.review(state, next, documents);
    for (const one of [manifest, next])
      await storeManifest(this.#context, this.#options, state.deployment, one);
    const change = manifestChange({ clusterId, previousTransition }, next, manifest);
    await this.#approve(
      state,
      change,
      `witan approve --manifest ${shellWord(path)} --owner-key KEY`,
    );
  }

  /** @throws CliError CLI_UPGRADE_WAITING if other owners have to approve */
  async setSlots(state: ClusterState, slots: readonly string[]): Promise<void> {
    const { clusterId, transitionHash: previousTransition, slotChanges } = state.members;
    const place = {
      clusterId,
      previousTransition,
      epoch: epoch(state.members.epoch),
      number: slotChanges.at(-1)?.number ?? 0,
    };
    const change = slotChange(place, state.members.slots.map(slotName), slots.map(slotName));
    await this.#approve(
      state,
      change,
      `witan cluster scale ${slots.length} --propose --owner-key KEY`,
    );
  }

  /** @param propose the command with which an owner proposes the same change */
  async #approve(
    { client, deployment: { manifest } }: ClusterState,
    change: Change,
    propose: string,
  ): Promise<void> {
    const { printer } = this.#context;
    const action = change.role;
    const signers = (await this.signers(manifest)).filter((one) =>
      mayApprove(one, manifest, action),
    );
    const keys = ownersOf(signers, manifest, { action, othersFollow: true });
    if (keys.length === 0) {
      const { role, threshold } = approvalRule(manifest, action);
      throw waiting(
        `no key with the role ${role} was given`,
        `pass --owner-key, or have ${threshold} such owners run ${propose}`,
      );
    }
    const approvals = await approveWith(
      keys,
      change.content,
      allowingForSkew(this.#context, secondsOf('7d')),
    );
    const { inEffect, count, needed } = await sendEach(client, change, approvals);
    if (!inEffect) {
      throw waiting(
        `${count} of ${needed} owners have approved this step`,
        `have the others run witan approve --proposal ${change.proposal} --owner-key KEY`,
      );
    }
    // Stores the new manifest, which the next step verifies the Coordinators against.
    await client.getDeployment();
    await requireKept(printer, client, false);
    printer.note(`${change.done}.\n`);
  }
}

function mayApprove(
  { fingerprint }: Signer,
  manifest: ValidatedManifest,
  action: Change['role'],
): boolean {
  const { role } = approvalRule(manifest, action);
  return manifest.owners.some((one) => one.fingerprint === fingerprint && one.roles.includes(role));
}
