/**
 * Turns a request from a user or workload into a command, adding the time, serial numbers,
 * certificates and signatures that only a leader provides.
 */
import { toHex, unixMillis, type Clock, type Crypto, type SlotName } from '@witan/core';
import { deriveHistorySigningKey, nodeRandom, signP256, spkiOf } from '@witan/keys';
import {
  nextTransition,
  transitionBytes,
  workloadSerial,
  countApprovals,
  type FirstOwners,
  type ParseManifest,
  type ValidatedManifest,
} from '@witan/manifest';
import { inTurns, type Lagging } from '@witan/replica';
import {
  activeMeshCa,
  CERTIFICATES_SINCE,
  changesOwners,
  encodeCommand,
  isAccepted,
  isCrowded,
  isSimulated,
  lifetimeSecondsOf,
  manifestIn,
  oldestGeneration,
  OWNER_CHANGES_SINCE,
  reachedQuota,
  saltFor,
  SALTS_SINCE,
  SERIAL_BYTES,
  versionNeeded,
  PRUNING_SINCE,
  type CommandResult,
  type SetManifestCommand,
} from '@witan/state-machine';
import { createCertificates, rotationCertificates } from './authorities.ts';
import { completedBy } from './approve.ts';
import { dealNext, activeStateOf, seedParts, type SeedSource } from './seed-parts.ts';
import type { Operation } from './operations.ts';
import { refuseFirstManifest } from '../first-owners.ts';
import { nodeScheduler } from '../scheduler.ts';

/** Certificates are backdated for verifiers whose clocks are behind. */
const CLOCK_SKEW_MS = 5 * 60_000;

/** The holders of one ordinal's volumes share this part of the quota: 4,096 certificates. */
const HOLDER_QUOTA_DIVISOR = 64;

/** A command records 64 bytes of a measurement at most; none is longer. */
const MEASUREMENT_HEX_MAX = 128;

/** The next manifest, or the next slots. */
export type ClusterChange =
  { readonly manifest: ValidatedManifest } | { readonly slots: readonly SlotName[] };

/** A command ready to be proposed, or a result that needs no log entry. */
export type Prepared =
  | {
      readonly kind: 'command';
      readonly command: Uint8Array;
      /** Whether the cluster must be persisted from this command on, because it sets a manifest. */
      readonly opensJournal: boolean;
      /** Present if the command can exclude members, so that the quorum must be checked (I14). */
      readonly change?: ClusterChange;
    }
  /** Decided on state that a quorum has confirmed as current (I5). */
  | { readonly kind: 'answer'; readonly index: number; readonly result: CommandResult };

export interface PreparerOptions extends SeedSource {
  /** Resolves when the view shows everything that was acknowledged before the call (I5). */
  readonly confirm: () => Promise<void>;
  /**
   * Ensures that all current and future members support a state version.
   *
   * @returns a member that does not, or undefined if all do
   */
  readonly require: (version: number) => Promise<Lagging | undefined>;
  readonly crypto: Crypto;
  readonly parseManifest: ParseManifest;
  readonly clock: Clock;
  /** Maximum number of valid certificates across all workloads. */
  readonly issuedMax: number;
  /** Who must approve the first manifest; absent: its own owners suffice. */
  readonly firstOwners?: FirstOwners | undefined;
}

/**
 * Adds the leader's choices: time, serial number, certificates and signature. The state machine
 * checks them as far as it can, and rejects those that do not match its state.
 */
export function prepareOperation(
  operation: Operation,
  options: PreparerOptions,
): Promise<Prepared> {
  switch (operation.kind) {
    case 'set-manifest':
      return prepareChange(operation, prepareManifest(operation, options), options);
    case 'change-slots':
      return prepareChange(operation, prepareTimed(operation, options), options);
    case 'issue':
      return prepareIssue(operation, options);
    case 'approve': {
      const change = completedBy(operation, options.view, options);
      if (change !== undefined) return prepareOperation(change, options);
      return prepareTimed(operation, options);
    }
    case 'rotate':
      return prepareRotation(operation, options);
    default:
      return prepareTimed(operation, options);
  }
}

