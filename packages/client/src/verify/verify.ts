/**
 * Verifies a deployment: attests every given replica, reads deployment and history from each, and
 * runs the checks. One file for each check, under checks/.
 */
import { mainMeasurement } from '@witan/attestation';
import type { ClusterId } from '@witan/core';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt, Connector } from '../connection/connector.ts';
import { fetchDeployment } from '../responses/deployment.ts';
import { ClientError, isTrustFailure } from '../errors.ts';
import { askAsOwner, fetchHistory, type FetchedHistory } from '../connection/history.ts';
import { fetchManifests, type ManifestsOfHistory } from '../responses/manifests.ts';
import { fetchRecordedChanges } from '../owner/recorded-changes.ts';
import { checkAgreement } from './checks/agreement.ts';
import { checkAnchors } from './checks/anchors.ts';
import { checkOwnerApprovals } from './checks/approvals.ts';
import { checkChanges } from './checks/changes.ts';
import { checkEpoch } from './checks/epoch.ts';
import { checkFloor } from './checks/floor.ts';
import { checkHistory } from './checks/history.ts';
import { checkLog } from './checks/log.ts';
import { checkManifest } from './checks/manifest.ts';
import type { Outcome } from './checks/outcome.ts';
import { checkReplicas } from './checks/replicas.ts';
import { followLog, type FollowedLog } from './follow-log.ts';
import { longestOf, settledOf, type ReplicaFacts, type VerifyFacts } from './facts.ts';
import { knownFromOther, knownFromPart } from './known-part.ts';
import {
  recoveriesOf,
  type VerifiedReplica,
  type VerifyCheck,
  type VerifyCheckName,
  type VerifyReport,
} from './report.ts';

/** All checks in the order in which they are shown. */
const CHECKS: readonly (readonly [VerifyCheckName, string, (facts: VerifyFacts) => Outcome])[] = [
  ['replicas', 'Endpoints passed attestation', checkReplicas],
  ['manifest', 'Active manifest is the expected one', checkManifest],
  ['anchors', 'Trust anchors match the pinned ones', checkAnchors],
  ['history', 'History is one signed chain', checkHistory],
  ['approvals', 'Owners approved every manifest', checkOwnerApprovals],
  ['changes', 'Owners approved rotations and slots', checkChanges],
  ['floor', 'No rollback since last verification', checkFloor],
  ['agreement', 'Attested replicas agree', checkAgreement],
  ['log', 'Audit log is append-only', checkLog],
  ['epoch', 'Epoch', checkEpoch],
];

/** Runs an operation once at one endpoint, and checks its responses against the floor. */
export type RunAt = <Value>(
  endpoint: string,
  operation: (attempt: Attempt) => Promise<Value>,
) => Promise<Value>;

interface Reading {
  readonly connector: Connector;
  readonly anchors: Anchors;
  readonly runAt: RunAt;
}

/** Results from the replicas that were already asked. */
interface EarlierResults {
  readonly manifests: ManifestsOfHistory;
  readonly log: FollowedLog | undefined;
  readonly history: FetchedHistory | undefined;
}

/** A report with the facts that it was made from. */
export interface VerifyOutcome {
  readonly report: VerifyReport;
  readonly facts: VerifyFacts;
}

/** @throws ClientError CLIENT_ABORTED; everything else is in the report */
export async function verifyReplicas(
  connector: Connector,
  anchors: Anchors,
  expectedManifest: VerifyFacts['expectedManifest'],
  runAt: RunAt,
): Promise<VerifyOutcome> {
  const replicas: ReplicaFacts[] = [];
  // Sequential, so that each response is checked against the earlier ones.
  const manifests: ManifestsOfHistory = new Map();
  let log: FollowedLog | undefined;
  let history: FetchedHistory | undefined;
  for (const endpoint of connector.endpoints) {
    const shown = { manifests, log, history };
    const facts = await factsOf(endpoint, { connector, anchors, runAt }, shown);
    if (facts.kind === 'answered') {
      ({ log } = facts);
      history = facts.history ?? history;
    }
    replicas.push(facts);
  }
  const settled = settledOf(replicas);
  const cluster = settled[0]?.deployment.clusterId;
  const before = cluster === undefined ? anchors.known : anchors.knownOf(cluster);
  const facts: VerifyFacts = {
    replicas,
    settled,
    expectedManifest,
    manifests,
    before,
    log,
  };
  return { report: reportOf(facts), facts };
}

