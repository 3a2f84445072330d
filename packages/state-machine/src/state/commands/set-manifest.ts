/**
 * The `set-manifest` command: a compare-and-swap on the latest transition. It validates the new
 * manifest, checks the approvals against the active one, and appends a signed transition.
 */
import { field, type Generation, type Sha256Hex, type UnixMillis } from '@witan/core';
import {
  APPROVALS,
  checkAllowed,
  checkApproval,
  checkApprovalsOf,
  isTransitionSignatureValid,
  MANIFEST_BYTES_MAX,
  manifestDigest,
  nextTransition,
  RECOVERY_HEADER_BYTES_MAX,
  REVISIONS_SINCE,
  SIGNATURE_BYTES,
  transitionHash,
  withdrawnWorkloads,
  removalsBy,
  checkScope,
  scopeOf,
  transitionAt,
  type Approval,
  type Attached,
  type LeafEvent,
  type ManifestAction,
  type Transition,
  type ValidatedManifest,
} from '@witan/manifest';
import {
  refuseWithdrawn,
  claimedContent,
  deployerFor,
  refuseStale,
  rulesFor,
} from './approval-content.ts';
import { refuseSecretChange } from './change-secrets.ts';
import { refuseLargeWorkload } from '../revisions/secret-limits.ts';
import type { DecideContext, Effect, MutableState } from '../command-type.ts';
import type { BootstrapKeys, NewGeneration } from '../tables/ledger.ts';
import { CERTIFICATE_BYTES_MAX, PUBLIC_KEY_BYTES_MAX, PRUNING_SINCE } from '../../limits.ts';
import { approvedBy } from '../log-leaves.ts';
import { changesOwners, OWNER_CHANGES, ownerChangesAfter } from '../tables/owner-changes.ts';
import { forgetVolumes } from '../tables/erased-volumes.ts';
import { nextShares } from '../tables/recovery-shares.ts';
import { refused, type Refused, type Conflict } from '../refusals.ts';
import { planRevisions, type RevisionsUpdate } from '../revisions/update.ts';
import { GRANTS } from '../tables/read-grants.ts';
import { PROCESSOR_KEYS, processorKeysAfter } from './use-processor-key.ts';
import type { StateView } from '../view.ts';
import { REQUEST_KEY } from '../../encoding/request-key.ts';
import type { ApprovedCommand, ApprovedCommandType } from './approved-command.ts';
import { updateCertificates } from '../certificates/update.ts';
import { LAST_APPROVED, lastApprovedAfter, recentManifests } from '../tables/last-approved.ts';
import { unprunedOf } from '../tables/milestones.ts';
import { OWNER_UPDATES, ownerUpdatesAfter } from '../tables/owner-updates.ts';
import { REMOVALS } from '../tables/removal-table.ts';
import { DEPLOYER_RATES, metered } from '../deployers/rate.ts';
import { outlives, refuseRelease } from './deployer-release.ts';
import { SCOPES, scopesAfter } from '../tables/scopes.ts';

/** The first manifest builds on `NO_TRANSITION`. */
export interface SetManifestCommand
  extends ApprovedCommand<'set-manifest', ManifestAction>, Attached {
  /** DER. Present only with the first manifest. */
  readonly rootCertificate: Uint8Array | undefined;
  /** DER. A new mesh CA, which is ignored if the active one stays. */
  readonly meshCaCertificate: Uint8Array;
  /** DER SubjectPublicKeyInfo. Present only with the first manifest. */
  readonly historyPublicKey: Uint8Array | undefined;
  /** The history key's signature over the new transition, r || s. */
  readonly transitionSignature: Uint8Array;
  /** New recovery shares. Present only if the recovery owners or threshold change. */
  readonly recoveryHeader: Uint8Array | undefined;
}

export interface ManifestSet {
  readonly kind: 'manifest-set';
  readonly generation: Generation;
  readonly transitionHash: Sha256Hex;
}