/** Marks a command for the quorum check, unless it is a retry or owners waived the check. */
async function prepareChange(
  operation: Operation & { kind: 'set-manifest' | 'change-slots' },
  preparing: Promise<Prepared>,
  { view, parseManifest }: PreparerOptions,
): Promise<Prepared> {
  const prepared = await preparing;
  const isRetry = view.resultOf(operation.requestKey) !== undefined;
  if (prepared.kind === 'answer' || isRetry) return prepared;
  if (operation.kind === 'change-slots') return { ...prepared, change: { slots: operation.slots } };
  const manifest = parseManifest(operation.manifest);
  const isWaived = manifest.allowQuorumLossAtGeneration === view.generation + 1;
  return isWaived ? prepared : { ...prepared, change: { manifest } };
}

/** Prepares an operation to which the leader adds only the time. */
function prepareTimed(
  operation: Exclude<Operation, { kind: 'set-manifest' | 'issue' | 'rotate' }>,
  options: PreparerOptions,
): Promise<Prepared> {
  const command = (): Uint8Array => encodeCommand({ ...operation, timeMs: options.clock.now() });
  return preparePlain(operation, command, options);
}

/** Creates a step's certificates and shares only after the rest of the step is validated. */
async function prepareRotation(
  operation: Operation & { kind: 'rotate' },
  options: PreparerOptions,
): Promise<Prepared> {
  const { view, crypto, clock } = options;
  const timeMs = clock.now();
  const plain = encodeCommand({ ...operation, timeMs, certificates: [] });
  const result = view.preview(plain, crypto);
  const code = result.kind === 'refused' ? result.code : undefined;
  if (code === 'ROTATION_SEED_LINK_UNFIT') {
    const seed = await seedParts(operation, timeMs, options);
    const command = { ...operation, timeMs, certificates: [], ...(seed && { seed }) };
    return preparePlain(operation, () => encodeCommand(command), options);
  }
  if (code !== 'ROTATION_CERTIFICATES_UNFIT') return preparePlain(operation, () => plain, options);
  const simulated = view.manifest !== undefined && isSimulated(view.manifest);
  const certificates = rotationCertificates(options, operation.step, timeMs, simulated);
  const whole = encodeCommand({ ...operation, timeMs, certificates });
  return preparePlain(operation, () => whole, options);
}

/**
 * Rejected requests are not logged, or any client could fill the log. A rejection is checked again
 * on confirmed state, so that a deposed leader does not answer from stale data.
 */
async function prepareManifest(
  operation: Operation & { kind: 'set-manifest' },
  options: PreparerOptions,
): Promise<Prepared> {
  const unable = await activatePruning(operation, options);
  if (unable !== undefined) return answered(options, tooOld(unable));
  let { command, result } = await manifestCommand(operation, options);
  if (!needsEntry(operation, result, options)) {
    await options.confirm();
    ({ command, result } = await manifestCommand(operation, options));
    if (!needsEntry(operation, result, options)) return answered(options, result);
  }
  const lagging = await activateVersion(operation, options);
  return lagging === undefined ? ordered(command, true) : answered(options, tooOld(lagging));
}

/** Only the leader enforces quotas, so that replaying a log with more gives the same state. */
async function prepareIssue(
  operation: Operation & { kind: 'issue' },
  options: PreparerOptions,
): Promise<Prepared> {
  const { view, clock } = options;
  const holderMax = options.issuedMax / HOLDER_QUOTA_DIVISOR;
  const limitReached = (): number | undefined => {
    if (view.resultOf(operation.requestKey) !== undefined) return undefined;
    const nowMs = clock.now();
    if (isOrdinalFull(view, operation, holderMax, nowMs)) return holderMax;
    return reachedQuota(view, operation.workload, nowMs, options.issuedMax);
  };
  if (limitReached() !== undefined) await options.confirm();
  const expected = limitReached();
  return expected === undefined
    ? preparePlain(operation, () => identityCommand(operation, options), options)
    : answered(options, { kind: 'issued-full', expected });
}

/**
 * A state version ends the way back to an older build. So an existing cluster migrates only when
 * further updates would fill its records, or revoke a certificate by pruning its manifest (I17).
 */