async function factsOf(
  endpoint: string,
  reading: Reading,
  { manifests, log: before, history: other }: EarlierResults,
): Promise<ReplicaFacts> {
  const { connector, anchors, runAt } = reading;
  try {
    return await runAt(endpoint, async (attempt) => {
      const { settings } = connector;
      const deployment = await fetchDeployment(attempt, settings);
      if (deployment.kind === 'founded') {
        return { kind: 'answered', endpoint, deployment, log: before };
      }
      // Before the history, which then has every transition that they name.
      const changes = await fetchRecordedChanges(attempt);
      const history = await historyAt(attempt, reading, {
        cluster: deployment.clusterId,
        other,
      });
      await fetchManifests(attempt, history.history, manifests, settings);
      const { mark } = history;
      const log = await followLog(attempt, before, mark, anchors, settings.crypto);
      return { kind: 'answered', endpoint, deployment, history, changes, log };
    });
  } catch (error) {
    if (!(error instanceof ClientError) || error.code === 'CLIENT_ABORTED') throw error;
    return { kind: 'failed', endpoint, error };
  }
}

/**
 * Fetches only the history that no other replica or earlier run has provided. If it does not extend
 * the other replica's history, it is verified on its own and the checks compare the two.
 */
async function historyAt(
  attempt: Attempt,
  { connector, anchors }: Reading,
  { cluster, other }: { readonly cluster: ClusterId; readonly other: FetchedHistory | undefined },
): Promise<FetchedHistory> {
  const { settings } = connector;
  const request = { ask: askAsOwner, follows: false };
  if (other?.mark.clusterId === cluster) {
    const known = knownFromOther(other, settings.crypto);
    try {
      return await fetchHistory(attempt, anchors, settings, { ...request, known });
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
    }
  }
  const part = anchors.verifiedOf(cluster);
  const known = part && knownFromPart(part);
  return fetchHistory(attempt, anchors, settings, { ...request, ...(known && { known }) });
}

function reportOf(facts: VerifyFacts): VerifyReport {
  const checks = CHECKS.map(([name, title, check]): VerifyCheck => ({
    name,
    title,
    ...check(facts),
  }));
  const failures = facts.replicas.flatMap((one) => (one.kind === 'failed' ? [one.error] : []));
  const others = checks.some(({ kind, name }) => kind === 'failed' && name !== 'replicas');
  const [first] = facts.settled;
  const longest = longestOf(facts.settled);
  return {
    ok: checks.every(({ kind }) => kind !== 'failed'),
    onlyUnreachable: failures.length > 0 && !others && !failures.some(isRefusal),
    checks,
    replicas: facts.replicas.map(replicaOf),
    recoveries: longest === undefined ? [] : recoveriesOf(longest.history.recovered),
    simulated: facts.replicas.some((one) => one.kind === 'answered' && one.deployment.simulated),
    ...(facts.settled.some(({ deployment }) => deployment.unconfirmed) && { unconfirmed: true }),
    ...(facts.settled.some(
      ({ deployment }) => deployment.meshCaIsStable ?? deployment.meshCaPolicy === 'stable',
    ) && { meshCaIsStable: true }),
    ...(facts.log && { log: facts.log }),
    ...(first === undefined
      ? {}
      : {
          clusterId: first.deployment.clusterId,
          epoch: first.deployment.epoch,
          generation: first.deployment.mark.generation,
          transitionHash: first.deployment.transitionHash,
          manifestDigest: first.deployment.manifest.digest,
          rootCertificate: first.deployment.rootCertificate,
        }),
  };
}

function replicaOf(facts: ReplicaFacts): VerifiedReplica {
  const { endpoint } = facts;
  if (facts.kind === 'failed') {
    const { error } = facts;
    const kind = isRefusal(error) ? 'refused' : 'unreachable';
    const shown = Object.entries(error.fields).filter(([name]) => name !== 'endpoint');
    const detail = shown.map(([name, value]) => `${name} ${String(value)}`).join(', ');
    return { endpoint, kind, detail, code: error.code };
  }
  const { incarnation, claims } = facts.deployment.replica;
  return {
    endpoint,
    kind: 'verified',
    detail: '',
    incarnation,
    measurement: mainMeasurement(claims),
    platform:
      (claims.azure ? 'az-' : '') + (claims.tee === 'snp' ? `snp ${claims.product}` : claims.tee),
    simulated: claims.simulated,
  };
}

function isRefusal(error: ClientError): boolean {
  return isTrustFailure(error.code);
}
