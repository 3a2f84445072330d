/** Submits owners' shares and reports the result, for `witan recover` and `backup restore`. */
import { hardwareOf } from '@witan/attestation';
import {
  ClientError,
  type Client,
  type PinnedDeployment,
  type SettledDeployment,
  type ShareSubmission,
  type SubmittedShare,
} from '@witan/client';
import type { ClusterId } from '@witan/core';
import { encodeShare, type RecoveryShare } from '@witan/keys';
import { FLOOR_KEEPER_GIVEN_UP, isLossName, type ValidatedManifest } from '@witan/manifest';
import { parseAccepted, readManifestFile } from '../manifests/manifest-file.ts';
import { openSigners } from '../owner-keys/signer.ts';
import { unknownSlot } from '../unknown-name.ts';
import type { TrustOptions } from '../trust/trust.ts';
import { timeoutMsOf, type CommandContext } from '../context.ts';
import { CliError, wrongOption } from '../errors.ts';
import { SIMULATED_WARNING, type Output } from '../output/printer.ts';
import { ownerNames } from '../trust/recoveries.ts';
import { describeProgress, progressToJson, type NameOf } from './progress-text.ts';
import { approvedManifest, showApproved } from './approved-manifest.ts';
import {
  decryptedState,
  newestState,
  placeholderFor,
  type RecoveredState,
} from './recovered-state.ts';
import { refuseStaleManifest } from './stale-manifest.ts';
import type { GivenShares } from '../shares/given-shares.ts';
import { furthestView, watchRecovery, type RecoveryObservation } from './watch.ts';
import { connect, expectationsOf, storeOf } from '../trust/connect.ts';

/** Options of `witan recover`. */
export interface RecoverOptions extends TrustOptions {
  readonly share?: readonly string[];
  readonly key?: readonly string[];
  readonly ownerKey?: readonly string[];
  readonly previous?: string;
  readonly initdata?: readonly string[];
  readonly acceptMissing?: readonly string[];
  /** False for `--no-floor`. */
  readonly floor?: boolean;
  readonly wait?: string;
  readonly status?: boolean;
}

const WAIT_SECONDS_MAX = 86_400;

export function warnUnused({ printer }: CommandContext, option: string, reason: string): void {
  printer.note(`Warning: ${option} has no effect: ${reason}.\n`);
}

/** A backup to recover, instead of the replicas' disks. */
export interface Restore {
  readonly state: RecoveredState;
  /**
   * Uploads it to the Coordinators in this manifest, just before the first share.
   *
   * @returns what to do once the cluster serves
   */
  readonly send: (trusted: ValidatedManifest) => Promise<string>;
}

/** Submits the shares, waits for the recovery, and wipes them. */
export async function recoverWith(
  context: CommandContext,
  options: RecoverOptions,
  { clusterId, shares }: GivenShares,
  restore?: Restore,
): Promise<void> {
  try {
    const waitMs = waitMsOf(options);
    const plan = await planOf(context, options, clusterId);
    const client = await connect(context, options, plan.manifest.coordinators, plan.expected);
    try {
      const session = { context, client, plan, options, shares };
      const { reviewed, nextManifest } = await approve(session, restore?.state);
      const next = (await restore?.send(plan.manifest)) ?? '';
      const given = { shares, nextManifest };
      await refuseUnknownSlots(client, options.acceptMissing ?? []);
      const submitted = await submitAll(
        (text) => context.printer.note(text),
        client,
        plan,
        given,
        options,
      );
      const watched = await watchRecovery(context, client, clusterId, waitMs, {
        owners: submitted.map(({ owner }) => owner),
        submitAgain: () => submitAll(() => undefined, client, plan, given, options),
      });
      await report(reviewed, client, { plan, submitted, watched, options, next });
    } finally {
      client.close();
    }
  } finally {
    for (const { value } of shares) value.wipe();
  }
}

interface Session {
  readonly context: CommandContext;
  readonly client: Client;
  readonly plan: Plan;
  readonly options: RecoverOptions;
  readonly shares: readonly RecoveryShare[];
}

interface Approved {
  /** Its result has the list of protections that the owners were shown. */
  readonly reviewed: CommandContext;
  /** Absent if no owner approves a manifest, or the cluster is already serving. */
  readonly nextManifest?: ShareSubmission['nextManifest'];
}

