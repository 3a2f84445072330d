/** Checks against the cluster's history that a manifest undoes no later decision (I15). */
import type { Client, Deployment } from '@witan/client';
import type { Sha256Hex } from '@witan/core';
import { acceptedIn, type ValidatedManifest, type Accepted } from '@witan/manifest';
import { nodeCrypto } from '@witan/keys';
import { CliError } from '../errors.ts';
import { readBase, type ManifestBase } from '../manifests/manifest-base.ts';
import { addedBy, describeDowngrade, refuseDowngrades } from '../protections/downgrades.ts';
import type { CommandContext } from '../context.ts';
import type { Review } from '../protections/review.ts';
import { refuseLastGenerations } from './last-generation.ts';
import { refuseDroppedCrl } from './lost-records.ts';
import { removalsOf, type Asked } from './removals.ts';

/** A manifest that an owner is about to sign. */
export interface Proposed {
  readonly context: CommandContext;
  readonly client: Client;
  readonly deployment: Deployment;
  readonly manifest: ValidatedManifest;
  /** The manifest in the owner's file, if applications were added to it. */
  readonly file?: ValidatedManifest;
}

const STALE =
  'the manifest was generated with --keep from one that is not active, and would revert later ' +
  'changes; save the active one with witan manifest and generate again, or roll back on purpose ' +
  'with --previous';

/**
 * @param options the manifest's file, and the transition that the signer has chosen to replace
 * @returns the review, with a line for each owner or build that returns
 * @throws CliError CLI_TRANSITION_STALE, CLI_DOWNGRADE_REFUSED, CLI_PODS_TOO_OLD,
 *   CLI_MESH_CA_INCOMPLETE; ClientError
 */
export async function checkAgainstHistory(
  review: Review,
  { context, client, deployment, manifest, file = manifest }: Proposed,
  options: { readonly manifest?: string; readonly previous?: string },
): Promise<Review> {
  if (deployment.kind === 'founded' || deployment.manifest.digest === manifest.digest)
    return review;
  refuseDroppedCrl({ context, deployment }, manifest);
  await refuseLastGenerations({ context, client, deployment }, manifest);
  const active = deployment.manifest;
  const recorded = options.manifest === undefined ? undefined : await readBase(options.manifest);
  const base = recorded?.manifest === file.digest ? recorded : undefined;
  if (base && options.previous === undefined && !(await isCurrent(client, base, active.digest))) {
    const fields = { expected: active.digest, found: base.builtOn[0] ?? '' };
    const newest = { latestTransition: deployment.transitionHash };
    throw new CliError('CLI_TRANSITION_STALE', STALE, { fields: { ...fields, ...newest } });
  }
  const returning = await returningIn({ context, client, deployment }, manifest);
  const textOf = ({ name }: Accepted): string => `${name} was removed, and is accepted again`;
  if (base?.allowDowngrade === false) {
    // With the same images, only a pod's size has changed back, which is measured too.
    const isResize = ({ kind }: Accepted): boolean =>
      kind === 'guest-image' && base.sameGuestImages;
    refuseDowngrades(returning.filter((one) => !isResize(one)).map(textOf));
  }
  return { ...review, advice: [...review.advice, ...returning.map(textOf).map(describeDowngrade)] };
}

/** The active manifest must be a base, and the later bases must be drafts that were never set. */
async function isCurrent(
  client: Client,
  { builtOn }: ManifestBase,
  active: Sha256Hex,
): Promise<boolean> {
  const at = builtOn.indexOf(active);
  if (at <= 0) return at === 0;
  const drafts = new Set(builtOn.slice(0, at));
  const { history } = await client.getHistory();
  return !history.transitions.some(({ manifestDigest }) => drafts.has(manifestDigest));
}

async function returningIn(asked: Asked, next: ValidatedManifest): Promise<readonly Accepted[]> {
  const added = [...addedBy(asked.deployment.manifest, next)];
  const returning: Accepted[] = [];
  const formers = new Map<number, readonly ValidatedManifest[]>();
  const byKind = Map.groupBy(added, ([, { kind }]) =>
    kind === 'owner' || kind === 'coordinator' ? 'removed' : 'replaced',
  );
  for (const [kind, items] of byKind) {
    const { found, searchFrom: to = 0 } = await removalsOf(
      asked,
      kind,
      items.map(([id]) => id),
    );
    if (to > 0 && !formers.has(to)) formers.set(to, await asked.client.getManifests({ to }));
    const searched = formers.get(to) ?? [];
    const accepted = searched.map((one) => acceptedIn(one, nodeCrypto));
    const isFormer = (id: string): boolean =>
      accepted.some((one) => one.has(id)) && (kind === 'removed' || wasReplaced(id, searched));
    for (const [id, item] of items) if (found.has(id) || isFormer(id)) returning.push(item);
  }
  return returning;
}

/**
 * Whether owners gave up a guest image or GPU firmware during its last period of use. What left the
 * manifest only with whole applications was not given up.
 *
 * @param manifests newest first
 */
function wasReplaced(id: string, manifests: readonly ValidatedManifest[]): boolean {
  /** Whether each application of the following manifest uses it. */
  let later = new Map<string | undefined, boolean>();
  for (const { workloads } of manifests) {
    const uses = new Map<string | undefined, boolean>();
    for (const [name, own] of Map.groupBy(workloads, ([, one]) => one.application)) {
      const isUsed = acceptedIn({ coordinators: [], workloads: new Map(own) }, nodeCrypto).has(id);
      if (isUsed && (name === undefined ? !later.get(name) : later.get(name) === false))
        return true;
      uses.set(name, isUsed);
    }
    if ([...later.values()].includes(true) && ![...uses.values()].includes(true)) break;
    later = uses;
  }
  return false;
}
