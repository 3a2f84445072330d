/** This replica's own status. Only its high-water mark is confirmed by a quorum. */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, unixMillis } from '@witan/core';
import {
  GetStatusResponse_Phase,
  type GetStatusResponseSchema,
  type FloorKeeperStatusSchema,
  type SealingStatusSchema,
} from '@witan/protocol';
import { encodeFloorCheckpoint } from '@witan/manifest';
import type { EngineStatus, Phase, RecoveryProgress, Replica } from '@witan/replica';
import { isSimulated, usageOf, type Usage } from '@witan/state-machine';
import { memberToWire } from '../../peers/wire.ts';
import type { FloorState } from '../../floor/checkpoint-writer.ts';
import { isRotationDue } from '../rotation-due.ts';
import type { SealingState } from '../../sealing/seed-wrapping.ts';
import type { BestMark, ServiceContext } from '../context.ts';
import { explainProgress, progressToWire } from '../../recovery/progress.ts';

const PHASES: Readonly<Record<Phase, GetStatusResponse_Phase>> = {
  discovering: GetStatusResponse_Phase.DISCOVERING,
  founded: GetStatusResponse_Phase.FOUNDED,
  joining: GetStatusResponse_Phase.JOINING,
  serving: GetStatusResponse_Phase.SERVING,
  sealed: GetStatusResponse_Phase.SEALED,
  removed: GetStatusResponse_Phase.REMOVED,
  stopped: GetStatusResponse_Phase.REMOVED,
};

/** A member counts as reachable when it was heard within this time. */
const REACHABLE_MS = 1_000;

export function statusOf(
  context: ServiceContext,
  mark: BestMark | undefined,
): MessageInitShape<typeof GetStatusResponseSchema> {
  const { replica } = context;
  const standing = replica.peerStatus();
  const recovery = context.restore.recoveryProgress();
  const sealing = context.sealing();
  const floor = context.floor();
  const base = {
    ...(sealing === undefined ? {} : { sealing: sealingToWire(sealing) }),
    ...(floor === undefined ? {} : { floorKeeper: floorToWire(floor) }),
    ...(recovery === undefined ? {} : { recovery: progressToWire(recovery) }),
    slot: context.slot,
    phase: PHASES[replica.phase()],
    explanation: explain(replica, recovery),
    nodeId: BigInt(standing.self.nodeId),
    incarnation: fromHex(standing.self.incarnation),
    slots: [...(replica.cluster?.slots ?? standing.slots)],
    version: context.version,
    ...mark,
    simulated: context.simulatedSelf,
    ...context.rules.joining(),
    refusedAttestations: context.rules
      .recentRefusals()
      .map(({ checks, count, lastMs, ...peer }) => {
        return { ...peer, checks: [...checks], count: BigInt(count), lastMs: BigInt(lastMs) };
      }),
    counters: Object.fromEntries(
      Object.entries(context.counters.snapshot()).map(([name, value]) => {
        return [name, BigInt(Math.round(value))];
      }),
    ),
  };
  const { cluster } = replica;
  if (cluster === undefined) return base;
  const status = cluster.status();
  const view = cluster.state.machine;
  const nowMs = performance.now();
  return {
    ...base,
    clusterId: fromHex(cluster.clusterId),
    epoch: BigInt(cluster.epoch),
    term: BigInt(status.term),
    leaderId: BigInt(status.leaderId),
    commitIndex: BigInt(status.commitIndex),
    appliedIndex: BigInt(status.appliedIndex),
    generation: BigInt(view.generation),
    issuedIdentities: BigInt(view.issuedCount),
    simulated: isSimulatedCluster(context),
    backupConfirmedBy: context.backups.confirmedBy,
    rotationDue: isRotationDue(view),
    limits: limitsOf(context).map(limitToWire),
    members: cluster.members().map((member) => {
      const progress = status.progress.get(member.nodeId);
      const isSelf = member.nodeId === status.nodeId;
      return {
        member: memberToWire(member),
        voter: status.configuration.voters.includes(member.nodeId),
        leader: member.nodeId === status.leaderId,
        reachable: isHeard(member.nodeId, status, nowMs),
        matchIndex: BigInt(isSelf ? status.appliedIndex : (progress?.matchIndex ?? 0)),
      };
    }),
  };
}

