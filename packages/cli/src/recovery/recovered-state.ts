/** Finds the state that a recovery starts from, and its manifest. */
import { pause, type Client, type EndpointStatus, type ShareSubmission } from '@witan/client';
import { inKeyOrder, sha256Hex, utf8, type ClusterId, type Sha256Hex } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { contentsOf } from '../applications/parts.ts';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { parseAccepted } from '../manifests/manifest-file.ts';
import { furthestView, isServing } from './watch.ts';

const POLL_INTERVAL_MS = 300;

/** A place in a cluster's history of manifests. */
export interface Position {
  readonly epoch: number;
  readonly generation: number;
}

/** The state that is being recovered. An approval is bound to its transition. */
export interface RecoveredState {
  readonly transitionHash: Sha256Hex;
  /** Undefined while only the disks' metadata states it, which the host controls. */
  readonly position: Position | undefined;
  /** Its manifest, whose owners must approve; undefined if it is not known. */
  readonly manifest: ValidatedManifest | undefined;
}

/** A sealed cluster. */
export interface Sealed {
  readonly context: CommandContext;
  readonly client: Client;
  readonly clusterId: ClusterId;
  readonly timeoutMs: number;
}

/** A restore lowers the generation, so the epoch comes first. */
export function isLater(one: Position, other: Position): boolean {
  return (one.epoch - other.epoch || one.generation - other.generation) > 0;
}

/**
 * A manifest that nobody approves. With it, shares decrypt the disks but do not open the cluster.
 * Replicas keep only two manifests, so it is the same for all owners, however old their files are.
 */
export function placeholderFor(file: ValidatedManifest): ShareSubmission['nextManifest'] {
  const { apiVersion, coordinators } = contentsOf(file).settings;
  const document = { apiVersion, coordinators, workloads: {}, owners: [], allowNoUpdates: true };
  return { manifest: utf8(JSON.stringify(document, inKeyOrder)), approvals: [] };
}

/**
 * The latest state on disk, without its manifest. Replicas that have just started may not respond.
 *
 * @throws CliError CLI_FLOOR_UNKNOWN
 */
export async function newestState(sealed: Sealed): Promise<RecoveredState | 'serving'> {
  const state = await poll(sealed, (answers) => Promise.resolve(furthestState(answers)));
  if (state !== undefined) return state;
  const fields = { cluster: sealed.clusterId };
  throw new CliError('CLI_FLOOR_UNKNOWN', 'no replica reports the state of its disk', { fields });
}

/** The latest state with its manifest, unless the submitted shares do not decrypt it in time. */
export async function decryptedState(
  sealed: Sealed,
): Promise<RecoveredState | 'serving' | 'sealed'> {
  const patientUntilMs = performance.now() + sealed.timeoutMs / 2;
  const found = await poll<RecoveredState | 'sealed'>(sealed, async (answers) => {
    // The slowest replica may have the latest state, or a disk that never decrypts.
    if (answers.some(isDecrypting) && performance.now() < patientUntilMs) return undefined;
    const state = furthestState(answers);
    const bytes =
      state?.position && (await sealed.client.getRecoveredManifest?.(state.transitionHash));
    if (state && bytes instanceof Uint8Array) return { ...state, manifest: parseAccepted(bytes) };
    return furthestView(answers)?.obstacle?.code === 'SHARES_MISSING' ? 'sealed' : undefined;
  });
  return found ?? 'sealed';
}

/**
 * Replicas of a build that the manifest does not list ignore each other's disks, so this compares
 * all of them.
 */
function furthestState(answers: readonly EndpointStatus[]): RecoveredState | undefined {
  const states = answers
    .flatMap((one) => (one.kind === 'ok' ? (one.status.recovery?.best ?? []) : []))
    .toSorted(
      (one, other) => other.epoch - one.epoch || other.term - one.term || other.index - one.index,
    );
  const best = states.find(({ verified }) => verified) ?? states[0];
  if (best === undefined) return undefined;
  const position = best.verified ? best : undefined;
  return { transitionHash: sha256Hex(best.transitionHash), position, manifest: undefined };
}

function isDecrypting(answer: EndpointStatus): boolean {
  return answer.kind === 'ok' && answer.status.recovery?.obstacle?.code === 'SEED_UNCONFIRMED';
}

async function poll<Found>(
  { context, client, clusterId, timeoutMs }: Sealed,
  find: (answers: readonly EndpointStatus[]) => Promise<Found | undefined>,
): Promise<Found | 'serving' | undefined> {
  const untilMs = performance.now() + timeoutMs;
  for (;;) {
    const answers = await client.getStatus();
    const found = isServing(answers, clusterId) ? 'serving' : await find(answers);
    if (found !== undefined || performance.now() > untilMs) return found;
    await pause(POLL_INTERVAL_MS, context.signal);
  }
}
