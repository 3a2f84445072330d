/** The diagnosis that `witan doctor` prints and the dashboard shows. It needs no quorum. */
import type { Client, EndpointStatus, ReplicaStatus, SettledDeployment } from '@witan/client';
import { CodedError } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { parseStored } from '../manifests/manifest-file.ts';
import {
  diagnoseApplications,
  namespacesOf,
  skip,
  type ApplicationDiagnosis,
  type Surroundings,
} from './applications.ts';
import { coordinatorFindings, explainedBy } from './coordinators.ts';
import { findingsOf, type Finding } from './findings.ts';
import { unconfirmedPodFindings } from './pods.ts';
import { deployedOf, workloadFindings } from './workloads.ts';

/** What is wrong with a cluster and its applications. */
export interface Diagnosis extends ApplicationDiagnosis {
  /** Absent unless a quorum has confirmed it. */
  readonly deployment?: SettledDeployment;
  /** The active manifest, or else the last one that this machine has verified. */
  readonly manifest: ValidatedManifest | undefined;
}

const UNCONFIRMED: Finding = {
  check: 'applications',
  state: 'warning',
  skipped: true,
  found: 'not checked in full, because the active manifest could not be confirmed',
  next: 'run witan doctor again when the Coordinators have no failed check',
};

/** @param client undefined if there is nothing to verify the Coordinators against */
export async function diagnose(
  client: Client | undefined,
  answers: readonly EndpointStatus[],
  surroundings: Surroundings,
): Promise<Diagnosis> {
  const statuses = answers.flatMap((one) => (one.kind === 'ok' ? [one.status] : []));
  const skipped: Finding[] = [];
  // Without a quorum, a query would only wait for its timeout.
  const deployment = statuses.some(({ mark }) => mark?.confirmed === true)
    ? await client
        ?.getDeployment()
        .catch((error: unknown) => void skipped.push(...skip('applications', error)))
    : undefined;
  const found: Diagnosis =
    client === undefined || deployment === undefined || deployment.kind === 'founded'
      ? await withoutQuorum(statuses, surroundings)
      : {
          ...(await diagnoseApplications(client, deployment, statuses, surroundings)),
          deployment,
          manifest: deployment.manifest,
        };
  const { installation, pinned } = surroundings;
  const causes =
    installation && found.live ? coordinatorFindings(installation, found.live, statuses) : [];
  const replicas = findingsOf(answers, Date.now(), pinned?.clusterId);
  // A deployment would set a first manifest, after which no backup can be restored.
  const isEmpty = pinned !== undefined && statuses.some(({ phase }) => phase === 'founded');
  const others = found.findings.map((one) =>
    isEmpty && one.state !== 'ok'
      ? { ...one, next: 'bring the Coordinators’ state back first' }
      : one,
  );
  return {
    ...found,
    findings: [...causes, ...explainedBy(causes, replicas), ...skipped, ...others],
  };
}

async function withoutQuorum(
  statuses: readonly ReplicaStatus[],
  { pinned, expected, readPods, endpoints, documents }: Surroundings,
): Promise<Diagnosis> {
  const manifest = (pinned && parseIfSupported(pinned.manifest)) ?? expected;
  const hadManifest = pinned !== undefined || statuses.some(({ mark }) => mark !== undefined);
  const findings = hadManifest || manifest !== undefined ? [UNCONFIRMED] : [];
  const live = await readPods?.(manifest ? namespacesOf(manifest) : []).catch(
    (error: unknown) => void findings.push(...skip('pods', error)),
  );
  const deployed = manifest ? deployedOf(manifest, live) : [];
  if (live !== undefined) {
    findings.push(
      ...unconfirmedPodFindings(live, manifest, endpoints),
      ...(hadManifest ? workloadFindings(deployed, live) : []),
      ...live.findings.filter(({ check }) => check === 'pods'),
    );
  }
  return { findings, documents, live, deployed, manifest };
}

/** A newer version may have stored fields that this one does not know. */
function parseIfSupported(bytes: Uint8Array): ValidatedManifest | undefined {
  try {
    return parseStored(bytes);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    return undefined;
  }
}