function needsMigration({ view, clock }: PreparerOptions): boolean {
  if (view.versions.inUse >= CERTIFICATES_SINCE) return false;
  if (view.generation === 0 || isCrowded(view)) return true;
  const [oldest, nowMs] = [oldestGeneration(view), clock.now()];
  return [...view.issued()].some((one) => one.generation < oldest && one.notAfterMs > nowMs);
}

/**
 * A pod can have its own certificates revoked by opening its volume under a new token. Without a
 * limit, it could make the active CA's CRL too large to send, which would stop all workloads (I10).
 */
function isOrdinalFull(
  view: PreparerOptions['view'],
  { workload, instance }: Operation & { kind: 'issue' },
  holderMax: number,
  nowMs: number,
): boolean {
  if (instance === undefined) return false;
  const serials = view.volumes.serialsOf({ workload, ordinal: instance.ordinal });
  if (serials.size < holderMax) return false;
  const since = activeMeshCa(view).generation;
  const revocable = [...serials]
    .flatMap((serial) => view.issuedBySerial(serial) ?? [])
    .filter((record) => record.generation >= since && record.notAfterMs > nowMs);
  return revocable.length >= holderMax;
}

async function preparePlain(
  operation: Operation,
  command: () => Uint8Array,
  options: PreparerOptions,
): Promise<Prepared> {
  const first = command();
  if (!needsEntry(operation, options.view.preview(first, options.crypto), options)) {
    await options.confirm();
    const result = options.view.preview(first, options.crypto);
    if (!needsEntry(operation, result, options)) return answered(options, result);
  }
  // Only for a request that would be accepted: only owners may activate a version.
  const lagging = await activateVersion(operation, options);
  return lagging === undefined ? ordered(first, false) : answered(options, tooOld(lagging));
}

/** A repeated request changes nothing, and no limit applies to it, so it is not logged (I10). */
function needsEntry(
  operation: Operation,
  result: CommandResult,
  { view }: PreparerOptions,
): boolean {
  // An approval's key is only for the change that it may complete.
  const hasKey = operation.kind !== 'approve' && 'requestKey' in operation;
  return isAccepted(result) && !(hasKey && view.resultOf(operation.requestKey) !== undefined);
}

/** A full history refuses every manifest until then. Only owners may activate a version. */
async function activatePruning(
  { manifest, approvals }: Operation & { kind: 'set-manifest' },
  options: PreparerOptions,
): ReturnType<PreparerOptions['require']> {
  const { needsPruning, versions, manifest: active, clusterId, head: previous } = options.view;
  if (!needsPruning || versions.inUse >= PRUNING_SINCE || active === undefined) return undefined;
  const owners = active.owners.filter(({ roles }) => roles.includes('update'));
  const threshold = Math.max(1, active.updateThreshold);
  const manifestDigest = options.parseManifest(manifest).digest;
  const update = { clusterId, previous, manifestDigest, approvals };
  const isApproved = countApprovals({ owners, threshold }, update, options.crypto) >= threshold;
  return isApproved ? await options.require(PRUNING_SINCE) : undefined;
}

/** @returns a member that is too old for the operation */
async function activateVersion(
  operation: Operation,
  options: PreparerOptions,
): ReturnType<PreparerOptions['require']> {
  const manifest = manifestIn(operation);
  if (manifest && changesOwners(options.view.manifest, options.parseManifest(manifest))) {
    // Only if possible: owners must be able to replace a key in the middle of an upgrade.
    await options.require(OWNER_CHANGES_SINCE);
  }
  if (operation.kind === 'set-manifest' && needsMigration(options)) {
    await options.require(CERTIFICATES_SINCE);
  }
  return await options.require(neededFor(operation, options));
}

function neededFor(operation: Operation, { parseManifest, view }: PreparerOptions): number {
  if (operation.kind === 'issue') return versionNeeded({ kind: 'issue-certificate' });
  if (operation.kind === 'rotate' && saltFor(view, operation.step) !== undefined)
    return SALTS_SINCE;
  const manifest = manifestIn(operation);
  // A malformed manifest is rejected earlier, with its own error.
  const manifestVersion = manifest === undefined ? 0 : parseManifest(manifest).stateVersion;
  return versionNeeded({ ...operation, manifestVersion });
}