export type SetManifestCode =
  /** Too few of the owners in the Coordinators' initdata approved the first manifest. */
  | 'FIRST_OWNERS_DIFFER'
  /** The history has reached the limit of the state versions that do not prune it. */
  | 'HISTORY_FULL'
  /** The revisions of all applications would exceed their size limit. */
  | 'REVISIONS_FULL';

/** Workloads per revocation entry. This is the first release's limit for a whole manifest. */
const REVOKED_MAX = 1000;

/** Does not use `approvedCommand`, because the first manifest's own owners approve it. */
export const SET_MANIFEST: ApprovedCommandType<SetManifestCommand, ManifestSet, ManifestAction> = {
  kind: 'set-manifest',
  tag: 1,
  section: OWNER_CHANGES,
  since: ({ manifestVersion = 0, attachments }) =>
    Math.max(manifestVersion, attachments === undefined ? 0 : REVISIONS_SINCE),
  codec: field.variant<Omit<SetManifestCommand, 'attachments'>>('set-manifest', {
    requestKey: REQUEST_KEY,
    manifest: field.bytes(MANIFEST_BYTES_MAX),
    previousTransition: field.digest,
    approvals: APPROVALS,
    timeMs: field.time,
    rootCertificate: field.optional(field.bytes(CERTIFICATE_BYTES_MAX)),
    meshCaCertificate: field.bytes(CERTIFICATE_BYTES_MAX),
    historyPublicKey: field.optional(field.bytes(PUBLIC_KEY_BYTES_MAX)),
    transitionSignature: field.bytes(SIGNATURE_BYTES),
    recoveryHeader: field.trailing(field.bytes(RECOVERY_HEADER_BYTES_MAX)),
  }),
  result: {
    tag: 0,
    codec: field.variant<ManifestSet>('manifest-set', {
      generation: field.generationNumber,
      transitionHash: field.digest,
    }),
  },

  writeRequest(writer, command, crypto) {
    // The leader chooses both for scoped approvals, which identify the change themselves.
    if (scopeOf(command) === undefined) {
      field.digest.write(writer, manifestDigest(command.manifest, crypto));
      field.digest.write(writer, command.previousTransition);
    }
    APPROVALS.write(writer, command.approvals);
  },

  precheck({ manifest }, { parse }) {
    parse(manifest);
    return undefined;
  },

  outcome({ manifest }, view, { previousTransition, requestKey }, crypto) {
    const result = view.resultOf(requestKey);
    const own =
      result?.kind === 'manifest-set' && transitionAt(view.transitions, result.generation);
    if (own && scopeOf(own.transition) !== undefined)
      return { count: own.transition.approvals.length, transition: own };
    const digest = manifestDigest(manifest, crypto);
    const signed = view.transitions.findLast(
      ({ transition }) =>
        transition.previous === previousTransition && transition.manifestDigest === digest,
    );
    return signed && { count: signed.transition.approvals.length, transition: signed };
  },

  decide(command, context) {
    const action = { kind: 'manifest', manifest: command.manifest } as const;
    const next = refuseStale(action, command, context) ?? nextGeneration(command, context);
    if ('kind' in next) return next;
    const { generation, timeMs } = next.signed.transition;
    const ownerChanges = ownerChangesAfter(context.view, generation, next.manifest);
    const processorKeys = processorKeysAfter(context.view, next.manifest);
    const lastApproved = lastApprovedAfter(context.view, next);
    const endsGrants = changesOwners(context.view.manifest, next.manifest);
    const scope = scopeOf(command);
    const scopes = scope === undefined ? undefined : scopesAfter(context.view, scope, next.head);
    const deployer = deployerFor(context.view, action, command);
    const effect: Effect<ManifestSet> = {
      result: { kind: 'manifest-set', generation, transitionHash: next.head },
      apply(state) {
        const { ledger, unrenewed, sections } = state;
        next.revisions.apply(state);
        if (endsGrants && sections.get(GRANTS) !== undefined) sections.set(GRANTS, []);
        if (state.versions.inUse >= PRUNING_SINCE) {
          const { crypto } = context;
          const removals = removalsBy(ledger.manifest ?? next.manifest, next.manifest, crypto);
          sections.table(REMOVALS).record(generation, [...removals], crypto, deployer?.application);
        }
        const recent = recentManifests(context.view);
        updateCertificates(state, context.view, next, (one) => ledger.append(one));
        if (ownerChanges !== undefined) sections.set(OWNER_CHANGES, ownerChanges);
        if (lastApproved !== undefined) sections.set(LAST_APPROVED, lastApproved);
        const ownerUpdates = ownerUpdatesAfter(context.view, recent, deployer !== undefined);
        if (ownerUpdates !== undefined) sections.set(OWNER_UPDATES, ownerUpdates);
        if (scopes ?? sections.get(SCOPES)) sections.set(SCOPES, scopes);
        if (processorKeys !== undefined) sections.set(PROCESSOR_KEYS, processorKeys);
        ledger.prune(() => unprunedOf(context.view));
        unrenewed.forget();
        dropStale(state, scope, context);
        forgetVolumes(state, context.view);
      },
      audit: () => ({ timeMs, events: eventsOf(next) }),
    };
    return metered(effect, deployer, context.view, timeMs);
  },
};

