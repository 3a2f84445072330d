/**
 * `witan floor …`: reads the cluster's checkpoint from the floor keeper or through a replica. Its
 * signature and its position in the history are verified locally in both cases.
 */
import {
  pause,
  type FloorKeeperView,
  type PinnedDeployment,
  type ReplicaStatus,
} from '@witan/client';
import { CodedError, fromBase64, Secret } from '@witan/core';
import {
  etcdKeeper,
  parseFloorKeeperSettings,
  type FloorKeeper,
  type KeeperClientIdentity,
} from '@witan/floor-keeper';
import { nodeCrypto } from '@witan/keys';
import {
  compareToFloor,
  decodeFloorCheckpoint,
  verifyFloorCheckpoint,
  type FloorCheckpoint,
} from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { readNormalized, readText } from '../../files.ts';
import { describeKeptState, newestKeeper, type KeeperReport } from '../../output/floor-text.ts';
import type { Output } from '../../output/printer.ts';
import { clientFor, type StatusOptions } from '../../trust/status-client.ts';
import { pinnedDeployment, storeOf, verifiedCluster } from '../../trust/connect.ts';

/** Interval at which `watch` polls a replica, in milliseconds. */
const POLL_MS = 2_000;

export interface FloorOptions extends StatusOptions {
  /** Addresses of the keeper's members; without them a replica is asked. */
  readonly keeper?: readonly string[];
  readonly keeperCa?: string;
  readonly keeperCert?: string;
  readonly keeperKey?: string;
}

/** Shows the stored checkpoint. @throws CliError, ClientError, FloorKeeperError, ManifestError */
export async function floorGet(context: CommandContext, options: FloorOptions): Promise<void> {
  if (options.keeper === undefined) {
    const { pinned, floorKeeper } = await askReplicas(context, options);
    show(context, pinned, valueOf(floorKeeper), floorKeeper.failure);
    return;
  }
  const pinned = await pinnedOffline(context, options);
  const keeper = await openKeeper(options.keeper, options);
  try {
    show(context, pinned, (await keeper.read(pinned.clusterId)).value);
  } finally {
    keeper.close();
  }
}

/** Shows the stored checkpoint and each update, until interrupted. */
export async function floorWatch(context: CommandContext, options: FloorOptions): Promise<void> {
  if (options.keeper === undefined) {
    await pollReplicas(context, options);
    return;
  }
  const pinned = await pinnedOffline(context, options);
  const keeper = await openKeeper(options.keeper, options);
  let failure: CodedError | undefined;
  const stop = new AbortController();
  const signal = AbortSignal.any([context.signal, stop.signal]);
  try {
    // Fail early if the floor keeper is unreachable.
    await keeper.read(pinned.clusterId);
    await keeper.watch(
      pinned.clusterId,
      ({ value }) => {
        try {
          show(context, pinned, value);
        } catch (error) {
          if (!(error instanceof CodedError)) throw error;
          failure = error;
          stop.abort();
        }
      },
      signal,
    );
  } finally {
    keeper.close();
  }
  if (failure !== undefined) throw failure;
}

/**
 * Prints the client CA certificates that the floor keeper must trust. Anyone with one of their keys
 * can roll checkpoints back, so they come from a verified cluster's current state (I12).
 */
export async function floorIdentity(context: CommandContext, options: FloorOptions): Promise<void> {
  const { referenceValues: _ignored, ...given } = options;
  const pinned = await pinnedDeployment(context, given);
  if (pinned === undefined) {
    const message =
      'etcd must only trust a verified cluster: set the first manifest and run witan ' +
      'verify, or pass --cluster';
    throw new CliError('CLI_CLUSTER_UNKNOWN', message);
  }
  const isCurrent = ({ clusterId, mark }: ReplicaStatus): boolean =>
    clusterId === pinned.clusterId && mark?.verified === true && mark.confirmed;
  const { status, floorKeeper } = await askReplicas(context, given, isCurrent);
  const { clientAuthorities: authorities } = floorKeeper;
  const user = `witan-${status.clusterId.slice(0, 16)}`;
  const key = `witan/floors/${status.clusterId}`;
  context.printer.note(`In --trusted-ca-file of each etcd member, replace this cluster's earlier
certificates with these, and restart it. Do not share that etcd with other owners.
With etcd's access control, let the user ${user} read and write the key
${key}\n`);
  context.printer.result<'FloorIdentity'>(
    { ok: true, authorities, user, key },
    authorities.join(''),
  );
}

interface KeeperQuery extends KeeperReport {
  readonly pinned: PinnedDeployment | undefined;
}

/**
 * Returns the verified replica that most recently confirmed the floor keeper's checkpoint.
 * @throws CliError CLI_NO_FLOOR_KEEPER, CLI_VERIFICATION_FAILED
 */
async function askReplicas(
  context: CommandContext,
  options: FloorOptions,
  accept: (status: ReplicaStatus) => boolean = () => true,
): Promise<KeeperQuery> {
  const { client, pinned } = await clientFor(context, options);
  try {
    const answers = await client.getStatus();
    const found = newestKeeper(answers.filter((one) => one.kind === 'ok' && accept(one.status)));
    if (found !== undefined) return { pinned, ...found };
    if (newestKeeper(answers) !== undefined) {
      const message = 'no replica of the verified cluster returned a quorum-confirmed state';
      throw new CliError('CLI_VERIFICATION_FAILED', message);
    }
    const failed = answers.find((answer) => answer.kind === 'failed');
    if (failed?.kind === 'failed' && answers.every(({ kind }) => kind === 'failed')) {
      throw failed.error;
    }
    throw new CliError('CLI_NO_FLOOR_KEEPER');
  } finally {
    client.close();
  }
}

