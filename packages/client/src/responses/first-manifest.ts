/**
 * Checks whose cluster an attested Coordinator serves (I12). It takes one request and at most 64
 * signature checks, however long the history is.
 *
 * The rest of the history is not needed. The cluster id is the hash of the first seed, a genuine
 * Coordinator serves an id only with that seed, and it enforces the approvals of later changes.
 */
import type { ClusterId } from '@witan/core';
import { countFirstApprovals, type FirstOwners, type Transition } from '@witan/manifest';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import { fetchFirst, type First } from '../connection/history-excerpt.ts';
import { askAsOwner } from '../connection/history.ts';
import { clusterIdFromWire, markFromWire, transitionFromWire } from '../wire.ts';

/**
 * The first transition, as the attested Coordinator reports it. Only its approvals prove anything.
 *
 * @throws ClientError CLIENT_OTHER_CLUSTER, CLIENT_ANSWER_MALFORMED; RemoteError, TransportError
 */
export async function fetchFirstTransition(
  { connection, timeoutMs }: Attempt,
  anchors: Anchors,
  role: 'owner' | 'workload',
): Promise<Transition> {
  const range = { fromGeneration: 1n, toGeneration: 1n };
  const wire: Partial<First> =
    role === 'workload'
      ? await fetchFirst(connection, timeoutMs)
      : { history: await askAsOwner(connection, range, { timeoutMs }) };
  const clusterId = wire.history
    ? markFromWire(wire.history.highWaterMark).mark.clusterId
    : clusterIdFromWire(wire.clusterId ?? new Uint8Array());
  anchors.checkCluster(clusterId);
  const { transition } = transitionFromWire((wire.first ?? wire.history?.records[0])?.transition);
  if (transition.generation === 1 && transition.clusterId === clusterId) return transition;
  throw new ClientError('CLIENT_ANSWER_INCONSISTENT', {
    part: 'first transition',
    expected: `generation 1 of ${clusterId}`,
    found: `generation ${transition.generation} of ${transition.clusterId}`,
  });
}

/** @returns the approved cluster @throws ClientError CLIENT_FIRST_OWNERS_DIFFER */
export function checkFirstOwners(
  first: Transition,
  owners: FirstOwners,
  { crypto }: AppraisalSettings,
): ClusterId {
  const { clusterId } = first;
  const found = countFirstApprovals(owners, clusterId, first, crypto);
  if (found >= owners.threshold) return clusterId;
  const fields = { clusterId, expected: owners.threshold, found };
  throw new ClientError('CLIENT_FIRST_OWNERS_DIFFER', fields);
}
