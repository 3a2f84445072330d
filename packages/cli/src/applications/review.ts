/** What the signers of a manifest see: only the applications that it changes. */
import { isDeepStrictEqual } from 'node:util';
import type { Deployment } from '@witan/client';
import type { ValidatedManifest, Workload } from '@witan/manifest';
import { inCluster } from '../protections/cluster-items.ts';
import type { Documents } from '../protections/documents.ts';
import { reviewOfUpdate, type Review } from '../protections/review.ts';
import { describeDowngrade, loosenedBy } from '../protections/downgrades.ts';
import { applicationsOf, changedApplications, contentsOf } from './parts.ts';
import { withDeployers } from '../protections/deployers.ts';

/** The list of protections for the next manifest of a cluster. */
export function reviewOfChange(
  deployment: Deployment,
  next: ValidatedManifest,
  documents: Documents,
  application?: string,
): Review {
  const active = deployment.kind === 'settled' ? deployment.manifest : undefined;
  const review = reviewOfChanged(active, next, documents, application);
  return inCluster(withDeployers(review, active, next, application), deployment, next, documents);
}

/**
 * As `reviewOfUpdate`, without the workloads of applications that stay as they are.
 *
 * @param application listed even if it does not change
 */
export function reviewOfChanged(
  before: ValidatedManifest | undefined,
  after: ValidatedManifest,
  documents: Documents,
  application?: string,
): Review {
  const named = [before, after].flatMap((one) => (one === undefined ? [] : applicationsOf(one)));
  if (before === undefined || named.length === 0 || changesSettings(before, after))
    return reviewOfUpdate(before, after, documents);
  const changed = new Set(changedApplications(before, after));
  for (const name of [...before.deployers.keys(), ...after.deployers.keys()])
    if (!isDeepStrictEqual(before.deployers.get(name), after.deployers.get(name)))
      changed.add(name);
  if (application !== undefined) changed.add(application);
  if (changed.size === 0) return reviewOfUpdate(before, after, documents);
  const only = ({ workloads }: ValidatedManifest): ReadonlyMap<string, Workload> =>
    new Map([...workloads].filter(([, one]) => changed.has(one.application)));
  const [from, to] = [before, after].map((one) => ({ ...one, workloads: only(one) }));
  const review = reviewOfUpdate(from, to ?? after, documents);
  // A new application is compared with the platform requirements of the others.
  const loosened = loosenedBy(before, after).map(describeDowngrade);
  return { ...review, advice: [...new Set([...loosened, ...review.advice])] };
}

/** The cluster's settings concern every workload, except for a key broker that none used before. */
function changesSettings(before: ValidatedManifest, after: ValidatedManifest): boolean {
  const [from, to] = [before, after].map((one) => ({
    ...contentsOf(one).settings,
    deployers: undefined,
    keyBroker: before.keyBroker && one.keyBroker,
  }));
  return !isDeepStrictEqual(from, to);
}