async function approve(session: Session, restored: RecoveredState | undefined): Promise<Approved> {
  const { context, plan, options } = session;
  const { ownerKey, manifest: path } = options;
  if (ownerKey === undefined) {
    for (const name of ['initdata', 'previous'] as const) {
      if (options[name] !== undefined)
        warnUnused(context, `--${name}`, 'no --owner-key approves a manifest');
    }
    return { reviewed: context };
  }
  if (path === undefined) {
    throw wrongOption({ option: '--owner-key', expected: '--manifest as well', found: 'none' });
  }
  // Before any share is sent: after that, the cluster waits for an approval.
  await openSigners(context, ownerKey);
  const state = restored ?? (await stateOnDisk(session));
  if (state === 'serving') return { reviewed: await showApproved(context, plan, options) };
  if (state === 'sealed') {
    context.printer.note(
      `${path} is not approved yet: this machine has not seen the manifest on the disks. Rerun ` +
        'this command once enough shares have decrypted them.\n',
    );
    return { reviewed: context, nextManifest: placeholderFor(plan.manifest) };
  }
  const verified = plan.expected.floor && { ...plan.expected.floor, manifest: plan.active };
  const comparison = { file: plan.manifest, state, verified };
  await refuseStaleManifest(context, { ...options, manifest: path }, comparison);
  const active = state.manifest ?? plan.active;
  const reviewed = await showApproved(context, { ...plan, active }, options);
  return { reviewed, nextManifest: await approvedManifest(context, plan, state, ownerKey) };
}

/** Submits the shares early if only the replicas can tell the manifest. */
async function stateOnDisk(session: Session): Promise<RecoveredState | 'serving' | 'sealed'> {
  const { context, client, plan, options, shares } = session;
  const sealed = { context, client, clusterId: plan.clusterId, timeoutMs: timeoutMsOf(options) };
  const state = await newestState(sealed);
  if (state === 'serving') return state;
  if (state.transitionHash === plan.expected.floor?.transitionHash)
    return { ...state, manifest: plan.active };
  const known = await client.getRecoveredManifest?.(state.transitionHash);
  if (known === undefined) return state;
  if (known === 'sealed') {
    await refuseUnknownSlots(client, options.acceptMissing ?? []);
    const given = { shares, nextManifest: placeholderFor(plan.manifest) };
    await submitAll(() => undefined, client, plan, given, options);
    context.printer.note(
      'Submitted the shares. The cluster stays sealed until a manifest is approved.\n',
    );
  }
  return await decryptedState(sealed);
}

interface Plan {
  readonly clusterId: ClusterId;
  /** The active manifest as last seen by this machine, else the given one. */
  readonly active: ValidatedManifest;
  readonly manifest: ValidatedManifest;
  readonly expected: ReturnType<typeof expectationsOf>;
  readonly floor: PinnedDeployment['floor'] | undefined;
  readonly nameOf: NameOf;
}

/**
 * Determines the Coordinators to trust with a share and the floor for the recovery, from the pinned
 * record of the cluster that the share names.
 */
async function planOf(
  context: CommandContext,
  options: RecoverOptions,
  clusterId: ClusterId,
): Promise<Plan> {
  if (options.cluster !== undefined && options.cluster !== clusterId) {
    const fields = { option: '--cluster', expected: clusterId, found: options.cluster };
    throw new CliError('CLI_USAGE', 'the share belongs to another cluster', { fields });
  }
  const pinned = await storeOf(context, options).load(clusterId);
  const file =
    options.manifest === undefined ? undefined : await readManifestFile(options.manifest);
  if (file?.application !== undefined && options.ownerKey !== undefined) {
    const expected = 'a whole manifest, because a sealed cluster cannot merge an application';
    throw wrongOption({ option: '--manifest', expected, found: `application ${file.application}` });
  }
  const manifest = file?.manifest ?? (pinned && parseAccepted(pinned.manifest));
  if (manifest === undefined) {
    const message = 'no trusted manifest is available; pass --manifest FILE';
    throw new CliError('CLI_NOTHING_TO_TRUST', message);
  }
  const isWithout = options.floor === false;
  if (pinned === undefined && !isWithout) {
    const fields = { cluster: clusterId };
    const message = 'this machine has no floor for the cluster, so it cannot detect a rollback';
    throw new CliError('CLI_FLOOR_UNKNOWN', message, { fields });
  }
  return {
    clusterId,
    active: pinned === undefined ? manifest : parseAccepted(pinned.manifest),
    manifest,
    expected: pinned === undefined ? { clusterId } : expectationsOf(pinned),
    floor: isWithout ? undefined : pinned?.floor,
    nameOf: nameOrFingerprint(ownerNames({ expected: manifest, pinned })),
  };
}

async function submitAll(
  note: (text: string) => void,
  client: Client,
  plan: Plan,
  given: {
    readonly shares: readonly RecoveryShare[];
    readonly nextManifest: ShareSubmission['nextManifest'];
  },
  { acceptMissing = [] }: RecoverOptions,
): Promise<readonly SubmittedShare[]> {
  const submitted: SubmittedShare[] = [];
  const { shares, nextManifest } = given;
  const delivery = { toAllEndpoints: true, noForwarding: listsMachines(plan.manifest) };
  for (const share of shares) {
    const bytes = encodeShare(share);
    try {
      const word = { floor: plan.floor, acceptMissing, ...(nextManifest && { nextManifest }) };
      const taken = await client.submitShare({ share: bytes, ...word, ...delivery });
      submitted.push(taken);
      const who = plan.nameOf(taken.owner);
      note(`Share of ${who} accepted by ${taken.endpoint}.\n`);
    } catch (error) {
      if (!isNothingToRecover(error)) throw error;
      note('The cluster is serving: there is nothing to recover.\n');
    } finally {
      bytes.wipe();
    }
  }
  return submitted;
}

