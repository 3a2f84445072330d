/**
 * The intended differences between plain Helm and `witan helm`, besides the steps that sequences.ts
 * marks with `isRefused`. Any other difference is a fault.
 */
import { SIMULATED_SECRET } from '@witan/kubernetes';
import { parseObjects, podOf, revisionIn, titleOf, type KubeObject } from './objects.ts';
import type { Step } from './sequences.ts';
import type { Snapshot } from './snapshot.ts';

/** A place whose value differs, or that only one side has. */
export interface Difference {
  readonly place: string;
  readonly helm: string | undefined;
  readonly witan: string | undefined;
}

/** @param snapshot of Witan's side */
type Rule = (difference: Difference, snapshot: Snapshot) => boolean;

function added(pattern: RegExp): Rule {
  return ({ place, helm }) => helm === undefined && pattern.test(place);
}

/** These apply only while Witan manages the release. */
const INTENDED: Readonly<Record<string, Rule>> = {
  'Witan adds its own labels and annotations': added(/metadata\.\w+\.(\w+\.)?witan\.dev\//),
  'pods have a confidential runtime class, and initdata': added(
    /spec\.runtimeClassName$|annotations\.io\.katacontainers\./,
  ),
  'pods are restarted for a new held value': added(/kubectl\.kubernetes\.io\/restartedAt$/),
  'pods have Witan’s containers': added(/\.(initContainers|containers)\[witan-/),
  'containers get Witan’s files and its socket': added(
    /^pod .* (file \/witan(-files|-variables)?\/|variable SPIFFE_ENDPOINT_SOCKET$)/,
  ),
  'pods join the group that can read those files': ({ place, helm, witan }) =>
    place.includes('.supplementalGroups[') && helm === undefined && witan === '65430',
  'a user without a group gets the runtime’s default, 0': ({ place, helm, witan }) =>
    place.endsWith('.runAsGroup') && helm === undefined && witan === '0',
  'images are pinned by digest': ({ place, helm, witan }) =>
    place.endsWith('].image') && witan?.startsWith(`${helm}@sha256:`) === true,
  'the pod’s inputs are rewritten, so what it finds is compared instead': ({ place }) =>
    /spec\.volumes\[|(\]|\.exec)\.(command|args|env|envFrom|volumeMounts)\[/.test(place),
  'a held Secret has its keys, but not its values': ({ place, helm, witan }, snapshot) =>
    helm !== undefined &&
    witan !== undefined &&
    /^Secret\/\S+ data\./.test(place) &&
    snapshot.has(place.replace(/ .*/, ' metadata.annotations.witan.dev/held')),
  'checksums that may depend on held values are removed': ({ place, witan }) =>
    /template\.metadata\.annotations\..*checksum/.test(place) && witan === undefined,
};

/** Simulated hardware needs this Secret in each namespace, and it belongs to no release. */
const SIMULATED_KEYS = `Secret/${SIMULATED_SECRET} `;

export function differencesOf(helm: Snapshot, witan: Snapshot): readonly Difference[] {
  return [...new Set([...helm.keys(), ...witan.keys()])]
    .map((place) => ({ place, helm: helm.get(place), witan: witan.get(place) }))
    .filter((one) => one.helm !== one.witan && !one.place.startsWith(SIMULATED_KEYS));
}

export function isIntended(difference: Difference, snapshot: Snapshot): boolean {
  return Object.values(INTENDED).some((rule) => rule(difference, snapshot));
}

/**
 * A chart that prefers the password that it looks up ignores a new one. Helm succeeds, and Witan
 * stops until `--keep-secret` names the Secret.
 *
 * @param before Helm's side before the step, which must really have ignored the value
 * @returns that option, if Witan's error is this one
 */
export function optionForIgnored(
  stderr: string,
  before: Snapshot,
  after: Snapshot,
): string | undefined {
  if (!stderr.includes('an upgrade of this chart ignores the value')) return undefined;
  const [, namespace, secret, key] = /\bsecret=([\w-]+)\/([\w.-]+)\/([\w.-]+)/.exec(stderr) ?? [];
  const place = `Secret/${secret} data.${key}`;
  const isIgnored = before.has(place) && before.get(place) === after.get(place);
  return isIgnored ? `--keep-secret=${namespace}/${secret}` : undefined;
}

/** A release that shares a Secret gets a new value only when the revision with it has succeeded. */
export function withSharedPassword(helm: Snapshot, { unfinished }: Step): Snapshot {
  const applied = helm.get(`Secret/${unfinished?.release} data.password`);
  if (unfinished === undefined || applied === undefined) return helm;
  const consumer = `pod StatefulSet/${unfinished.release}-web `;
  const entries = [...helm].map(([place, value]): [string, string] => [
    place,
    place.startsWith(consumer) ? value.replace(applied, unfinished.lastPassword) : value,
  ]);
  return new Map(entries);
}

/**
 * A `pre-upgrade` hook gets no password of a failed revision.
 *
 * @param stderr Witan's, which must warn about it
 */
export function withHookPassword(helm: Snapshot, step: Step, stderr: string): Snapshot {
  const { deployedPassword } = step;
  const place = [...helm.keys()].find((one) => /^pod Job\/\S+ app variable PASSWORD$/.test(one));
  const isWarned = stderr.includes('Pre-upgrade hooks get the value of the last successful');
  if (deployedPassword === undefined || place === undefined || !isWarned) return helm;
  return new Map(helm).set(place, deployedPassword);
}

/**
 * After a failed upgrade, Helm can leave a workload behind that no later revision has. Witan no
 * longer accepts its pods, so only its existence is compared. So it is for the Job of a past hook.
 */
export function abandonedIn(objects: readonly KubeObject[]): ReadonlySet<KubeObject> {
  const revisions = objects.flatMap((one) => revisionIn(one) ?? []);
  const deployed = revisions.filter(({ info }) => info.status === 'deployed');
  const current = revisions.filter(({ name, version }) =>
    deployed.every((one) => one.name !== name || one.version <= version),
  );
  const known = new Set(current.flatMap(({ manifest }) => parseObjects(manifest).map(titleOf)));
  return new Set(objects.filter((one) => podOf(one) !== undefined && !known.has(titleOf(one))));
}

/**
 * Random values differ between the sides, so each of Helm's must always meet the same one of
 * Witan's: where Helm keeps, restores or shares a value, Witan does too. The reverse does not hold,
 * because Witan also keeps held values that Helm generates again at each upgrade.
 */
export class GeneratedValues {
  readonly #places: ReadonlySet<string>;
  readonly #counterparts = new Map<string, string>();

  /** @param places those that differ between two renderings by plain Helm */
  constructor(places: readonly string[]) {
    this.#places = new Set(places);
  }

  explains({ place, helm, witan }: Difference): boolean {
    if (!this.#places.has(place) || !helm || !witan) return false;
    if (/held-by-witan|<witan-secret:/.test(witan)) return false;
    if (!this.#counterparts.has(helm)) this.#counterparts.set(helm, witan);
    return this.#counterparts.get(helm) === witan;
  }
}
