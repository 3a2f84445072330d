/**
 * Health and leader endpoints compatible with Vault's HTTP API, for existing load balancers and
 * monitoring: the status code gives the role. See /sys/health and /sys/leader in Vault's API
 * documentation. Fields of Vault features with no Witan equivalent are omitted.
 */
import { json, type Answer } from './http-server.ts';
import { healthOf } from './health.ts';
import type { ReplicaView } from './view.ts';

type Role = 'active' | 'standby' | 'sealed' | 'uninitialized';

/** Each role's default status code, and the query parameter that overrides it. */
const STATUSES: Readonly<Record<Role, readonly [parameter: string, status: number]>> = {
  active: ['activecode', 200],
  standby: ['standbycode', 429],
  sealed: ['sealedcode', 503],
  uninitialized: ['uninitcode', 501],
};

/** The HTTP status codes that a query parameter may select. */
const STATUS = /^[2-5]\d\d$/;

/** Answers `/v1/sys/health`. */
export function vaultHealth(
  view: ReplicaView | undefined,
  query: URLSearchParams,
  nowMs: number,
): Answer {
  const malformed = Object.values(STATUSES)
    .map(([parameter]) => parameter)
    .find((parameter) => query.has(parameter) && !STATUS.test(query.get(parameter) ?? ''));
  if (malformed !== undefined) {
    const found = (query.get(malformed) ?? '').slice(0, 40);
    return json(400, { parameter: malformed, expected: '200 to 599', found });
  }
  const role = roleOf(view);
  const isStandbyFine = query.has('standbyok') && query.get('standbyok') !== 'false';
  const [parameter, status] = STATUSES[role === 'standby' && isStandbyFine ? 'active' : role];
  const { code, explanation } = healthOf(view);
  const body = {
    initialized: role !== 'uninitialized',
    sealed: view?.phase !== 'serving',
    standby: role !== 'active',
    server_time_utc: Math.floor(nowMs / 1000),
    ...(view === undefined ? {} : { version: view.version, simulated: view.simulated }),
    ...(view?.cluster === undefined ? {} : { cluster_id: view.cluster.clusterId }),
    code,
    explanation,
  };
  return json(Number(query.get(parameter) ?? status), body);
}

/** Answers `/v1/sys/leader`: who leads, as far as this replica knows. */
export function vaultLeader(view: ReplicaView | undefined): Answer {
  const cluster = view?.cluster;
  const address = cluster?.leader?.address ?? '';
  return json(200, {
    ha_enabled: true,
    is_self: cluster?.isLeader ?? false,
    leader_address: address,
    leader_cluster_address: address,
    leader_slot: cluster?.leader?.slot ?? '',
    raft_committed_index: cluster?.commitIndex ?? 0,
    raft_applied_index: cluster?.appliedIndex ?? 0,
    ...(view === undefined ? {} : { simulated: view.simulated }),
  });
}

/** `sealed` stands for a replica that has a state, or may have one, and cannot serve it now. */
function roleOf(view: ReplicaView | undefined): Role {
  if (view === undefined) return 'sealed';
  const isFree = view.phase === 'discovering' && !view.holdsSealedState;
  if (isFree || view.phase === 'founded') return 'uninitialized';
  if (!healthOf(view).ready) return 'sealed';
  return view.cluster?.isLeader === true ? 'active' : 'standby';
}