/** The limits of the state and of this replica; none while it is not in a cluster. */
export function limitsOf({
  replica: { cluster },
  connections,
  trustWatch,
}: ServiceContext): readonly Usage[] {
  if (cluster === undefined) return [];
  return [
    ...usageOf(cluster.state.machine),
    { name: 'connections', ...connections() },
    { name: 'watches', ...trustWatch.usage },
  ];
}

function limitToWire({ name, used, limit }: Usage) {
  return { name, used: BigInt(used), limit: BigInt(limit) };
}

function sealingToWire({
  provider,
  succeededAtMs = unixMillis(0),
  tokenEndsAtMs = unixMillis(0),
  failure = '',
  renewsToken = false,
}: SealingState): MessageInitShape<typeof SealingStatusSchema> {
  const [succeeded, ends] = [BigInt(succeededAtMs), BigInt(tokenEndsAtMs)];
  return {
    provider,
    succeededAtMs: succeeded,
    tokenEndsAtMs: ends,
    failure,
    renewsToken,
  };
}

function floorToWire({
  settings,
  authorities,
  kept,
  ageMs = 0,
  failure = '',
}: FloorState): MessageInitShape<typeof FloorKeeperStatusSchema> {
  const { provider, endpoints, certificateAuthorities, acknowledge } = settings;
  return {
    provider,
    endpoints: [...endpoints],
    certificateAuthorities,
    clientAuthorities: [...authorities],
    keptMark: kept === undefined ? new Uint8Array(0) : encodeFloorCheckpoint(kept),
    ageMs: BigInt(Math.round(ageMs)),
    failure,
    acknowledgesKept: acknowledge === 'kept',
  };
}

/** Whether this replica, or anything that the active manifest accepts, is simulated (I11). */
export function isSimulatedCluster({ replica, simulatedSelf }: ServiceContext): boolean {
  const manifest = replica.cluster?.state.machine.manifest;
  return simulatedSelf || (manifest !== undefined && isSimulated(manifest));
}

/** Whether a member was recently active. Only a leader hears from all members. */
export function isHeard(nodeId: number, status: EngineStatus, nowMs: number): boolean {
  const lastMs = status.progress.get(nodeId)?.lastHeardMs ?? Number.NEGATIVE_INFINITY;
  return nodeId === status.nodeId || nowMs - lastMs < REACHABLE_MS;
}

/** The explanation after a recovery, while requests are still blocked. */
const WAITS_FOR_KEEPER =
  'Recovered, but not serving until the floor keeper has stored the new epoch: start the ' +
  'floor keeper.';

const SERVING_UNCONFIRMED =
  'Serving. Other builds cannot join until owners run `witan cluster confirm` for this recovery.';

/** One human-readable sentence, with the next step if there is one. */
export function explain(replica: Replica, recovery: RecoveryProgress | undefined): string {
  const phase = replica.phase();
  const slots = replica.waiting?.slots.join(', ') ?? '';
  switch (phase) {
    case 'discovering':
      return explainWaiting(replica.waiting?.code, slots);
    case 'founded':
      return 'The cluster is bootstrapped and has no manifest: set one with `witan set`.';
    case 'joining':
      return 'Admitted as a learner; it becomes a voter once it has caught up.';
    case 'serving':
      if (replica.cluster?.isHeld === true) return WAITS_FOR_KEEPER;
      if (replica.cluster?.status().leaderId === 0) {
        return 'No leader is known: a majority of the voters must be reachable.';
      }
      return replica.cluster?.isUnconfirmed === true ? SERVING_UNCONFIRMED : 'Serving.';
    case 'sealed':
      if (recovery !== undefined) return explainProgress(recovery);
      return (
        `Sealed state is on disk (${slots}) and no cluster is running: owners must recover ` + 'it.'
      );
    case 'removed':
      return 'Replaced by a later incarnation of this slot; this process is exiting.';
    case 'stopped':
      return 'Stopping.';
    default:
      return phase satisfies never;
  }
}

function explainWaiting(code: string | undefined, slots: string): string {
  switch (code) {
    case 'SLOTS_MISSING':
      return `Waiting for ${slots}: the cluster bootstraps only when all slots respond.`;
    case 'SLOTS_DIFFER':
      return `${slots} have other slot names in their measured configuration.`;
    case 'FOUNDER_ACTS':
      return 'All slots responded; the first by name bootstraps the cluster.';
    case 'ELECTION_PENDING':
      return 'A cluster exists and is electing a leader.';
    case 'STATE_PENDING':
      return "Admitted; waiting for the cluster's state.";
    default:
      return 'Looking for the other slots.';
  }
}