/** Whether Coordinators are restricted to certain machines, which a replica cannot know (I12). */
function listsMachines({ coordinators }: ValidatedManifest): boolean {
  return coordinators
    .map(hardwareOf)
    .some(
      (values) =>
        (values.tee === 'snp' ? values.chipIds : values.platformInstanceIds) !== undefined,
    );
}

/** Abandoning a misspelled slot has no effect, and the intended slot would still be missing. */
async function refuseUnknownSlots(client: Client, slots: readonly string[]): Promise<void> {
  if (slots.length === 0) return;
  const expected = furthestView(await client.getStatus())?.expected ?? [];
  const known = [...expected, FLOOR_KEEPER_GIVEN_UP];
  const unknown = slots.find((slot) => !known.includes(slot) && !isLossName(slot));
  if (unknown !== undefined && expected.length > 0) throw unknownSlot(unknown, known);
}

function isNothingToRecover(error: unknown): boolean {
  return error instanceof ClientError && error.fields['remoteCode'] === 'REPLICA_NOT_RECOVERING';
}

interface Outcome {
  readonly plan: Plan;
  readonly submitted: readonly SubmittedShare[];
  readonly watched: RecoveryObservation;
  readonly options: RecoverOptions;
  /** What to do if the cluster serves. */
  readonly next: string;
}

async function report(context: CommandContext, client: Client, outcome: Outcome): Promise<void> {
  const { plan, submitted, watched } = outcome;
  const shares = submitted.map(({ owner, endpoint }) => ({
    owner,
    name: plan.nameOf(owner),
    endpoint,
  }));
  if (watched.serving) {
    // Verified as any answer is: the floor, the history, and the recovery that began the epoch.
    const deployment = await client.getDeployment();
    if (deployment.kind === 'settled') {
      checkActive(context, deployment, outcome);
      context.printer.result<'Recover'>(openJson(deployment, shares), openText(deployment));
      context.printer.note(outcome.next);
      return;
    }
  }
  const { view, slow } = watched;
  context.printer.result<'Recover'>(
    { ok: false, open: false, shares, progress: view === undefined ? null : progressToJson(view) },
    view === undefined ? '' : describeProgress(view, plan.nameOf, slow),
  );
  const fields = { accepted: submitted.length, obstacle: view?.obstacle?.code ?? 'NONE' };
  if (fields.obstacle === 'FIRST_OWNERS_DIFFER') throw new CliError('CLI_OTHER_FIRST_OWNERS');
  throw new CliError('CLI_RECOVERY_WAITING', { fields });
}

/** The cluster may have opened before the approval arrived, or with another manifest (I13). */
function checkActive(
  { printer }: CommandContext,
  { manifest: active }: SettledDeployment,
  { plan, options }: Outcome,
): void {
  if (options.manifest === undefined || active.digest === plan.manifest.digest) return;
  if (options.ownerKey !== undefined) {
    const fields = { expected: plan.manifest.digest, found: active.digest };
    throw new CliError('CLI_MANIFEST_NOT_ACTIVE', { fields });
  }
  printer.note(
    `Warning: ${options.manifest} is not the active manifest. Without --owner-key, it only ` +
      'selected the Coordinators to trust; activate it with witan set.\n',
  );
}

function openJson(
  { mark, clusterId, transitionHash, simulated, recovery }: SettledDeployment,
  shares: Output['Recover']['shares'],
): Output['Recover'] {
  return {
    ok: true,
    open: true,
    clusterId,
    epoch: mark.epoch,
    generation: mark.generation,
    commitIndex: mark.commitIndex,
    transitionHash,
    recovery: recovery === undefined ? null : { ...recovery },
    shares,
    simulated,
  };
}

function openText({ mark, clusterId, transitionHash, simulated }: SettledDeployment): string {
  const index = mark.commitIndex.toLocaleString('en-US');
  return (
    `${simulated ? SIMULATED_WARNING : ''}The cluster is serving in epoch ${mark.epoch}.\n` +
    `  cluster     ${clusterId}\n` +
    `  mark        generation ${mark.generation} index ${index}\n` +
    `  transition  ${transitionHash}\n` +
    'See who authorised it with witan history, and check all of it with witan verify.\n'
  );
}

/** Uses the owner's name if it is known. */
export function nameOrFingerprint(names: ReturnType<typeof ownerNames>): NameOf {
  return (fingerprint) => names(fingerprint) ?? `owner ${fingerprint.slice(0, 12)}…`;
}

/** @throws CliError CLI_USAGE */
export function waitMsOf({ wait }: RecoverOptions): number | undefined {
  if (wait === undefined) return undefined;
  const seconds = Number(wait);
  if (seconds >= 0 && seconds <= WAIT_SECONDS_MAX && wait.trim() !== '') return seconds * 1000;
  const fields = { option: '--wait', expected: `0 to ${WAIT_SECONDS_MAX} seconds`, found: wait };
  throw wrongOption(fields);
}
