/** Finds the initdata of a refused pod in the other manifests that are known, and the remedy. */
import type { ValidatedManifest, Workload } from '@witan/manifest';
import { configurationOf } from '../protections/documents.ts';

type Manifest = Pick<ValidatedManifest, 'workloads'>;

/** The manifests of a cluster. */
export interface KnownManifests {
  readonly generation: number;
  /** The active manifest and those before it, newest first, as far as they are retained. */
  readonly history: readonly Manifest[];
  /** Manifests that wait for approvals, by the id of their proposal. */
  readonly proposed: ReadonlyMap<string, Manifest>;
}

/** Why the active manifest does not accept an initdata document. */
export interface Origin {
  /** Absent if no known manifest lists the document. */
  readonly workload?: Workload;
  readonly reason: string;
  readonly next: string;
}

/** The workload that accepts pods with this initdata. */
export function workloadWith({ workloads }: Manifest, digest: string): Workload | undefined {
  return [...workloads.values()].find(({ referenceValues }) =>
    referenceValues.some((values) => configurationOf(values) === digest),
  );
}

/** @param digest of initdata that the active manifest does not list */
export function originOf(
  { generation, history, proposed }: KnownManifests,
  digest: string,
): Origin {
  for (const [id, manifest] of proposed) {
    const workload = workloadWith(manifest, digest);
    if (workload === undefined) continue;
    const reason = `${workload.name} of a manifest that waits for approvals`;
    return { workload, reason, next: `ask the other owners to run witan approve --proposal ${id}` };
  }
  const found = history.map((manifest) => workloadWith(manifest, digest));
  const last = found.findIndex((one) => one !== undefined);
  const workload = found[last];
  if (workload === undefined) {
    const since = history.length < generation ? ` since ${generation - history.length + 1}` : '';
    return {
      reason: `initdata ${digest.slice(0, 12)}, which no generation${since} lists`,
      next:
        'set the manifest that was generated with these pods, or install them with witan helm ' +
        'or witan deploy',
    };
  }
  const before = found.indexOf(undefined, last);
  const first = generation - (before === -1 ? found.length : before) + 1;
  const orEarlier = before === -1 && first > 1 ? ' or earlier' : '';
  const isListed = history[0]?.workloads.has(workload.name) === true;
  const end = `${isListed ? 'retired' : 'removed'} in generation ${generation - last + 1}`;
  // A rollback restores the newest pods of a generation, and all its rules.
  const newest = found.findIndex((one) => {
    const [values] = one?.referenceValues ?? [];
    return values !== undefined && configurationOf(values) === digest;
  });
  const target = newest === -1 ? first : generation - newest;
  return {
    workload,
    reason: `${workload.name} of generation ${first}${orEarlier}, ${end}`,
    next: `${isListed ? ROLL_OUT : 'delete the workload'}, or ${returnTo(workload, target)}`,
  };
}

const ROLL_OUT = 'roll out the current version with witan helm upgrade or witan deploy';

function returnTo({ application }: Workload, generation: number): string {
  return application === undefined
    ? `set the manifest of generation ${generation} again`
    : `accept these pods again with witan rollback ${application} --to ${generation}`;
}