/** The rejection of a command that a member's version does not support. */
export function tooOld({ slot, needed, found }: Lagging): CommandResult {
  const expected = `state version ${needed} or later`;
  return {
    kind: 'refused',
    code: 'MEMBER_VERSION_TOO_OLD',
    path: slot,
    expected,
    found: found === undefined ? 'not heard' : String(found),
  };
}

function ordered(command: Uint8Array, opensJournal: boolean): Prepared {
  return { kind: 'command', command, opensJournal };
}

function answered(options: PreparerOptions, result: CommandResult): Prepared {
  return { kind: 'answer', index: options.view.appliedIndex, result };
}

/**
 * Builds the command and evaluates it against the current state. Shares are dealt last, after all
 * other checks have passed. Otherwise a client without the owners' approval could have the seed
 * encrypted to its own key.
 */
async function manifestCommand(
  operation: Operation & { kind: 'set-manifest' },
  options: PreparerOptions,
): Promise<{ readonly command: Uint8Array; readonly result: CommandResult }> {
  const { view, crypto } = options;
  const previewed = async (command: Uint8Array) => {
    await inTurns(view.readAhead(command), nodeScheduler);
    return { command, result: view.preview(command, crypto) };
  };
  const manifest = options.parseManifest(operation.manifest);
  const parts = await commandParts(operation, manifest, options);
  const plain = await previewed(encodeCommand(parts));
  if (options.firstOwners !== undefined && view.generation === 0) {
    const approved = { manifestDigest: manifest.digest, approvals: operation.approvals };
    const result = refuseFirstManifest(options.firstOwners, view.clusterId, approved, crypto);
    if (result !== undefined) return { ...plain, result };
  }
  const isDue = plain.result.kind === 'refused' && plain.result.code === 'RECOVERY_HEADER_MISSING';
  if (!isDue) return plain;
  const recoveryHeader = await dealNext(manifest, activeStateOf(options), view);
  return previewed(encodeCommand({ ...parts, recoveryHeader }));
}

async function commandParts(
  operation: Operation & { kind: 'set-manifest' },
  manifest: ValidatedManifest,
  options: PreparerOptions,
): Promise<SetManifestCommand> {
  const { view, clock } = options;
  const { clusterId } = view;
  const transition = nextTransition({
    clusterId,
    epoch: view.epoch,
    previousGeneration: view.generation,
    previous: view.head,
    manifestDigest: manifest.digest,
    approvals: operation.approvals,
    timeMs: clock.now(),
  });
  const historyKey = deriveHistorySigningKey(activeStateOf(options), clusterId);
  const isFirst = view.generation === 0;
  // Even under a stable CA: a command that is applied before this one can force a new CA.
  const certificates = createCertificates(options, transition, isSimulated(manifest));
  return {
    ...operation,
    timeMs: transition.timeMs,
    rootCertificate: isFirst ? certificates.root : undefined,
    meshCaCertificate: certificates.meshCa,
    historyPublicKey: isFirst ? spkiOf(historyKey) : undefined,
    transitionSignature: signP256(historyKey, transitionBytes(transition)),
    recoveryHeader: undefined,
  };
}

function identityCommand(
  operation: Operation & { kind: 'issue' },
  { view, clock }: PreparerOptions,
): Uint8Array {
  const workload = view.manifest?.workloads.get(operation.workload);
  const lifetimeMs = (workload === undefined ? 60 : lifetimeSecondsOf(view, workload)) * 1000;
  const nowMs = clock.now();
  return encodeCommand({
    ...operation,
    kind: 'issue-certificate',
    serial: workloadSerial(toHex(nodeRandom.bytes(SERIAL_BYTES)), operation.generation),
    notBeforeMs: unixMillis(nowMs - CLOCK_SKEW_MS),
    notAfterMs: unixMillis(nowMs + lifetimeMs),
    recorded: {
      timeMs: nowMs,
      measurement: operation.measurement.slice(0, MEASUREMENT_HEX_MAX),
    },
  });
}
