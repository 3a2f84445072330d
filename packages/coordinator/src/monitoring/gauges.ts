/** Gauges that are read from the replica and its process on each scrape. */
import { X509Certificate } from 'node:crypto';
import type { EngineStatus } from '@witan/replica';
import type { GaugeValues } from '@witan/telemetry';
import type { ServiceContext } from '../services/context.ts';
import { isHeard } from '../services/owner/status.ts';
import { healthOf } from './health.ts';
import type { LoopDelay } from './loop-delay.ts';
import { viewOf } from './view.ts';

/** Metrics are public, and an exact size would give away the length of a changed value. */
const STEP_BYTES = 64 * 1024;

/** Process gauges, which are independent of the replica's state. */
export function processGauges(delay: LoopDelay): GaugeValues {
  return {
    event_loop_delay_seconds: delay.seconds(),
    resident_memory_bytes: process.memoryUsage.rss(),
  };
}

/** Replica gauges. There are fewer while it is not in a cluster. */
export function replicaGauges(context: ServiceContext, journalWaits: boolean): GaugeValues {
  const view = viewOf(context, journalWaits);
  const { cluster } = context.replica;
  const own = { ready: Number(healthOf(view).ready), simulated: Number(view.simulated) };
  if (cluster === undefined) return own;
  const status = cluster.status();
  const { rootCertificate, meshCaCertificate } = cluster.state.machine;
  return {
    ...own,
    term: status.term,
    commit_index: status.commitIndex,
    applied_index: status.appliedIndex,
    leader: Number(status.role === 'leader'),
    leader_silent_seconds: cluster.leaderlessMs() / 1000,
    members: status.configuration.voters.length,
    ...(status.role === 'leader' ? { members_reachable: reachable(status) } : {}),
    generation: cluster.generation,
    epoch: cluster.epoch,
    encrypted_volumes: cluster.state.machine.volumes.size,
    revision_bytes: Math.ceil(cluster.state.machine.revisions.bytes / STEP_BYTES) * STEP_BYTES,
    reused_index: cluster.reusedIndex,
    ...(rootCertificate === undefined
      ? {}
      : { root_ca_expiry_timestamp_seconds: endOf(rootCertificate) }),
    ...(meshCaCertificate === undefined
      ? {}
      : { mesh_ca_expiry_timestamp_seconds: endOf(meshCaCertificate) }),
  };
}

function reachable(status: EngineStatus): number {
  const nowMs = performance.now();
  return status.configuration.voters.filter((nodeId) => isHeard(nodeId, status, nowMs)).length;
}

function endOf(certificate: Uint8Array): number {
  return new X509Certificate(certificate).validToDate.getTime() / 1000;
}
