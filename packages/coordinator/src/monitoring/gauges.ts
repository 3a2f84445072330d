/** Gauges that are read from the replica and its process on each scrape. */
import { X509Certificate } from 'node:crypto';
import type { EngineStatus } from '@witan/replica';
import type { GaugeValues } from '@witan/telemetry';
import type { ServiceContext } from '../services/context.ts';
import { isHeard, limitsOf } from '../services/owner/status.ts';
import { healthOf } from './health.ts';
import type { LoopDelay } from './loop-delay.ts';
import { viewOf } from './view.ts';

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
    ...context.backups.gauges(cluster.state.machine),
    reused_index: cluster.reusedIndex,
    ...(rootCertificate === undefined
      ? {}
      : { root_ca_expiry_timestamp_seconds: endOf(rootCertificate) }),
    ...(meshCaCertificate === undefined
      ? {}
      : { mesh_ca_expiry_timestamp_seconds: endOf(meshCaCertificate) }),
  };
}

/** Exposes each row of `limitsOf` as a pair of gauges. */
export function observeLimits(context: ServiceContext): void {
  context.counters.observeEach('limit_used', () =>
    limitsOf(context).map((one) => [one.name, one.used]),
  );
  context.counters.observeEach('limit_max', () =>
    limitsOf(context).map((one) => [one.name, one.limit]),
  );
}

function reachable(status: EngineStatus): number {
  const nowMs = performance.now();
  return status.configuration.voters.filter((nodeId) => isHeard(nodeId, status, nowMs)).length;
}

function endOf(certificate: Uint8Array): number {
  return new X509Certificate(certificate).validToDate.getTime() / 1000;
}