/** A new basis ends all approvals. An application's update ends only those that it affects. */
function dropStale(
  { proposals, sections }: MutableState,
  scope: string | undefined,
  { view, crypto }: DecideContext,
): void {
  if (scope === undefined || view.scopes.basis === view.head) {
    proposals.clear();
    if (sections.get(DEPLOYER_RATES) !== undefined) sections.set(DEPLOYER_RATES, []);
    return;
  }
  proposals.keep(view.head, (one) => outlives(one, scope, view, crypto));
  proposals.drop('secrets', ({ change }) => refuseSecretChange(view, change) !== undefined);
}

/** The fields of the next transition that do not come from the state. */
export interface TransitionInput {
  readonly manifestDigest: Sha256Hex;
  readonly approvals: readonly Approval[];
  readonly timeMs: UnixMillis;
}

/**
 * Returns the transition that a manifest would create now. The leader signs its `transitionBytes`
 * with the history key, and every replica builds the same transition when it applies the command.
 */
export function transitionFor(
  view: Pick<StateView, 'clusterId' | 'epoch' | 'generation' | 'head'>,
  input: TransitionInput,
): Transition {
  return nextTransition({
    clusterId: view.clusterId,
    epoch: view.epoch,
    previousGeneration: view.generation,
    previous: view.head,
    ...input,
  });
}

/**
 * The checks of `nextGeneration` that need neither all approvals nor the attachments, for a dry
 * run. A check that is added there belongs here too.
 *
 * @throws ManifestError if an approval is invalid, or if no owner may approve
 */
export function refuseUnapproved(
  manifest: ValidatedManifest,
  { approvals, timeMs }: Pick<SetManifestCommand, 'approvals' | 'timeMs'>,
  { view, proposals, crypto }: Pick<DecideContext, 'view' | 'proposals' | 'crypto'>,
): Conflict | Refused | undefined {
  const action = { kind: 'manifest', manifest: manifest.bytes } as const;
  const signed = { previousTransition: view.head, approvals };
  const content = claimedContent(view, action, signed, crypto);
  const active = view.manifest ? rulesFor(view, deployerFor(view, action, signed)) : manifest;
  const rules = { active, isFirst: view.manifest === undefined };
  checkAllowed(rules);
  for (const one of approvals)
    checkApproval(one, content, { ...rules, timeMs, crypto }, 'approvals');
  return (
    refuseStale(action, signed, { view, crypto, parse: () => manifest }) ??
    refuseWithdrawn(proposals, approvals, content, crypto) ??
    refuseLargeWorkload(view.secrets, manifest.workloads.values())
  );
}

/** Not part of a dry run, because the leader then activates the state version that prunes. */
function refuseFullHistory({ generation, needsPruning, versions }: StateView): Refused | undefined {
  if (!needsPruning || versions.inUse >= PRUNING_SINCE) return undefined;
  return refused('HISTORY_FULL', 'transitions', generation, generation + 1);
}

