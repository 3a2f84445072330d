/** What the signers of a manifest see: only the applications that it changes. */
import type { Deployment } from '@witan/client';
import { diffManifests, type ValidatedManifest, type Workload } from '@witan/manifest';
import { inCluster } from '../protections/cluster-items.ts';
import type { Documents } from '../protections/documents.ts';
import { reviewOfUpdate, type Review } from '../protections/review.ts';
import { describeDowngrade, loosenedBy } from '../protections/downgrades.ts';
import { applicationsOf, changedApplications } from './parts.ts';

/** The list of protections for the next manifest of a cluster. */
export function reviewOfChange(
  deployment: Deployment,
  next: ValidatedManifest,
  documents: Documents,
): Review {
  const active = deployment.kind === 'settled' ? deployment.manifest : undefined;
  return inCluster(reviewOfChanged(active, next, documents), deployment, next, documents);
}

/** As `reviewOfUpdate`, without the workloads of applications that stay as they are. */
export function reviewOfChanged(
  before: ValidatedManifest | undefined,
  after: ValidatedManifest,
  documents: Documents,
): Review {
  if (before === undefined) return reviewOfUpdate(before, after, documents);
  const named = [...applicationsOf(before), ...applicationsOf(after)];
  const isOfOwners = ({ path }: { readonly path: string }): boolean =>
    /^(owners|updateThreshold)/.test(path);
  // A change of owners matters to every pod that still trusts the former ones.
  if (named.length === 0 || diffManifests(before, after).some(isOfOwners))
    return reviewOfUpdate(before, after, documents);
  const changed = new Set(changedApplications(before, after));
  const only = ({ workloads }: ValidatedManifest): ReadonlyMap<string, Workload> =>
    new Map([...workloads].filter(([, { application }]) => changed.has(application)));
  const [from, to] = [before, after].map((one) => ({ ...one, workloads: only(one) }));
  const review = reviewOfUpdate(from, to ?? after, documents);
  // A new application is compared with the platform requirements of the others.
  const loosened = loosenedBy(before, after).map(describeDowngrade);
  return { ...review, advice: [...new Set([...loosened, ...review.advice])] };
}
