/** Decides what deployers may change. Replicas, dry runs and verifiers share this. */
import { isObject, keyPath } from '@witan/core';
import { identityOf, type JsonValue } from './json.ts';
import { jsonOf, membersOf } from './scopes.ts';
import type { ApplicationEntry, ValidatedManifest, Workload } from './types.ts';

/** The digest of the initdata on SEV-SNP, TDX and Azure. */
const INITDATA_FIELDS = ['hostData', 'mrConfigId', 'initData'];

/**
 * The changed fields that need the owners. Deployers may replace the initdata digests of their
 * application's workloads, and its revisions. Every other field, also a future one, is listed.
 */
export function ownerOnlyFields(
  active: ValidatedManifest,
  next: ValidatedManifest,
  application: string,
): readonly string[] {
  // A pod that names no workload is refused if it matches two.
  const reserved = new Set(
    [...active.workloads.values()]
      .filter((one) => one.application !== application)
      .flatMap(digestsIn),
  );
  return fieldsBeyondReleases(active, next, new Set([application]), reserved);
}

/** As `ownerOnlyFields`, for any number of releases, during which a digest can become free. */
export function fieldsBeyondReleases(
  active: ValidatedManifest,
  next: ValidatedManifest,
  applications: ReadonlySet<string>,
  reserved: ReadonlySet<string> = new Set(),
): readonly string[] {
  const before = jsonOf(active.bytes);
  const after = jsonOf(next.bytes);
  const allowed = new Set<string>();
  for (const now of next.workloads.values()) {
    const then = active.workloads.get(now.name);
    if (then?.application === undefined || !applications.has(then.application)) continue;
    if (platformsOf(then) !== platformsOf(now)) continue;
    const listed = new Set(digestsIn(then));
    if (digestsIn(now).every((one) => listed.has(one) || !reserved.has(one)))
      allowed.add(keyPath(keyPath('workloads', now.name), 'referenceValues'));
  }
  for (const application of applications) {
    if (keepsApproved(active.applications.get(application), next.applications.get(application)))
      allowed.add(keyPath('applications', application));
  }
  return changedFields({ applications: {}, ...before }, { applications: {}, ...after }, allowed);
}

/** The paths at which two JSON values differ. A list counts as one field. */
export function changedFields(
  before: JsonValue | undefined,
  after: JsonValue | undefined,
  ignored: ReadonlySet<string> = new Set(),
  path: string = '',
): readonly string[] {
  if (ignored.has(path)) return [];
  if (before === undefined || after === undefined) return [path];
  if (!isObject(before) || !isObject(after)) {
    const isSame = JSON.stringify(before) === JSON.stringify(after);
    return isSame || identityOf(before) === identityOf(after) ? [] : [path];
  }
  const [old, now] = [before, after].map((one) => new Map(Object.entries(membersOf(one))));
  return Object.keys({ ...before, ...after }).flatMap((key) =>
    changedFields(old?.get(key), now?.get(key), ignored, keyPath(path, key)),
  );
}

function digestsIn({ referenceTexts }: Workload): readonly string[] {
  return referenceTexts.flatMap((text) =>
    Object.entries(JSON.parse(text) as object)
      .filter(([name]) => INITDATA_FIELDS.includes(name))
      .map(([, digest]) => String(digest).slice(0, 64).toLowerCase()),
  );
}

/** The set of a workload's reference values without their initdata digests. */
function platformsOf({ referenceTexts }: Workload): string {
  const texts = referenceTexts.map((text) => {
    const fields = Object.entries(JSON.parse(text) as object);
    return JSON.stringify(fields.map((one) => (INITDATA_FIELDS.includes(one[0]) ? one[0] : one)));
  });
  return [...new Set(texts)].toSorted().join();
}

/** Deployers can neither drop the owners' revisions nor pass off their own as such. */
function keepsApproved(before?: ApplicationEntry, after?: ApplicationEntry): boolean {
  const approved = (one?: ApplicationEntry): string =>
    (one?.approved ?? one?.revisions ?? []).join();
  return after !== undefined && approved(before) === approved(after);
}