/** @throws ManifestError if the manifest or the approvals are invalid */
function nextGeneration(
  command: SetManifestCommand,
  context: DecideContext,
): (NewGeneration & { readonly revisions: RevisionsUpdate }) | Refused {
  const { view, proposals, parse, crypto } = context;
  const full = refuseFullHistory(view);
  if (full !== undefined) return full;
  const action = { kind: 'manifest', manifest: command.manifest } as const;
  const content = claimedContent(view, action, command, crypto);
  const withdrawn = refuseWithdrawn(proposals, command.approvals, content, crypto);
  if (withdrawn !== undefined) return withdrawn;
  const bootstrap = bootstrapKeys(view, command);
  if (bootstrap !== undefined && 'kind' in bootstrap) return bootstrap;
  const manifest = parse(command.manifest);
  const deployer = deployerFor(view, action, command);
  const approvals = checkApprovalsOf(content, {
    active: view.manifest ? rulesFor(view, deployer) : manifest,
    isFirst: view.manifest === undefined,
    approvals: command.approvals,
    timeMs: command.timeMs,
    crypto,
  });
  const scope = scopeOf(command);
  if (view.manifest && scope !== undefined) checkScope(view.manifest, manifest, scope, approvals);
  const revisions = planRevisions(manifest, command, context);
  if ('kind' in revisions) return revisions;
  const refusal = deployer && refuseRelease(deployer.application, revisions, command, context);
  if (refusal !== undefined) return refusal;
  const transition = transitionFor(view, {
    manifestDigest: manifest.digest,
    approvals,
    timeMs: command.timeMs,
  });
  const signed = { transition, signature: command.transitionSignature };
  const historyPublicKey = bootstrap?.historyPublicKey ?? view.historyPublicKey;
  if (
    historyPublicKey === undefined ||
    !isTransitionSignatureValid(signed, historyPublicKey, crypto)
  ) {
    const expected = 'a signature by the history key over the new transition';
    return refused('TRANSITION_SIGNATURE_INVALID', 'transition', expected, 'another');
  }
  // Checked last, so that a leader creates recovery shares only for approved manifests.
  const shares = nextShares(view.clusterId, view.shares, manifest, command.recoveryHeader);
  if ('kind' in shares) return shares;
  return {
    signed,
    head: transitionHash(transition, crypto),
    manifest,
    meshCaCertificate: command.meshCaCertificate,
    bootstrap,
    shares,
    revisions,
    withdrawn: view.manifest === undefined ? [] : withdrawnWorkloads(view.manifest, manifest),
  };
}

/**
 * The root certificate and history key are required with the first manifest, and only then (I8).
 */
function bootstrapKeys(
  view: StateView,
  command: SetManifestCommand,
): BootstrapKeys | Refused | undefined {
  const { rootCertificate, historyPublicKey } = command;
  if (view.manifest !== undefined) {
    if (rootCertificate === undefined && historyPublicKey === undefined) return undefined;
    const path = rootCertificate === undefined ? 'historyPublicKey' : 'rootCertificate';
    return refused('FOUNDING_FIELDS_REPEATED', path, 'nothing after the first manifest', 'a value');
  }
  if (rootCertificate !== undefined && historyPublicKey !== undefined) {
    return { rootCertificate, historyPublicKey };
  }
  const path = rootCertificate === undefined ? 'rootCertificate' : 'historyPublicKey';
  return refused('FOUNDING_FIELDS_MISSING', path, 'a value with the first manifest', 'nothing');
}

/** Revocations are split over several entries, because readers limit the size of one entry. */
function eventsOf({ signed: { transition }, head, withdrawn }: NewGeneration): LeafEvent[] {
  const events: LeafEvent[] = [
    ...approvedBy(transition.approvals, `generation ${transition.generation}`),
    { kind: 'update', transitionHash: head, manifestDigest: transition.manifestDigest },
  ];
  for (let at = 0; at < withdrawn.length; at += REVOKED_MAX) {
    events.push({ kind: 'revocation', workloads: withdrawn.slice(at, at + REVOKED_MAX) });
  }
  return events;
}