function valueOf({ keptMark }: FloorKeeperView): Uint8Array | undefined {
  return keptMark === '' ? undefined : fromBase64(keptMark);
}

async function pollReplicas(context: CommandContext, options: FloorOptions): Promise<void> {
  let last = '';
  while (!context.signal.aborted) {
    const { pinned, floorKeeper } = await askReplicas(context, options);
    const now = `${floorKeeper.keptMark} ${floorKeeper.failure}`;
    if (now !== last) show(context, pinned, valueOf(floorKeeper), floorKeeper.failure);
    last = now;
    await pause(POLL_MS, context.signal);
  }
}

/** Looks up the target cluster among the locally pinned ones. */
async function pinnedOffline(
  context: CommandContext,
  options: FloorOptions,
): Promise<PinnedDeployment> {
  const store = storeOf(context, options);
  if (options.cluster !== undefined) return await verifiedCluster(store, options.cluster);
  const [only, ...others] = await store.list();
  if (only !== undefined && others.length === 0) return only;
  if (options.endpoint !== undefined) {
    const pinned = await pinnedDeployment(context, options);
    if (pinned !== undefined) return pinned;
  }
  const message =
    'checking a checkpoint needs a verified cluster; run witan verify, or pass --cluster';
  throw new CliError('CLI_CLUSTER_UNKNOWN', message);
}

async function openKeeper(
  endpoints: readonly string[],
  options: FloorOptions,
): Promise<FloorKeeper> {
  const { keeperCa, keeperCert, keeperKey } = options;
  if (keeperCa === undefined || (keeperCert === undefined) !== (keeperKey === undefined)) {
    const message = 'with --keeper give --keeper-ca, and --keeper-cert and --keeper-key together';
    throw new CliError('CLI_USAGE', message);
  }
  const settings = parseFloorKeeperSettings({
    provider: 'etcd',
    endpoints: endpoints.flatMap((one) => one.split(',')),
    certificateAuthorities: await readText(keeperCa, 'floor keeper CA certificates'),
  });
  let identity: KeeperClientIdentity | undefined;
  if (keeperCert !== undefined && keeperKey !== undefined) {
    identity = {
      certificatesPem: await readText(keeperCert, 'floor keeper client certificate'),
      privateKeyPem: new Secret(await readNormalized(keeperKey, 'floor keeper client key')),
    };
  }
  return await etcdKeeper(settings, identity);
}

/** @throws ManifestError if the cluster did not sign it; CliError CLI_VERIFICATION_FAILED */
function show(
  context: CommandContext,
  pinned: PinnedDeployment | undefined,
  value: Uint8Array | undefined,
  failure = '',
): void {
  if (value === undefined) {
    const text =
      failure === '' ? 'The floor keeper has no checkpoint.\n' : `No checkpoint yet: ${failure}\n`;
    context.printer.result<'FloorGet'>({ ok: true, kept: null, failure }, text);
    return;
  }
  const signed = decodeFloorCheckpoint(value);
  const keys =
    pinned === undefined ? [] : [pinned.historyPublicKey, ...(pinned.formerHistoryKeys ?? [])];
  const kept = pinned === undefined ? signed.kept : verifyFloorCheckpoint(signed, keys, nodeCrypto);
  const seen = pinned && compareToFloor(kept.mark, pinned.floor);
  if (seen?.kind === 'fork' || seen?.kind === 'other-cluster') {
    const message = 'the checkpoint belongs to a different history than the verified one';
    const { kind, expected, found } = seen;
    throw new CliError('CLI_VERIFICATION_FAILED', message, { fields: { kind, expected, found } });
  }
  const isBehind = seen !== undefined && seen.kind !== 'ok';
  context.printer.result<'FloorGet'>(
    { ok: true, kept: toJson(kept), verified: pinned !== undefined, behindSeen: isBehind, failure },
    describe(kept, pinned, isBehind, failure),
  );
}

function toJson({ mark, recovery, writtenBy }: FloorCheckpoint): Output['FloorGet']['kept'] {
  const { clusterId, epoch, generation, commitIndex, transitionHash, timeMs } = mark;
  const time = new Date(timeMs).toISOString();
  const state = { clusterId, epoch, generation, commitIndex, transitionHash };
  return { ...state, recovery, writtenBy, time };
}

function describe(
  kept: FloorCheckpoint,
  pinned: PinnedDeployment | undefined,
  isBehind: boolean,
  failure: string,
): string {
  const time = new Date(kept.mark.timeMs).toISOString();
  const signature =
    pinned === undefined
      ? 'Signature not checked: run witan verify first.'
      : 'Signed by the cluster that was verified here.';
  const seen = pinned?.floor.commitIndex.toLocaleString('en-US') ?? '';
  const behind = isBehind ? ` This machine has seen index ${seen}, which is not stored yet.` : '';
  const problem = failure === '' ? '' : `The last attempt to advance it failed: ${failure}\n`;
  const state = `${describeKeptState(kept)}, by ${kept.writtenBy}`;
  return `${time}  ${state}\n${signature}${behind}\n${problem}`;
}
